// Package command derives the behavior of a command from the command's declaration, a [Spec]. The
// package adds the common flags, finds the cluster, relays the command to an instance if necessary,
// records the event, and handles the dry run.
package command

import (
	"context"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
)

// Spec declares a command. The zero value declares a command that reads the AWS API with the
// caller's permissions.
type Spec struct {
	Needs       Place  // what the command must reach
	Credentials Role   // whose AWS permissions the command needs
	Changes     Change // whether and how the command changes the cluster
	Prints      Output // what kind of output the command prints

	// Lists gives the command the flag --json. If Changes is [Nothing] for a call, the command
	// prints its own JSON. Otherwise the JSON is the plan, as for any other change.
	Lists bool
	// Checks marks a command whose exit code is a verdict. A failure to reach a verdict gets a
	// separate exit code.
	Checks bool
	// Endless marks a command that runs until the user stops the program. Such a command gets no
	// progress line after a long silence.
	Endless bool
	// Resumes marks a long change. On an instance, the change continues without its caller, and the
	// same command line attaches to the change again. A dry run, like any other command, starts
	// afresh and ends with its caller.
	Resumes bool

	// HasName reports whether the first argument is the name of a cluster. A command without
	// [cobra.Command.Args] needs no HasName, because the name is its only argument. A command with
	// Args and without HasName takes the name only from --stack.
	HasName func(args []string) bool
	// HasPublicArgs lets the command's event include the arguments, which must not be etcd keys.
	HasPublicArgs bool
	// PassesOn marks a command that passes all words but its own flags to another program.
	PassesOn bool
	// NeedsName requires the cluster's name on the command line. The environment variable for the
	// name is ignored, and no hint omits the name.
	NeedsName bool

	// Prefers chooses among the instances to which the command can be sent.
	Prefers relay.Needs
	// IfMissing replaces the usual hint for a cluster that does not exist, unless empty.
	IfMissing string
	// When adjusts the declaration to the flags and arguments of a call. The declaration itself
	// must cover everything that the command can do, because the common flags are derived from the
	// declaration before When runs.
	When func(*Call, *Spec)
	// Send runs instead of the command if the command cannot run on this machine. Send then decides
	// what is sent to an instance.
	Send Run

	directory Directory
}

// Run does the work of a command.
type Run func(context.Context, *Call) error

// Place is what a command must reach.
type Place int

// These are the places that a command can need.
const (
	AWS      Place = iota // the AWS API, while the cluster exists
	Archive               // the archive, which outlives the cluster
	LogGroup              // the log group, which also outlives the cluster; else an instance
	Members               // the members' client ports
	Host                  // the disk or the daemon of an instance
	Stack                 // CloudFormation; the command gets only the cluster's name
	Account               // the AWS account; the command has no cluster
)

// Role says whose AWS permissions a command needs.
type Role int

// These are the roles that a command can need.
const (
	// Caller marks a command that needs the caller's own permissions. The instance role must not
	// have these permissions, or a compromised instance could choose the CA key or terminate the
	// other instances.
	Caller Role = iota
	// Observer marks a command that runs as [Caller], and can query the members through an
	// instance.
	Observer
	// Instance marks a command for which the instance role is enough, so the command can be sent to
	// an instance.
	Instance
)

// Change says how a command changes its cluster.
type Change int

// These are the kinds of change. A command with AfterPrompt or NoPrompt takes --yes, --dry-run and
// --json, and is recorded as an event.
const (
	// Nothing marks a command that only reads.
	Nothing Change = iota
	// AfterPrompt marks a command that shows its plan and prompts for confirmation.
	AfterPrompt
	// NoPrompt marks a command that applies its change without confirmation, and shows its plan
	// only in a dry run.
	NoPrompt
)

// Output is the kind of output that a command prints. Errors and notes are always [Text].
type Output int

// These are the kinds of output.
const (
	// Text is output for people. Control characters are replaced, and printed command lines get the
	// cluster's name.
	Text Output = iota
	// Script is output for other machines. Only control characters are replaced.
	Script
	// Data is keys, values or a full screen. Nothing is replaced, so the command itself must escape
	// the output.
	Data
)
