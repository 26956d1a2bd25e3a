package e2e

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/kept"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// powerCut is a cluster that loses power, and the cluster that is restored from its backup.
type powerCut struct {
	*forks // aside is the old cluster's volume
	*desk
	t      *testing.T
	old    *plainEtcd
	backup string
	flags  []string // for the new cluster
}

func newPowerCut(t *testing.T, version string, d *desk, args ...string) *powerCut {
	t.Helper()
	f := &forks{t: t, version: version, port: twoPorts(t), aside: filepath.Join(t.TempDir(), "volume"), cluster: filepath.Join(t.TempDir(), "new")}
	return &powerCut{forks: f, desk: d, t: t, old: startServer(t, rigtest.Server(t, version), f.port, f.aside, args...)}
}

// atDeskWithCloud also starts a local cloud, which has the bucket "bucket".
func atDeskWithCloud(t *testing.T) *desk {
	t.Helper()
	cloud, err := localcloud.New(localcloud.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cloud.Close() })
	const region = "eu-central-1"
	d := newDesk(t)
	d.env = append(d.env, cloud.Env("operator", "")...)
	d.s3 = s3.New(s3.Options{
		Region: region, BaseEndpoint: aws.String(cloud.URL()), UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("operator", "none", ""),
	})
	place := &s3types.CreateBucketConfiguration{LocationConstraint: region}
	bucket := &s3.CreateBucketInput{Bucket: new("bucket"), CreateBucketConfiguration: place}
	if _, err := d.s3.CreateBucket(t.Context(), bucket); err != nil {
		t.Fatal(err)
	}
	return d
}

func (o *powerCut) snapshot() []byte {
	o.t.Helper()
	stream, err := o.old.Snapshot(o.t.Context())
	o.check(err)
	defer stream.Close()
	data, err := io.ReadAll(stream)
	o.check(err)
	return data
}

func (o *powerCut) backUp() {
	o.backup = filepath.Join(o.t.TempDir(), "backup.db")
	o.check(os.WriteFile(o.backup, o.snapshot(), 0o600))
}

// replace starts a cluster from the backup, as the daemon does.
func (o *powerCut) replace(args ...string) *plainEtcd {
	o.t.Helper()
	port := twoPorts(o.t)
	peer := fmt.Sprintf("http://%s:%d", onLoopback, port+1)
	etcdutl := filepath.Join(filepath.Dir(rigtest.Server(o.t, o.version)), "..", "bin", "etcdutl")
	out, err := exec.Command(etcdutl, "snapshot", "restore", o.backup, "--data-dir", o.cluster, "--name", "m", "--initial-cluster", "m="+peer,
		"--initial-advertise-peer-urls", peer, "--initial-cluster-token", "new", "--bump-revision", "6000000000000", "--mark-compacted").CombinedOutput()
	if err != nil {
		o.t.Fatalf("%v: %s", err, out)
	}
	e := startServer(o.t, rigtest.Server(o.t, o.version), port, o.cluster, args...)
	o.flags = []string{"--endpoints", e.url, "--spool-dir", o.t.TempDir()}
	return e
}

// kept runs a subcommand on the volume. Its output must contain some texts.
func (o *powerCut) kept(code int, words string, texts ...string) string {
	o.t.Helper()
	got, out := o.execute(slices.Concat([]string{"kept"}, strings.Fields(words), o.flags, []string{o.aside})...)
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		o.t.Fatalf("kept %s: exit code %d, want %d and %q:\n%s", words, got, code, texts, out)
	}
	return out
}

func (e *plainEtcd) do(ops ...clientv3.Op) (revision int64) {
	e.t.Helper()
	r, err := e.Txn(e.t.Context()).Then(ops...).Commit()
	if err != nil {
		e.t.Fatal(err)
	}
	return r.Header.Revision
}

func (e *plainEtcd) compactAll() {
	e.t.Helper()
	if _, err := e.Compact(e.t.Context(), e.do(clientv3.OpPut("tick", "")), clientv3.WithCompactPhysical()); err != nil {
		e.t.Fatal(err)
	}
}

// as returns the same server with the client of a user, whose password is its name.
func (e *plainEtcd) as(user string) *plainEtcd {
	e.t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{e.url}, Username: user, Password: user, Logger: zap.NewNop()})
	if err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() { _ = client.Close() })
	return &plainEtcd{Client: client, t: e.t, port: e.port, url: e.url, cmd: e.cmd}
}

