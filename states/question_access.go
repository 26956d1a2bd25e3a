package states

import (
	"cmp"
	"slices"
	"time"
)

// accessSettles is how long the users must be unchanged before the leader changes them. A command
// needs several requests, and its state in between is no fault.
const accessSettles = 3 * time.Second

// knowsAccess reports whether the users were read from a server that applications can use.
func (t *turn) knowsAccess() bool {
	local := t.Local()
	return local.Serves() && t.Access.Cluster == local.ClusterID && t.Access.At.After(t.Process.Started) && !t.Disk.Unapproved
}

// ownsCluster is false until a migration has ended. A new role would end the tokens of the old clients.
func (t *turn) ownsCluster() bool {
	return t.Cluster.Known == Yes && !slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return m.Started() && !m.Ours() })
}

// mayChangeAccess reports whether the leader may change the users that it has read.
func (t *turn) mayChangeAccess() bool {
	return t.knowsAccess() && t.ownsCluster() && t.Now.Sub(t.Access.Since) >= accessSettles && t.Local().Alarm != corrupt
}

// largest returns the application with the highest value; an empty string if all are 0.
func (t *turn) largest(value func(Application) int64) string {
	if len(t.Access.Applications) == 0 {
		return ""
	}
	top := slices.MaxFunc(t.Access.Applications, func(a, b Application) int { return cmp.Compare(value(a), value(b)) })
	if value(top) == 0 {
		return ""
	}
	return top.Name
}
