package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/acts"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

// loseEverything loses all instances during an outage of S3, and follows status to bring back the
// writes that the archive lacks.
func (l *life) loseEverything() {
	const look = "etcdctl get --prefix /app/lost/ | xargs"
	l.run("for key in changed deleted rewritten; do etcdctl put /app/lost/$key archived; done")
	before, old, complete := l.ledger.newest(), l.cluster, time.Now()
	lost := l.Latest().InService()
	l.must(l.Archived(l.ctx))

	l.Cloud.SetOutage("s3", localcloud.Unavailable)
	l.awaitWrites() // an upload that was under way has none of the writes after these
	unarchived := time.Now()
	l.run("for key in changed rewritten; do etcdctl put /app/lost/$key lost; done; etcdctl del /app/lost/deleted")
	l.awaitWrites()
	act := acts.LoseAll(l, 3, func(context.Context) error { return l.keepVolumes(lost) })
	terminate := act.Trigger
	act.Trigger = func(ctx context.Context) error {
		defer l.Cloud.SetOutage("s3", localcloud.NoOutage)
		return terminate(ctx)
	}
	l.perform(act)

	_, listed, _ := strings.Cut(l.run("etcd-appliance archive list releaseetcd"), fmt.Sprintf("cluster %016x", old))
	listed, _, _ = strings.Cut(listed, "\ncluster ")
	l.replaced(listed, regexp.MustCompile(`revision (?:\d+ to )?(\d+)`), before)
	l.reportsRestore(old)
	url := urlsOf(l.Latest())[0]
	l.must(withClient(l.ctx, url, l.Options().TLS, func(ctx context.Context, c *clientv3.Client) error {
		return hasWrites(ctx, c, l.ledger.entries())
	}))
	if got := l.run(look); strings.Count(got, " archived") != 3 {
		l.t.Fatalf("the archive has got writes during the outage: %s", got)
	}
	loss, printed := l.awaitLoss(old, complete)
	if loss.From.After(unarchived) {
		l.t.Errorf("a write of %s is lost, and the reported loss is %+v", unarchived.UTC(), loss)
	}

	l.run("etcdctl put /app/lost/rewritten newer")
	m := l.login(l.Latest().InService()[0])
	l.copyVolumes(m, old, lost[:2]) // any majority has every acknowledged write
	out := m.run(printed)
	l.t.Logf("%s\n%s", printed, out[strings.Index(out, "\nWrites ")+1:])
	if !strings.Contains(out, "Cleared the report of "+loss.Name()) {
		l.t.Error("the command has not cleared the report")
	}
	l.ledger.undoLoss()
	if got, want := l.run(look), "/app/lost/changed lost /app/lost/rewritten newer\n"; got != want {
		l.t.Errorf("the keys are %q, want %q", got, want)
	}
}

// awaitWrites waits until the cluster has acknowledged more keys, and more objects of Kubernetes.
func (l *life) awaitWrites() {
	known := len(l.ledger.Writes())
	eventually(l.ctx, l.t, func() error {
		count := map[bool]int{}
		for _, w := range l.ledger.Writes()[known:] {
			count[strings.HasPrefix(w.Key, configMaps)]++
		}
		if count[false] < 5 || count[true] < 2 {
			return fmt.Errorf("only %d keys and %d objects are new", count[false], count[true])
		}
		return nil
	})
}

func (l *life) volumeOf(in *clusterview.Instance) string {
	return filepath.Join(l.Dir(), "volume-of-"+in.ID)
}

// keepVolumes halts instances, and stands in for the Recycle Bin: this cloud deletes the disk of a
// terminated instance.
func (l *life) keepVolumes(instances []clusterview.Instance) (err error) {
	for _, in := range instances {
		err = errors.Join(err, l.Freeze(in.ID))
	}
	for _, in := range instances {
		err = errors.Join(err, os.Rename(filepath.Join(l.Dir(), in.ID, "data"), l.volumeOf(&in)))
	}
	return err
}

// copyVolumes runs the command that kept restore sends to an instance for each volume that it has
// attached. Only the machine tests have Systems Manager and block devices.
func (l *life) copyVolumes(m *machine, cluster uint64, of []clusterview.Instance) {
	for _, in := range of {
		id := "vol-" + strings.TrimPrefix(in.ID, "i-")
		l.must(os.Rename(l.volumeOf(&in), filepath.Join(l.Dir(), m.on.ID, id)))
		m.run(fmt.Sprintf("etcd-appliance kept copy --cluster-id=%016x --member=%s --volume=%s /mnt/disk/%[3]s",
			cluster, in.ID, id))
	}
}

// reportsRestore waits for the alarm and the events of an automatic restore.
func (l *life) reportsRestore(old uint64) {
	events := fmt.Sprintf(`(?s)clients cannot write: no member serves, since .* replaces cluster %016x, `+
		`without the data of i-.* restored revision \d+, which was archived at .* clients can write again`, old)
	eventually(l.ctx, l.t, func() error {
		if firing := l.Firing(time.Now().Add(time.Minute)); !slices.Contains(firing, "restored") {
			return fmt.Errorf("the alarm for a restore does not fire, only %q", firing)
		}
		return fromLaptop(l.ctx, l.t, l.Rig, "events", cli.ExitOK, events)
	})
}

// awaitLoss waits for the report writes_missing, and returns the loss with the command that status
// prints for it. The window must not include much that was written before the archive was complete.
func (l *life) awaitLoss(cluster uint64, complete time.Time) (loss archive.Loss, command string) {
	name := archive.Loss{Cluster: cluster}.Name()
	report := regexp.MustCompile(`(?s)^Writes missing\..*writes_missing.* between .* UTC may be missing: ` +
		`run etcd-appliance kept diff .*run (etcd-appliance kept restore [^\n]*?` + name + `)`)
	eventually(l.ctx, l.t, func() error {
		status := l.shell("etcd-appliance status releaseetcd")
		out, err := status.Output()
		found := report.FindSubmatch(out)
		if status.ProcessState.ExitCode() != cli.ExitFailure || found == nil {
			return errors.Join(fmt.Errorf("status does not report %s:\n%s", name, out), err)
		}
		command = string(found[1])
		return nil
	})
	loss, err := archive.ReadLoss(l.ctx, l.store(), name)
	l.must(err)
	if loss.From.Before(complete.Add(-10*time.Second)) || loss.Until.Before(loss.From) {
		l.t.Errorf("the archive was complete at %s, and the loss is %+v", complete.UTC(), loss)
	}
	return loss, command
}
