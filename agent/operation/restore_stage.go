package operation

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// source is the database that a restore starts from.
type source struct {
	data  archiver.Database
	name  string        // for the plan
	plan  *archive.Plan // nil if it is not from an archive
	other archive.Store // that archive, if it is not the cluster's
	// isLocal says that it can be restored without the cluster's archive.
	isLocal bool
	access  []string // how its users differ from those of the cluster, if they are to be restored
}

// archiveTimeout is how long a restore of local data waits for the archive, which may only have more.
const archiveTimeout = 20 * time.Second

// stage writes the complete data directory of the new cluster, and checks it.
func (r *restoration) stage(ctx context.Context, p *Plan) error {
	if err := r.checkSilent(ctx, r.old, r.members); err != nil {
		return err
	}
	p.Token = r.newToken(p.On.ID) + r.request.suffix()
	s, err := r.fetch(ctx, p)
	if err != nil {
		return err
	}
	defer s.data.Close()
	p.Revision = s.data.Revision()
	p.Missing = append(p.Missing, s.data.Missing()...)
	if s.plan != nil {
		p.Missing = append(p.Missing, s.plan.Missing()...)
	}
	// A daemon of another release could stop the cluster, and then misread the staged data.
	if r.daemon.Mismatch != "" {
		return refuse(r.daemon.Mismatch, "restart the daemon with this version, or use the daemon's binary")
	}
	if err := r.place(ctx, p, s); err != nil {
		return err
	}
	if err := r.Host.Staging(p.Token).Check(); err != nil {
		return err
	}
	if p.Source = p.From.Cluster; p.Source == 0 && s.plan != nil {
		id, _, _ := strings.Cut(s.plan.Folder, "-")
		p.Source, _ = strconv.ParseUint(id, 16, 64) // a folder begins with the ID
	}
	if p.From.Cluster == 0 {
		// A claim names the cluster that the data is from. With an ID that no archive has, no daemon
		// can restore other data in its place.
		sum := sha256.Sum256([]byte(p.Token))
		p.From = states.Restore{Cluster: binary.BigEndian.Uint64(sum[:]), Kept: true}
	}
	r.findReplaced(ctx, p)
	if r.request.BackupUsers {
		if s.access, err = r.Host.Staging(p.Token).CompareAccess(ctx); err != nil {
			return fmt.Errorf("read the users of the backup: %w", err)
		}
	}
	r.write(p, s)
	p.From.Review = !r.yes
	return nil
}

// findReplaced asks the archive which cluster is lost, if neither a claim nor a member tells. The
// operator must know that it has data there, and its members must stop if they return.
func (r *restoration) findReplaced(ctx context.Context, p *Plan) {
	if r.old != 0 || r.Archive == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	clusters, bare, err := archive.AllClusters(ctx, r.Archive)
	if err != nil {
		p.Missing = append(p.Missing, "the archive cannot be read, and may have later changes: "+err.Error())
	}
	p.archived = slices.Concat(clusters[max(0, len(clusters)-1):], bare)
}

// place stages a source, with a revision that no client has seen.
func (r *restoration) place(ctx context.Context, p *Plan, s *source) error {
	installed, err := r.Host.Servers()
	if err != nil {
		return err
	}
	minor, err := archiver.ServerFor(s.data.Needs(), r.daemon.Wanted, installed)
	if err != nil {
		return err
	}
	r.minor = minor
	ahead, err := r.ahead(ctx, s)
	if err != nil && !s.isLocal {
		return fmt.Errorf("read the archive: %w", err)
	}
	bump := archiver.BumpOf(p.Revision, ahead, r.Clock.Now())
	p.first = p.Revision + bump
	r.Person.Progress("write the data directory", 0, 0)
	return s.data.Place(ctx, bump, states.StartEtcd{Minor: minor, Name: p.On.ID, Address: p.On.Address, Token: p.Token})
}

