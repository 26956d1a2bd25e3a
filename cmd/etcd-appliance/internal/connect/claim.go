package connect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Claim is the bootstrap claim of a cluster. From it the daemons learn that their cluster is
// replaced.
type Claim struct {
	Record states.ClaimRecord // as last read

	config *config.Config
	name   string // of the cluster
	store  *effects.Effects
}

// ErrNoClaim is returned if there is no claim. Then a command can create one with [Claim.RestoreAs].
var ErrNoClaim = errors.New("no cluster has been formed yet, or its claim was deleted")

// OpenClaim reads the claim of a cluster.
func OpenClaim(ctx context.Context, c *config.Config, cluster string) (*Claim, error) {
	if c.HostedZone == "" && c.Bucket == "" {
		return nil, cli.WithHint(
			errors.New("neither a hosted zone nor a bucket is given: one of them has the bootstrap claim, through which the daemons learn of a restore"),
			"name it with --hosted-zone or --bucket, as for the daemons; if they have neither, see docs/backups.md#without-a-claim")
	}
	o := effects.Options{
		Now: time.Now, ClusterName: cluster, HostedZone: c.HostedZone, Bucket: c.Bucket,
		Public: c.Address == config.PublicAddress, // it decides between two zones of one name
	}
	if c.HostedZone != "" {
		o.Route53 = &awsclient.Clients{}
	}
	if c.Bucket != "" {
		o.S3 = &awsclient.Clients{}
	}
	claim := &Claim{config: c, name: cluster, store: effects.New(o)}
	return claim, claim.Read(ctx)
}

// Read reads the claim again.
func (c *Claim) Read(ctx context.Context) error {
	now, err := c.store.ReadClaim(ctx)
	switch {
	case err != nil:
		return err
	case now.Foreign != "":
		return errors.New(now.Foreign)
	case now.Exists != states.Yes:
		return cli.WithHint(ErrNoClaim, "check etcd-appliance status")
	}
	c.Record = now.Record
	return nil
}

var errClaimChanged = errors.New("the bootstrap claim has changed in the meantime: nothing was done")

// Replace replaces the claim, unless it has changed since it was read.
func (c *Claim) Replace(ctx context.Context, r states.ClaimRecord) error {
	err := c.store.ReplaceClaim(ctx, r)
	if errors.Is(err, effects.ErrChanged) {
		return cli.WithHint(errClaimChanged, "run the command again")
	}
	if err != nil {
		return fmt.Errorf("change the bootstrap claim: %w", err)
	}
	return c.Read(ctx)
}

// Of returns the cluster that a command replaces: the one that is found running, unless the claim
// says that it was replaced. Somebody can have put an old claim back a moment ago.
func (c *Claim) Of(found uint64) uint64 {
	if found == 0 || slices.Contains(c.Record.Replaced, found) {
		return c.Cluster()
	}
	return found
}

// Cluster returns the ID of the cluster that has the claim; 0 if there is no claim.
func (c *Claim) Cluster() uint64 {
	if len(c.Record.Members) == 0 {
		return 0
	}
	return c.Record.Cluster(c.config.TLS.Peers.Cert != "", c.config.PeerPort)
}

// NewToken returns the token for a cluster that starts on an instance.
func (c *Claim) NewToken(instance string) string {
	return fmt.Sprintf("%s-%s-%d", c.name, instance, time.Now().Unix())
}

// RestoreAs lets the daemon of an instance replace the running cluster by data that was staged with a
// token. The old cluster serves during the staging, and its leader updates the claim.
// So only the claim of another cluster is a conflict.
func (c *Claim) RestoreAs(ctx context.Context, token string, instance states.ClaimMember, from states.Restore, running uint64) (err error) {
	seen := c.Record.Token
	for range 3 {
		err = c.Replace(ctx, c.Record.RestoredOn(instance, token, from, c.Cluster(), running))
		if !errors.Is(err, errClaimChanged) || c.Read(ctx) != nil || c.Record.Token != seen {
			break
		}
	}
	return err
}
