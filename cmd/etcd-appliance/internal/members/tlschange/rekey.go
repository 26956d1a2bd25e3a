package tlschange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Rekey adds a CA key, or with closeOld rejects all others. With force, --yes also confirms that
// applications lose access.
func (f *Flags) Rekey(ctx context.Context, call *command.Call, newKey string, closeOld, force bool) error {
	c, err := f.config(ctx, call)
	switch {
	case err != nil:
		return err
	case newKey == "":
		return cli.UsageError(cli.WithHint(errors.New("no new key specified"), "specify it with --new-key; to create one, see "+docs.Pages+"ca-key.md#create-the-key"))
	case !c.HasAuthority():
		return cli.UsageError(cli.WithHint(errors.New("no current key specified"),
			"specify it with --authority-key; to encrypt a cluster that has none, use etcd-appliance secure"))
	}
	r := rekeyer{alias: "ALIAS", force: force}
	if name := c.TLS.SigningKey(); strings.HasPrefix(name, "alias/") {
		r.alias = name
	}
	if r.fresh, err = connect.Key(ctx, newKey); err != nil {
		return err
	}
	with := c // the members may not know the new key yet
	if closeOld {
		with.TLS.AuthorityKey = newKey
	} else if r.old, err = otherKey(ctx, &c, r.fresh); err != nil {
		return err
	}
	if err := r.begin(ctx, call, f, &with); err != nil {
		return err
	}
	r.inspect = trustOf
	if call.Query != "" {
		return r.respond(ctx, call.Query)
	}
	if f.cancel {
		return r.cancel(ctx, &c, closeOld)
	}
	if r.wanted, err = r.groups.Capacity(ctx); err != nil {
		return fmt.Errorf("read the size of the group: %w", err)
	}
	if closeOld && r.alias == c.TLS.SigningKey() {
		r.aliasProblem = checkAlias(ctx, r.alias, r.fresh)
	}
	return r.run(ctx, closeOld)
}

// checkAlias returns an error unless an alias leads to the new key. Timers verify the members with
// it, and the old key vouches for them only until it is closed.
func checkAlias(ctx context.Context, alias string, fresh *authority.Key) error {
	key, err := connect.Key(ctx, alias)
	if err == nil && key.ID() != fresh.ID() {
		return fmt.Errorf("%s does not point to the new key", alias)
	}
	return err
}

// otherKey returns the key of the configuration that is not the new one; nil if there is none. On an instance the configuration may have both.
func otherKey(ctx context.Context, c *config.Config, fresh *authority.Key) (*authority.Key, error) {
	for name := range strings.FieldsSeq(c.TLS.AuthorityKey) {
		if key, err := connect.Key(ctx, name); err != nil || key.Trust() != fresh.Trust() {
			return key, err
		}
	}
	return nil, nil
}

// rekeyer changes the authority key of a cluster.
type rekeyer struct {
	change
	old, fresh *authority.Key // old is nil if only the new one is known, or needed
	alias      string         // by which the old key is known

	wanted       int   // how many instances the groups want
	force        bool  // no person has to confirm a lockout
	aliasProblem error // why timers will not find the new key
}

// trustOf says which keys a member trusts.
func trustOf(s *clusterview.Server) string {
	if !s.Responds() {
		return ""
	}
	return describeTrust(s.Trust)
}

func describeTrust(keys states.Trust) string {
	if keys == "" {
		return "no CA key"
	}
	return "CA key " + strings.ReplaceAll(string(keys), " ", " and ")
}

// cancel takes back the step that the command line names.
func (r *rekeyer) cancel(ctx context.Context, c *config.Config, closeOld bool) (err error) {
	if r.old, err = otherKey(ctx, c, r.fresh); r.old == nil {
		return cmp.Or(err, cli.WithHint(errors.New("the old key is unknown"), "specify it with --authority-key"))
	}
	before := r.old.Trust()
	if closeOld {
		before = r.fresh.Trust() + " " + before
	}
	tagged, err := r.groups.TagValues(ctx, effects.KeyTag)
	if err != nil {
		return err
	}
	isPending := slices.ContainsFunc(tagged, func(names string) bool { return names != r.names(before) && trustIn(ctx, names) != before })
	return r.takeBack(ctx, describeTrust(before), map[string]string{effects.KeyTag: r.names(before)}, isPending)
}

// trustIn returns the keys that a tag names, also by an alias. It is empty if one cannot be read.
func trustIn(ctx context.Context, names string) states.Trust {
	var keys []string
	for name := range strings.FieldsSeq(names) {
		key, err := connect.Key(ctx, name)
		if err != nil {
			return ""
		}
		keys = append(keys, string(key.Trust()))
	}
	return states.Trust(strings.Join(keys, " "))
}

