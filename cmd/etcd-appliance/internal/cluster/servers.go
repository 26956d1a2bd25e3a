package cluster

import (
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// OfServers returns the view of a command that has queried the members itself. It needs no daemon,
// so it has no verdict. daemons are the statuses that could be read, and lockOwner may be empty.
func OfServers(seen *clusterview.View, lockOwner string, daemons []status.Status) *View {
	v := &status.Survey{At: seen.Ended}
	if lockOwner != "" {
		v.Here.Upgrade.Lock = &status.Record{Owner: lockOwner}
	}
	var listed []clusterview.Member
	for _, in := range seen.Instances {
		if in.Etcd.Serves && len(in.Etcd.Members) > len(listed) {
			listed, v.Here.Members.Known.Is = in.Etcd.Members, states.Yes
		}
	}
	for _, one := range listed {
		m := status.Member{Instance: one.Name, Role: status.Voter, At: &seen.Begun}
		if one.Learner {
			m.Role = status.Learner
		}
		m.Health.Is = states.Is(slices.ContainsFunc(seen.InService(), func(in clusterview.Instance) bool { return in.ID == one.Name && in.Etcd.Serves }))
		v.Members = append(v.Members, m)
	}
	return &View{Survey: v, sent: daemons}
}
