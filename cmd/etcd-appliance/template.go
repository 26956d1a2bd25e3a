package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/apply"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/monitoring"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/files"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

// newTemplateCommand prints templates that install the daemon.
func newTemplateCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "template",
		Short: "print templates: CloudFormation, Terraform, IAM, systemd and more",
		Long: `Print a template, policy or configuration file. Nothing is deployed or changed.
create needs none of them: use them to install the cluster with your own tools,
to grant permissions, or to set up monitoring.

The manual explains each template:
` + docs.Pages + `README.md`,
		Example: "  etcd-appliance template cloudformation -o etcd-cluster.yaml\n" +
			"  etcd-appliance template terraform -o etcd/",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, c := range cmd.Commands() {
				fmt.Fprintf(cmd.OutOrStdout(), "%-15s %s\n", c.Name(), c.Short)
			}
			return nil
		},
	}
	cmd.PersistentFlags().StringVarP(&output, "output", "o", "", "write to this `file` instead of standard output")
	var v, operator templates.Values // the flags of the second have other defaults
	for _, c := range []struct {
		name, short string
		flags       func(*pflag.FlagSet, *templates.Values)
		text        func() (string, error)
	}{
		{"cloudformation", "CloudFormation template of a cluster, as create deploys it", releaseFlags, func() (string, error) {
			return templates.CloudFormationOf(templates.Release{URL: v.Source, SHA256: v.SHA256}), nil
		}},
		{"terraform", "Terraform and OpenTofu module of a cluster", nil, func() (string, error) { return templates.TerraformModule(), nil }},
		{"senza", "Senza definition of a cluster, for Taupage", nil, func() (string, error) { return templates.Senza(), nil }},
		{"packer", "Packer template of a machine image with the release installed", nil, func() (string, error) { return templates.Packer(), nil }},
		{"image-builder", "EC2 Image Builder stack for the same image", nil, func() (string, error) { return templates.ImageBuilder(), nil }},
		{"drill-host", "stack with an instance on which to run etcd-appliance drill", nil, func() (string, error) { return templates.DrillHost(), nil }},
		{"iam-policy", "IAM policy for the instance role", policyFlags, func() (string, error) { return iamPolicy(v) }},
		{"operator-policy", "IAM policy for the people who create and operate a cluster", operatorFlags(&operator), func() (string, error) { return operatorPolicy(operator, cmd.ErrOrStderr()) }},
		{"key-policy", "KMS key policy for the cluster's CA key", keyPolicyFlags, func() (string, error) { return templates.KeyPolicy(v), nil }},
		{"systemd", "hardened systemd unit", unitFlags, func() (string, error) { return templates.Unit(v), nil }},
		{"cloud-init", "user data that installs the daemon and starts it", cloudInitFlags, func() (string, error) { return cloudInit(v) }},
		{"schema", "JSON schema of a cluster's file, for editors", nil, apply.Schema},
		{"alerts", "Prometheus alerting rules", nil, func() (string, error) { return string(monitoring.Alerts), nil }},
		{"grafana", "Grafana dashboard", nil, func() (string, error) { return string(monitoring.Dashboard), nil }},
	} {
		sub := &cobra.Command{
			Use: c.name, Short: c.short, Long: templateHelp[c.name].long, Example: "  etcd-appliance template " + c.name + " " + templateHelp[c.name].flags,
			Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				text, err := c.text()
				if err != nil {
					return err
				}
				if c.name == "terraform" && strings.HasSuffix(output, "/") {
					return writeFiles(cmd.Context(), output, templates.Terraform())
				}
				return files.Write(cmd.Context(), cmp.Or(output, files.Standard), cmd.OutOrStdout(), text)
			},
		}
		if c.flags != nil {
			sub.Flags().SortFlags = false
			c.flags(sub.Flags(), &v)
		}
		if sub.Flags().Lookup("role") != nil {
			_ = sub.MarkFlagRequired("role") // the flag exists
		}
		cmd.AddCommand(sub)
	}
	cmd.AddCommand(newRenewalTemplate(&output))
	return cmd
}

func writeFiles(ctx context.Context, dir string, texts map[string]string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if err := files.Write(ctx, filepath.Join(dir, name), nil, texts[name]); err != nil {
			return err
		}
	}
	return nil
}

