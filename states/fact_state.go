package states

import "cmp"

// State is the state of a daemon.
type State string

// The states. Their names have no hyphens, because the diagram in docs/dev/states.md is drawn from them
// with Mermaid.
const (
	Discovering         State = "Discovering"         // checking for a running cluster, data and a claim
	Bootstrapping       State = "Bootstrapping"       // forming a new cluster with the instances of the claim
	Joining             State = "Joining"             // becoming a voter of a running cluster
	Running             State = "Running"             // a member; the daemon keeps its etcd running
	Upgrading           State = "Upgrading"           // holding the upgrade lock and replacing its own server
	LeadingHousekeeping State = "LeadingHousekeeping" // the member is the leader: removes terminated members, updates claim and DNS
	Leaving             State = "Leaving"             // the daemon is being stopped, or its instance terminated
)

// activities has the words for each state. Upgrading also restarts etcd for other changes than its
// version, and Leaving also stops a daemon whose member stays.
var activities = map[State]string{
	Discovering:         "looking for a cluster",
	Bootstrapping:       "forming the cluster",
	Joining:             "joining",
	Running:             "running",
	Upgrading:           "restarting etcd",
	LeadingHousekeeping: "leading",
	Leaving:             "stopping",
}

// Activity returns what a daemon in this state is doing, in words for people. Logs, metrics and JSON
// have the state's name, which is also the result for a state of a later release.
func (s State) Activity() string { return cmp.Or(activities[s], string(s)) }

// Event is the cause of a transition. Staying in a state is not an event.
type Event string

const (
	FoundData      Event = "member data found"
	FoundCluster   Event = "running cluster found"
	BootstrapDue   Event = "bootstrap due"
	StartOver      Event = "start over"
	Serving        Event = "member serves"
	StillLearner   Event = "still a learner"
	WonLeadership  Event = "leadership won"
	LostLeadership Event = "leadership lost"
	UpgradeDue     Event = "upgrade due"
	UpgradeEnded   Event = "upgrade ended"
	StopRequested  Event = "stop requested"
)

// States returns the states in the order in which a daemon usually reaches them.
func States() []State {
	return []State{Discovering, Bootstrapping, Joining, Running, Upgrading, LeadingHousekeeping, Leaving}
}
