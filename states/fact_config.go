package states

import (
	"fmt"
	"time"
)

// TotalLoss is what to do when every instance of a formed claim is terminated, with its data.
type TotalLoss string

// RestoreOnTotalLoss is the default if the cluster is archived. Without an archive it is HaltOnTotalLoss, because only an
// operator knows whether there is a backup.
const (
	HaltOnTotalLoss    TotalLoss = "halt"
	NewOnTotalLoss     TotalLoss = "new"
	RestoreOnTotalLoss TotalLoss = "restore"
)

// RestoreNothing lets a group without a claim form an empty cluster, although its archive has data.
const RestoreNothing = "none"

// Config is the part of the configuration that does not change while a machine exists.
type Config struct {
	ClientPort int // usually 2379
	PeerPort   int // usually 2380
	HTTPPort   int // usually 2383; 0 without TLS, or if the port has another use
	// SeparatePorts says whether the client port serves only gRPC. Unknown leaves that to the claim.
	SeparatePorts Fact
	OnTotalLoss   TotalLoss
	// RestoreFrom is the archive with whose data a group without a claim starts, or RestoreNothing.
	RestoreFrom string
	// Existing are the addresses of a cluster that the group joins instead of forming one (--join).
	Existing []string
	// ExistingRetention is the age at which that cluster is compacted while it has old members. With
	// zero it keeps its revisions, as it may have done before.
	ExistingRetention time.Duration
	// Retention is the age at which a cluster without an archive is compacted; 0 if it is not. etcd's
	// own compaction could choose a revision at which it loses keys.
	Retention time.Duration
	// Quota is the database quota with which this instance starts etcd; 0 if it is unknown.
	Quota int64
	// Harm is how etcd's flags on this instance would harm any cluster; empty if no harm is known.
	Harm string
	// RecoverAfter is how long too many members for a quorum must be terminated before the cluster is replaced by one with
	// the newest data that is left. Zero leaves that to an operator.
	RecoverAfter time.Duration
	ClientTLS    bool // clients connect over TLS only
	PeerTLS      bool // the other members connect over TLS only
	Authority    bool // the certificates come from the CA key, with which a running cluster can move to TLS
	Enforces     bool // a new cluster gets authentication
	Public       bool // members use their public addresses
	// ReplaceUnhealthyAfter is how long a member may be unhealthy on a running instance before the leader asks the
	// group to replace the instance. Zero disables the replacement.
	ReplaceUnhealthyAfter time.Duration
	// TTL is the TTL of every DNS record, and Propagation how long Route53 may respond with records that
	// were changed. A leaving member is withdrawn from DNS first, and serves for both.
	TTL, Propagation time.Duration
	// UpgradeSoak is how long an upgraded member must be healthy before the next one is upgraded.
	UpgradeSoak time.Duration
	// DefragmentFrom is how many bytes of its database must be free for a server to defragment it at its start, if an
	// operator has set that. Zero leaves it to [FreeToDefragment].
	DefragmentFrom int64
	// EtcdFlags are the names of the flags that the operator sets for etcd.
	EtcdFlags []string
}

// Validate returns an error if the configuration is invalid.
func (c *Config) Validate() error {
	switch {
	case !isPort(c.ClientPort) || !isPort(c.PeerPort) || c.ClientPort == c.PeerPort:
		return fmt.Errorf("client port %d and peer port %d: want two different ports between 1 and 65535", c.ClientPort, c.PeerPort)
	case c.OnTotalLoss != HaltOnTotalLoss && c.OnTotalLoss != NewOnTotalLoss && c.OnTotalLoss != RestoreOnTotalLoss:
		return fmt.Errorf("on total loss %q: want %q, %q or %q", c.OnTotalLoss, HaltOnTotalLoss, NewOnTotalLoss, RestoreOnTotalLoss)
	}
	return nil
}

func isPort(n int) bool { return 0 < n && n <= 65535 }
