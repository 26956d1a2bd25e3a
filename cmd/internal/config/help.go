package config

// The page of run --help. It is written by hand and fits one screen of 80 by 30. A test compares it with the flags.
const (
	runPage = `Usage: etcd-appliance run [flags]

Run etcd on this EC2 instance as a member of its auto-scaling group's cluster.

The cluster
  --cluster-name NAME       name in DNS (default: the group's name)
  --group NAME              auto-scaling group (default: that of this instance)
  --hosted-zone NAME|ID     Route53 zone for the DNS records (default: no DNS)
  --bucket NAME             S3 bucket of the bootstrap claim (default: the zone)
  --archive s3://BUCKET/DIR  archive all changes there (default: off)
  --on-total-loss HOW       halt, new or, if archived, restore (default: halt)
etcd
  --etcd-version X.Y[.Z]    version to run (default: the only one installed)
  --etcd-version-prev X.Y   only for configurations of the predecessor
  --etcd-dir DIR            contains X.Y/etcd (default: /opt/etcd)
  --data-dir DIR            data directory (default: /var/lib/etcd-appliance)
  --etcd-arg=--NAME=VALUE   additional argument for etcd; repeatable
The daemon
  --config FILE             YAML file whose keys are the names of the flags
  --dry-run                 show what the daemon would do, and change nothing
  --status-address ADDRESS  health and metrics, or off (default: 127.0.0.1:2381)
  --log-format FORMAT       json, console or auto (default: auto)
  --log-level LEVEL         trace, debug, info, warn or error (default: info)
`

	runPageRare = `Rarely used
  --active-regions LIST     all regions of the cluster (default: this one)
  --peer-security-group ID  allow members of other regions in it (default: none)
  --address private|public  address that the members use (default: private)
  --client-port PORT        port of etcd for clients (default: 2379)
  --peer-port PORT          port of etcd for other members (default: 2380)
  --snapshot-count N        raft entries between two snapshots (default: 5000)
  --tag-interval DURATION   between reads of the group's tags (default: 5m)
  --launching-hook NAME     lifecycle hook (default: etcd-appliance-launching)
                            that a healthy voter completes
  --terminating-hook NAME   lifecycle hook (default: etcd-appliance-terminating)
                            that an instance completes after it has left
  --on-quorum-loss HOW      if too many members are terminated (default: wait)
                            for an operator, or recover with the newest data
  --recover-after DURATION  how long they must be terminated (default: 5m)
  --replace-unhealthy-after DURATION  0s for never (default: 0s)
                            until an unhealthy member's instance is replaced
  --dns-ttl DURATION        TTL of the DNS records (default: 60s)
  --dns-propagation DURATION  until Route53 applies a change (default: 60s)
                            a member that leaves is removed from DNS first, and
                            serves for this time and the TTL
  --health-address ADDRESS  health check for a load balancer (default: off)
  --restore-from URL|none   archive that a new group starts from (default: halt
                            if its own archive has data from another zone)
  --archive-interval DURATION  maximum delay of the archive (default: 5s)
  --compact-after DURATION  age of old revisions to delete, or off (default: 1h)
  --upgrade-soak DURATION   how long a member must be healthy (default: 30s)
                            after its upgrade, before the next one is upgraded
  --stop-grace DURATION     between SIGTERM and SIGKILL for etcd (default: 40s)
  --pass-etcd-env           pass the ETCD_* variables to etcd
  --environment-file FILE   settings of the daemon, which --dry-run reads
                            (default: /etc/etcd-appliance/environment)

TLS, with a key in KMS or with PEM files: docs/security.md
  --authority-key KEY       KMS key that signs the certificates of a new cluster
  --renew-certificates DURATION  between two renewals (default: 24h)
  --certificate-port PORT   give certificates to IAM roles (usually 2382)
  --cert-file FILE          certificate that etcd shows to clients
  --key-file FILE           its private key
  --trusted-ca-file FILE    CA of the certificates of members and clients
  --client-cert-auth        reject clients without a certificate
  --peer-cert-file FILE     certificate that etcd shows to other members
  --peer-key-file FILE      its private key
  --peer-trusted-ca-file FILE  CA of the peer certificates
  --agent-cert-file FILE    certificate of the daemon (default: --cert-file)
  --agent-key-file FILE     its private key
  --tls-server-name NAME    name in the certificates that etcd shows to clients
                            (default: the private address of each instance)

Every flag has a variable, such as ETCD_APPLIANCE_STOP_GRACE. An empty variable
counts as not set. Spaces separate the arguments in ETCD_APPLIANCE_ETCD_ARG.

A file for --config:
  cluster-name: releaseetcd
  hosted-zone: elephant.example.org
  etcd-version: 3.7
  etcd-arg: [--quota-backend-bytes=8589934592, --auto-compaction-retention=1h]
`

	runPageEnd = `
The first source with a value decides: flag, ETCD_APPLIANCE_<FLAG>, HOSTED_ZONE,
ETCDVERSION, ETCDVERSION_PREV or ACTIVE_REGIONS, file, default.

Example:
  $ etcd-appliance run --hosted-zone elephant.example.org --etcd-version 3.7
`
)

// Help returns the page of run --help, or of run --help-all if all is set.
func Help(all bool) string {
	if all {
		return runPage + runPageRare + runPageEnd
	}
	return runPage + "  --help-all                this page with the rarely used flags\n" + runPageEnd
}