// ahead returns the greatest [archive.Lead] of the running cluster, the archive and the source's
// archive. The source may be older than the restore that put a cluster ahead. With an error, the
// result has what could be read.
func (r *restoration) ahead(ctx context.Context, s *source) (ahead int64, err error) {
	ahead = archive.Lead(r.runningRevision(ctx), r.Clock.Now())
	for _, store := range []archive.Store{r.Archive, s.other} {
		if store == nil {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, archiveTimeout)
		archived, failed := archive.Ahead(bounded, store)
		cancel()
		ahead, err = max(ahead, archived), errors.Join(err, failed)
	}
	return ahead, err
}

// runningRevision returns the revision of the local server, or else the newest of the members; 0
// if none responds.
func (r *restoration) runningRevision(ctx context.Context) int64 {
	of := func(address string) int64 {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		s, err := r.Etcd.Status(ctx, r.ClientURL(address))
		if err != nil {
			return 0
		}
		return s.Revision
	}
	if local := of(r.daemon.Self.Address); local > 0 || len(r.members) == 0 {
		return local
	}
	revisions := make([]int64, len(r.members))
	r.Parallel(len(r.members), func(i int) { revisions[i] = of(r.members[i].Address) })
	return slices.Max(revisions)
}

// fetch finds the source. It sets [Plan.From] if the daemons can read that source themselves.
func (r *restoration) fetch(ctx context.Context, p *Plan) (*source, error) {
	switch q := &r.request; {
	case q.Kept:
		return r.fetchKept(ctx, p)
	case q.Backup != nil:
		return r.fetchBackup(ctx, p)
	case r.Archive == nil:
		return nil, refuse("the daemon of this instance has no archive",
			"specify the path of a snapshot file, or run this on an instance of the group whose daemons have --archive").then(states.RestoreBackup, p.On.ID)
	}
	s, err := r.fetchOwn(ctx, p)
	if errors.Is(err, archive.ErrEmpty) || errors.Is(err, archive.ErrDamaged) {
		err = (&Refusal{Err: err}).then(states.RestoreBackup, p.On.ID)
	}
	return s, err
}

func (r *restoration) fetchBackup(ctx context.Context, p *Plan) (*source, error) {
	b, err := r.request.Backup(ctx, p.Token)
	if err != nil {
		return nil, err
	}
	if p.Missing = b.Missing; b.Data != nil {
		return &source{data: b.Data, name: b.Name, isLocal: true}, nil
	}
	s, err := r.build(ctx, p, b.Archive, r.request.Target)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b.Name, err)
	}
	s.name, s.other, s.isLocal = s.name+" in "+b.Name, b.Archive, true
	return s, nil
}

