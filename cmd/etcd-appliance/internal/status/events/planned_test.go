package events

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestWithCreations_KeepsOnlyRealLosses(t *testing.T) {
	begun := time.Date(2027, 1, 5, 10, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		commands []string
		after    time.Duration
		isLoss   bool
	}{
		"during create":            {[]string{"started: create --yes"}, 5 * time.Minute, false},
		"after Ctrl-C":             {[]string{"started: create", "interrupted: create (AWS continues)"}, 5 * time.Minute, false},
		"after create":             {[]string{"started: create", "ended: create"}, 5 * time.Minute, true},
		"long after a killed one":  {[]string{"started: create"}, 2 * time.Hour, true},
		"during any other command": {[]string{"started: update"}, 5 * time.Minute, true},
	} {
		t.Run(name, func(t *testing.T) {
			var all []Event
			for _, what := range c.commands {
				code, line, _ := strings.Cut(what, ": ")
				all = append(all, Event{Time: begun, Kind: Command, Code: Code(code), Command: strings.Fields(line)[0], What: what})
			}
			all = append(all, Event{Time: begun.Add(c.after), Kind: Cluster, Code: ClusterReplaced, What: "starts a new cluster", Why: "TOTAL LOSS: all instances are gone: restoring"})
			last := WithCreations(all)[len(all)-1]
			if got := strings.Contains(last.Text(), "TOTAL LOSS"); got != c.isLoss {
				t.Errorf("the event is %q, want a total loss: %t", last.Text(), c.isLoss)
			}
		})
	}
}

func TestWithCreations_ShowsLossSoonAfterCreateWithoutEnd(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	loss := []Event{
		{Time: at(600), Kind: Cluster, Code: OutageBeforeRestore, What: "clients cannot write"},
		{Time: at(600), Kind: Cluster, Code: ClusterReplaced, What: "starts a new cluster", Why: "TOTAL LOSS"},
	}
	start, leader := Event{Time: at(0), Kind: Command, Code: Started, Command: "create"}, Event{Time: at(300), Kind: Leader}
	cleared := Event{Time: at(305), Kind: Cleared, Report: states.AllLost}
	got := WithCreations(append([]Event{start, leader, cleared}, loss...))
	if want := append([]Event{start, leader}, loss...); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestWithCreations_ShowsStoredEventsWithoutCode(t *testing.T) {
	stored := []Event{{Kind: Command, What: "started: create"}, {Kind: Cluster, What: "starts a new cluster", Why: "no member is left"}}
	if got := WithCreations(stored); !slices.Equal(got, stored) {
		t.Errorf("got %v, want the stored events", got)
	}
}
