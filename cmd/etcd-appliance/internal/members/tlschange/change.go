// Package tlschange changes how a running cluster uses TLS, for secure and rekey.
package tlschange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/rollout"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Flags are the flags of both commands.
type Flags struct {
	cancel      bool
	stepTimeout time.Duration
}

// Add adds the flags.
func (f *Flags) Add(flags *pflag.FlagSet) {
	rollout.AddFlags(flags, &f.cancel, &f.stepTimeout)
	cluster.AddMembers(flags, config.Usage{"group", "Auto Scaling group name (default: this instance's)"})
}

func (f *Flags) config(ctx context.Context, call *command.Call) (config.Config, error) {
	if _, err := call.Groups(ctx); err != nil {
		return config.Config{}, err
	}
	return call.MemberConfig()
}

// change changes how a running cluster uses TLS: it sets tags of the groups, which the daemons read, and shows the progress.
type change struct {
	cluster *cluster.Cluster
	// connect is called by the first query that runs on this machine.
	connect func() (etcd effects.Etcd, endpoints []string, err error)
	groups  cluster.Groups
	rollout rollout.Rollout
	*ui.Terminal

	inspect  func(*clusterview.Server) string // says how a member uses TLS
	shown    map[string]string                // the same, by member
	progress func([]states.Member) string     // follows each line about a member; may be nil
}

// begin finds the groups. Its client of the members has a certificate from these settings, unless they are nil.
func (s *change) begin(ctx context.Context, call *command.Call, f *Flags, signer *config.Config) (err error) {
	if s.groups, err = call.Groups(ctx); err != nil {
		return err
	}
	if _, err := s.groups.Describe(ctx); err != nil {
		return err
	}
	s.cluster = call.Cluster
	s.Terminal = call.Terminal
	s.shown = map[string]string{}
	s.rollout = rollout.Rollout{Tag: s.order, Daemons: call.Daemons, Say: s.Say, Timeout: f.stepTimeout, Pause: time.Second}
	dial := sync.OnceValues(func() (*cluster.Etcd, error) {
		if signer == nil {
			return call.DialGroups(ctx, s.groups, nil), nil
		}
		identity, err := cluster.ClientTLS(ctx, signer)
		return call.DialGroups(ctx, s.groups, identity), err
	})
	s.connect = func() (effects.Etcd, []string, error) {
		etcd, err := dial()
		return etcd, etcd.Endpoints, err
	}
	return nil
}

// confirmed asks for confirmation of the plan that was shown.
func (s *change) confirmed(ctx context.Context) bool {
	return s.Confirm(ctx, "Continue with the group "+s.groups[0].Name+"?")
}

// order sets the tags that the daemons read.
func (s *change) order(ctx context.Context, tags map[string]string) error {
	if err := s.groups.Tag(ctx, tags); err != nil {
		return err
	}
	fmt.Fprintln(s.Out, "The group's tags are set.")
	_, err := cluster.Ask(ctx, s.cluster, s.announcement())
	cluster.WarnUnannounced(s.Out, err)
	return nil
}

// look reads the member list, and shows each member whose use of TLS has changed.
func (s *change) look(ctx context.Context) ([]states.Member, error) {
	list, err := cluster.Ask(ctx, s.cluster, s.members())
	if err != nil {
		return nil, err
	}
	if len(list.Members) == 0 { // every step would count as done
		return nil, errors.New("the member list is empty")
	}
	for i := range list.Members {
		m := &list.Members[i]
		if now := list.TLS[m.ID]; now != "" && s.shown[m.Key()] != now {
			s.shown[m.Key()] = now
			if s.progress != nil {
				now += s.progress(list.Members)
			}
			fmt.Fprintf(s.Out, "%s  %s: %s\n", time.Now().UTC().Format(time.TimeOnly), m.Key(), now)
		}
	}
	return list.Members, nil
}

// apply sets tags, if there are any. It returns when the change is done and no member holds the upgrade lock.
func (s *change) apply(ctx context.Context, tags map[string]string, done func([]states.Member) bool) error {
	err := s.rollout.Run(ctx, tags, func(ctx context.Context) (rollout.Progress, error) {
		members, err := s.look(ctx)
		records, lockErr := cluster.Ask(ctx, s.cluster, s.locks())
		p := rollout.Progress{Mark: fmt.Sprint(s.shown), Waiting: cmp.Or(err, lockErr)}
		p.Done = p.Waiting == nil && records.Lock.Owner == "" && done(members)
		if !p.Done && p.Waiting == nil && records.Lock.Owner == "" { // the owner of the lock is expected to be down
			p.Waiting = firstUnhealthy(members)
		}
		if halted := records.Halt; !p.Done && lockErr == nil && halted.Owner != "" {
			return p, cli.WithHint(fmt.Errorf("the change failed on %s and is halted: %s", halted.Owner, halted.Why),
				"fix the cause, clear the halt with etcd-appliance unlock, and run the same command again")
		}
		return p, nil
	})
	switch {
	case ctx.Err() != nil:
		return cli.WithHint(errors.New("interrupted: the daemons continue"), "to watch them, run the same command again")
	case err != nil && cli.HintOf(err) == "":
		return cli.WithHint(err, "etcd-appliance status shows what blocks the change; until a member has started it, you can cancel it with --cancel")
	}
	return err
}

// takeBack sets the tags for what all members still have, as inspect says it.
func (s *change) takeBack(ctx context.Context, had string, tags map[string]string, isPending bool) error {
	observe := func(ctx context.Context) (state rollout.State, err error) {
		members, err := s.look(ctx)
		records, lockErr := cluster.Ask(ctx, s.cluster, s.locks())
		for i := range members {
			if has := s.shown[members[i].Key()]; has != "" { // a member that is down may be why the change waits
				state.Members = append(state.Members, has)
			}
		}
		state.IsLocked = records.Lock.Owner != ""
		return state, cmp.Or(err, lockErr)
	}
	err := s.rollout.TakeBack(ctx, s.Terminal, rollout.Undo{Had: had, Tags: tags, IsPending: isPending, Observe: observe})
	if err == nil && isPending && !s.DryRun {
		fmt.Fprintln(s.Out, "The change is canceled, and no member has changed.")
	}
	return err
}

// firstUnhealthy names a member for which the others wait before they restart.
func firstUnhealthy(members []states.Member) error {
	if i := slices.IndexFunc(members, func(m states.Member) bool { return m.Health == states.No }); i >= 0 {
		return fmt.Errorf("%s does not respond, and must return or be removed first", members[i].Key())
	}
	return nil
}
