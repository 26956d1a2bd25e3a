package instance

import (
	"context"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/lockout"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	guardEvery   = 500 * time.Millisecond // a check without a change only compares two numbers
	guardTimeout = 30 * time.Second
	guardPause   = 2 * time.Second // after a failure
)

// guardAccess runs the [lockout.Guard] of this member until ctx ends.
func guardAccess(ctx context.Context, c *config.Config, etcd *etcdv3.Etcd, process *etcdproc.Supervisor, board *status.Board, log zerolog.Logger) {
	guard := &lockout.Guard{Etcd: etcd, Path: filepath.Join(c.DataDir, "access"), Log: log}
	failure := ""
	check := func(f *states.Observation, leads bool) error {
		own, isListed := f.Cluster.Member(f.Local().MemberID)
		if !isListed || own.ClientURL == "" {
			return nil
		}
		// Until a migration has ended, the cluster is not the group's, and a new role would end its clients' tokens.
		isOurs := !slices.ContainsFunc(f.Cluster.Members, func(m states.Member) bool { return m.Started() && !m.Ours() })
		ctx, cancel := context.WithTimeout(ctx, guardTimeout)
		defer cancel()
		state, err := guard.Check(ctx, lockout.Member{
			ID: own.ID, Endpoint: own.ClientURL, AuthRevision: f.AuthRevision, Imports: leads && isOurs && c.HasAuthority(),
			AwaitsAuth: c.HasAuthority() && c.TLS.Authentication && isForming(f),
			Reset:      func() error { return process.ResetClients(f.Process.PID, daemonAddresses(f)) },
		}, board.Now())
		if state != nil {
			board.Enforced(state.IsEnforced)
		}
		return err
	}
	for pause := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(guardEvery + pause):
		}
		s := board.Latest()
		if s == nil || !s.Facts.Local().Serves() || s.Facts.Disk.Unapproved || !s.Facts.Local().Version.MinorOf().CountsAuthChanges() {
			continue
		}
		err := check(&s.Facts, s.Decision.To == states.LeadingHousekeeping)
		if err == nil {
			failure, pause = "", 0
			continue
		}
		if pause = guardPause; err.Error() != failure && ctx.Err() == nil {
			failure = err.Error()
			log.Warn().Err(err).Msg("cannot follow changes of access, retrying")
		}
	}
}

// isForming reports whether the cluster starts without data, and is not published yet.
func isForming(f *states.Observation) bool {
	claim := &f.Claim.Record
	return claim.State == states.ClaimPending && claim.Restore == states.Restore{}
}

// daemonAddresses returns the addresses whose connections belong to daemons and commands. A reset of
// those would cut the snapshot that archives the change.
func daemonAddresses(f *states.Observation) []netip.Addr {
	texts := []string{f.Self.Address}
	for i := range f.Cluster.Members {
		if m := &f.Cluster.Members[i]; m.Ours() {
			texts = append(texts, m.Address)
		}
	}
	var addresses []netip.Addr
	for _, text := range texts {
		if address, err := netip.ParseAddr(text); err == nil {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
