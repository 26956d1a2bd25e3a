package compat

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/effects/kept"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// storedName is the file with what the daemon of a release has written in TestRecord:
//
//	disks/NAME/   data directories
//	claims        each value of the claim, one on a line
//	keys          each value of the daemons' keys in etcd, as KEY VALUE
//	archive/      the objects of the archive
const storedName = "stored.tar.gz"

// TestStored_IsReadable checks that this commit reads everything from the files of a release that
// the release itself has read from them, which is in stored.txt. New lines are no error.
func TestStored_IsReadable(t *testing.T) {
	if release := recording(); release != "" {
		lines := slices.Compact(slices.Sorted(slices.Values(readStored(t, release))))
		text := strings.Join(lines, "\n") + "\n"
		must(t, os.WriteFile(filepath.Join("testdata", release, "stored.txt"), []byte(text), 0o600))
		return
	}
	for _, release := range releases(t) {
		t.Run(release, func(t *testing.T) {
			now := readStored(t, release)
			for _, line := range readLines(t, filepath.Join("testdata", release, "stored.txt")) {
				if !slices.Contains(now, line) {
					t.Errorf("no longer read (see CONTRIBUTING.md, \"Stay compatible\"): %s", line)
				}
			}
		})
	}
}

// readStored describes the files of a release as this commit reads them.
func readStored(t *testing.T, release string) []string {
	r := &reader{t: t, dir: t.TempDir()}
	output(t, exec.Command("tar", "-xzf", filepath.Join("testdata", release, storedName), "-C", r.dir))
	disks, err := os.ReadDir(filepath.Join(r.dir, "disks"))
	must(t, err)
	for _, disk := range disks {
		r.disk(disk.Name())
		r.settings(disk.Name())
	}
	r.claims()
	r.keys()
	r.archive()
	r.access()
	r.losses()
	r.volumes()
	return r.lines
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// reader reads the files of a release with the code of this commit.
type reader struct {
	t     *testing.T
	dir   string
	lines []string
}

// add describes a value with a line for each field, so that new fields change no line. A field with
// the zero value has no line, unless that value is the proof: the caller adds those.
func (r *reader) add(what string, value any) {
	switch v := reflect.Indirect(reflect.ValueOf(value)); {
	case !v.IsValid():
	case v.Type() == reflect.TypeFor[time.Time]():
		r.add(what, v.Interface().(time.Time).UTC().Format(time.RFC3339Nano))
	case v.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() && !field.IsZero() {
				r.add(what+"."+f.Name, field.Interface())
			}
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			r.add(fmt.Sprintf("%s[%d]", what, i), v.Index(i).Interface())
		}
	default:
		r.lines = append(r.lines, fmt.Sprintf("%s = %#v", what, v.Interface()))
	}
}

func (r *reader) disk(name string) {
	root, what := filepath.Join(r.dir, "disks", name), "disk "+name+": "
	d, err := datadir.New(root)
	must(r.t, err)
	must(r.t, d.UseAuthority())
	disk := d.Inspect()
	disk.Own = false // depends on the machine
	r.add(what+"Disk", disk)
	r.add(what+"Disk.Swapped", disk.Swapped) // false only if the mark is understood
	r.add(what+"Disk.Error", disk.Error)

	for _, cluster := range r.clusters() {
		if database, err := d.KeptDatabase(cluster); err == nil {
			r.add(fmt.Sprintf("%skept data of %x", what, cluster), strings.TrimPrefix(database, root))
			r.database(fmt.Sprintf("%skept keys of %x", what, cluster), database)
		}
	}

	// The record has fields that Inspect does not return. They must survive when it is written again.
	if disk.State == states.DiskMember {
		must(r.t, d.RecordJoined("i-another"))
		text, err := os.ReadFile(filepath.Join(root, "appliance.json"))
		must(r.t, err)
		var record map[string]any
		must(r.t, json.Unmarshal(text, &record))
		for field, value := range record {
			r.add(what+"rewritten record: "+field, value)
		}
	}
}

// database describes the keys in a database file.
func (r *reader) database(what, file string) {
	keys, err := archive.ReadKeys(file, "")
	must(r.t, err)
	r.add(what, digest(keys...))
}

