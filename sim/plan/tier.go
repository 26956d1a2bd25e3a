package plan

import "fmt"

// Tier is a fault model: which faults a run has, and what must hold in it. A plan without one can
// have any fault, and must hold every invariant except the numbers of the guarantees.
type Tier string

// The tiers.
const (
	Guarantees Tier = "guarantees" // the rows of docs/guarantees.md, at most two at a time, on the stack of create
	Accidents  Tier = "accidents"  // any number of natural faults
	Tampering  Tier = "tampering"  // data or the claim is changed by hand, or a second daemon runs
)

// Tiers returns all tiers, the strictest first.
func Tiers() []Tier { return []Tier{Guarantees, Accidents, Tampering} }

// TierOf returns the tier of a seed: of ten, five are guarantees, four accidents, and one is tampering.
func TierOf(seed uint64) Tier {
	switch {
	case seed%2 == 0:
		return Guarantees
	case seed%10 == 9:
		return Tampering
	}
	return Accidents
}

// UnmarshalText refuses an unknown tier, whose runs would be judged like those without one.
func (t *Tier) UnmarshalText(text []byte) error {
	switch tier := Tier(text); tier {
	case "", Guarantees, Accidents, Tampering:
		*t = tier
		return nil
	}
	return fmt.Errorf("no tier is called %q: want %s, %s or %s", text, Guarantees, Accidents, Tampering)
}
