// Package guarantee is docs/guarantees.md as data: the faults of each row, and what they may cost.
// The first tier of the simulator draws its faults from it, and is judged by it. A test compares
// it with the page.
package guarantee

import (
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
	Repairs        // an AWS API, without which instances are not replaced
	Writes         // until every daemon has repaired its database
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
}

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

// Rows returns the rows that the simulator can play. A lost region is a scenario.
func Rows() []Row { return rows }

var rows = []Row{
	{"A daemon crashes", Daemon, []Fault{{Kind: "daemon down", Lasts: 5 * minute}}, Limits{Wait: 2 * second}},
	{"Upgrade, refresh or migration", Turns, []Fault{{Kind: "upgrade"}, {Kind: "group refresh"}}, Limits{Wait: 2 * second}},
	{"An update has a wrong setting", Turns, []Fault{{Kind: "wrong setting", Lasts: 10 * minute}}, Limits{Wait: 20 * second}},
	{"One etcd, instance or availability zone fails", Voter, []Fault{
		{Kind: "etcd crash"}, {Kind: "daemon restart"}, {Kind: "reboot"}, {Kind: "terminate"}, {Kind: "instance ends"},
		{Kind: "zone lost", Lasts: 10 * minute},
	}, Limits{Wait: 20 * second}},
	{"One member is partitioned or frozen", Voter, []Fault{
		{Kind: "partition", What: "wholly", Lasts: 10 * minute}, {Kind: "zone isolated", Lasts: 3 * time.Hour},
		{Kind: "instance freezes", Lasts: 10 * minute}, {Kind: "instance hangs"},
	}, Limits{Wait: 20 * second}},
	{"One member's data is corrupt", Voter, []Fault{{Kind: "corrupt"}, {Kind: "data differs"}}, Limits{Wait: 2 * minute}},
	{"The database is full", Writes, []Fault{{Kind: "full of history"}}, Limits{Wait: 20 * second}},
	{"Auto Scaling, EC2, Route53 or S3 APIs fail", Repairs, []Fault{
		{Kind: "service outage", Lasts: 10 * minute}, {Kind: "aws outage", Lasts: 10 * minute},
	}, Limits{}},
	{"KMS fails", Repairs, []Fault{{Kind: "kms outage", Lasts: 10 * minute}}, Limits{}},
	{"A majority is down, with intact disks", Majority, []Fault{
		{Kind: "quorum lost", Lasts: 10 * minute}, {Kind: "reboot of all"},
	}, Limits{Wait: 30 * second, WaitsOut: true}},
	{"A majority is terminated", Data, []Fault{{Kind: "majority ends"}}, Limits{Wait: 7 * minute, Loss: Lag}},
	{"All instances are terminated", Data, []Fault{{Kind: "all end"}}, Limits{Wait: 2 * minute, Loss: Lag}},
	{"The group scales to zero", Data, []Fault{{Kind: "scaled to zero", Lasts: 10 * minute}}, Limits{Wait: 2 * minute, WaitsOut: true}},
	{"Keys are deleted by mistake", Nothing, []Fault{{Kind: "operator's command", What: "revert"}}, Limits{}},
}

// RowOf returns the row of a class of faults, and how it happens there; nil if no row has it.
func RowOf(kind plan.Kind) (*Row, Fault) {
	for i := range rows {
		for _, f := range rows[i].Faults {
			if f.Kind == kind {
				return &rows[i], f
			}
		}
	}
	return nil, Fault{}
}

// CutsS3 reports whether a fault can keep the leader from archiving.
func CutsS3(f *plan.Fault) bool {
	return f.Kind == "aws outage" || f.What == "s3"
}

// The rows of the table of two failures at a time.
const (
	KeepQuorum = "Two that leave a quorum"
	TakeQuorum = "Two that take the quorum, or stop writes"
)

// Of returns the name and the limits of two failures at a time.
func Of(a, b *Row) (string, Limits) {
	if a.Takes > b.Takes {
		a, b = b, a
	}
	stopsWrites := a.Takes == Writes || b.Takes == Writes && a.Takes == Daemon
	if b.Takes >= Majority || a.Takes == Voter || stopsWrites {
		return TakeQuorum, Limits{Wait: 7 * minute, WaitsOut: true, Loss: LagAfterFailure}
	}
	return KeepQuorum, Limits{Wait: max(a.Wait, b.Wait, 20*second)}
}
