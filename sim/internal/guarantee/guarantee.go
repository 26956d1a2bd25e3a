// Package guarantee is docs/guarantees.md as data: the faults of each row, and what they may cost.
// The first tier of the simulator draws its faults from it, and is judged by it. A test compares
// it with the page.
package guarantee

import (
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

// Row is a row of the table.
type Row struct {
	Failure string // its first column
	Takes   Takes
	Faults  []Fault
	Limits
}

// Takes is what a failure takes away from the cluster.
type Takes uint8

// From the least to the most.
const (
	Nothing  Takes = iota
	Daemon         // which archives, sheds clients and restarts etcd
	Archiver       // the leader's way to AWS, so another member must lead
	Repairs        // an AWS API, without which instances are not replaced
	Writes         // until the databases are defragmented
	Turns          // one voter after the other, each only while the others are healthy
	Voter          // one of three
	Majority       // until it returns
	Data           // of a majority, so the cluster is replaced
)

// Fault is one way in which a failure happens.
type Fault struct {
	Kind  plan.Kind
	What  string        // empty: its class draws it
	Lasts time.Duration // at most; zero: it is over immediately, or ends only with the repair
	Hits  Hits
	Harm  Harm
}

// Hits says which instances a fault takes, if its row takes any.
type Hits uint8

// In relation to the instance that the fault names.
const (
	ItsInstance Hits = iota
	ItsZone
	TheOthers
	All
)

// Harm is what a fault does to them.
type Harm uint8

// From the least to the most.
const (
	Passes  Harm = iota + 1 // the member continues, or its instance is terminated
	Corrupt                 // the instance runs on, with data that is unreadable or wrong
	Hung                    // the guest fails its status checks until it is rebooted
	Dead                    // the host fails its status checks for good, and EC2 lists it as running
)

// Migration stands for the migration of a plan with external members. No injector draws it.
const Migration plan.Kind = "migration"

// Limits are what a failure, or two, may cost.
type Limits struct {
	Wait     time.Duration // of a client, for one write
	WaitsOut bool          // Wait begins only when the faults have ended
	Loss     time.Duration // between the first and the last acknowledged write that is lost; zero: none is
}

// Lag is how many seconds of acknowledged writes the archive may lack.
const (
	Lag             = 10 * time.Second
	LagAfterLeader  = 30 * time.Second // after a change of the leader
	LagAfterFailure = 90 * time.Second // after the leader's daemon or S3 has failed, and after two failures
)

const second, minute = time.Second, time.Minute

// rebootWait is for the daemons to decide on a reboot, and for EC2 to force it.
const rebootWait = 8 * minute

// Rows returns the rows that the simulator can play. A lost region is a scenario.
func Rows() []Row { return rows }

var rows = []Row{
	{"A daemon crashes", Daemon, []Fault{{Kind: "daemon down", Lasts: 5 * minute}}, Limits{Wait: 2 * second}},
	{"The leader cannot reach AWS", Archiver, []Fault{{Kind: "cut from aws", Lasts: 10 * minute}}, Limits{Wait: 2 * second}},
	{"Upgrade, refresh or migration", Turns, []Fault{{Kind: "upgrade"}, {Kind: "group refresh"}, {Kind: Migration}}, Limits{Wait: 2 * second}},
	{"An update has a wrong setting", Turns, []Fault{{Kind: "wrong setting", Lasts: 10 * minute}}, Limits{Wait: 20 * second}},
	{"One etcd, instance or availability zone fails", Voter, []Fault{
		{Kind: "etcd crash"}, {Kind: "daemon restart"}, {Kind: "reboot"}, {Kind: "terminate"}, {Kind: "instance ends"},
		{Kind: "instance hangs", Harm: Hung}, {Kind: "zone lost", Lasts: 10 * minute, Hits: ItsZone},
	}, Limits{Wait: 20 * second}},
	{"One member is partitioned or frozen, or its disk stalls", Voter, []Fault{
		{Kind: "partition", What: "wholly", Lasts: 10 * minute}, {Kind: "partition", What: "inbound", Lasts: 10 * minute},
		{Kind: "partition", What: "outbound", Lasts: 10 * minute}, {Kind: "zone isolated", Lasts: 3 * time.Hour, Hits: ItsZone},
		{Kind: "instance freezes", Lasts: 10 * minute}, {Kind: "disk stalls", Lasts: 10 * minute},
	}, Limits{Wait: 20 * second}},
	{"One member's data is corrupt", Voter, []Fault{{Kind: "corrupt", Harm: Corrupt}, {Kind: "data differs", Harm: Corrupt}}, Limits{Wait: 2 * minute}},
	{"The database is full", Writes, []Fault{{Kind: "full of history"}}, Limits{Wait: 20 * second}},
	{"Auto Scaling, EC2, Route53 or S3 APIs fail", Repairs, []Fault{
		{Kind: "service outage", Lasts: 10 * minute}, {Kind: "aws outage", Lasts: 10 * minute},
		{Kind: "noisy neighbour", Lasts: 10 * minute},
	}, Limits{}},
	{"KMS fails", Repairs, []Fault{{Kind: "kms outage", Lasts: 10 * minute}}, Limits{}},
	{"A majority is down, with intact disks", Majority, []Fault{
		{Kind: "quorum lost", Lasts: 10 * minute, Hits: All}, {Kind: "reboot of all", Hits: All},
	}, Limits{Wait: 30 * second, WaitsOut: true}},
	{"A majority is terminated", Data, []Fault{{Kind: "majority ends", Hits: TheOthers}}, Limits{Wait: minute}},
	{"A majority hangs, and fails EC2's status checks", Majority, []Fault{
		{Kind: "majority hangs", Hits: TheOthers, Harm: Hung}, {Kind: "all hang", Hits: All, Harm: Hung},
	}, Limits{Wait: rebootWait}},
	{"A majority fails EC2's status checks, but serves behind a partition", Majority, []Fault{
		{Kind: "majority isolated", Lasts: 30 * minute, Hits: TheOthers},
	}, Limits{Wait: minute, WaitsOut: true}},
	{"Most or all hosts are dead", Data, []Fault{
		{Kind: "majority dies", Hits: TheOthers, Harm: Dead}, {Kind: "all die", Hits: All, Harm: Dead},
	}, Limits{Wait: 2 * minute, Loss: Lag}},
	{"All instances are terminated", Data, []Fault{{Kind: "all end", Hits: All}}, Limits{Wait: 2 * minute}},
	{"The group scales to zero", Data, []Fault{{Kind: "scaled to zero", Lasts: 10 * minute, Hits: All}}, Limits{Wait: 2 * minute, WaitsOut: true}},
	{"Keys are deleted by mistake", Nothing, []Fault{{Kind: "operator's command", What: "revert"}}, Limits{}},
}

// RowOf returns the row of a class of faults, and how it happens there; nil if no row has it.
func RowOf(kind plan.Kind) (*Row, Fault) {
	for i := range rows {
		for _, f := range rows[i].Faults {
			if f.Kind == kind {
				f.Harm = max(f.Harm, Passes)
				return &rows[i], f
			}
		}
	}
	return nil, Fault{}
}

// CutsS3 reports whether a fault keeps every member from archiving.
func CutsS3(f *plan.Fault, takesQuorum bool) bool {
	return f.Kind == "aws outage" || f.What == "s3" || takesQuorum && strings.Contains(f.What, "APIs")
}

// The rows of the table of two failures at a time.
const (
	KeepQuorum = "Two that leave a quorum"
	TakeQuorum = "Two that take the quorum"
)

// Situation is what the limits depend on besides the rows.
type Situation struct {
	TakesQuorum    bool // one failure does too, if it hits an availability zone with most voters
	HasHungGuest   bool
	HasStalledDisk bool
}

// Of returns the name and the limits of failures at the same time.
func Of(failures []*Row, s Situation) (string, Limits) {
	first := failures[0]
	if len(failures) == 1 && (!s.TakesQuorum || first.Takes >= Majority) {
		return first.Failure, first.Limits
	}
	var worst, both time.Duration
	isCorrupt := false
	takes := map[Takes]bool{}
	for _, r := range failures {
		worst, both, takes[r.Takes] = max(worst, r.Wait), both+r.Wait, true
		isCorrupt = isCorrupt || r.Faults[0].Harm == Corrupt
	}
	isOfVoters := !slices.ContainsFunc(failures, func(r *Row) bool { return r.Takes != Voter })
	switch {
	case s.TakesQuorum && s.HasHungGuest:
		return TakeQuorum, Limits{Wait: rebootWait, WaitsOut: true, Loss: LagAfterFailure}
	case s.TakesQuorum:
		return TakeQuorum, Limits{Wait: max(both, minute), WaitsOut: true, Loss: LagAfterFailure}
	case isCorrupt && isOfVoters: // the repair compares all members
		return KeepQuorum, Limits{Wait: worst, WaitsOut: true}
	case s.HasStalledDisk && isOfVoters: // such a server answers pings, so the time to shed and the keepalive add up
		return KeepQuorum, Limits{Wait: 30 * second}
	case takes[Writes] && takes[Daemon]: // another daemon must take the leadership first
		return KeepQuorum, Limits{Wait: minute}
	}
	return KeepQuorum, Limits{Wait: max(worst, 20*second)}
}

// HoldsInMigration reports whether the page promises a row during a migration, in which the daemons
// can neither replace the cluster nor repair the old members.
func HoldsInMigration(r *Row) bool { return r.Takes <= Repairs || r.Takes == Voter }
