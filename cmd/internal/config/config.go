package config

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Config is the configuration of the daemon. [Loader] fills it from flags, environment, file and defaults. The flags,
// their defaults and their help are in settings.go, and the accepted values in flags.go.
type Config struct {
	// ClusterName is the first label of the cluster's DNS names and part of its bootstrap token. Empty: the name of the
	// auto-scaling group, which must pass [ParseClusterName] too.
	ClusterName string
	// Group is the name of the auto-scaling group. Empty: the group of this instance, according to Auto Scaling.
	Group string
	// ActiveRegions are the regions of the cluster, sorted, including that of this instance. Empty: only that of this instance.
	ActiveRegions []string
	// Address selects the address of an instance that its member uses: private or public. Default private.
	Address string
	// PeerSecurityGroup is the ID of the security group, in this instance's region, in which the daemon authorizes ingress from the
	// instances of the other regions, by address. Empty: the network allows them already.
	PeerSecurityGroup string
	// HostedZone is the Route53 zone to publish in, as a name (with or without the last dot) or an ID. Empty: no DNS.
	HostedZone string
	// Bucket is the S3 bucket that holds the bootstrap claim. Empty: the claim is a record in HostedZone.
	Bucket string

	// Join are the hosts of an existing cluster that the group joins. Empty: it forms its own.
	Join []string

	// EtcdVersion is the minor that this instance should run. Default: the installed one, if there is only one. It is never unknown
	// after [Loader.Load].
	EtcdVersion states.MinorVersion
	// EtcdExact is the exact version, if one is configured. Unknown: any installed patch of the minor.
	EtcdExact states.Version
	// EtcdVersionPrev is accepted for configurations of the predecessor, and only checked: an instance joins with the minor of the cluster.
	EtcdVersionPrev states.MinorVersion
	// EtcdDir contains one server for each minor, as <minor>/etcd. Default /opt/etcd. Absolute.
	EtcdDir string
	// DataDir is the directory of the daemon, which contains the data of etcd. Default /var/lib/etcd-appliance. Absolute.
	DataDir string
	// ClientPort is the TCP port of etcd for clients. Default 2379.
	ClientPort int
	// SeparatePorts says whether that port serves only gRPC. Default AutoPorts.
	SeparatePorts Ports
	// PeerPort is the TCP port of etcd for the other members. Default 2380.
	PeerPort int
	// SnapshotCount is the number of raft entries between two snapshots of etcd. Default 5000. The default of etcd 3.4 and 3.5 is
	// 100000, which costs memory and a long replay; that of 3.6 and 3.7 is 10000. An upgrade writes this number of entries before it
	// continues to 3.6 or later.
	SnapshotCount int
	// TagInterval is how often an instance reads the tags of its group if it makes no other AWS requests. Default 5 m: an idle
	// follower should make few requests, and a leader makes one each minute anyway.
	TagInterval time.Duration
	// ReplaceUnhealthyAfter is how long a member may be unhealthy while its instance runs, before the daemon asks the group to replace
	// the instance. Default 10 m; 0 means never.
	ReplaceUnhealthyAfter time.Duration
	// DNSTTL is the TTL of every DNS record, and DNSPropagation how long Route53 takes to apply a change. A
	// member that leaves is removed from DNS first, and serves for both. Default 60 s each.
	DNSTTL, DNSPropagation time.Duration
	// UpgradeSoak is how long an upgraded member must stay healthy before the next one is upgraded. Default 30 s.
	UpgradeSoak time.Duration
	// LaunchingHook and TerminatingHook name the lifecycle hooks of the group that this daemon completes. Default
	// etcd-appliance-launching and etcd-appliance-terminating; a group may have none of them. Empty: the daemon completes none.
	LaunchingHook, TerminatingHook string
	// StopGrace is the time that etcd has between SIGTERM and SIGKILL. Default 40 s.
	StopGrace time.Duration
	// EtcdArgs are additional arguments for etcd, each as --name=value. Default none.
	EtcdArgs []string
	// PassEtcdEnv passes the ETCD_* variables of the daemon's environment to etcd. Default false: etcd does not start if a variable
	// is also set as a flag.
	PassEtcdEnv bool

	// TLS contains the certificates; see tls.go.
	TLS TLS

	// Archive is where the cluster is archived, as s3://bucket/prefix. Empty: no archive.
	Archive string
	// ArchiveKey is the KMS key that each write to the archive names. Empty: the bucket's default encryption.
	ArchiveKey string
	// RestoreFrom is the archive with whose data a group without a claim starts, or "none".
	RestoreFrom string
	// ArchiveInterval is the maximum time until a change is archived. Default 5 s.
	ArchiveInterval time.Duration
	// CompactAfter is how long the cluster keeps old revisions; with an archive, those that are archived. 0: it is not compacted by age.
	// Default 1 h.
	CompactAfter time.Duration

	// OnTotalLoss decides what to do if every member of the cluster is proven to be lost. Default halt; with an archive, restore.
	OnTotalLoss states.TotalLoss
	// OnQuorumLoss decides what to do if too many members for a quorum are proven to be terminated: wait for an operator, or recover,
	// which replaces the cluster by one with the newest data that is left. Default wait.
	OnQuorumLoss string
	// RecoverAfter is how long that must have been so before the daemon recovers the cluster. Default 5 m.
	RecoverAfter time.Duration
	// DryRun logs the commands that would be executed and executes none. Default false.
	DryRun bool
	// StatusAddress is where the daemon serves its health, status and metrics, as HOST:PORT. Empty: nowhere. Default
	// 127.0.0.1:2381, because it shows details of the cluster without a password.
	StatusAddress string
	// HealthAddress is where it serves only the health check of a load balancer. Default empty: nowhere.
	HealthAddress string
	// LogFormat is json, console or auto. Default auto: console on a terminal, else json.
	LogFormat string
	// LogLevel is trace, debug, info, warn or error. Default info.
	LogLevel string
	// LogGroup gets the log, the events, the status and the metrics. Empty: nothing goes to CloudWatch.
	LogGroup string
	// SignalStack is the CloudFormation stack that waits for the cluster. Default none.
	SignalStack string
	// ConfigFile is the YAML file that was read. Default none.
	ConfigFile string

	// Sources maps the name of a flag to the source of its value, as errors name it.
	Sources map[string]string `json:"-"`

	remarks []string // about the environment file
}

