// Package terminate replaces one instance of a cluster, unless that would cost the quorum or a write.
package terminate

import (
	"fmt"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Plan is what the replacement of an instance means for its cluster.
type Plan struct {
	Role      string   // what the instance is
	Remains   string   // the members without it
	Unchecked []string // what is not known
	// Objection is why the instance must stay; nil if it may go.
	Objection error
}

// hasOwnWrites are the reports of an instance whose disk may have writes that the cluster lacks.
var hasOwnWrites = []states.Code{states.DataKept, states.DataSwapped, states.ForeignData, states.TwoClusters}

// NewPlan judges a survey. isLeaving reports whether the group terminates an instance, whose member is
// healthy until it leaves.
func NewPlan(v *status.Survey, id string, isLeaving func(instance string) bool) Plan {
	p := Plan{Role: "no member"}
	voters, others, isVoter := 0, 0, false
	for i := range v.Members {
		m := &v.Members[i]
		votes := m.Role != status.Learner
		if votes {
			voters++
		}
		if m.Instance == id {
			p.Role, isVoter = string(m.Role)+", "+healthOf(m), votes
		} else if votes && m.Health.Is == states.Yes && !isLeaving(m.Instance) {
			others++
		}
	}
	p.Remains = fmt.Sprintf("%s of %d, and the quorum is %d", cli.Plural(others, "healthy voter", "healthy voters"), voters, states.Quorum(voters))
	own := statusOf(v, id)
	if own == nil {
		p.Unchecked = append(p.Unchecked, "whether it has kept data, because its daemon does not respond")
	}
	lock := lockOwner(v)
	switch hasQuorum := others >= states.Quorum(voters); {
	case own != nil && ownWritesOf(own) != nil:
		p.Objection = cli.WithHint(fmt.Errorf("%s may have the only copy of some writes: %s", id, ownWritesOf(own)), "etcd-appliance status shows what to do first")
	case !hasQuorum && !isVoter && own != nil && own.Member.Data.Is == states.DiskEmpty:
	case !hasQuorum && voters == 1 && isVoter:
		p.Objection = cli.WithHint(fmt.Errorf("%s is the only voter", id), "first run etcd-appliance update --instances 3")
	case !hasQuorum:
		p.Objection = cli.WithHint(fmt.Errorf("the cluster has no quorum without %s, which may have the only copy of some writes", id),
			"repair the other members first; etcd-appliance status shows how")
	case isVoter && lock != "" && lock != id && others == states.Quorum(voters):
		p.Objection = cli.WithHint(fmt.Errorf("%s holds the upgrade lock, and its restart would cost the quorum without %s", lock, id),
			"wait until etcd-appliance status shows that the lock is free")
	}
	return p
}

func healthOf(m *status.Member) string {
	return map[states.Fact]string{states.Yes: "healthy", states.No: "unhealthy", states.Unknown: "of unknown health"}[m.Health.Is]
}

// statusOf returns nil if the daemon of an instance does not respond.
func statusOf(v *status.Survey, id string) *status.Status {
	all := v.Statuses()
	if i := slices.IndexFunc(all, func(s *status.Status) bool { return s.Instance == id }); i >= 0 {
		return all[i]
	}
	return nil
}

func ownWritesOf(s *status.Status) *states.Report {
	if i := slices.IndexFunc(s.Reports, func(r states.Report) bool { return slices.Contains(hasOwnWrites, r.Code) }); i >= 0 {
		return &s.Reports[i]
	}
	return nil
}

func lockOwner(v *status.Survey) string {
	for _, s := range v.Statuses() {
		if s.Upgrade.Lock != nil {
			return s.Upgrade.Lock.Owner
		}
	}
	return ""
}
