// Package events condenses the decisions of a daemon to what an operator wants to know the next morning.
package events

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Event is one line of etcd-appliance events. It is stored in CloudWatch, so fields are only added.
type Event struct {
	// When it happened.
	Time time.Time `json:"time"`
	// What it is about: `instance`, `cluster`, `member`, `leader`, `upgrade`, `restore`, `client`,
	// `command` (an operator's), or a report that was `raised` or `cleared`.
	Kind Kind `json:"kind"`
	// The instance whose daemon observed or decided it.
	Instance string `json:"instance,omitempty"`
	// The login name and AWS identity of the operator who ran the command.
	By string `json:"by,omitempty"`
	// What happened. A text in the imperative, such as `remove member`, is a decision, and is
	// repeated each minute until it succeeds.
	What string `json:"what"`
	// The reason.
	Why string `json:"why,omitempty"`
	// The code of the report that it concerns.
	Report states.Code `json:"report,omitempty"`
	// Identifies the events that a program may need: `launch_failed`, `cluster_replaced` and
	// `outage_before_restore`, and for a command `started`, `ended`, `failed`, `canceled`,
	// `interrupted`, or `incomplete` if it has failed after a change.
	Code Code `json:"code,omitempty"`
	// The name of the operator's command, such as `create`.
	Command string `json:"command,omitempty"`
}

// Code identifies an event within its kind. The meaning of a code never changes.
type Code string

// The codes of events.
const (
	LaunchFailed        Code = "launch_failed"         // install.sh writes it too
	ClusterReplaced     Code = "cluster_replaced"      // a daemon starts a cluster in place of an earlier one
	OutageBeforeRestore Code = "outage_before_restore" // a restore dates the outage before it
	Started             Code = "started"
	Ended               Code = "ended"
	Failed              Code = "failed"
	Incomplete          Code = "incomplete" // the command has failed after a change
	Canceled            Code = "canceled"
	Interrupted         Code = "interrupted"
)

// Kind is the subject of an event.
type Kind string

// The kinds of events.
const (
	Instance Kind = "instance"
	Cluster  Kind = "cluster"
	Member   Kind = "member"
	Leader   Kind = "leader"
	Upgrade  Kind = "upgrade"
	Restore  Kind = "restore"
	Raised   Kind = "raised"
	Cleared  Kind = "cleared"
	Command  Kind = "command"
	Client   Kind = "client"
)

// Text returns what has happened, why, and on whose command.
func (e *Event) Text() string {
	text := e.What
	if e.Why != "" {
		text += " (" + e.Why + ")"
	}
	if e.By != "" {
		text += ", by " + e.By
	}
	return text
}

// Printable replaces control characters, so that text from other programs cannot move the cursor of a terminal.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, cli.Printable(s))
}

// Merge returns the events of all lists, the oldest first. It drops copies: a request whose
// response was lost is sent again.
func Merge(lists ...[]Event) []Event {
	seen := map[Event]bool{}
	all := slices.DeleteFunc(slices.Concat(lists...), func(e Event) bool {
		e.Time = e.Time.UTC()
		known := seen[e]
		seen[e] = true
		return known
	})
	slices.SortStableFunc(all, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return all
}