// The values of OnQuorumLoss.
const (
	WaitOnQuorumLoss    = "wait"
	RecoverOnQuorumLoss = "recover"
)

// Source returns the source of a flag's value, as errors name it.
func (c *Config) Source(flag string) string {
	if where, ok := c.Sources[flag]; ok {
		return where
	}
	return "default of --" + flag
}

// Servers returns the minors whose server is installed, the oldest first.
func (c *Config) Servers() ([]states.MinorVersion, error) {
	entries, err := os.ReadDir(c.EtcdDir)
	if err != nil {
		return nil, err
	}
	var minors []states.MinorVersion
	for _, entry := range entries {
		v, err := states.ParseVersion(entry.Name())
		if err != nil || v.MinorOf().String() != entry.Name() {
			continue // etcdctl and the like
		}
		server, err := os.Stat(filepath.Join(c.EtcdDir, entry.Name(), "etcd"))
		if err == nil && server.Mode().IsRegular() && server.Mode().Perm()&0o111 != 0 {
			minors = append(minors, v.MinorOf())
		}
	}
	slices.SortFunc(minors, func(a, b states.MinorVersion) int {
		if a.Less(b) {
			return -1
		}
		return 1 // names of directories are unique
	})
	return minors, nil
}

// Retention is the age at which a cluster without an archive is compacted; 0 if it is not.
func (c *Config) Retention() time.Duration {
	if c.Archive != "" {
		return 0
	}
	return c.CompactAfter
}

