package config

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// sections have all settings of the daemon, in the order of its help.
var sections = []struct {
	title  string
	rare   bool // only --help-all shows it
	define func(*pflag.FlagSet, *Config)
}{
	{"Cluster", false, clusterFlags},
	{"etcd", false, etcdFlags},
	{"Daemon", false, daemonFlags},
	{"Network", true, networkFlags},
	{"Repair and archive", true, repairFlags},
	{"Advanced", true, rareFlags},
	{"TLS, with a CA key in KMS or with PEM files", true, tlsFlags},
}

// Flags returns the flags of c, and sets c to the defaults.
func Flags(c *Config) *pflag.FlagSet {
	fs := newFlagSet()
	for _, s := range sections {
		s.define(fs, c)
	}
	return fs
}

func newFlagSet() *pflag.FlagSet {
	fs := pflag.NewFlagSet("config", pflag.ContinueOnError)
	fs.SortFlags = false
	return fs
}

// define adds a setting. Its synopsis is its name and a placeholder, which a switch lacks.
// Only --help-all and the manual show the details, because --help must fit one screen.
func define[T any](fs *pflag.FlagSet, synopsis string, field *T, byDefault string, parse func(string) (T, error), usage string, details ...string) {
	name, value, takesValue := strings.Cut(synopsis, " ")
	f := AddSetting(fs, name, field, byDefault, parse)
	f.Usage = usage
	describe(f, value, details...)
	if !takesValue {
		f.NoOptDefVal = "true"
	}
}

const detailsAnnotation = "details"

func describe(f *pflag.Flag, placeholder string, details ...string) {
	cli.NameValue(f, placeholder)
	f.Annotations[detailsAnnotation] = details
}

// withDetails returns a text about a setting, followed by its details if it has any.
func withDetails(text string, f *pflag.Flag) string {
	return strings.Join(append([]string{text}, f.Annotations[detailsAnnotation]...), ". ")
}

func clusterFlags(fs *pflag.FlagSet, c *Config) {
	define(fs, "cluster-name NAME", &c.ClusterName, "", Optional(ParseClusterName),
		"cluster name in DNS (default: the group name)",
		"It must be a lowercase DNS label, because it starts the cluster's DNS names. It is also used in "+
			"etcd's cluster token.")
	define(fs, "group NAME", &c.Group, "", Optional(ParseGroup), "Auto Scaling group (default: this instance's)")
	define(fs, "hosted-zone NAME|ID", &c.HostedZone, "", Optional(ParseZone),
		"Route 53 zone for DNS records (default: no DNS)",
		"Give the zone's ID, or the name of a private hosted zone if that name is unique.")
	define(fs, "bucket NAME", &c.Bucket, "", Optional(ParseBucket),
		"S3 bucket for the claim (default: the hosted zone)",
		"The claim is the record that stops the instances from forming a second cluster. The daemon needs this "+
			"setting or --hosted-zone.")
	define(fs, "archive s3://BUCKET/DIR", &c.Archive, "", Optional(ParseArchiveToWrite),
		"continuous backup location (default: off)",
		"The leader copies every change there, for point-in-time recovery.")
	define(fs, "on-total-loss ACTION", &c.OnTotalLoss, "halt", OneOf(states.HaltOnTotalLoss, states.NewOnTotalLoss, states.RestoreOnTotalLoss),
		"halt, new or restore (default: halt; with an archive, restore)",
		"It decides what new instances do after a total loss: halt waits for an operator, new starts an "+
			"empty cluster, and restore restores the cluster from the archive.")
}

func etcdFlags(fs *pflag.FlagSet, c *Config) {
	describe(fs.VarPF(&setting{set: func(text string) error {
		minor, exact, err := ParseVersion(text)
		if err == nil {
			c.EtcdVersion, c.EtcdExact = minor, exact
		}
		return err
	}}, "etcd-version", "", "version to run (default: the only one installed)"), "X.Y[.Z]",
		"A minor version, such as 3.7, accepts any installed patch release. An exact version, such as 3.7.3, "+
			"accepts only that one.")
	define(fs, "etcd-dir DIR", &c.EtcdDir, "/opt/etcd", ParsePath, "directory containing X.Y/etcd")
	define(fs, "data-dir DIR", &c.DataDir, "/var/lib/etcd-appliance", ParsePath, "data directory")
	describe(fs.VarPF(&setting{many: true, set: func(text string) error {
		args, err := parseEtcdArgs(text)
		if err == nil {
			c.EtcdArgs = append(c.EtcdArgs, args...)
		}
		return err
	}}, "etcd-arg", "", "additional argument for etcd; repeatable"), "--NAME=VALUE",
		"You can also separate arguments with spaces, or use a YAML list. Values can have units, such as 1.5G or "+
			"100ms. The flags that the daemon manages are rejected: names, directories, URLs, certificates, "+
			"--initial-cluster*, --discovery (also -srv, -endpoints and -token), --snapshot-count, "+
			"--force-new-cluster, --strict-reconfig-check, --config-file and --proxy. If etcd refuses new arguments, "+
			"the daemon keeps the last working ones and reports settings_refused. "+
			"The daemon reads etcd's output to learn why it exits, so it adjusts the log flags and their variables. "+
			"With --log-outputs=FILE, etcd writes to that file and also to the daemon's log. With systemd/journal, it "+
			"writes to the daemon's log, which systemd sends to the journal. With /dev/null, it writes only to etcd.log. "+
			"A --log-level above warn filters only the daemon's log: etcd.log and your file still get warnings.")
}

