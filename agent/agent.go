// Package agent runs the control loop of a daemon. Each turn observes, decides and executes. One goroutine does this and owns the state machine;
// everything that arrives from outside (an answer, the exit of etcd, a signal) wakes it.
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

// Observer collects the facts for the decisions. It never blocks: it returns what is known now, with its age.
type Observer interface {
	// Observe returns the latest facts.
	Observe() states.Observation
	// Refresh starts requests to the sources whose facts are older than the decision needs.
	Refresh(needs states.Needs)
}

// Executor executes commands. It never blocks: it starts them, and a later observation shows the result. It drops a command whose lane is busy; the next
// decision contains it again.
type Executor interface {
	Execute(commands []states.Command)
}

// Agent is the control loop of one daemon.
type Agent struct {
	machine  *states.Machine
	step     func(*states.Observation) (states.Decision, error) // Step of the machine; replaced by tests
	observer Observer
	executor Executor // nil: dry run, nothing is executed
	journal  *Journal

	// Turned, if not nil, is called at the end of each turn, on the deciding goroutine. The next turn reuses both arguments, so it must copy what it
	// keeps.
	Turned func(*states.Observation, *states.Decision)

	// The facts and the decision of the latest turn. Both are large; they are here so that a turn does not allocate them.
	facts    states.Observation
	decision states.Decision
}

// New returns an agent in state Discovering. With a nil executor it only observes and decides.
func New(config states.Config, observer Observer, executor Executor, journal *Journal) (*Agent, error) {
	machine, err := states.New(config)
	if err != nil {
		return nil, err
	}
	return &Agent{machine: machine, step: machine.Step, observer: observer, executor: executor, journal: journal}, nil
}

// State returns the current state.
func (a *Agent) State() states.State { return a.machine.State() }

// Turn observes, decides and starts the commands. An error is a bug in package states, and means that nothing was started.
func (a *Agent) Turn() (states.Decision, error) {
	var err error
	a.facts = a.observer.Observe()
	if a.decision, err = a.decide(); err != nil {
		return a.decision, fmt.Errorf("decide: %w", err)
	}
	a.finish()
	return a.decision, nil
}

// finish executes the decision and requests the facts that it needs.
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

// Run takes turns until a decision is the last one, or ctx ends. A turn follows at once when something arrives in the inbox (an answer, the exit of
// etcd, a signal), and otherwise when the decision needs new facts. A failed decision does not end it.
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

// drain takes everything else that has arrived, so that answers which arrive together need only one turn.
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

// Journal logs the decisions, one line for each that differs from the last.
type Journal struct {
	log       zerolog.Logger
	dryRun    bool
	last      decisionSummary
	reports   []states.Report // as last logged
	lastFault string          // the error of the last failed decision
	onChange  func(time.Time, *states.Decision)
}

// decisionSummary has the parts of a decision that are compared with the last one.
type decisionSummary struct {
	to       states.State
	why      string
	commands string
}

// NewJournal returns a journal that writes to log. onChange, if not nil, is called with every decision that is logged.
func NewJournal(log zerolog.Logger, dryRun bool, onChange func(time.Time, *states.Decision)) *Journal {
	return &Journal{log: log, dryRun: dryRun, onChange: onChange}
}

// Record logs the decision if it differs from the last.
func (j *Journal) Record(now time.Time, d *states.Decision) {
	if len(d.Path) == 0 && len(d.Commands) == 0 && d.Why == j.last.why && len(d.Reports) == 0 && len(j.reports) == 0 {
		j.last.commands = ""
		return // the usual case, which needs no formatting
	}
	commands := make([]string, len(d.Commands))
	for i, c := range d.Commands {
		commands[i] = c.String()
	}
	l := decisionSummary{to: d.To, why: d.Why, commands: strings.Join(commands, "\n")}
	decided, reported := l != j.last, !slices.Equal(d.Reports, j.reports)
	if !decided && !reported {
		return
	}
	j.last = l
	if j.onChange != nil {
		j.onChange(now, d)
	}
	if decided {
		j.write(d, commands)
	}
	if reported {
		j.report(d.Reports)
	}
}

// report writes one line for each new report, and one for each code that is no longer reported.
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
