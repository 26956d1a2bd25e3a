package volume

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/ebs"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

//go:embed mount.sh
var mountScript string

var errInterrupted = errors.New("interrupted: no volume is left attached")

// Host is a running instance of the cluster.
type Host struct{ ID, Zone string }

// Fetch has the data of volumes copied to the archive, with an operator's permissions.
type Fetch struct {
	Store   archive.Store
	Volumes *ebs.Volumes
	Region  string
	Hosts   []Host // the preferred one first
	// RunScript runs a script as root on an instance.
	RunScript func(ctx context.Context, instance, script string, args []string) error
	Note      func(format string, args ...any)
}

// disk is a volume that may have the wanted data.
type disk struct {
	ebs.Volume
	member *archive.MemberVolumes // nil if no member has recorded the volume
}

// Run copies what a name stands for, unless the archive has that. A volume that cannot be read is
// only a warning while another one can: the comparison then says that there may be more writes.
func (f *Fetch) Run(ctx context.Context, name string) error {
	s, err := readSource(ctx, f.Store, name)
	if err != nil {
		return err
	}
	if err := f.ReturnBorrowed(ctx); err != nil || s.isComplete() {
		return err
	}
	if f, err = f.withoutSilentHosts(ctx); err != nil {
		return err
	}
	disks, problems, err := f.disksOf(ctx, s)
	if err != nil {
		return err
	}
	for i := range disks {
		d := &disks[i]
		if s.isComplete() {
			break
		}
		if s.loss.Cluster != 0 && s.hasCopyOf(d.member.Instance) {
			continue
		}
		unread, unreturned := f.copy(ctx, d, s.loss.Cluster)
		if unreturned != nil {
			return cli.WithHint(errors.Join(unread, unreturned), "run the command again, which first returns "+d.ID)
		}
		if ctx.Err() != nil {
			return errInterrupted
		}
		if unread != nil {
			problems = append(problems, unread)
		}
		if err := s.readCopies(ctx, f.Store); err != nil {
			return err
		}
	}
	return f.conclude(s, problems)
}

func (f *Fetch) conclude(s *source, problems []error) error {
	switch {
	case len(s.copies) == 0:
		err := errors.Join(append([]error{fmt.Errorf("no data of %s could be read", s.name)}, problems...)...)
		return cli.WithHint(err, cmp.Or(cli.HintOf(err), "etcd-appliance kept list shows the volumes that members have recorded; "+
			"for any other one, name its ID, which aws ec2 list-volumes-in-recycle-bin shows"))
	case !s.isComplete():
		for _, problem := range problems {
			f.Note("warning: %v", problem)
		}
	}
	return nil
}

// disksOf returns the volumes that are worth reading, the most promising first.
func (f *Fetch) disksOf(ctx context.Context, s *source) (disks []disk, problems []error, err error) {
	members, err := archive.RecordedVolumes(ctx, f.Store)
	if err != nil {
		return nil, nil, cluster.ExplainArchive(err)
	}
	if s.loss.Cluster == 0 {
		return f.singleDisk(ctx, s.name, members)
	}
	members = slices.DeleteFunc(members, func(m archive.MemberVolumes) bool { return m.Cluster != s.loss.Cluster || s.hasCopyOf(m.Instance) })
	found, err := f.Volumes.Find(ctx, volumesOf(members)...)
	if err != nil {
		return nil, nil, err
	}
	var others []disk
	for i := range members {
		m := &members[i]
		if !strings.HasPrefix(m.Zone, f.Region) {
			problems = append(problems, fmt.Errorf("the volume of %s is in %s: run the command with that --region too", m.Instance, m.Zone))
		}
		for n, id := range m.Volumes {
			v, exists := found[id]
			switch isEarlier := v.InBin() && v.Binned.Before(s.loss.From.Add(-time.Minute)); {
			case !exists || isEarlier: // the archive has all that was written before the window
			case n == 0:
				disks = append(disks, disk{Volume: v, member: m})
			case !v.IsHeld():
				others = append(others, disk{Volume: v, member: m})
			}
		}
	}
	slices.SortStableFunc(disks, func(a, b disk) int {
		return cmp.Or(cmp.Compare(f.effort(&a), f.effort(&b)), b.Binned.Compare(a.Binned))
	})
	return append(disks, others...), problems, nil
}

func (f *Fetch) singleDisk(ctx context.Context, id string, members []archive.MemberVolumes) ([]disk, []error, error) {
	found, err := f.Volumes.Find(ctx, id)
	d := disk{Volume: found[id], member: memberOf(members, id)}
	switch {
	case err != nil:
		return nil, nil, err
	case d.ID == "":
		return nil, []error{fmt.Errorf("%s is neither in the Recycle Bin of %s nor outside it", id, f.Region)}, nil
	case d.IsHeld():
		return nil, []error{notFree(&d.Volume)}, nil
	}
	return []disk{d}, nil, nil
}