// templateFlag adds a flag with the parser of the daemon, so that no template contains a value that the daemon rejects. The values also become lines of files
// and words of a script that root runs, so they contain nothing that ends a line or a quoted word.
func templateFlag[T ~string](fs *pflag.FlagSet, field *T, name, byDefault, usage string, parse func(string) (T, error)) {
	config.AddSetting(fs, name, field, byDefault, func(text string) (T, error) {
		if strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) || strings.ContainsRune("'\"`$\\", r) }) {
			return "", config.Refuse("contains a character that a shell would interpret", "remove any quotes, backslashes, dollar signs and line breaks")
		}
		return parse(text)
	}).Usage = usage
}

func clusterFlags(fs *pflag.FlagSet, v *templates.Values) {
	templateFlag(fs, &v.ClusterName, "cluster-name", "", "`name` of the cluster, the first label of its DNS names (required)", config.Optional(config.ParseClusterName))
	templateFlag(fs, &v.HostedZone, "hosted-zone", "", "`name` of the private hosted zone (required, unless --bucket has the claim)", config.Optional(parseZoneName))
	templateFlag(fs, &v.HostedZoneID, "hosted-zone-id", "", "hosted zone `ID`; narrows the permissions and saves a lookup", config.Optional(parseZoneID))
	templateFlag(fs, &v.Bucket, "bucket", "", "S3 `bucket` for the claim (default: the hosted zone)", config.Optional(config.ParseBucket))
	templateFlag(fs, &v.ArchiveURL, "archive", "", "`URL` of the archive, such as s3://my-backups/prod, or none (required)", orNone(config.ParseArchiveToWrite))
	templateFlag(fs, &v.LogGroup, "log-group", "", "`name` of the CloudWatch log group, such as /etcd-appliance/prod (default: none)", config.Optional(config.ParseLogGroup))
	templateFlag(fs, &v.Join, "join", "", "`hosts` of an existing cluster to join", config.Optional(func(text string) (string, error) {
		hosts, err := config.ParseJoin(text)
		return strings.Join(hosts, ","), err
	}))
	templateFlag(fs, &v.RestoreFrom, "restore-from", "", "`URL` of an archive to restore into a new cluster, or none", config.Optional(config.ParseRestoreFrom))
}

func policyFlags(fs *pflag.FlagSet, v *templates.Values) {
	clusterFlags(fs, v)
	config.AddSetting(fs, "group", &v.Group, "", config.Optional(parseGroup)).Usage = "`name` of the Auto Scaling group (required)" // only policies have it, where any text stays text
	arnFlags(fs, v)
	replaceFlag(fs, v)
	templateFlag(fs, &v.PeerSecurityGroup, "peer-security-group", "", "`ID` of the security group that allows members of other regions, or * for any (default: no permission)", config.Optional(parseARNPart))
}

func operatorFlags(v *templates.Values) func(*pflag.FlagSet, *templates.Values) {
	return func(fs *pflag.FlagSet, _ *templates.Values) {
		templateFlag(fs, &v.ClusterName, "cluster-name", "prod", "`name` of the cluster and its stack", config.ParseClusterName)
		templateFlag(fs, &v.HostedZone, "hosted-zone", "", "`name` of the private hosted zone (default: as in create)", config.Optional(parseZoneName))
		templateFlag(fs, &v.ArchiveURL, "archive", "", "`URL` of the archive in S3 (default: the stack's own bucket)", config.Optional(config.ParseArchiveToWrite))
		config.AddSetting(fs, "group", &v.Group, "", config.Optional(parseGroup)).Usage = "`name` of the Auto Scaling group (default: the stack's)"
		templateFlag(fs, &v.AlarmTopic, "alarm-topic", "", "`ARN` of your SNS topic for the alarms (default: the stack's own topic)",
			arnOf("an SNS topic", `sns:[a-z0-9-]+:[0-9]{12}:[A-Za-z0-9_-]+`, "sns:eu-central-1:123456789012:alarms"))
		templateFlag(fs, &v.PermissionsBoundary, "permissions-boundary", "", "`ARN` of the permissions boundary that the instance role must have (default: it needs none)",
			arnOf("an IAM policy", `iam::([0-9]{12}|aws):policy/[A-Za-z0-9+=,.@_/-]+`, "iam::123456789012:policy/boundary"))
		templateFlag(fs, &v.Part, "part", "", "print only part `N`, 1 or 2, of a policy that is too long for one managed policy (default: all of it)",
			config.Optional(config.OneOf("1", "2")))
		arnFlags(fs, v)
	}
}

