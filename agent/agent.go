// Package agent runs the control loop of a daemon. Each turn of the loop observes, decides and
// executes. A single goroutine runs the loop and owns the state machine. Every event from outside
// wakes this goroutine: a response, the exit of etcd, or a signal.
package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Observer collects the facts for the decisions. Its methods never block.
type Observer interface {
	// Observe returns the facts that are known now, with their age.
	Observe() states.Observation
	// Refresh starts a request to each source whose facts are older than the decision needs.
	Refresh(needs states.Needs)
}

// Executor executes the commands of the decisions.
type Executor interface {
	// Execute starts the commands and never blocks. A later observation shows the result. If a
	// command's lane is busy, Execute drops the command, and the next decision contains the command
	// again.
	Execute(commands []states.Command)
}

// Agent runs the control loop of a daemon.
type Agent struct {
	machine *states.Machine
	// step is the machine's Step method. Tests replace the function.
	step     func(*states.Observation) (states.Decision, error)
	observer Observer
	executor Executor // nil in a dry run, which executes nothing
	journal  *Journal

	// Turned, if not nil, is called at the end of each turn, on the loop's goroutine. The next turn
	// overwrites both arguments, so Turned must copy any value that is needed later.
	Turned func(*states.Observation, *states.Decision)

	// facts and decision belong to the latest turn. Both are large, so the agent reuses these
	// fields instead of allocating in every turn.
	facts    states.Observation
	decision states.Decision
}

// New returns an agent in the state Discovering. If executor is nil, the agent only observes and
// decides.
func New(config states.Config, observer Observer, executor Executor, journal *Journal) (*Agent, error) {
	machine, err := states.New(config)
	if err != nil {
		return nil, err
	}
	return &Agent{machine: machine, step: machine.Step, observer: observer, executor: executor, journal: journal}, nil
}

// State returns the current state.
func (a *Agent) State() states.State { return a.machine.State() }

// Turn observes, decides and starts the commands. An error indicates a bug in package states. After
// an error, no command was started.
func (a *Agent) Turn() (states.Decision, error) {
	var err error
	a.facts = a.observer.Observe()
	a.decision, err = a.decide()
	if err != nil {
		return a.decision, fmt.Errorf("decide: %w", err)
	}
	a.finish()
	return a.decision, nil
}

// finish logs the decision, starts its commands, and requests the facts for the next turn.
func (a *Agent) finish() {
	a.journal.Record(a.facts.Now, &a.decision)
	if a.executor != nil {
		a.executor.Execute(a.decision.Commands)
	}
	a.observer.Refresh(a.decision.Needs)
	if a.Turned != nil {
		a.Turned(&a.facts, &a.decision)
	}
}

// Run takes turns until a decision is Done, or until ctx ends. A failed decision does not end the
// loop.
//
// Each function in the inbox delivers an event from outside: a response, the exit of etcd, or a
// signal. The next turn starts immediately after an event. Without an event, the next turn starts
// when the decision needs new facts.
func (a *Agent) Run(ctx context.Context, inbox <-chan func()) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		d, err := a.Turn()
		if err != nil {
			d = a.afterFault(err)
		}
		if d.Done {
			return nil
		}
		timer.Reset(d.Needs.Soonest())
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timer.C:
		case deliver := <-inbox:
			deliver()
			drain(inbox)
		}
	}
}

// drain delivers the events that are waiting in the inbox, so that a single turn handles all events
// that arrived together.
func drain(inbox <-chan func()) {
	for {
		select {
		case deliver := <-inbox:
			deliver()
		default:
			return
		}
	}
}

// Journal logs each decision that differs from the previous decision.
type Journal struct {
	log       zerolog.Logger
	dryRun    bool
	last      decisionSummary // the last decision that was logged
	reports   []states.Report // the last reports that were logged
	lastFault string          // the error of the last failed decision
	onChange  func(time.Time, *states.Decision)
}

// decisionSummary holds the parts of a decision that the journal compares with the previous
// decision.
type decisionSummary struct {
	to       states.State
	why      string
	commands string
}

// NewJournal returns a journal that writes to log. If onChange is not nil, the journal calls
// onChange with every decision that is logged.
func NewJournal(log zerolog.Logger, dryRun bool, onChange func(time.Time, *states.Decision)) *Journal {
	return &Journal{log: log, dryRun: dryRun, onChange: onChange}
}

// Record logs a decision if its state, reason, commands or reports differ from the previous
// decision.
func (j *Journal) Record(now time.Time, d *states.Decision) {
	if len(d.Path) == 0 && len(d.Commands) == 0 && d.Why == j.last.why && len(d.Reports) == 0 && len(j.reports) == 0 {
		j.last.commands = ""
		return // the usual case, which needs no formatting
	}
	commands := make([]string, len(d.Commands))
	for i, c := range d.Commands {
		commands[i] = c.String()
	}
	summary := decisionSummary{to: d.To, why: d.Why, commands: strings.Join(commands, "\n")}
	decisionChanged := summary != j.last
	reportsChanged := !slices.Equal(d.Reports, j.reports)
	if !decisionChanged && !reportsChanged {
		return
	}
	j.last = summary
	if j.onChange != nil {
		j.onChange(now, d)
	}
	if decisionChanged {
		j.write(d, commands)
	}
	if reportsChanged {
		j.report(d.Reports)
	}
}

// report logs a line for each new report, and a line for each code that is no longer reported.
func (j *Journal) report(reports []states.Report) {
	for _, r := range reports {
		if !slices.Contains(j.reports, r) {
			j.log.Warn().Str("report", string(r.Code)).Msg(r.Text)
		}
	}
	for i, r := range j.reports {
		same := func(other states.Report) bool { return other.Code == r.Code }
		if !slices.ContainsFunc(reports, same) && !slices.ContainsFunc(j.reports[:i], same) {
			j.log.Info().Str("report", string(r.Code)).Msg("resolved")
		}
	}
	j.reports = reports
}

// write logs the line of a decision.
func (j *Journal) write(d *states.Decision, commands []string) {
	e := j.log.Info()
	if len(commands) > 0 {
		e = e.Strs("commands", commands)
	}
	if len(d.Because) > 0 {
		e = e.Strs("because", d.Because)
	}
	if j.dryRun {
		e = e.Bool("dry_run", true)
	}
	e.Str("from", string(d.From)).Str("to", string(d.To)).Str("why", d.Why).Msg("decision")
}