// ExistingRetention returns the age at which the group compacts a cluster that still has its old
// members; 0 if it does not. With an archive it does so only if an operator has chosen the age.
func (c *Config) ExistingRetention() time.Duration {
	if _, given := c.Sources["compact-after"]; !given && c.Archive != "" {
		return 0
	}
	return c.CompactAfter
}

// ServerArgs returns the additional arguments for etcd. A cluster that is archived is compacted by the daemon.
func (c *Config) ServerArgs() []string {
	if c.Archive == "" {
		return c.EtcdArgs
	}
	return slices.DeleteFunc(slices.Clone(c.EtcdArgs), func(arg string) bool {
		return strings.HasPrefix(strings.TrimLeft(arg, "-"), "auto-compaction-")
	})
}

// EtcdFlags returns the names of the flags among the additional arguments for etcd.
func (c *Config) EtcdFlags() []string {
	names := make([]string, len(c.EtcdArgs))
	for i, arg := range c.EtcdArgs {
		names[i], _, _ = strings.Cut(strings.TrimLeft(arg, "-"), "=")
	}
	return names
}

// validate checks that the values fit together. A missing or unusable file or directory is a late error (see [IsLate]), which is
// returned only if the values are valid.
func (c *Config) validate() error {
	if c.ClientPort == c.PeerPort {
		return cli.WithHint(fmt.Errorf("%s and %s: both are %d", c.Source("client-port"), c.Source("peer-port"), c.PeerPort),
			"use two different ports, usually 2379 for clients and 2380 for peers")
	}
	if err := c.validateTLS(); err != nil {
		return err
	}
	if err := c.validateJoin(); err != nil {
		return err
	}
	if err := c.validateRegions(); err != nil {
		return err
	}
	if c.OnTotalLoss == states.RestoreOnTotalLoss && c.Archive == "" {
		return cli.WithHint(fmt.Errorf("%s: there is no archive to restore from", c.Source("on-total-loss")), "set --archive, or use halt")
	}
	if c.RestoresFirst() && c.Archive == "" {
		return cli.WithHint(fmt.Errorf("%s: a restored cluster needs its own archive", c.Source("restore-from")), "set --archive")
	}
	if err := c.CheckClaimStore(); err != nil {
		return err
	}
	// On loopback there is no conflict: etcd listens on the instance's address.
	if port, loopback := portOf(c.StatusAddress); !loopback && (port == c.ClientPort || port == c.PeerPort) {
		return cli.WithHint(fmt.Errorf("%s: %d is an etcd port", c.Source("status-address"), port), "use another port, such as 2381")
	}
	if err := c.checkHealthAddress(); err != nil {
		return err
	}
	if err := c.checkPorts(); err != nil {
		return err
	}
	missing := c.FindServer()
	if c.EtcdVersion.Known() {
		if err := c.tlsFits(c.EtcdVersion); err != nil {
			return err
		}
		if c.EtcdVersionPrev.Known() && !c.EtcdVersionPrev.Less(c.EtcdVersion) {
			return cli.WithHint(fmt.Errorf("%s: %s is not older than the wanted etcd %s", c.Source("etcd-version-prev"), c.EtcdVersionPrev, c.EtcdVersion),
				"name the minor that the cluster is upgraded from, or leave it out")
		}
	}
	if missing == nil {
		missing = c.checkCertificates()
	}
	return Late(missing)
}

// CheckClaimStore returns an error unless the cluster has a place for its claim. The archive's bucket
// is no default: an instance that lacks only the hosted zone would look there, and find no claim.
func (c *Config) CheckClaimStore() error {
	if c.HostedZone != "" || c.Bucket != "" {
		return nil
	}
	return cli.WithHint(errors.New("no hosted zone or bucket specified: one of them stores the claim, which prevents a second cluster"),
		"set --hosted-zone (ETCD_APPLIANCE_HOSTED_ZONE) or --bucket (ETCD_APPLIANCE_BUCKET), "+
			"the same for the whole cluster")
}

