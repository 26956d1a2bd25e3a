package operation

import (
	"errors"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Plan says how a cluster is replaced.
type Plan struct {
	Token    string // of the new cluster; it identifies the plan
	On       states.ClaimMember
	Replaces uint64 // 0 if no cluster is known
	From     states.Restore
	// Source is the ID of the cluster that has written the data. It is 0 for a snapshot file, which does not tell.
	Source uint64
	// Revision is the recovery point: the new cluster has all writes up to it. It is 0 if the
	// member does not report it.
	Revision int64
	// Missing is what the source is known to lack, or what could not be checked.
	Missing []string
	// Unknown are the members that may have later writes.
	Unknown []string
	// NeedsPerson says that the plan has a warning that cannot be confirmed in advance.
	NeedsPerson bool
	Time        time.Time // of the revision; zero if it is unknown
	Lines       []Line    // all of it, for the operator
	Text        string    // the lines, rendered

	first    int64    // the revision at which the staged data starts; 0 if that does not matter
	archived []uint64 // the clusters that it replaces if only the archive knows of them
}

// Outcome is what a command has observed at its end.
type Outcome struct {
	Changed  bool     // the cluster was replaced, by this command or by the one that it has resumed
	Declined bool     // the operator has answered no
	Awaits   bool     // the operator has not approved the restored data, so the other instances wait
	Missing  []string // what the new cluster is known to lack, or what could not be checked
}

// Refusal is an error with advice.
type Refusal struct {
	Err  error
	Hint string
	// Next is the remedy to try instead; zero if there is none.
	Next states.Remedy
	// Silent are the client URLs that did not respond, if that is the cause.
	Silent []string
}

// Error implements [error].
func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns the cause.
func (r *Refusal) Unwrap() error { return r.Err }

func refuse(text, hint string) *Refusal { return &Refusal{Err: errors.New(text), Hint: hint} }

func (r *Refusal) then(action states.Action, instance string) *Refusal {
	r.Next = states.Remedy{Action: action, Instance: instance}
	return r
}

const (
	checkStatus = "check etcd-appliance status"
	runAgain    = "run the command again"
	watchStatus = "Next, watch until the cluster is healthy: etcd-appliance status --watch"
)

// refuseExternal refuses to replace a cluster. Members learn of that from the claim, which only daemons read.
func refuseExternal() error {
	return refuse("the cluster has external members, which would keep serving the old data",
		"run etcd-appliance migrate finish first; without a quorum, stop etcd on their machines")
}
