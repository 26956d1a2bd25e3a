package result

import (
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/plan"
)

// Result is the outcome of a run.
type Result struct {
	Plan      plan.Plan
	Violation *Violation        // nil: every invariant held
	Excused   string            // why the run did not have to converge; empty: it did
	Excuses   map[string]uint64 // how often a check was excused, by invariant and excuse
	Costs     Costs             // of the failures, in the tier of the guarantees
	Events    uint64
	Simulated time.Duration
	Hash      uint64       // of everything that happened: two runs are the same if it is
	Faults    []plan.Fault // that happened, oldest first
	Coverage  Coverage
	Converged time.Duration // how long after the last fault
}

// Violation is an invariant that did not hold.
type Violation struct {
	At        time.Duration
	Invariant string // its ID, such as C1
	Detail    string
}

// Harm is what no user can accept, however rarely it happens.
type Harm string

// The harms.
const (
	LostWrite    Harm = "a lost write"
	SplitCluster Harm = "a split cluster"
	WrongData    Harm = "wrong data"
	AccessBack   Harm = "access that came back"
)

func (v *Violation) Error() string { return fmt.Sprintf("%s at %s: %s", v.Invariant, v.At, v.Detail) }
