package states

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"testing"

	"github.com/looplab/fsm"
)

// looplab/fsm reports no mistakes in its table: the second of two equal edges wins, and unknown states are accepted. So
// the table is tested here.

func TestEdges_AreUniqueAndDeclared(t *testing.T) {
	type key struct {
		from State
		on   Event
	}
	seen, pairs := map[key]bool{}, map[[2]State]Event{}
	for _, e := range edges {
		if seen[key{e.From, e.On}] {
			t.Errorf("%s --%s--> is declared twice: looplab would use the last one without an error", e.From, e.On)
		}
		seen[key{e.From, e.On}] = true
		if e.From == e.To {
			t.Errorf("%s --%s--> %s: staying in a state is not an event", e.From, e.On, e.To)
		}
		for _, s := range []State{e.From, e.To} {
			if !slices.Contains(States(), s) {
				t.Errorf("%s is in the table, but not in States()", s)
			}
		}
		pairs[[2]State{e.From, e.To}] = e.On
	}
	if len(pairs) == 0 {
		t.Fatal("the table is empty")
	}
}

func TestStates_AreReachableAndCanLeave(t *testing.T) {
	reached := []State{Discovering}
	for i := 0; i < len(reached); i++ {
		for _, e := range edges {
			if e.From == reached[i] && !slices.Contains(reached, e.To) {
				reached = append(reached, e.To)
			}
		}
	}
	for _, s := range States() {
		if !slices.Contains(reached, s) {
			t.Errorf("%s cannot be reached from Discovering", s)
		}
		if s != Leaving && !slices.ContainsFunc(edges, func(e Edge) bool { return e.From == s && e.To == Leaving }) {
			t.Errorf("%s has no edge to Leaving", s)
		}
	}
}

// Mermaid 11.17.2 does not parse a state ID with a hyphen, and the label of an edge ends at the first colon or
// semicolon.
func TestNames_AreValidInMermaid(t *testing.T) {
	id, label := regexp.MustCompile(`^[A-Z][A-Za-z]*$`), regexp.MustCompile(`^[a-z][a-z ]*$`)
	for _, s := range States() {
		if !id.MatchString(string(s)) {
			t.Errorf("state %q: want letters only", s)
		}
	}
	for _, e := range edges {
		if !label.MatchString(string(e.On)) {
			t.Errorf("event %q: want lower-case letters and spaces only", e.On)
		}
	}
}

// The machine gets every event in every state.
func TestMachine_FollowsTheTable(t *testing.T) {
	for _, from := range States() {
		for _, on := range sourceOf(t).events {
			f := newFSM()
			f.SetState(string(from))
			err := f.Event(context.Background(), string(on))
			i := slices.IndexFunc(edges, func(e Edge) bool { return e.From == from && e.On == on })
			switch {
			case i < 0:
				var invalid fsm.InvalidEventError
				if !errors.As(err, &invalid) || f.Current() != string(from) {
					t.Errorf("%s --%s--> is not an edge, but looplab goes to %s, error %v", from, on, f.Current(), err)
				}
			case err != nil || f.Current() != string(edges[i].To):
				t.Errorf("%s --%s--> goes to %s, error %v; want %s", from, on, f.Current(), err, edges[i].To)
			}
		}
	}
	if m, err := New(testConfig); err != nil || m.State() != Discovering {
		t.Errorf("a new machine is in %s, error %v", m.State(), err)
	}
}

// This test reads the source of the rules: the function of a state must return exactly the events that the table has
// for that state. An event without an edge would be an error of Step in production, and an edge without a rule would
// make the diagram wrong.
func TestRules_ReturnTheEventsOfTheTable(t *testing.T) {
	source := sourceOf(t)
	for state, function := range map[State]string{
		Discovering: "discover", Bootstrapping: "bootstrap", Joining: "join", Running: "run", Upgrading: "upgrade",
		LeadingHousekeeping: "housekeep", Leaving: "leave",
	} {
		given := source.given(function)
		if state != Leaving {
			given = append(given, StopRequested) // returned by decide before it calls the function
		}
		for _, on := range given {
			if !slices.ContainsFunc(edges, func(e Edge) bool { return e.From == state && e.On == on }) {
				t.Errorf("%s() can return %q, which is not an edge of %s", function, on, state)
			}
		}
		for _, e := range edges {
			if e.From == state && !slices.Contains(given, e.On) {
				t.Errorf("%s --%s--> %s: no function that %s() calls returns this event", e.From, e.On, e.To, function)
			}
		}
	}
}

func TestEvents_AreUsedAndUnique(t *testing.T) {
	events := sourceOf(t).events
	for _, on := range events {
		if !slices.ContainsFunc(edges, func(e Edge) bool { return e.On == on }) {
			t.Errorf("event %q is declared, but on no edge", on)
		}
	}
	if slices.Sort(events); len(slices.Compact(slices.Clone(events))) != len(events) {
		t.Errorf("two events have the same name: %q", events)
	}
	if declared := sourceOf(t).states; len(declared) != len(States()) {
		t.Errorf("%d states are declared, but States() returns %d", len(declared), len(States()))
	}
}
