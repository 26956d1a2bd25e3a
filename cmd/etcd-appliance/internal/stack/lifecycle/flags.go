package lifecycle

import (
	"net/mail"
	"regexp"
	"strings"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// parameterFlags are short forms of --set.
var parameterFlags = []struct{ flag, parameter, usage string }{
	{"email", paramAlarmEmail, "`address` that receives the alarms"},
	{"instances", paramInstanceCount, "`number` of instances: 1, 3 or 5 (3 in a new cluster)"},
	{"instance-type", paramInstanceType, "EC2 instance `type` (m6i.large in a new cluster)"},
	{"volume-size", paramVolumeSize, "size of each data volume in `GiB` (20 in a new cluster)"},
	{"volume-iops", paramVolumeIops, "`IOPS` of each data volume (3000 in a new cluster)"},
	{"volume-throughput", paramVolumeThroughput, "throughput of each data volume in `MiB/s` (125 in a new cluster)"},
	{"etcd-version", paramEtcdVersion, "`version` of etcd (3.7 in a new cluster)"},
	{"subnets", paramSubnets, "comma-separated subnet `IDs` (one in each availability zone in a new cluster)"},
	{"client-security-group", paramClientSecurityGroup, "`ID` of the clients' security group (a new cluster then allows no CIDR range by default)"},
	{"vpc", paramVpcID, ""}, // only for create
}

// AddCreateFlags adds the flags of create.
func (r *Request) AddCreateFlags(flags *pflag.FlagSet) {
	r.addFlags(flags, "(default: built from this program's source)")
	flags.String("vpc", "", "`ID` of the VPC (default: the subnets', or the default VPC)")
	cli.Selects.Set(flags, "vpc")
	flags.StringVar(&r.From, "from", "", "copy the keys and the settings of this `cluster`, without its users")
	cli.Selects.Set(flags, "from")
	cli.Public.Set(flags, "from")
}

// AddUpdateFlags adds the flags of update.
func (r *Request) AddUpdateFlags(flags *pflag.FlagSet) {
	r.addFlags(flags, "(self: built from this program's source)")
	flags.BoolVar(&r.Cancel, "cancel", false, "roll back the update that is in progress")
}

func (r *Request) addFlags(flags *pflag.FlagSet, release string) {
	for _, p := range parameterFlags {
		if p.usage != "" {
			flags.String(p.flag, "", p.usage)
			cli.Public.Set(flags, p.flag)
		}
	}
	cli.Selects.Set(flags, "client-security-group") // an unset variable would admit the whole VPC, or nobody
	flags.StringArrayVar(&r.EtcdArgs, "etcd-arg", nil, "etcd flag, as `--NAME[=VALUE]`; an empty value removes it; repeatable")
	flags.StringArrayVar(&r.Env, "env", nil, "environment variable of the daemon, as `NAME=VALUE`; an empty value removes it; repeatable")
	flags.StringVar(&r.Image, "image", "", "`AMI` ID, or latest for the newest Amazon Linux")
	flags.StringVar(&r.Release, "release", "", "`file`, https:// or s3:// URL of a release "+release)
	flags.StringArrayVar(&r.Set, "set", nil, "any stack parameter, as `NAME=VALUE`; repeatable")
	flags.StringArrayVar(&r.Tags, "tag", nil, "stack tag, as `KEY=VALUE`; an empty value removes it; repeatable")
	cli.Selects.Set(flags, "tag")
	flags.BoolVar(&r.Force, "force", false, "continue even if a check of the settings or of the cluster's health fails")
}

// WithParameters adds the parameters that have dedicated flags, once those are parsed.
func (r *Request) WithParameters(flags *pflag.FlagSet) *Request {
	for _, p := range parameterFlags {
		if flags.Changed(p.flag) {
			r.Set = append(r.Set, p.parameter+"="+tidy(p.parameter, flags.Lookup(p.flag).Value.String()))
		}
	}
	return r
}

// tidy returns the value of a flag as its parameter takes it.
func tidy(parameter, value string) string {
	if parameter == paramSubnets {
		return strings.Join(strings.FieldsFunc(value, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }), ",")
	}
	if one, err := mail.ParseAddress(value); parameter == paramAlarmEmail && err == nil { // as copied from a mail program
		return one.Address
	}
	return strings.TrimSpace(value)
}

// isEmpty reports whether the request changes nothing.
func (r *Request) isEmpty() bool {
	return len(r.Set)+len(r.Env)+len(r.EtcdArgs)+len(r.Tags) == 0 && r.Release == "" && r.Image == ""
}

// PublicWords returns the flags that an event may contain, although they can have any text. It omits
// what can be a password or a token: variables of other programs, and parts of URLs.
func (r *Request) PublicWords() (words []string) {
	add := func(flag, text string) {
		text = strings.ReplaceAll(text, `"`, "") // the event log would redact the JSON between them
		words = append(words, "--"+flag, cli.Quote(withoutSecretURLs(text)))
	}
	for _, text := range r.EtcdArgs {
		add("etcd-arg", withoutSecretFlags(text))
	}
	for _, text := range r.Env {
		add("env", publicVariable(text))
	}
	for _, text := range r.Set {
		if settings, ok := strings.CutPrefix(text, paramSettings+"="); ok {
			text = paramSettings + "=" + publicSettings(settings)
		}
		add("set", text)
	}
	if r.Image != "" {
		add("image", r.Image)
	}
	if r.Release != "" {
		add("release", r.Release)
	}
	return words
}

var (
	secretInURL = regexp.MustCompile(`(://)[^/\s]*(@)|(\?)\S+`)
	secretFlag  = regexp.MustCompile(`((?:password|discovery-token|discovery-user)[= ])\S+`)
)

func withoutSecretFlags(text string) string { return secretFlag.ReplaceAllString(text, "${1}...") }

func withoutSecretURLs(text string) string {
	return secretInURL.ReplaceAllString(text, "${1}${3}...${2}")
}

func publicSettings(settings string) string {
	var lines []string
	for line := range strings.SplitSeq(settings, ";") {
		lines = append(lines, publicVariable(line))
	}
	return strings.Join(lines, ";")
}

// shown returns a parameter's value for a plan. The plan of a file goes to a pipeline's log.
func (r *Request) shown(name, value string) string {
	switch {
	case !r.IsWhole:
		return value
	case name == paramSettings:
		value = publicSettings(value)
	}
	return withoutSecretURLs(value)
}

func publicVariable(text string) string {
	if name, value, _ := strings.Cut(text, "="); value != "" && config.SettingOf(name) == nil {
		return name + "=..."
	}
	return withoutSecretFlags(text)
}