func daemonFlags(fs *pflag.FlagSet, c *Config) {
	define(fs, "config FILE", &c.ConfigFile, "", Optional(ParsePath),
		"YAML configuration file, keyed by flag name",
		"This is the only setting that is not a key of that file.")
	define(fs, "dry-run", &c.DryRun, "false", parseBool, "show planned actions without making changes")
	define(fs, "status-address ADDRESS", &c.StatusAddress, "127.0.0.1:2381", parseStatusAddress,
		"status page, or off",
		"The daemon serves its status page, its status as JSON and its Prometheus metrics on this IP address and "+
			"port.")
	define(fs, "log-group NAME", &c.LogGroup, "", Optional(ParseLogGroup),
		"send logs and metrics to CloudWatch (default: off)",
		"This log group also receives the cluster's events and the daemon's status.")
	define(fs, "log-level LEVEL", &c.LogLevel, "info", OneOf("trace", "debug", "info", "warn", "error"),
		"trace, debug, info, warn or error")
}

func networkFlags(fs *pflag.FlagSet, c *Config) {
	define(fs, "join HOSTS", &c.Join, "", Optional(ParseJoin),
		"join this existing cluster instead of forming one, to migrate it",
		"Give up to 9 hosts or URLs of its members, separated by commas, or a YAML list.")
	define(fs, "active-regions LIST", &c.ActiveRegions, "", Optional(parseRegions),
		"all regions of a multi-region cluster (default: this instance's)",
		"Separate them with commas, or use a YAML list.")
	define(fs, "peer-security-group ID", &c.PeerSecurityGroup, "", Optional(parseSecurityGroup),
		"security group that the daemons open to members in other regions (default: none)")
	define(fs, "address private|public", &c.Address, "private", OneOf(PrivateAddress, PublicAddress),
		"which of the instance's IP addresses its member advertises")
	define(fs, "client-port PORT", &c.ClientPort, "2379", ParsePort, "etcd client port",
		"It must be the same on all instances.")
	define(fs, "separate-ports auto|on|off", &c.SeparatePorts, "auto", OneOf(AutoPorts, SeparatePorts, SharedPorts),
		"with TLS, serve only gRPC on the client port, which nearly doubles its reads",
		"HTTP clients use the client port plus 4, usually 2383, which is open with every value. With auto, only a cluster that was first started empty and with TLS separates them.")
	define(fs, "peer-port PORT", &c.PeerPort, "2380", ParsePort, "etcd peer port",
		"It must be the same on all instances.")
	define(fs, "dns-ttl DURATION", &c.DNSTTL, "60s", ParseDuration, "TTL of the DNS records",
		"The templates set 10s.")
	define(fs, "dns-propagation DURATION", &c.DNSPropagation, "60s", parseDelay,
		"time that Route 53 needs to apply a change",
		"A member that leaves keeps serving for this long plus the TTL.")
	define(fs, "health-address ADDRESS", &c.HealthAddress, "off", parseStatusAddress,
		"IP address and port for a load balancer's health checks, such as 0.0.0.0:2384")
}

func repairFlags(fs *pflag.FlagSet, c *Config) {
	define(fs, "launching-hook NAME", &c.LaunchingHook, "etcd-appliance-launching", parseHook,
		"lifecycle hook that the daemon completes once its member is a healthy voter")
	define(fs, "terminating-hook NAME", &c.TerminatingHook, "etcd-appliance-terminating", parseHook,
		"lifecycle hook that the daemon completes after its member has left the cluster")
	define(fs, "on-quorum-loss ACTION", &c.OnQuorumLoss, "wait", OneOf(WaitOnQuorumLoss, RecoverOnQuorumLoss),
		"what to do if a majority of the instances is terminated: wait or recover",
		"With wait, the cluster stays down until an operator acts. With recover, it restarts from the newest data, "+
			"which can lose the last writes. In a stack, set the parameter OnQuorumLoss instead.")
	define(fs, "recover-after DURATION", &c.RecoverAfter, "5m", ParseDuration, "how long a majority must have been terminated before automatic recovery starts",
		"It applies with --on-quorum-loss=recover. In a stack, OnQuorumLoss=recover sets it to 15s.")
	define(fs, "replace-unhealthy-after DURATION", &c.ReplaceUnhealthyAfter, "10m", ParseWait,
		"replace an instance whose member has been unhealthy for this long, or off for never",
		"It must be at least 1m, or 0, which means off.")
	define(fs, "restore-from URL|none", &c.RestoreFrom, "", Optional(ParseRestoreFrom),
		"archive from which a new cluster gets its data, or none to start empty",
		"Without this setting, a new group halts if its archive has data from a cluster for which it finds no "+
			"claim, for example in a new hosted zone.")
	define(fs, "archive-interval DURATION", &c.ArchiveInterval, "5s", ParseDuration, "longest time that a change waits for its upload to the archive")
	define(fs, "archive-kms-key KEY", &c.ArchiveKey, "", Optional(ParseKey),
		"KMS key for a bucket whose policy enforces SSE-KMS")
}