// leased is a value with its lease.
type leased struct {
	value string
	lease int64
}

func (e *plainEtcd) records() map[string]leased {
	e.t.Helper()
	r, err := e.Get(e.t.Context(), "k", clientv3.WithPrefix())
	if err != nil {
		e.t.Fatal(err)
	}
	records := map[string]leased{}
	for _, kv := range r.Kvs {
		records[string(kv.Key)] = leased{value: string(kv.Value), lease: kv.Lease}
	}
	return records
}

// changeAccess makes a random change to what the user app may do. The server refuses some.
func changeAccess(e *plainEtcd, r *rand.Rand) {
	ctx, role, tens := e.t.Context(), fmt.Sprint("role", r.IntN(2)), r.IntN(4)
	from, end := fmt.Sprint("k", tens), fmt.Sprint("k", tens+1)
	switch n := r.IntN(12); n {
	case 0:
		_, _ = e.RoleDelete(ctx, role)
	case 1:
		_, _ = e.UserRevokeRole(ctx, "app", role)
	case 2:
		_, _ = e.RoleRevokePermission(ctx, role, from, end)
	case 3:
		_, _ = e.UserAdd(ctx, role, role)
	case 4:
		_, _ = e.UserDelete(ctx, role)
	default:
		_, _ = e.RoleAdd(ctx, role)
		_, _ = e.UserGrantRole(ctx, "app", role)
		_, _ = e.RoleGrantPermission(ctx, role, from, end, clientv3.PermissionType(min(n-5, 2)))
	}
}

// writeUntilKilled kills a server while clients write, and returns the keys that it has acknowledged.
func writeUntilKilled(e *plainEtcd, least int64) (acknowledged []string) {
	ctx, cancel := context.WithTimeout(e.t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	var writers sync.WaitGroup
	var next atomic.Int64
	for range 16 {
		writers.Go(func() {
			for n := next.Add(1); ctx.Err() == nil; n = next.Add(1) {
				key := fmt.Sprint("kload/", n)
				if _, err := e.Put(ctx, key, "1"); err == nil {
					mu.Lock()
					acknowledged = append(acknowledged, key)
					mu.Unlock()
				}
				if n == least {
					_ = e.cmd.Process.Kill()
					cancel()
				}
			}
		})
	}
	writers.Wait()
	e.stop()
	return acknowledged
}

// A server on a copy of the volume decides what was lost. The log has denied writes, changes of
// roles, and thousands of entries that the database lacks.
func TestKeptRestore_BringsBackWhatPowerCutHasLost(t *testing.T) {
	t.Parallel()
	for seed, version := range []string{"3.5", "3.6", "3.7"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			ctx, o := t.Context(), newPowerCut(t, version, newDesk(t), "--bcrypt-cost=4")
			w := &workload{Rand: rand.New(rand.NewPCG(uint64(seed), 1))} //nolint:gosec // repeatable
			for _, user := range []string{"root", "app"} {
				_, err := o.old.UserAdd(ctx, user, user)
				o.check(err)
			}
			_, err := o.old.UserGrantRole(ctx, "root", "root")
			o.check(err)
			_, err = o.old.AuthEnable(ctx)
			o.check(err)
			o.old = o.old.as("root")
			app := o.old.as("app")
			mixed := func() {
				for range 3 {
					for range 6 {
						changeAccess(o.old, w.Rand)
					}
					w.send(app)
				}
			}
			w.send(o.old)
			o.old.do(clientv3.OpPut("k/overwritten", "0"), clientv3.OpPut("k/deleted", "0"), clientv3.OpPut("k/gone", "0"))
			o.backUp()
			o.old.do(clientv3.OpPut("k/overwritten", "lost"), clientv3.OpPut("k/deleted", "lost"), clientv3.OpPut("k/created", "lost"),
				clientv3.OpPut("k/consumed", "lost"), clientv3.OpDelete("k/gone"))
			w.send(o.old)
			o.old.compactAll() // as Kubernetes does: the volume has no trace of the deletions
			stale := o.snapshot()
			mixed()
			_, _ = app.Put(ctx, "k/denied", "1")
			acknowledged := writeUntilKilled(o.old, 3000)

			witness := filepath.Join(t.TempDir(), "witness")
			o.check(os.CopyFS(witness, os.DirFS(o.aside)))
			server := o.serve(witness).as("root")
			last := server.records()
			server.stop()
			o.check(os.WriteFile(filepath.Join(o.aside, "member", "snap", "db"), stale[:len(stale)-sha256.Size], 0o600))

			cluster := o.replace().as("root")
			o.flags = append(o.flags, "--user", "root:root")
			cluster.do(clientv3.OpPut("k/overwritten", "new"), clientv3.OpDelete("k/deleted"), clientv3.OpPut("k/created", "new"),
				clientv3.OpPut("k/consumed", "new"), clientv3.OpPut("k/theirs", "new"))
			cluster.do(clientv3.OpDelete("k/consumed"))
			want := expectedAfterRestore(cluster, last, "k/overwritten", "k/deleted", "k/created", "k/consumed", "k/theirs")

			before := cluster.do()
			o.kept(cli.ExitOK, "diff", "To write back ", "kept restore "+o.aside)
			o.kept(cli.ExitOK, "restore --dry-run", "- k/gone (now 0)", "more: add --limit=-1")
			o.kept(cli.ExitOK, "restore --json", `"changes": true`, `"changed_again": 4`)
			o.kept(cli.ExitFailure, "restore", "nothing was changed")
			if cluster.do() != before {
				t.Fatal("a command has written without a confirmation")
			}
			o.kept(cli.ExitOK, "restore --yes --prefix kload/1", "Wrote back 1111 keys", "To write back ")
			o.kept(cli.ExitOK, "restore --yes", "k/consumed: ignored, because the cluster has deleted it since",
				"k/overwritten: ignored, because the cluster has written it since", "later changes of users or roles")
			got := cluster.records()
			for key := range maps.Keys(mapsUnion(got, want)) {
				if got[key] != want[key] {
					t.Errorf("%s is %v, want %v", key, got[key], want[key])
				}
			}
			if i := slices.IndexFunc(acknowledged, func(key string) bool { return got[key].value != "1" }); i >= 0 {
				t.Errorf("%s is lost", acknowledged[i])
			}

			before = cluster.do(clientv3.OpDelete("kload/1"), clientv3.OpPut("kload/2", "new"), clientv3.OpPut("k/gone", "new"))
			o.kept(cli.ExitOK, "restore --yes", "Nothing to write back")
			if cluster.do() != before {
				t.Error("the second run has written")
			}
		})
	}
}