// arnOf returns a parser of an optional ARN. The pattern and the example start after the partition.
func arnOf(what, pattern, example string) func(string) (string, error) {
	return config.Optional(func(text string) (string, error) {
		if !regexp.MustCompile(`^arn:aws[a-z-]*:` + pattern + `$`).MatchString(text) {
			return "", config.Refuse("is not the ARN of "+what, "use an ARN such as arn:aws:"+example)
		}
		return text, nil
	})
}

func arnFlags(fs *pflag.FlagSet, v *templates.Values) {
	templateFlag(fs, &v.Partition, "partition", "aws", "AWS `partition`: aws, aws-cn or aws-us-gov", config.OneOf("aws", "aws-cn", "aws-us-gov"))
	templateFlag(fs, &v.Region, "region", "", "AWS `region` of the cluster (required)", config.Optional(parseRegion))
	templateFlag(fs, &v.Account, "account", "*", "AWS account `ID`", parseARNPart)
}

// rolePattern matches the ARN of a role, also in a path.
var rolePattern = regexp.MustCompile(`^arn:(aws[a-z-]*):iam::([0-9]{12}):role/[A-Za-z0-9+=,.@_/-]+$`)

func keyPolicyFlags(fs *pflag.FlagSet, v *templates.Values) {
	templateFlag(fs, &v.Role, "role", "", "`ARN` of the instance role", config.Optional(func(text string) (string, error) {
		parts := rolePattern.FindStringSubmatch(text)
		if parts == nil {
			return parseRole(text)
		}
		v.Partition, v.Account = parts[1], parts[2]
		return text, nil
	}))
	templateFlag(fs, &v.RoleID, "role-id", "", "unique `ID` of that role, so that no later role with its name can sign", config.Optional(parseRoleID))
	templateFlag(fs, &v.Operator, "operator-role", "", "`ARN` of a role that may issue certificates for any etcd user (default: only the instance role)", config.Optional(parseRole))
}

var roleIDPattern = regexp.MustCompile(`^AROA[A-Z0-9]{12,}$`)

func parseRoleID(text string) (string, error) {
	if !roleIDPattern.MatchString(text) {
		return "", config.Refuse("is not the unique ID of a role", "use the RoleId that aws iam get-role shows, which starts with AROA")
	}
	return text, nil
}

func parseRole(text string) (string, error) {
	if !rolePattern.MatchString(text) {
		return "", config.Refuse("is not a role ARN", "use a value such as arn:aws:iam::123456789012:role/etcd")
	}
	return text, nil
}

func releaseFlags(fs *pflag.FlagSet, v *templates.Values) {
	templateFlag(fs, &v.Source, "release", "", "https:// or s3:// `URL` of a release package, used as the default Source parameter (default: none)", config.Optional(parseSource))
	templateFlag(fs, &v.SHA256, "sha256", "", "SHA-256 `checksum` of the package, used as the default SourceSha256 parameter (default: none)", config.Optional(parseSHA256))
}

func unitFlags(fs *pflag.FlagSet, v *templates.Values) {
	templateFlag(fs, &v.Source, "image", "", "run this container `image` (default: the installed binary)", config.Optional(parseSource))
}

func cloudInitFlags(fs *pflag.FlagSet, v *templates.Values) {
	clusterFlags(fs, v)
	templateFlag(fs, &v.AuthorityKey, "authority-key", "", "KMS `key` that signs the certificates of a new cluster, or none for no TLS (required)", orNone(config.ParseKey))
	templateFlag(fs, &v.Authentication, "authentication", "on", "`state` of etcd's authentication in a new cluster with a CA key: on or off", config.OneOf("on", templates.Off))
	templateFlag(fs, &v.CertificatePort, "certificate-port", "", "`port` for issuing certificates to IAM roles, such as 2382 (default: none)", config.Optional(parsePortOf))
	templateFlag(fs, &v.EtcdVersion, "etcd-version", "3.7", "etcd `version` to run", parseVersionOf)
	templateFlag(fs, &v.EtcdVersionPrev, "etcd-version-prev", "", "earlier etcd `version`; accepted for compatibility with stups-etcd-cluster", config.Optional(parseVersionOf))
	templateFlag(fs, &v.Source, "source", "", "https:// or s3:// `URL` of a release package, or a container image (required)", config.Optional(parseSource))
	templateFlag(fs, &v.SHA256, "sha256", "", "SHA-256 `checksum` of the package; not needed for an image", config.Optional(parseSHA256))
	templateFlag(fs, &v.DataDevice, "data-device", "", "block `device` for the data, such as /dev/sdf, or none for the root volume (required)", orNone(parseDevice))
	replaceFlag(fs, v)
}

