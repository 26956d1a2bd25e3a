package archive_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// shape is a kind of data. Its counts are for the usual size.
type shape struct {
	name              string
	keys, changes     int // the changes follow the full snapshot
	smallest, largest int // bytes of a value
	together          int // keys in a transaction
	hasLeases         bool
	isWiped           bool    // one revision deletes all keys before the changes
	slowestBuild      float64 // at ten times the size: processor time, against etcdutl
}

var shapes = []shape{
	{name: "churn", keys: 800, changes: 1600, smallest: 5_000, largest: 50_000, together: 1, slowestBuild: 2},
	{name: "leases", keys: 150_000, changes: 15_000, smallest: 30, largest: 30, together: 100, hasLeases: true, slowestBuild: 2.5},
	{name: "hot", keys: 1, changes: 800, smallest: 50_000, largest: 50_000, together: 1, slowestBuild: 3},
	{name: "wipe", keys: 100_000, changes: 50_000, smallest: 10, largest: 400, together: 100, isWiped: true, slowestBuild: 5},
}

// write changes keys in a fixed, scattered order. Each transaction gets its own lease.
func (s *sized) write(data shape, keys, writes int) {
	const clients, stride = 8, 7919
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			for first := client * data.together; first < writes && !s.Failed(); first += clients * data.together {
				var options []clientv3.OpOption
				if data.hasLeases {
					lease, err := s.client.Grant(s.Context(), 3600)
					if err != nil {
						s.Error(err)
						return
					}
					options = append(options, clientv3.WithLease(lease.ID))
				}
				var puts []clientv3.Op
				for n := first; n < min(writes, first+data.together); n++ {
					value := make([]byte, data.smallest+n*stride%(data.largest-data.smallest+1))
					rand.Read(value)
					puts = append(puts, clientv3.OpPut(fmt.Sprintf("/app/%09d", (n*stride+n/keys*n)%keys), string(value), options...))
				}
				if _, err := s.client.Txn(s.Context()).Then(puts...).Commit(); err != nil {
					s.Error(err)
				}
			}
		})
	}
	all.Wait()
}

// BenchmarkSize_Commands prints a row for each command that reads or writes data, beside its floor.
func BenchmarkSize_Commands(b *testing.B) {
	for _, data := range shapes {
		for _, times := range []int{1, 10} {
			b.Run(fmt.Sprintf("%s/%dx", data.name, times), func(b *testing.B) { newSized(b).compareCommands(data, times) })
		}
	}
}

func (s *sized) compareCommands(data shape, times int) {
	const key = "/app/config"
	put := func(value string) int64 {
		r, err := s.client.Put(s.Context(), key, value)
		check(s, err)
		return r.Header.GetRevision()
	}
	keys := data.keys * times
	if data.keys == 1 {
		keys = 1
	}
	began := time.Now()
	s.write(data, keys, keys)
	filling := cost{seconds: time.Since(began).Seconds()}
	_, filled := s.count()
	var good int64
	s.archive(func() {
		if data.isWiped {
			s.deleteAll()
		}
		s.write(data, keys, data.changes*times)
		good = put("good")
		put("bad")
	})
	dir := s.TempDir()
	local, out := filepath.Join(dir, "local.db"), filepath.Join(dir, "out.db")
	tool := func(name, words string, leaves ...string) cost {
		return s.best(func() *exec.Cmd { return exec.Command(etcdBinary(s, "bin/"+name), strings.Fields(words)...) }, leaves...)
	}
	ours := func(words, says string) cost {
		return s.says(s.best(func() *exec.Cmd { return exec.Command(thisRelease, strings.Fields(words)...) }, out), says)
	}
	save := tool("etcdctl", "snapshot save "+local)
	restore := tool("etcdutl", "snapshot restore "+local+" --data-dir "+out, out)
	revert := fmt.Sprintf("revert --prefix %s --revision %d %s", key, good, location)

	row := func(command, floor string, got, want cost) {
		fmt.Printf("| %s, %dx | %s | %s | %s | %s | %.0f MiB |\n", data.name, times, command, floor,
			beside(got.seconds, want.seconds), beside(got.processor, want.processor), got.memory)
	}
	fmt.Println()
	build := s.buildDataDirectory()
	row("a data directory", "etcdutl snapshot restore", build, restore)
	if times > 1 && build.processor > data.slowestBuild*restore.processor {
		s.Errorf("a data directory takes more than %g times the processor time of etcdutl", data.slowestBuild)
	}
	row("restore --out", "etcdctl snapshot save", ours("restore --out "+out+" "+location, "wrote revision"), save)
	row("archive verify", "etcdctl snapshot save", ours("archive verify "+location, sameData), save)
	row("history", "etcdutl snapshot restore", ours("history "+key+" "+location, "= bad"), restore)
	row("apps", "etcdctl get --prefix", ours("apps", "(total)"), tool("etcdctl", "get --prefix /app/ --write-out protobuf --command-timeout 5m"))
	row("revert, from the cluster", "etcdctl get --rev", ours(revert, "1 to restore"), tool("etcdctl", fmt.Sprintf("get --rev %d %s", good, key)))
	_, err := s.client.Compact(s.Context(), good+1, clientv3.WithCompactPhysical())
	check(s, err)
	row("revert, from the archive", "etcdutl snapshot restore", ours(revert, "1 to restore"), restore)
	if !data.hasLeases && keys > 1 { // revert leaves keys with a lease alone
		s.deleteAll()
		all := s.run(thisRelease, fmt.Sprintf("revert --yes --until now --prefix /app/ --revision %d", filled))
		row("revert --yes, all keys", "writing them", s.says(all, fmt.Sprint(keys, " restored")), filling)
	}
}

// beside formats a time with its floor, if that was measured.
func beside(seconds, floor float64) string {
	if floor == 0 {
		return fmt.Sprintf("%.2f s", seconds)
	}
	return fmt.Sprintf("%.2f s : %.2f s = %.1f", seconds, floor, seconds/floor)
}

// best runs a command twice, and returns the faster run. It deletes what the command leaves.
func (s *sized) best(command func() *exec.Cmd, leaves ...string) cost {
	var runs []cost
	for range 2 {
		runs = append(runs, s.measure(command()))
		for _, path := range leaves {
			check(s, os.RemoveAll(path))
		}
	}
	return slices.MinFunc(runs, func(a, b cost) int { return cmp.Compare(a.seconds, b.seconds) })
}

// buildDataDirectory does what the daemon does after a total loss. No command does only that.
func (s *sized) buildDataDirectory() cost {
	processor := func() (seconds float64) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var used syscall.Rusage
			check(s, syscall.Getrusage(who, &used))
			seconds += time.Duration(used.Utime.Nano() + used.Stime.Nano()).Seconds()
		}
		return seconds
	}
	d, start := instanceFor(s, "3.7")
	began, before := time.Now(), processor()
	plan, err := archive.NewPlan(s.Context(), s.store, archive.Target{})
	check(s, err)
	data, err := d.Build(s.Context(), plan, nil)
	check(s, err)
	defer data.Close()
	check(s, data.Place(s.Context(), 1000, start))
	return cost{seconds: time.Since(began).Seconds(), processor: processor() - before}
}