func rareFlags(fs *pflag.FlagSet, c *Config) {
	define(fs, "etcd-version-prev X.Y", &c.EtcdVersionPrev, "", Optional(ParseMinor),
		"unused; accepted for compatibility with stups-etcd-cluster",
		"If it is set, it must be older than --etcd-version.")
	define(fs, "snapshot-count N", &c.SnapshotCount, "5000", ParseCount, "number of Raft entries between etcd's internal snapshots; fewer if they would not fit into memory")
	define(fs, "tag-interval DURATION", &c.TagInterval, "5m", ParseDuration, "longest interval between reads of the group's tags")
	define(fs, "compact-after DURATION", &c.CompactAfter, "1h", parseAge, "compact revisions older than this; off if your clients compact")
	define(fs, "upgrade-soak DURATION", &c.UpgradeSoak, "30s", ParseDuration,
		"how long an upgraded member must be healthy before the next one is upgraded")
	define(fs, "stop-grace DURATION", &c.StopGrace, "40s", ParseDuration, "time etcd has to exit after SIGTERM before it is killed")
	define(fs, "pass-etcd-env", &c.PassEtcdEnv, "false", parseBool, "pass ETCD_* environment variables to etcd, except those that the daemon manages")
	define(fs, "log-format FORMAT", &c.LogFormat, "auto", OneOf("json", "console", "auto"), "json, console or auto",
		"With auto, it is console on a terminal, and json elsewhere.")
	define(fs, "signal-stack NAME", &c.SignalStack, "", parseText, "CloudFormation stack to signal when the cluster is ready",
		"The signal goes to the stack's resource Group. With --log-group it is sent 130 s later, so that the "+
			"alarms find their metrics.")
}

func tlsFlags(fs *pflag.FlagSet, c *Config) {
	path := Optional(ParsePath)
	define(fs, "authority-key KEY", &c.TLS.AuthorityKey, "", Optional(ParseKey),
		"CA key in KMS that signs the certificates of a new cluster",
		"Give its alias, ARN or ID, instead of certificate files. The group tag etcd-authority-key also sets it.")
	define(fs, "renew-certificates DURATION", &c.TLS.RenewEvery, "24h", parseRenewal, "how often the daemon renews its certificates with the CA key; at most 48h")
	define(fs, "authentication", &c.TLS.Authentication, "true", parseBool, "enable etcd's authentication in a new cluster with a CA key",
		"An existing, restored or migrated cluster keeps its state until you run admit --enforce.")
	define(fs, "certificate-port PORT", &c.TLS.CertificatePort, "", Optional(ParsePort),
		"port on which IAM roles can request certificates from the CA key, usually 2382")
	define(fs, "cert-file FILE", &c.TLS.Clients.Cert, "", path, "server certificate for client connections",
		"Set it together with --key-file and --trusted-ca-file.")
	define(fs, "key-file FILE", &c.TLS.Clients.Key, "", path, "private key for --cert-file")
	define(fs, "trusted-ca-file FILE", &c.TLS.Clients.CA, "", path, "CA bundle for server and client certificates")
	define(fs, "client-cert-auth", &c.TLS.ClientCertAuth, "false", parseBool, "reject clients without a certificate (default: true with --trusted-ca-file)")
	define(fs, "peer-cert-file FILE", &c.TLS.Peers.Cert, "", path, "certificate for connections between members",
		"Set it together with --peer-key-file and --peer-trusted-ca-file. These files cannot turn peer TLS on or "+
			"off for an existing member.")
	define(fs, "peer-key-file FILE", &c.TLS.Peers.Key, "", path, "private key for --peer-cert-file")
	define(fs, "peer-trusted-ca-file FILE", &c.TLS.Peers.CA, "", path, "CA bundle for peer certificates")
	define(fs, "agent-cert-file FILE", &c.TLS.AgentCert, "", path, "daemon's client certificate (default: --cert-file)")
	define(fs, "agent-key-file FILE", &c.TLS.AgentKey, "", path, "private key for --agent-cert-file (default: --key-file)")
	define(fs, "tls-server-name NAME", &c.TLS.ServerName, "", parseText,
		"name to verify in server certificates (default: the private address of each instance)")
}
