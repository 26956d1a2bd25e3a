package world

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// errandHost implements [operation.Host].
type errandHost struct{ *Errand }

func (h errandHost) Disk() states.Disk                       { return h.Node.Etcd.Disk().Inspect() }
func (h errandHost) Servers() ([]states.MinorVersion, error) { return h.Node.World.Plan.Servers(), nil }
func (h errandHost) Unstage(token string)                    { delete(h.Node.staged, token) }

// Live returns nil, because [archive.NewPlan] would wait for that cluster in real time.
func (errandHost) Live() archive.Etcd { return nil }

var errNoDaemon = errors.New("the daemon does not respond")

func (h errandHost) Daemon(context.Context) (operation.Daemon, error) {
	running := h.Node.Daemon
	if running.Agent == nil || running.Paused {
		return operation.Daemon{}, errNoDaemon
	}
	f := running.Effects.Observe()
	if f.Self.ID == "" || f.Name == "" {
		return operation.Daemon{}, errNoDaemon
	}
	d := operation.Daemon{
		Self:    states.ClaimMember{ID: f.Self.ID, Address: f.Self.Address},
		Cluster: f.Cluster.ID, Wanted: running.Wants, Restored: f.Archive.Restored, QuorumSeenBy: f.QuorumSeenBy(),
		HasNoSource: slices.ContainsFunc(running.reports, func(r states.Report) bool {
			return r.Code == states.RestoreFailed && r.Remedy().Action == states.RestoreLatest
		}),
	}
	for _, m := range f.Cluster.Members {
		d.Members = append(d.Members, states.ClaimMember{ID: m.Key(), Address: m.Address})
		d.HasExternal = d.HasExternal || !m.Ours() && m.Started() && f.Cluster.Known == states.Yes
	}
	for _, in := range f.Group.Instances {
		if in.Up() {
			d.Instances = append(d.Instances, states.ClaimMember{ID: in.ID, Address: in.Address})
		}
	}
	return d, nil
}

func (h errandHost) BeginStaging(_ context.Context, keep string) (end func(), err error) {
	n := h.Node
	if n.stager != nil {
		return nil, errors.New("another restore is being prepared on this instance")
	}
	n.stager = h.Errand
	maps.DeleteFunc(n.staged, func(token string, _ *toStage) bool { return token != keep && !isAutomatic(token) })
	return func() { n.stager = nil }, nil
}

func (h errandHost) Staging(string) operation.Sources {
	return errandSources{staging{databases{h.process.beside}}}
}

// errandSources implements [operation.Sources].
type errandSources struct{ staging }

func (errandSources) Check() error { return nil }

// CompareAccess finds no difference: only the operator reads its sentences.
func (errandSources) CompareAccess(context.Context) ([]string, error) { return nil, nil }

func (s errandSources) Aside(cluster uint64) (archiver.Database, error) {
	return toBeStaged(s.databases.Kept(cluster))
}

// openBackup implements [operation.RestoreRequest.Backup].
func (e *Errand) openBackup(context.Context, string) (operation.Backup, error) {
	data := newDatabase(e.process.beside, e.Backup.Data(), Restored{Begun: e.Node.World.Now, Cluster: e.Backup.Cluster})
	return operation.Backup{Name: e.Backup.String(), Data: &toStage{database: *data}}, nil
}
