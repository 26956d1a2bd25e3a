package tlschange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Rotation is what the flags of rekey ask for.
type Rotation struct {
	NewKey   string // empty: that of the rotation in progress, or else a key that is created
	CloseOld bool   // reject all other keys
	Force    bool   // --yes also confirms that applications lose access
	Owner    Owner  // nil unless the command names a cluster
}

// Rekey adds a CA key, or rejects all others.
func (f *Flags) Rekey(ctx context.Context, call *command.Call, asked Rotation) error {
	c, err := f.config(ctx, call)
	if err != nil {
		return err
	}
	if !c.HasAuthority() {
		return cli.UsageError(cli.WithHint(errors.New("no current key specified"),
			"specify it with --authority-key; to encrypt a cluster that has none, use etcd-appliance secure"))
	}
	if len(c.Join) > 0 && !f.cancel { // the trust in the old cluster's CA is stored for the current key only
		return cli.WithHint(errors.New("the key cannot be rotated while Join is set, because the old CA's clients and new instances would be locked out"),
			"finish the migration, give its clients new certificates, and run etcd-appliance update --set Join=")
	}
	r := rekeyer{Rotation: asked, clusterName: c.ClusterName, alias: aliasOf(call.Stack, &c)}
	if err := r.findKeys(ctx, call, &c); err != nil {
		return err
	}
	with := c // the members may not know the new key yet
	if r.CloseOld {
		with.TLS.AuthorityKey = r.fresh.ID()
	}
	if err := r.begin(ctx, call, f, &with); err != nil {
		return err
	}
	r.inspect = trustOf
	if call.Query != "" {
		return r.respond(ctx, call.Query)
	}
	if f.cancel {
		return r.cancel(ctx, &c)
	}
	if r.wanted, err = r.groups.Capacity(ctx); err != nil {
		return fmt.Errorf("read the size of the group: %w", err)
	}
	rotations, err := r.groups.TagValues(ctx, cluster.RotationTag)
	if err != nil {
		return err
	}
	r.isRecorded = r.CloseOld && slices.ContainsFunc(rotations, func(keys string) bool { return strings.HasSuffix(keys, " "+r.fresh.ID()) })
	if r.CloseOld && r.alias != "" {
		r.aliasProblem = checkAlias(ctx, r.alias, r.fresh)
	}
	return r.run(ctx)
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

// rekeyer changes the authority key of a cluster.
type rekeyer struct {
	change
	Rotation
	clusterName string
	old         *authority.Key // nil if only the new one is known, or needed
	fresh       *authority.Key // nil until it is created
	alias       string         // by which instances and applications find the key; may be empty

	isRecorded   bool  // the group records a rotation to the new key
	wanted       int   // how many instances the groups want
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
func (r *rekeyer) cancel(ctx context.Context, c *config.Config) (err error) {
	if r.fresh == nil {
		return cli.WithHint(errors.New("no rotation is in progress"), "etcd-appliance status shows the cluster's state")
	}
	if r.old == nil {
		if r.old, err = otherKey(ctx, c, r.fresh); r.old == nil {
			return cmp.Or(err, cli.WithHint(errors.New("the old key is unknown"), "specify it with --authority-key"))
		}
	}
	before := r.old.Trust()
	if r.CloseOld {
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

func (r *rekeyer) run(ctx context.Context) error {
	members, err := r.awaitMembers(ctx)
	if err != nil {
		return err
	}
	// Members show their keys in the TLS handshake of their client URL. Without it, each would wait for the others.
	if slices.ContainsFunc(members, func(m states.Member) bool { return strings.HasPrefix(m.ClientURL, "http://") }) {
		return cli.WithHint(errors.New("the key cannot be rotated while members accept plain HTTP"), "run etcd-appliance secure --close-http first")
	}
	if r.CloseOld {
		return r.closeOld(ctx, members)
	}
	return r.addNew(ctx, members)
}

// notCreated stands for the new key in a plan.
const notCreated states.Trust = "new"

// newTrust returns what a member shows that trusts only the new key.
func (r *rekeyer) newTrust() states.Trust {
	if r.fresh == nil {
		return notCreated
	}
	return r.fresh.Trust()
}

// haveRenewed reports whether each member has its certificates from the new key.
func (r *rekeyer) haveRenewed(members []states.Member) bool {
	return !slices.ContainsFunc(members, func(m states.Member) bool { return !strings.HasPrefix(string(m.Trust), string(r.newTrust())) })
}

// steps returns what the members trust after each restart: first the new key too, and then it signs.
func (r *rekeyer) steps(members []states.Member) []states.Trust {
	if r.haveRenewed(members) {
		return nil
	}
	return []states.Trust{r.old.Trust() + " " + r.newTrust(), r.newTrust() + " " + r.old.Trust()}
}

// addNew is the first command of a rotation.
func (r *rekeyer) addNew(ctx context.Context, members []states.Member) error {
	if r.old == nil && !r.haveRenewed(members) {
		return cli.WithHint(errors.New("the new key is the same as the current one, but some members do not use it"), "specify the current key with --authority-key")
	}
	if r.fresh == nil {
		r.Show("Creates", "a KMS key, with the policy of the current key %s", r.old.ID())
		r.Does(plan.Add, "ca_key", string(notCreated))
	}
	if steps := r.steps(members); steps != nil {
		if err := r.showPlan(ctx, members, steps); err != nil {
			return err
		}
	}
	move, err := r.planMove(ctx)
	if err != nil {
		return err
	}
	if move != nil || !r.haveRenewed(members) {
		if !r.confirmed(ctx) {
			return ui.ErrCanceled
		}
		if err := r.renew(ctx, members); err != nil {
			return err
		}
		if err := r.runMove(ctx, move); err != nil {
			return err
		}
	}
	r.Output("key", r.fresh.ARN())
	if allTrust(members, r.newTrust()) {
		r.Say("The members accept only certificates from the new key.")
		return nil
	}
	r.Say(`Every member has certificates from the new key, and still accepts the old ones. Next steps:
1. Let your applications renew their certificates. etcd-appliance status names those that have not.
2. Restart those that read ca.pem only at startup, such as kube-apiserver.
3. Run etcd-appliance rekey --close-old`)
	return nil
}

// renew gives all members certificates from the new key.
func (r *rekeyer) renew(ctx context.Context, members []states.Member) error {
	if r.haveRenewed(members) {
		return nil
	}
	if r.fresh == nil {
		if err := r.createKey(ctx); err != nil {
			return err
		}
	}
	if err := r.groups.Tag(ctx, map[string]string{cluster.RotationTag: r.old.ID() + " " + r.fresh.ID()}); err != nil {
		return cli.WithHint(err, "run the command again with --new-key "+r.fresh.ID())
	}
	return r.take(ctx, members, r.steps(members))
}

// closeOld is the second command of a rotation.
func (r *rekeyer) closeOld(ctx context.Context, members []states.Member) error {
	steps := []states.Trust{r.newTrust()}
	if !r.haveRenewed(members) {
		return cli.WithHint(errors.New("some members do not have certificates from the new key yet"), "run this command without --close-old first")
	}
	if allTrust(members, steps...) {
		if !r.isRecorded {
			return cli.WithHint(errors.New("no rotation has begun, so there is no old key to close: all certificates still work"),
				"to invalidate them, first run etcd-appliance rekey without --close-old")
		}
		r.Say("Nothing to change: the last rotation is complete, and all certificates of the key " + r.fresh.ID() + " still work.\nTo invalidate those, run etcd-appliance rekey without --close-old.")
	} else {
		if err := r.showPlan(ctx, members, steps); err != nil {
			return err
		}
		if !r.confirmed(ctx) {
			return ui.ErrCanceled
		}
		if err := r.take(ctx, members, steps); err != nil {
			return err
		}
		r.Say("The members accept only certificates from the new key.")
	}
	r.Output("key", r.fresh.ARN())
	if r.old != nil {
		r.Output("old_key", r.old.ARN())
		r.Say("Unless another cluster uses the old key, delete it:\n  aws kms schedule-key-deletion --key-id " + r.old.ID())
	}
	return nil
}

// take takes the steps that an earlier run has not.
func (r *rekeyer) take(ctx context.Context, members []states.Member, steps []states.Trust) error {
	r.progress = func(now []states.Member) string {
		done := 0
		for i := range now {
			done += 1 + slices.Index(steps, now[i].Trust)
		}
		return fmt.Sprintf(" (%d of %d restarts)", done, len(now)*len(steps))
	}
	for i, step := range steps {
		if allTrust(members, steps[i:]...) {
			continue
		}
		done := func(now []states.Member) bool {
			members = now
			return allTrust(now, step) && r.hasAll(now)
		}
		if err := r.apply(ctx, map[string]string{effects.KeyTag: r.names(step)}, done); err != nil {
			return err
		}
	}
	return nil
}

// showPlan says what the steps will do. It returns an error if they must not be taken.
func (r *rekeyer) showPlan(ctx context.Context, members []states.Member, steps []states.Trust) error {
	often := "once"
	if len(steps) > 1 {
		often = "twice"
	}
	restarts := fmt.Sprintf("each of the %d members %s, one at a time, leader last.", len(members), often)
	after := steps[len(steps)-1]
	r.Sets("ca_key", "trusted", string(members[0].Trust), string(after))
	if !dropsKey(members, after) {
		r.Show("Restarts", "%s Clients reconnect, and log in again if they use a password.", restarts)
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
