package archive_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archive/etcdclient"
)

// written is what a client knows about a revision.
type written struct {
	revision    int64
	began, done time.Time
}

// TestPlan_HasMomentOfRealCluster interrupts the writer, S3 and etcd while a client writes, and compares random moments with what the client knows.
func TestPlan_HasMomentOfRealCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: real servers")
	}
	s3Server, client := startS3(t)
	c := newCluster(t, "3.7")
	store := &archive.Bucket{S3: client, Name: "backups", Prefix: "3.7/"}
	until(t, "the archive begins", func() error {
		_, err := archive.NewPlan(t.Context(), store, archive.Target{})
		return err
	})
	var known []written
	write := func(length time.Duration) {
		for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Duration(c.rng.IntN(200)) * time.Millisecond) {
			w := written{began: time.Now()}
			if r, err := c.client.Put(t.Context(), "k", fmt.Sprint(len(known))); err == nil {
				w.revision, w.done = r.Header.Revision, time.Now()
				known = append(known, w)
			}
		}
	}
	// After a fault, the writer has caught up when the archive shows a later moment.
	caughtUp := func(since time.Time) bool {
		_, err := archive.NewPlan(t.Context(), store, archive.Target{Time: since.Add(time.Second)})
		return err == nil
	}
	var faults []period
	began := time.Now()
	write(5 * time.Second)
	for _, p := range []*program{c.writer, c.writer, s3Server} {
		killed := time.Now()
		p.kill()
		write(3 * time.Second)
		p.start()
		until(t, "the writer catches up", func() error {
			since := time.Now()
			if write(2 * time.Second); !caughtUp(since) {
				return errors.New("the archive does not show the last seconds")
			}
			faults = append(faults, period{killed.Add(-2 * time.Second), since.Add(time.Second)})
			return nil
		})
		write(3 * time.Second)
	}
	live := etcdclient.New(etcdclient.Config{Endpoints: []string{c.endpoint}, User: "root", Password: "secret"})
	defer live.Close()
	rng, ended := rand.New(rand.NewPCG(3, 4)), time.Now()
	asked, refused := map[bool]int{}, map[bool]int{} // by whether the moment is during a fault
	for i := range 60 {
		at := began.Add(2*time.Second + time.Duration(rng.Int64N(int64(ended.Sub(began)-2*time.Second))))
		if i == 0 {
			at = time.Now() // which was not archived yet
		}
		during := slices.ContainsFunc(faults, func(p period) bool { return at.After(p.from) && at.Before(p.to) })
		asked[during]++
		p, err := archive.NewPlan(t.Context(), store, archive.Target{Time: at, Live: live})
		if inexact := (*archive.InexactError)(nil); errors.As(err, &inexact) {
			refused[during]++
			if i == 0 {
				t.Errorf("the newest moment: %v", err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if low, high := revisionsAt(known, at); p.Revision < low || p.Revision > high {
			t.Errorf("%v after the beginning: got revision %d, and the cluster had %d to %d", at.Sub(began), p.Revision, low, high)
		}
	}
	t.Logf("refused %d of %d moments during a fault, and %d of %d others", refused[true], asked[true], refused[false], asked[false])
	if refused[true] == 0 || refused[false] > asked[false]/2 { // on a busy machine, the writer is sometimes late without a fault
		t.Error("the refused moments are not those of the faults")
	}
}

type period struct{ from, to time.Time }

// revisionsAt returns the revisions that the archive may show for a moment. Leases that expire add
// revisions between those of the client.
func revisionsAt(known []written, at time.Time) (low, high int64) {
	for _, w := range known {
		if !w.began.Before(at) {
			return low, w.revision - 1
		}
		if w.done.Before(at.Add(-2 * time.Second)) { // a second in the archive, and one in which a watch counts as prompt
			low = w.revision
		}
	}
	return low, known[len(known)-1].revision
}