func replaceFlag(fs *pflag.FlagSet, v *templates.Values) {
	templateFlag(fs, &v.ReplaceUnhealthyAfter, "replace-unhealthy-after", "10m", "`duration` after which an unhealthy member's instance is replaced, or off", func(text string) (string, error) {
		wait, err := config.ParseWait(text)
		if err == nil && wait == 0 {
			return templates.Off, nil
		}
		return text, err
	})
}

var (
	zoneIDPattern  = regexp.MustCompile(`^[A-Z0-9]{1,32}$`)
	arnPartPattern = regexp.MustCompile(`^[A-Za-z0-9_.*-]+$`)
	sourcePattern  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:/@%+~=-]+$`)
	devicePattern  = regexp.MustCompile(`^/dev/[A-Za-z0-9/_.-]+$`)
	sha256Pattern  = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// parseZoneName returns the name as it appears in the condition keys of Route53.
func parseZoneName(text string) (string, error) {
	name := strings.ToLower(strings.TrimSuffix(text, "."))
	if _, err := config.ParseZone(text); err != nil || zoneIDPattern.MatchString(text) || strings.HasPrefix(text, "/") {
		return "", config.Refuse("is not the name of a hosted zone", "use a value such as etcd-prod.internal, and its ID with --hosted-zone-id")
	}
	return name, nil
}

func parseZoneID(text string) (string, error) {
	id := strings.TrimPrefix(text, "/hostedzone/")
	if !zoneIDPattern.MatchString(id) {
		return "", config.Refuse("is not the ID of a hosted zone", "use a value such as Z3M3LMPEXAMPLE")
	}
	return id, nil
}

// parseRegion also accepts the wildcards of IAM.
func parseRegion(text string) (string, error) {
	if !config.IsRegion(text) && !strings.Contains(text, "*") {
		return "", config.Refuse("is not a region", "use a name such as eu-central-1")
	}
	return parseARNPart(text)
}

func parseARNPart(text string) (string, error) {
	if !arnPartPattern.MatchString(text) {
		return "", config.Refuse("is not a valid ARN component", "use letters, digits, dots, hyphens and underscores, or * for any")
	}
	return text, nil
}

// parseGroup returns the name of a group as a policy needs it: in JSON, and without the beginning of a policy variable. The wildcards of IAM stay wildcards.
func parseGroup(text string) (string, error) {
	name, err := config.ParseGroup(text)
	if err != nil {
		return "", err
	}
	quoted, err := json.Marshal(strings.ReplaceAll(name, "$", "${$}"))
	return strings.TrimSuffix(strings.TrimPrefix(string(quoted), `"`), `"`), err
}

func parseSource(text string) (string, error) {
	if !sourcePattern.MatchString(text) {
		return "", config.Refuse("is neither a URL nor an image", "use a value such as https://example.org/etcd-appliance.tar.gz or registry.example.org/etcd-appliance:1.0")
	}
	return text, nil
}

func parseDevice(text string) (string, error) {
	if !devicePattern.MatchString(text) {
		return "", config.Refuse("is not a block device", "specify the name in the launch template, such as /dev/sdf")
	}
	return text, nil
}

func parseSHA256(text string) (string, error) {
	if !sha256Pattern.MatchString(text) {
		return "", config.Refuse("is not a SHA-256 checksum", "use the 64 hexadecimal digits that sha256sum prints")
	}
	return text, nil
}

// parsePortOf checks a port, and returns it as it was written.
func parsePortOf(text string) (string, error) {
	_, err := config.ParsePort(text)
	return text, err
}

// parseVersionOf checks a version, and returns it as it was written.
func parseVersionOf(text string) (string, error) {
	_, _, err := config.ParseVersion(text)
	return text, err
}