func (r *restoration) build(ctx context.Context, p *Plan, store archive.Store, target archive.Target) (s *source, err error) {
	s = &source{}
	s.plan, err = archive.Rebuild(ctx, store, target, func(plan *archive.Plan) (err error) {
		s.data, err = r.Host.Staging(p.Token).Build(ctx, plan, r.Person.Progress)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.name = utc(s.plan.Time) + " UTC"
	if s.plan.Folder != archive.ClusterID(r.old) {
		s.name += ", of cluster " + s.plan.Folder
	}
	return s, nil
}

// fetchOwn reads this cluster's archive. Unless a time or a cluster is given, it prefers the running cluster.
func (r *restoration) fetchOwn(ctx context.Context, p *Plan) (*source, error) {
	target := r.request.Target
	target.Live = r.Host.Live()
	preferred := target
	if target.Cluster == "" && target.Time.IsZero() && r.old != 0 {
		preferred.Cluster = archive.ClusterID(r.old)
	}
	s, err := r.build(ctx, p, r.Archive, preferred)
	if errors.Is(err, archive.ErrEmpty) && preferred.Cluster != target.Cluster {
		r.isOldUnarchived = target.Revision == 0
		s, err = r.build(ctx, p, r.Archive, target)
	}
	if err != nil {
		return nil, err
	}
	id, _, _ := strings.Cut(s.plan.Folder, "-")
	isPoint, namesHistory := target.Revision != 0 || !target.Time.IsZero(), strings.Contains(target.Cluster, "-")
	// A claim can name only the last history of a cluster. If the newest data is wanted, that is the right
	// one: it has no snapshot yet, but can get one until etcd stops.
	if isPoint || namesHistory {
		folders, err := r.Archive.Folders(ctx)
		if err != nil || slices.ContainsFunc(folders, func(f string) bool { return strings.HasPrefix(f, id) && f > s.plan.Folder }) {
			return s, err
		}
	}
	if isPoint { // else also what is written until etcd stops
		p.From.Revision = s.plan.Revision
	} else if r.isOldUnarchived {
		p.From.Lost = 1 // its first snapshot can still be stored before it stops
	}
	p.From.Cluster, err = strconv.ParseUint(id, 16, 64)
	return s, err
}

// fetchKept finds data that this instance has set aside. Members stop at different times, so the
// archive and other instances can have more.
func (r *restoration) fetchKept(ctx context.Context, p *Plan) (*source, error) {
	cluster, err := strconv.ParseUint(r.request.Target.Cluster, 16, 64)
	if err != nil {
		return nil, refuse("--kept requires --cluster-id", "etcd-appliance kept list shows the cluster IDs")
	}
	p.From = states.Restore{Cluster: cluster, Kept: true}
	s := &source{name: "cluster " + r.request.Target.Cluster, isLocal: true}
	if s.data, err = r.Host.Staging(p.Token).Aside(cluster); err != nil {
		return nil, &Refusal{Err: err, Hint: "choose an instance that has an intact copy with --instance; etcd-appliance kept list shows them"}
	}
	if s.plan = r.supersedes(ctx, p, s.data); s.plan != nil {
		s.data.Close()
		if s.data, err = r.Host.Staging(p.Token).Build(ctx, s.plan, r.Person.Progress); err != nil {
			return nil, err
		}
	}
	instance, revision, silent := r.newestCopy(ctx, cluster)
	if revision > s.data.Revision() {
		p.NeedsPerson = true
		p.Missing = append(p.Missing, fmt.Sprintf("%s has kept the data up to revision %d: run the command there, or lose revisions %d to %[2]d", instance, revision, s.data.Revision()+1))
	}
	if len(silent) > 0 {
		p.Missing = append(p.Missing, strings.Join(silent, ", ")+" may have kept later writes: to compare the revisions, run curl http://127.0.0.1:2381/copies there")
	}
	return s, nil
}

// supersedes returns the archive if that is better than the data, and notes in the plan what the choice may lack.
func (r *restoration) supersedes(ctx context.Context, p *Plan, data archiver.Database) *archive.Plan {
	if r.Archive == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	choice, err := archiver.Choose(ctx, r.Archive, p.From.Cluster, p.On.ID, data)
	if err != nil {
		p.Missing = append(p.Missing, "the archive cannot be read, and may have later changes: "+err.Error())
	}
	if choice.Lacks != "" {
		p.Missing, p.NeedsPerson = append(p.Missing, choice.Lacks), p.NeedsPerson || choice.Archive == nil
	}
	return choice.Archive
}

// newestCopy returns the instance with the newest kept copy of a cluster, and the instances whose
// copies are unknown.
func (r *restoration) newestCopy(ctx context.Context, cluster uint64) (instance string, revision int64, silent []string) {
	all := r.daemon.Instances
	copies, failed := make([][]states.DataCopy, len(all)), make([]error, len(all))
	r.Parallel(len(all), func(i int) { copies[i], failed[i] = r.Copies(ctx, all[i].Address) })
	for i, in := range all {
		isKnown := failed[i] == nil
		for _, c := range copies[i] {
			if c.Cluster != cluster || c.Name == "" {
				continue
			}
			if isKnown = isKnown && c.Revision > 0; c.Revision > revision {
				instance, revision = in.ID, c.Revision
			}
		}
		if !isKnown && in.ID != r.daemon.Self.ID {
			silent = append(silent, in.ID)
		}
	}
	return instance, revision, silent
}

func utc(t time.Time) string { return t.UTC().Format(time.DateTime) }