// FindServer returns an error if the wanted server is not installed. Without a wanted version it selects the only installed one.
func (c *Config) FindServer() error {
	installed, err := c.Servers()
	install := fmt.Sprintf("install the servers as in %s/3.7/etcd, executable, or name another directory with --etcd-dir", c.EtcdDir)
	switch {
	case err != nil:
		return cli.WithHint(fmt.Errorf("%s: %w", c.Source("etcd-dir"), err), install)
	case len(installed) == 0:
		return cli.WithHint(fmt.Errorf("%s: no etcd server in %s", c.Source("etcd-dir"), c.EtcdDir), install)
	case !c.EtcdVersion.Known() && len(installed) > 1:
		// If the newest were the default, the installation of another server would upgrade the cluster.
		return cli.WithHint(fmt.Errorf("--etcd-version is not given, and %s holds %s", c.EtcdDir, listMinors(installed)),
			fmt.Sprintf("choose the version to run, such as --etcd-version %s or ETCDVERSION=%[1]s", installed[len(installed)-1]))
	case !c.EtcdVersion.Known():
		c.EtcdVersion = installed[0]
	case !slices.Contains(installed, c.EtcdVersion):
		return cli.WithHint(fmt.Errorf("%s: no etcd %s in %s, which holds %s", c.Source("etcd-version"), c.EtcdVersion, c.EtcdDir, listMinors(installed)),
			fmt.Sprintf("install %s, or choose an installed version", filepath.Join(c.EtcdDir, c.EtcdVersion.String(), "etcd")))
	}
	return nil
}

// Warnings returns a sentence for each setting that is valid but rarely intended.
func (c *Config) Warnings() []string {
	warnings := slices.Concat(c.remarks, c.misread())
	if installed, err := c.Servers(); err == nil && c.EtcdVersionPrev.Known() && !slices.Contains(installed, c.EtcdVersionPrev) {
		warnings = append(warnings, fmt.Sprintf("%s: no etcd %s in %s: this instance cannot join a cluster"+
			" of that version", c.Source("etcd-version-prev"), c.EtcdVersionPrev, c.EtcdDir))
	}
	if _, err := exec.LookPath(filepath.Join(c.EtcdDir, "bin", "etcdutl")); c.Archive != "" && err != nil {
		warnings = append(warnings, fmt.Sprintf("this instance cannot restore the cluster after a total loss: %v: install etcdutl there", err))
	}
	if c.Archive != "" && len(c.ServerArgs()) < len(c.EtcdArgs) {
		warnings = append(warnings, fmt.Sprintf("%s: --auto-compaction-* is not passed to etcd, because it could compact what is"+
			" not archived: with --archive the daemon compacts, as --compact-after says", c.Source("etcd-arg")))
	}
	return append(warnings, c.tlsWarnings()...)
}

// listMinors formats a list like "3.5, 3.6 and 3.7".
func listMinors(minors []states.MinorVersion) string {
	var names []string
	for _, m := range minors {
		names = append(names, m.String())
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// RestoresFirst reports whether the first cluster of the group starts with the data in RestoreFrom.
func (c *Config) RestoresFirst() bool {
	return c.RestoreFrom != "" && c.RestoreFrom != states.RestoreNothing
}

func (c *Config) checkHealthAddress() error {
	port, _ := portOf(c.HealthAddress)
	status, _ := portOf(c.StatusAddress)
	if c.HealthAddress != "" && slices.Contains([]int{c.ClientPort, c.PeerPort, c.TLS.CertificatePort, status}, port) {
		return cli.WithHint(fmt.Errorf("%s: %d is already in use", c.Source("health-address"), port), "use another port, such as 2384")
	}
	return nil
}