func digest(keys ...*mvccpb.KeyValue) string {
	sum := sha256.New()
	for _, kv := range keys {
		fmt.Fprintf(sum, "%q %q %d %d %d %d\n", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
	}
	return fmt.Sprintf("%d keys, %.8x", len(keys), sum.Sum(nil))
}

// settings starts a server that refuses its new settings, and so gets those in etcd.settings.json.
func (r *reader) settings(disk string) {
	root, servers := filepath.Join(r.dir, "disks", disk), r.t.TempDir()
	minor, arguments := states.MinorVersion{Major: 3, Minor: 7}, filepath.Join(servers, "arguments")
	script := fmt.Sprintf(`#!/bin/sh
case "$*" in
*--version*) echo 'etcd Version: 3.7.0' ;;
*--refused*) echo 'flag provided but not defined: -refused'; exit 2 ;;
*) echo "$@" >%[1]s.new; mv %[1]s.new %[1]s ;;
esac
`, arguments)
	must(r.t, os.Mkdir(filepath.Join(servers, minor.String()), 0o700))
	must(r.t, os.WriteFile(filepath.Join(servers, minor.String(), "etcd"), []byte(script), 0o700))
	s, err := etcdproc.New(etcdproc.Options{
		ServerDir: servers, DataDir: filepath.Join(root, "etcd"), StateDir: root,
		ClientPort: 2379, PeerPort: 2380, ExtraArgs: []string{"--refused"},
	})
	must(r.t, err)
	defer s.Close()
	must(r.t, s.Start(states.StartEtcd{Minor: minor, Name: "i-0a", Address: "127.0.0.1", State: states.ClusterRestart}))
	for s.Inspect().Running == states.Yes {
		time.Sleep(time.Millisecond)
	}
	text, _ := os.ReadFile(arguments) // missing if the server has got the new settings
	for argument := range strings.FieldsSeq(string(text)) {
		if strings.HasPrefix(argument, "--quota-backend-bytes") {
			r.add("disk "+disk+": setting", argument)
		}
	}
}

// bucket is a bucket whose only object is a claim.
type bucket struct {
	effects.S3
	claim string
}

func (b bucket) GetObject(context.Context, *s3.GetObjectInput, ...func(*s3.Options)) (*s3.GetObjectOutput, error) {
	return &s3.GetObjectOutput{Body: io.NopCloser(strings.NewReader(b.claim))}, nil
}

func (r *reader) claims() {
	for n, text := range readLines(r.t, filepath.Join(r.dir, "claims")) {
		e := effects.New(effects.Options{S3: bucket{claim: text}, Bucket: "b", ClusterName: "c", Now: time.Now})
		claim, err := e.ReadClaim(r.t.Context())
		must(r.t, err)
		r.add(fmt.Sprintf("claim %d: Record", n), claim.Record)
		r.add(fmt.Sprintf("claim %d: Foreign", n), claim.Foreign)
	}
}

func (r *reader) keys() {
	for n, line := range readLines(r.t, filepath.Join(r.dir, "keys")) {
		name, value, _ := strings.Cut(line, " ")
		key := effects.EtcdKey{Key: name, Value: value}
		switch name {
		case effects.UpgradeLockKey, effects.UpgradeHaltKey:
			r.add(fmt.Sprintf("key %d: %s", n, name), effects.ParseUpgrade(key))
		case effects.HistoryKey:
			r.add(fmt.Sprintf("key %d: %s", n, name), effects.ParseHistory(key))
		case effects.JoinLockKey:
			r.add(fmt.Sprintf("key %d: %s", n, name), value)
		default:
			if strings.HasPrefix(name, issued.Prefix) {
				certificates := issued.In([]issued.Stored{{Key: name, Value: value}}, time.Time{})
				r.add(fmt.Sprintf("key %d: %s", n, name), certificates)
			}
		}
	}
}

func (r *reader) store() archive.Store { return directory{os.DirFS(filepath.Join(r.dir, "archive"))} }

func (r *reader) clusters() []uint64 {
	clusters, err := archive.Clusters(r.t.Context(), r.store())
	must(r.t, err)
	return clusters
}

// archive restores each cluster from its first snapshot on, at every revision.
func (r *reader) archive() {
	ctx, store := r.t.Context(), r.store()
	histories, err := archive.Histories(ctx, store)
	must(r.t, err)
	for _, h := range histories {
		what := "archive " + h.Folder + ": "
		r.add(what+"History", h)
		err := archive.Changes(ctx, store, h.Folder, time.Time{}, func(revision archive.Revision) error {
			r.add(fmt.Sprintf("%stime of revision %d", what, revision.Revision), revision.Time())
			for lease, ttl := range revision.Header.Leases {
				r.add(what+"TTL of lease "+lease, ttl)
			}
			return nil
		})
		must(r.t, err)
		for revision := h.Snapshots[0].Revision; revision <= h.Runs[len(h.Runs)-1].Last; revision++ {
			plan, err := archive.NewPlan(ctx, store, archive.Target{Folder: h.Folder, Revision: revision})
			must(r.t, err)
			must(r.t, plan.BuildTemp(ctx, r.dir, func(string, int64, int64) {}, func(file string) error {
				r.database(fmt.Sprintf("%srevision %d", what, revision), file)
				return nil
			}))
		}
		verification, err := archive.LastVerification(ctx, store, h.Folder, h.Runs[len(h.Runs)-1].To.Add(time.Hour))
		if err == nil {
			r.add(what+"Verification", verification)
		}
	}
}

// access describes the removals, and the applications in each cluster's copy of users and roles.
func (r *reader) access() {
	removals, err := archive.Removals(r.t.Context(), r.store())
	must(r.t, err)
	r.add("access: Removals", removals.Removals())
	for _, cluster := range r.clusters() {
		copied, err := archive.CopiedAccess(r.t.Context(), r.store(), cluster)
		must(r.t, err)
		if copied == nil {
			continue
		}
		state := grants.State{Users: map[string][]string{}, Roles: map[string][]grants.Permission{}}
		for user := range copied.Users() {
			state.Users[user] = nil
		}
		for role := range copied.Roles() {
			state.Roles[role] = nil
		}
		what := fmt.Sprintf("access of %x: ", cluster)
		r.add(what+"Revision", copied.Revision())
		r.add(what+"Applications", state.Applications())
		r.add(what+"Removals", state.Records().Removals())
	}
}

// losses describes the notices. It also shows what each cluster's final states prove: with them, a
// successor that has every revision gets a proof instead of a notice.
func (r *reader) losses() {
	ctx := r.t.Context()
	notices, err := archive.Notices(ctx, r.store())
	must(r.t, err)
	r.add("notices", notices)
	for _, name := range notices {
		if archive.IsLoss(name) {
			loss, err := archive.ReadLoss(ctx, r.store(), name)
			must(r.t, err)
			r.add("notice "+name+": Loss", loss)
		}
	}
	for _, cluster := range r.clusters() {
		store := &creations{Store: r.store()}
		successor := archive.Successor{Cluster: 1, Revision: math.MaxInt64}
		must(r.t, archive.NoteLosses(ctx, store, []uint64{cluster}, successor))
		r.add(fmt.Sprintf("successor of %x: creates", cluster), store.names)
	}
}

// creations is a store that only notes the names of new objects.
type creations struct {
	archive.Store
	names []string
}

func (c *creations) Create(_ context.Context, name string, _ archive.Content) error {
	c.names = append(c.names, name)
	return nil
}

// copiedVolume is the volume of which TestRecord stores a copy.
const copiedVolume = "vol-0123456789abcdef0"

// volumes describes the members' volumes, and the keys in the copy of one.
func (r *reader) volumes() {
	ctx := r.t.Context()
	recorded, err := archive.RecordedVolumes(ctx, r.store())
	must(r.t, err)
	r.add("volumes: Recorded", recorded)
	copies, err := archive.VolumeCopies(ctx, r.store(), copiedVolume)
	must(r.t, err)
	r.add("volumes: Copies", copies)
	for _, c := range copies {
		ofCluster, err := archive.VolumeCopies(ctx, r.store(), c.Cluster)
		must(r.t, err)
		r.add("volumes: copies of "+c.Cluster, len(ofCluster))
		packed, err := r.store().Get(ctx, c.Object)
		must(r.t, err)
		dir := r.t.TempDir()
		must(r.t, errors.Join(kept.Unpack(packed, dir), packed.Close()))
		r.database("volumes: keys of "+c.Object, filepath.Join(dir, "member", "snap", "db"))
	}
}

// directory is an [archive.Store] that can only be read.
type directory struct{ fs.FS }

func (directory) Create(context.Context, string, archive.Content) error { return fs.ErrPermission }

func (d directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	file, err := d.Open(name)
	if err != nil {
		return nil, archive.ErrNotFound
	}
	return file, nil
}

func (d directory) List(_ context.Context, prefix, after, before string) (list []archive.Object, err error) {
	err = fs.WalkDir(d, ".", func(name string, entry fs.DirEntry, err error) error {
		isInRange := name > after && (before == "" || name < before)
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil && isInRange && strings.HasPrefix(name, prefix) {
			list = append(list, archive.Object{Name: name, Size: info.Size()})
		}
		return err
	})
	slices.SortFunc(list, func(a, b archive.Object) int { return strings.Compare(a.Name, b.Name) })
	return list, err
}

func (d directory) Page(ctx context.Context, prefix, after, before string) ([]archive.Object, bool, error) {
	list, err := d.List(ctx, prefix, after, before)
	return list, false, err
}

func (directory) IsSequential() bool { return false }

func (d directory) Folders(context.Context) ([]string, error) {
	snapshots, err := fs.Glob(d, "snapshot/*")
	events, eventsErr := fs.Glob(d, "events/*")
	names := append(snapshots, events...)
	for i := range names {
		names[i] = filepath.Base(names[i])
	}
	return slices.Compact(slices.Sorted(slices.Values(names))), errors.Join(err, eventsErr)
}
