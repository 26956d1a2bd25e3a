package roll

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// minorOf returns the minor of a version, and zero for an unknown one.
func minorOf(version string) states.MinorVersion {
	v, err := states.ParseVersion(version)
	if err != nil {
		return states.MinorVersion{}
	}
	return v.MinorOf()
}

// running lists the instances in service that run this minor.
func running(l *clusterview.View, minor states.MinorVersion) []clusterview.Instance {
	return slices.DeleteFunc(l.InService(), func(i clusterview.Instance) bool { return minorOf(i.Etcd.Version) != minor })
}

// notRunning lists the other instances in service.
func notRunning(l *clusterview.View, minor states.MinorVersion) []clusterview.Instance {
	return slices.DeleteFunc(l.InService(), func(i clusterview.Instance) bool { return minorOf(i.Etcd.Version) == minor })
}

// incomplete returns the first request of the look that failed.
func incomplete(l *clusterview.View) error {
	switch {
	case len(l.Errors) > 0:
		return l.Errors[0]
	case l.LockErr != nil:
		return fmt.Errorf("read the upgrade lock: %w", l.LockErr)
	}
	return nil
}

// unsettled returns why no instance may be changed now: the look is incomplete, a member is being upgraded, or the cluster is not
// healthy.
func unsettled(l *clusterview.View) error {
	if err := incomplete(l); err != nil {
		return err
	}
	if l.Lock.Owner != "" {
		return fmt.Errorf("%s %s", l.Lock.Owner, l.Lock.Work())
	}
	return l.Settled(l.Desired)
}

func halted(l *clusterview.View) error {
	return fmt.Errorf("the upgrade to etcd %s failed on %s and is halted: %s (remove the cause, run etcd-appliance unlock, then run roll again)",
		l.Halt.To, l.Halt.Owner, cmp.Or(l.Halt.Why, "unknown cause"))
}

// votersOf returns the names of the voters, from the longest member list that a server reports.
func votersOf(l *clusterview.View) map[string]bool {
	var longest []clusterview.Member
	for _, i := range l.Instances {
		if len(i.Etcd.Members) > len(longest) {
			longest = i.Etcd.Members
		}
	}
	names := map[string]bool{}
	for _, m := range longest {
		if !m.Learner && m.Name != "" {
			names[m.Name] = true
		}
	}
	return names
}

// next returns the instance to replace next: the oldest follower, and the leader last, because its termination causes an election.
func next(l *clusterview.View, left []clusterview.Instance) clusterview.Instance {
	leader, _ := l.Leader()
	for _, i := range left {
		if i.ID != leader.ID {
			return i
		}
	}
	return left[0]
}

// fingerprint returns everything that counts as progress if it changes.
func fingerprint(l *clusterview.View) string {
	var b strings.Builder
	for _, i := range l.Instances {
		fmt.Fprintf(&b, "%s %s %s %s %t %t %x\n", i.ID, i.State, i.Lifecycle, i.Etcd.Version, i.Etcd.Serves, i.Etcd.Learner, i.Etcd.MemberID)
	}
	fmt.Fprintf(&b, "%s %d %s %v", l.Lock.Owner, l.Lock.Revision, l.Claim.State, l.DNS.A)
	return b.String()
}