func volumesOf(members []archive.MemberVolumes) (ids []string) {
	for _, m := range members {
		ids = append(ids, m.Volumes...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func memberOf(members []archive.MemberVolumes, id string) *archive.MemberVolumes {
	if i := slices.IndexFunc(members, func(m archive.MemberVolumes) bool { return slices.Contains(m.Volumes, id) }); i >= 0 {
		return &members[i]
	}
	return nil
}

func notFree(v *ebs.Volume) error {
	return cli.WithHint(fmt.Errorf("%s is still attached to %s, which has not terminated", v.ID, v.Instance),
		"run the command again after that instance has terminated, which can take hours on a broken host")
}

// effort ranks a volume: a snapshot is slow, and the instance of an attached volume may be dead.
func (f *Fetch) effort(d *disk) int {
	switch {
	case d.IsHeld():
		return 1
	case f.hostFor(d).Zone != d.Zone:
		return 2
	}
	return 0
}

func (f *Fetch) hostFor(d *disk) Host {
	return f.Hosts[max(0, slices.IndexFunc(f.Hosts, func(h Host) bool { return h.Zone == d.Zone }))]
}

// withoutSilentHosts returns a copy that has only the instances that run a script. EC2 lists a dead
// host as running, and a volume can stay attaching to such a host for hours. All hosts are probed
// together, because each dead host takes half a minute.
func (f *Fetch) withoutSilentHosts(ctx context.Context) (*Fetch, error) {
	failures := make([]error, len(f.Hosts))
	clusterview.Parallel(len(f.Hosts), func(i int) {
		failures[i] = f.RunScript(ctx, f.Hosts[i].ID, mountScript, []string{"-", effects.BorrowedDevice, "version"})
	})
	if ctx.Err() != nil {
		return nil, errInterrupted
	}
	next := *f
	next.Hosts = nil
	for i, host := range f.Hosts {
		if failures[i] == nil {
			next.Hosts = append(next.Hosts, host)
		} else {
			f.Note("warning: %s cannot read a volume: %v", host.ID, failures[i])
		}
	}
	if len(next.Hosts) == 0 {
		return nil, cli.WithHint(errors.New("no instance can read a volume"), "run the command again when etcd-appliance status shows a healthy member")
	}
	return &next, nil
}

// copy has the data of a cluster copied from a volume, and returns the volume.
func (f *Fetch) copy(ctx context.Context, d *disk, clusterID uint64) (unread, unreturned error) {
	if d.IsHeld() {
		return f.copyOwn(ctx, d, clusterID), nil
	}
	host := f.hostFor(d)
	if host.Zone == d.Zone {
		f.Note("reading %s on %s", d.ID, host.ID)
	} else {
		f.Note("reading %s on %s, through a snapshot, because no instance runs in %s", d.ID, host.ID, d.Zone)
	}
	attached, err := f.Volumes.Lend(ctx, &ebs.Loan{Volume: d.Volume, Instance: host.ID, Zone: host.Zone, NeedsKeepTag: d.member == nil})
	if err == nil {
		err = f.RunScript(ctx, host.ID, mountScript, append(copyLine(attached, d, clusterID), "--volume="+d.ID))
	}
	if err != nil {
		err = fmt.Errorf("read %s: %w", d.ID, err)
	}
	return err, f.giveBack(ctx, d.ID)
}

// copyOwn is for a former member whose instance still runs, and has moved the data away.
func (f *Fetch) copyOwn(ctx context.Context, d *disk, clusterID uint64) error {
	if !slices.ContainsFunc(f.Hosts, func(h Host) bool { return h.ID == d.Instance }) {
		return notFree(&d.Volume)
	}
	f.Note("reading the old data of %s", d.Instance)
	if err := f.RunScript(ctx, d.Instance, mountScript, copyLine("-", d, clusterID)); err != nil {
		return fmt.Errorf("%w: %w", notFree(&d.Volume), err)
	}
	return nil
}

// copyLine returns the arguments of mount.sh.
func copyLine(attached string, d *disk, clusterID uint64) []string {
	line := []string{attached, effects.BorrowedDevice, "kept", "copy", "--cluster-id=" + archive.ClusterID(clusterID)}
	if d.member != nil {
		line = append(line, "--member="+d.member.Instance)
	}
	return line
}

// ReturnBorrowed cleans up after commands that were killed.
func (f *Fetch) ReturnBorrowed(ctx context.Context) error {
	if err := f.Volumes.DeleteCopies(ctx); err != nil {
		return err
	}
	ids, err := f.Volumes.Borrowed(ctx)
	for _, id := range ids {
		err = errors.Join(err, f.giveBack(ctx, id))
	}
	return err
}

func (f *Fetch) giveBack(ctx context.Context, id string) error {
	switch v, err := f.Volumes.Return(ctx, id); {
	case err != nil:
		return fmt.Errorf("return %s to the Recycle Bin: %w", id, err)
	case v.InBin():
		f.Note("%s is in the Recycle Bin until %s UTC", id, ui.UTC(v.KeptUntil))
	case v.IsBorrowed():
		f.Note("warning: no retention rule would keep %[1]s, so it stays outside the Recycle Bin, and is billed until you run etcd-appliance kept delete %[1]s", id)
	}
	return nil
}
