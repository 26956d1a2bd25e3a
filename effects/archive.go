package effects

import (
	"context"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Archive is what the daemon learns from the cluster's archive. Methods without a context return
// immediately.
type Archive interface {
	// Earlier returns the data of earlier clusters that was last found.
	Earlier() states.Earlier
	// NewestMark also returns the last reboot of each instance since that mark.
	NewestMark(ctx context.Context, now time.Time) (mark states.Mark, rebooted map[string]time.Time, err error)
	// Access returns the result of the last probe, and probes while that is wanted.
	Access(wanted bool) states.ArchiveAccess
	// Match returns the result of the last comparison of the members with the archive.
	Match() states.ArchiveMatch
	// StartMatch starts a comparison, unless one runs. ask returns the members' data at a revision.
	StartMatch(cluster uint64, ask func(ctx context.Context, revision int64) ([]states.MemberData, error))
	// Verification returns the last verification of a cluster, which it rereads from time to time.
	Verification(cluster uint64) states.Verification
	// StartVerification starts one, unless one runs. The endpoint is the local server's client URL.
	StartVerification(cluster uint64, endpoint string)
	// Removals returns the records of removed access.
	Removals(ctx context.Context) (grants.Records, error)
	// These retry until the records are stored.
	RecordRemovals(removals grants.Records)
	RecordVolumes(c states.RecordVolumes)
	RecordReboot(instance string, at time.Time)
}

func (e *Effects) observeArchive() {
	f := &e.facts
	f.Earlier = states.Earlier{Known: e.Archive == nil}
	f.Verification = states.Verification{}
	if e.Archive == nil {
		return
	}
	if f.Claim.Exists == states.No && f.Disk.State == states.DiskEmpty {
		f.Earlier = e.Archive.Earlier()
	}
	if f.Process.Minor.MovesLeader() {
		f.ArchiveAccess = e.Archive.Access(f.ProbesArchive())
	}
	if f.Local().Alarm != "" {
		f.ArchiveMatch = e.Archive.Match()
	}
	if cluster := e.archivedCluster(); cluster != 0 {
		f.Verification = e.Archive.Verification(cluster)
	}
}