func mapsUnion(a, b map[string]leased) map[string]leased {
	union := maps.Clone(a)
	maps.Copy(union, b)
	return union
}

// expectedAfterRestore returns the last records of the old cluster, except for the keys that the new
// one has changed, and those that a lease protects.
func expectedAfterRestore(cluster *plainEtcd, last map[string]leased, changed ...string) map[string]leased {
	want := cluster.records()
	for key := range mapsUnion(want, last) {
		then, exists := last[key]
		isSame := then.value == want[key].value && then.lease != 0 && want[key].lease != 0
		switch {
		case slices.Contains(changed, key) || isSame:
		case !exists && want[key].lease == 0:
			delete(want, key)
		case exists: // no lease has expired, and the new cluster has revoked none
			want[key] = then
		}
	}
	return want
}

// A client deletes one key while the prompt waits, and writes another.
func TestKeptRestore_KeepsChangesDuringItsPrompt(t *testing.T) {
	t.Parallel()
	o := newPowerCut(t, "3.7", newDesk(t))
	o.old.put("k/written", "0")
	o.backUp()
	o.old.do(clientv3.OpPut("k/written", "lost"), clientv3.OpPut("k/consumed", "lost"), clientv3.OpPut("k/rest", "lost"))
	o.old.stop()
	cluster := o.replace()

	cmd := o.command(t.Context(), slices.Concat([]string{"kept", "restore", o.aside}, o.flags)...)
	answer, err := cmd.StdinPipe()
	o.check(err)
	out, err := cmd.StdoutPipe()
	o.check(err)
	o.check(cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "Writes ") {
			cluster.do(clientv3.OpPut("k/written", "new"), clientv3.OpPut("k/consumed", "new"))
			cluster.do(clientv3.OpDelete("k/consumed"))
			fmt.Fprintln(answer, "yes")
		}
	}
	o.check(cmd.Wait())
	if got, want := cluster.contents(), map[string]string{"k/written": "new", "k/rest": "lost"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// After a compaction, only the archive shows which of the absent keys the cluster has deleted.
func TestKeptRestore_ReadsCompactedDeletionsFromArchive(t *testing.T) {
	t.Parallel()
	const location = "s3://bucket/prod"
	o := newPowerCut(t, "3.7", atDeskWithCloud(t))
	for _, key := range []string{"k/stays", "k/changed", "k/old-write", "k/old-deletion", "k/job"} {
		o.old.put(key, "0")
	}
	o.backUp()
	o.old.do(clientv3.OpPut("k/changed", "lost"), clientv3.OpPut("k/created", "lost"), clientv3.OpPut("k/consumed", "lost"))
	o.old.stop()
	cluster := o.replace()
	o.archive(cluster, location)
	cluster.do(clientv3.OpPut("k/old-write", "new"), clientv3.OpDelete("k/old-deletion"), clientv3.OpDelete("k/job"), clientv3.OpPut("k/consumed", "new"))
	cluster.do(clientv3.OpDelete("k/consumed"))
	o.archive(cluster, location)
	cluster.compactAll()

	o.kept(cli.ExitOK, "restore --yes", "Wrote back 1 key ", "k/job: ignored, because the cluster may have deleted it", "restore --unsure")
	o.kept(cli.ExitOK, "restore --dry-run --unsure", "+ k/created = lost")
	o.kept(cli.ExitOK, "restore --yes --archive "+location, "+ k/created = lost", "k/job: ignored, because the cluster has deleted it since")
	want := map[string]string{"k/stays": "0", "k/changed": "lost", "k/old-write": "new", "k/created": "lost"}
	if got := cluster.contents(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// store creates an object in the archive s3://bucket/prod.
func (o *powerCut) store(name, content string) {
	o.t.Helper()
	_, err := o.s3.PutObject(o.t.Context(), &s3.PutObjectInput{Bucket: aws.String("bucket"), Key: aws.String("prod/" + name), Body: strings.NewReader(content)})
	o.check(err)
}

func TestKeptRestore_EndsReportOnceNothingIsMissing(t *testing.T) {
	t.Parallel()
	o := newPowerCut(t, "3.7", atDeskWithCloud(t))
	restored := o.old.do(clientv3.OpPut("k/old", "0"))
	o.backUp()
	r, err := o.old.Put(t.Context(), "k/a", "lost")
	o.check(err)
	o.old.do(clientv3.OpPut("k/b", "lost"), clientv3.OpPut("k/c", "lost"))
	o.old.stop()
	cluster := o.replace()
	cluster.put("k/c", "new")
	cluster.compactAll()

	loss := archive.Loss{Cluster: r.Header.ClusterId}
	id := archive.ClusterID(loss.Cluster)
	var packed strings.Builder
	o.check(kept.Pack(o.aside, &packed))
	o.store("volumes/copy.tar.zst", packed.String())
	o.store("kept/"+loss.Name()+".txt", fmt.Sprintf(`{"revision": %d}`, restored))
	copyOf := func(instance string) {
		o.store("volumes/copies/"+id+"-"+instance+".json", fmt.Sprintf(
			`{"format": 1, "cluster": %q, "instance": %q, "term": 2, "voters": ["a", "b", "c"], "object": "volumes/copy.tar.zst"}`, id, instance))
	}
	expectReport := func(want bool) {
		t.Helper()
		if _, out := o.execute("kept", "list", "--archive", "s3://bucket/prod"); strings.Contains(out, loss.Name()) != want {
			t.Fatalf("reported is not %t: %s", want, out)
		}
	}
	o.aside = loss.Name()
	o.flags = append(o.flags, "--archive", "s3://bucket/prod")

	copyOf("a")
	o.kept(cli.ExitOK, "diff", "has changes of 3 keys", "To write back 2 keys: etcd-appliance kept restore "+loss.Name())
	o.kept(cli.ExitOK, "restore --yes --match k/a", "Wrote back 1 key ", "To write back 1 key")
	o.kept(cli.ExitOK, "restore --yes", "Wrote back 1 key ", "There may be more: only 1 of 3 voters")
	expectReport(true)
	copyOf("b")
	o.kept(cli.ExitOK, "restore --dry-run", "a real run clears")
	expectReport(true)
	o.kept(cli.ExitOK, "restore --yes", "Cleared the report")
	expectReport(false)
	o.kept(cli.ExitOK, "restore --yes", "Nothing to write back (1 skipped)")
	if got, want := cluster.contents(), map[string]string{"k/old": "0", "k/a": "lost", "k/b": "lost", "k/c": "new"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The archive has later writes of the old cluster than the backup from which the new one has started.
func TestKeptRestore_WritesBackHistoryFromArchive(t *testing.T) {
	t.Parallel()
	const location = "s3://bucket/prod"
	o := newPowerCut(t, "3.7", atDeskWithCloud(t))
	o.old.do(clientv3.OpPut("k/stays", "0"), clientv3.OpPut("k/changed", "0"), clientv3.OpPut("k/gone", "0"))
	o.backUp()
	o.archive(o.old, location)
	r, err := o.old.Put(t.Context(), "k/created", "lost")
	o.check(err)
	o.old.do(clientv3.OpPut("k/changed", "lost"), clientv3.OpDelete("k/gone"))
	o.archive(o.old, location)
	want := o.old.contents()
	o.old.stop()
	cluster := o.replace()

	o.aside = archive.ClusterID(r.Header.ClusterId)
	o.store("kept/"+o.aside+".txt", "its cluster was replaced")
	o.kept(cli.ExitOK, "restore --yes --archive "+location, "Wrote back 3 keys", "kept delete "+o.aside)
	if got := cluster.contents(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestKeptRestore_WritesNoDamage(t *testing.T) {
	t.Parallel()
	o := newPowerCut(t, "3.7", newDesk(t))
	o.old.put("k/balance", "one hundred")
	o.old.put("k/name-of-key", "1")
	o.old.put("k/intact", "1")
	o.old.put("k/last", "1")
	o.backUp()
	o.old.put("k/lost", "1")
	o.old.put("_etcd-appliance/lock", "1")
	o.old.compactAll()
	database := string(o.snapshot())
	o.old.stop()
	database = strings.NewReplacer("one hundred", "two hundred", "name-of-key", "name-of-keY").Replace(database)
	o.check(os.WriteFile(filepath.Join(o.aside, "member", "snap", "db"), []byte(database[:len(database)-sha256.Size]), 0o600))
	cluster := o.replace()

	o.kept(cli.ExitOK, "restore --yes", "Wrote back 2 keys", "k/balance: ignored, because its difference is not a known write")
	want := map[string]string{"k/balance": "one hundred", "k/name-of-key": "1", "k/intact": "1", "k/last": "1", "k/lost": "1"}
	if got := cluster.contents(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// revert writes with the same code.
func TestKeptRestore_FinishesUnderAnyRequestLimit(t *testing.T) {
	t.Parallel()
	for limit, size := range map[string]int{"--max-txn-ops=1": 10, "--max-request-bytes=30000": 25_000, "--max-request-bytes=4000000": 3_000_000} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			o := newPowerCut(t, "3.7", newDesk(t), limit)
			client, err := clientv3.New(clientv3.Config{Endpoints: []string{o.old.url}, MaxCallSendMsgSize: 2 * size << 10, Logger: zap.NewNop()})
			o.check(err)
			defer client.Close()
			o.old.put("k", "1")
			o.backUp()
			for n := range min(60, 3_000_000/size) {
				_, err := client.Put(t.Context(), fmt.Sprint("k", n), strings.Repeat("v", size))
				o.check(err)
			}
			want := o.old.contents()
			o.old.stop()
			cluster := o.replace(limit)
			o.kept(cli.ExitOK, "restore --yes")
			if got := cluster.contents(); !maps.Equal(got, want) {
				t.Errorf("it has %d of %d keys", len(got), len(want))
			}
		})
	}
}

// Only the member that serves a transaction refuses it for reading a compacted revision. A
// compare-and-swap then succeeds on that member alone, and brings the revisions level again.
func TestKeptDiff_ShowsWriteThatOnlyOneMemberHasApplied(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.5", "3.6"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			members, dirs := startThree(t, version)
			split, other := members[0], members[1]
			split.put("k/balance", "100")
			split.compactAll()
			swap := func(key string, holds clientv3.Cmp) {
				_, err := split.Txn(t.Context()).Then(clientv3.OpPut(key, "refused"), clientv3.OpGet(key, clientv3.WithRev(1))).Commit()
				if err == nil {
					t.Fatal("the member accepts a read of a compacted revision")
				}
				r, err := split.Txn(t.Context()).If(holds).Then(clientv3.OpPut(key, "acknowledged"), clientv3.OpPut(key+"-receipt", "1")).Commit()
				if err != nil || !r.Succeeded {
					t.Fatal(r, err)
				}
			}
			swap("k/balance", clientv3.Compare(clientv3.Value("k/balance"), "=", "100"))
			split.put("k/later", "1")
			_, err := split.Defragment(t.Context(), split.url) // commits the database
			split.stop()
			eventually(t.Context(), t, func() error {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err := other.Get(ctx, "any")
				return err
			})
			f := &forks{t: t, aside: dirs[0]}
			f.check(err)
			if got := other.contents()["k/balance"]; got != "refused" {
				t.Fatalf("this version does not split: the other members have %q", got)
			}

			keys, finding := f.diff(other)
			if want := map[string]string{"k/balance": "acknowledged", "k/balance-receipt": "1"}; !maps.Equal(keys, want) || finding.Missing != 2 {
				t.Errorf("it %v: %v", finding, keys)
			}
			other.put("k/balance", "later")
			other.put("k/later", "2")
			other.compactAll()
			if _, finding := f.diff(other); finding.Missing+finding.Differing == 0 {
				t.Errorf("after a compaction, the daemon would not report it: it %v", finding)
			}
		})
	}
}

// startThree starts a cluster of three servers, and returns them with their data directories.
func startThree(t *testing.T, version string) (members [3]*plainEtcd, dirs [3]string) {
	t.Helper()
	var ports [3]int
	var peers []string
	for i := range ports {
		ports[i], dirs[i] = twoPorts(t), filepath.Join(t.TempDir(), "data")
		peers = append(peers, fmt.Sprintf("m%d=http://%s:%d", i, onLoopback, ports[i]+1))
	}
	program := rigtest.Server(t, version)
	var starts sync.WaitGroup
	for i := range members { // each waits for a quorum
		starts.Go(func() {
			members[i] = startServer(t, program, ports[i], dirs[i], "--name", fmt.Sprint("m", i), "--initial-cluster", strings.Join(peers, ","))
		})
	}
	starts.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return members, dirs
}

// A long lease can be only an expiry date. The volume has been in the Recycle Bin for an hour.
func TestKeptRestore_GrantsLostLeaseThatCannotHaveExpired(t *testing.T) {
	t.Parallel()
	ctx, o := t.Context(), newPowerCut(t, "3.7", newDesk(t))
	put := func(key string, ttl time.Duration) clientv3.LeaseID {
		lease, err := o.old.Grant(ctx, int64(ttl.Seconds()))
		o.check(err)
		o.old.do(clientv3.OpPut(key, "v", clientv3.WithLease(lease.ID)))
		return lease.ID
	}
	const month = 30 * 24 * time.Hour
	revoked := put("k/revoked", month)
	o.backUp()
	o.old.do(clientv3.OpPut("k/revoked-too", "v", clientv3.WithLease(revoked)))
	token := put("k/token", month)
	put("k/expired", 50*time.Minute)
	o.old.stop()
	hourAgo := time.Now().Add(-time.Hour)
	o.check(os.Chtimes(filepath.Join(o.aside, "member", "snap", "db"), hourAgo, hourAgo))
	var packed bytes.Buffer
	o.check(kept.Pack(o.aside, &packed))
	o.aside = t.TempDir()
	o.check(kept.Unpack(&packed, o.aside))

	cluster := o.replace()
	_, err := cluster.Revoke(ctx, revoked)
	o.check(err)
	o.kept(cli.ExitOK, "restore --yes", "Wrote back 1 key")
	if got, want := cluster.records(), map[string]leased{"k/token": {"v", int64(token)}}; !maps.Equal(got, want) {
		t.Errorf("the cluster has %v, want %v", got, want)
	}
	lease, err := cluster.TimeToLive(ctx, token)
	o.check(err)
	if left := time.Duration(lease.TTL) * time.Second; left > month-time.Hour || left < month-2*time.Hour {
		t.Errorf("the lease has %s left", left)
	}
}