// hasAll reports whether a member list is as long as the groups want. A member that was started with
// --force-new-cluster lists only itself, and the next step would lock out the others, whose keys it does not show.
func (r *rekeyer) hasAll(members []states.Member) bool { return len(members) >= r.wanted }

// awaitMembers returns the member list, once it is complete.
func (r *rekeyer) awaitMembers(ctx context.Context) ([]states.Member, error) {
	members, err := r.look(ctx)
	if err != nil {
		return nil, cli.WithHint(fmt.Errorf("read the member list: %w", err), cmp.Or(cli.HintOf(err), "specify a running member with --endpoints"))
	}
	if r.hasAll(members) {
		return members, nil
	}
	fmt.Fprintf(r.Out, "Waiting for the cluster to reach the desired capacity of %d members.\n", r.wanted)
	err = r.apply(ctx, nil, func(now []states.Member) bool { members = now; return r.hasAll(now) })
	return members, err
}

func (r *rekeyer) run(ctx context.Context, closeOld bool) error {
	members, err := r.awaitMembers(ctx)
	if err != nil {
		return err
	}
	// Members show their keys in the TLS handshake of their client URL. Without it, each would wait for the others.
	if slices.ContainsFunc(members, func(m states.Member) bool { return strings.HasPrefix(m.ClientURL, "http://") }) {
		return cli.WithHint(errors.New("the key cannot be rotated while members accept plain HTTP"), "run etcd-appliance secure --close-http first")
	}
	only := r.fresh.Trust()
	renewed := !slices.ContainsFunc(members, func(m states.Member) bool { return !strings.HasPrefix(string(m.Trust), string(only)) })
	steps := []states.Trust{only}
	switch {
	case allTrust(members, only):
		r.finished()
		return nil
	case closeOld && !renewed:
		return cli.WithHint(errors.New("some members do not have certificates from the new key yet"), "run this command without --close-old first")
	case closeOld:
	case renewed:
		r.explain()
		return nil
	case r.old == nil:
		return cli.WithHint(errors.New("the new key is the same as the current one, but some members do not use it"), "specify the current key with --authority-key")
	default:
		steps = []states.Trust{r.old.Trust() + " " + only, only + " " + r.old.Trust()}
	}
	if err := r.showPlan(ctx, members, steps); err != nil {
		return err
	}
	if !r.confirmed(ctx) {
		return ui.ErrCanceled
	}
	for i, step := range steps {
		if allTrust(members, steps[i:]...) {
			continue // an earlier run has done it
		}
		done := func(now []states.Member) bool { members = now; return allTrust(now, step) && r.hasAll(now) }
		if err := r.apply(ctx, map[string]string{effects.KeyTag: r.names(step)}, done); err != nil {
			return err
		}
	}
	if closeOld {
		r.finished()
	} else {
		r.explain()
	}
	return nil
}

// explain says what is left to do before the old key can be closed.
func (r *rekeyer) explain() {
	fmt.Fprintf(r.Out, `Every member has certificates from the new key, and still accepts the old ones. Next steps:
1. Point the alias of the key to the new one:
   aws kms update-alias --alias-name %s --target-key-id %s
   With a template, also set AuthorityKeyArn (Terraform: authority_key_arn), or it keeps the old key.
2. Renew the certificates of your clients. Restart those that read ca.pem only at startup, such as kube-apiserver.
3. Run this command again with --close-old.
`, r.alias, r.fresh.ID())
}

func (r *rekeyer) finished() {
	fmt.Fprintln(r.Out, "The members accept only certificates from the new key. You can schedule the old key for deletion.")
}

// showPlan says what the steps will do. It returns an error if they must not be taken.
func (r *rekeyer) showPlan(ctx context.Context, members []states.Member, steps []states.Trust) error {
	often := "once"
	if len(steps) > 1 {
		often = "twice"
	}
	restarts := fmt.Sprintf("each of the %d members %s, one at a time, leader last.", len(members), often)
	after := steps[len(steps)-1]
	if !dropsKey(members, after) {
		r.Show("Restarts", "%s Clients are not affected.", restarts)
		return nil
	}
	r.Show("Restarts", "%s Clients with certificates from the old key lose access.", restarts)
	return r.checkLockouts(ctx, after)
}

// names returns the IDs of the keys for the tag of the group. An alias may lead to another key one day.
func (r *rekeyer) names(keys states.Trust) string {
	var names []string
	for key := range strings.FieldsSeq(string(keys)) {
		name := r.fresh.ID()
		if states.Trust(key) != r.fresh.Trust() {
			name = r.old.ID()
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

// allTrust reports whether each member trusts one of these sets of keys.
func allTrust(members []states.Member, sets ...states.Trust) bool {
	return !slices.ContainsFunc(members, func(m states.Member) bool { return !slices.Contains(sets, m.Trust) })
}
