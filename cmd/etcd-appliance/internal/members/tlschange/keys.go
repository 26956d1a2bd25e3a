package tlschange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// findKeys finds the old and the new key. The new one stays nil if it is to be created.
func (r *rekeyer) findKeys(ctx context.Context, call *command.Call, c *config.Config) (err error) {
	if r.NewKey != "" {
		if r.fresh, err = connect.Key(ctx, r.NewKey); err == nil && !r.CloseOld {
			r.old, err = otherKey(ctx, c, r.fresh)
		}
		return err
	}
	groups, err := call.Groups(ctx)
	if err != nil {
		return err
	}
	trusted, err := trustedKeys(ctx, groups, c)
	if err != nil {
		return err
	}
	recorded, err := groups.TagValues(ctx, cluster.RotationTag)
	if err != nil {
		return err
	}
	switch old, fresh, _ := strings.Cut(strings.Join(slices.Compact(recorded), " "), " "); {
	case r.continues(trusted, old, fresh):
		if r.fresh, err = connect.Key(ctx, fresh); err != nil {
			return cli.WithHint(err, "the rotation in progress uses that key; name another with --new-key")
		}
		if r.old, err = connect.Key(ctx, old); r.CloseOld { // it may be deleted already
			err = nil
		}
	case len(trusted) > 1:
		return cli.WithHint(errors.New("the members trust two keys, and the group does not record which is the new one"), "name it with --new-key")
	case r.CloseOld: // then closeOld finds nothing to close
		r.fresh = trusted[0]
	case len(groups) > 1:
		return cli.WithHint(errors.New("a cluster in several regions needs a multi-Region key"), "create one, and name it with --new-key: "+docs.Pages+"security.md#create-the-key")
	default:
		r.old = trusted[0]
	}
	// The same command line runs each query on an instance, whose release may need that flag.
	call.AddToQueries("--new-key=" + cmp.Or(r.fresh, r.old).ID())
	return err
}

// continues reports whether the command belongs to the recorded rotation. That is not so if the
// members have got another key since, or if the old key is closed and the command starts the next one.
func (r *rekeyer) continues(trusted []*authority.Key, old, fresh string) bool {
	isOther := func(k *authority.Key) bool { return k.ID() != old && k.ID() != fresh }
	isOld := func(k *authority.Key) bool { return k.ID() == old }
	return !slices.ContainsFunc(trusted, isOther) && (r.CloseOld || slices.ContainsFunc(trusted, isOld))
}

// trustedKeys returns the keys that the daemons are told to trust.
func trustedKeys(ctx context.Context, groups cluster.Groups, c *config.Config) (keys []*authority.Key, err error) {
	tagged, err := groups.TagValues(ctx, effects.KeyTag)
	if err != nil {
		return nil, err
	}
	for name := range strings.FieldsSeq(cmp.Or(append(tagged, c.TLS.AuthorityKey)...)) {
		key, err := connect.Key(ctx, name)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// otherKey returns the key of the configuration that is not the new one; nil if there is none. On an
// instance the configuration may have both.
func otherKey(ctx context.Context, c *config.Config, fresh *authority.Key) (*authority.Key, error) {
	for name := range strings.FieldsSeq(c.TLS.AuthorityKey) {
		if key, err := connect.Key(ctx, name); err != nil || key.Trust() != fresh.Trust() {
			return key, err
		}
	}
	return nil, nil
}

// createKey creates a key that the same roles may use as the old one.
func (r *rekeyer) createKey(ctx context.Context) error {
	hint := "or create a key yourself, and name it with --new-key: " + docs.Pages + "security.md#create-the-key"
	settings, err := awsclient.Settings(ctx)
	if err != nil {
		return err
	}
	old, err := kms.NewFromConfig(settings).GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: aws.String(r.old.ARN()), PolicyName: aws.String("default")})
	if err != nil {
		return cli.WithHint(fmt.Errorf("read the policy of the current key: %w", err), "allow kms:GetKeyPolicy, "+hint)
	}
	out, err := kms.NewFromConfig(settings).CreateKey(ctx, &kms.CreateKeyInput{
		KeySpec: types.KeySpecRsa3072, KeyUsage: types.KeyUsageTypeSignVerify, Policy: old.Policy,
		Description: aws.String(cluster.RotatedKeyDescription(r.clusterName)),
		Tags:        []types.Tag{{TagKey: aws.String("etcd-appliance:cluster"), TagValue: &r.clusterName}}, // for the operator's policy
	})
	if err != nil {
		return cli.WithHint(fmt.Errorf("create the key: %w", err), "allow kms:CreateKey and kms:TagResource, "+hint)
	}
	id := aws.ToString(out.KeyMetadata.KeyId)
	r.Say("Created the key " + id + ".")
	// KMS is eventually consistent, and can deny for a while that the key exists.
	err = wait.Loop{Pause: time.Second, Timeout: 2 * time.Minute}.Until(ctx, func(ctx context.Context) (wait.Progress, error) {
		key, err := connect.Key(ctx, id)
		if _, isUnknown := errors.AsType[*types.NotFoundException](err); isUnknown {
			return wait.Progress{Waiting: err}, nil
		}
		r.fresh = key
		return wait.Progress{Done: true}, err
	})
	if err != nil {
		return cli.WithHint(err, "run the command again with --new-key "+id)
	}
	return nil
}

// Owner is the stack that owns the key's alias, and would move it back with its next update.
type Owner interface {
	// Key returns the ID of the stack's key; empty if the cluster has no such stack.
	Key(ctx context.Context) (string, error)
	// SetKey updates the stack.
	SetKey(ctx context.Context, arn string) error
}

// aliasOf returns the alias in the daemons' settings. The tag that overrides it has IDs.
func aliasOf(s *cluster.Stack, c *config.Config) string {
	if s != nil && s.KeyAlias != "" {
		return s.KeyAlias
	}
	if name := c.TLS.SigningKey(); strings.HasPrefix(name, "alias/") {
		return name
	}
	return ""
}

// planMove returns what makes new instances and applications find the new key; nil if they do, or if
// only the operator can see to that.
func (r *rekeyer) planMove(ctx context.Context) (move func(context.Context) error, err error) {
	current, wanted := "", string(notCreated)
	if r.fresh != nil {
		wanted = r.fresh.ID()
	}
	if r.Owner != nil {
		if current, err = r.Owner.Key(ctx); err != nil && !cluster.IsDenied(err) {
			return nil, err
		}
	}
	if current == wanted {
		return nil, nil
	}
	if current != "" {
		r.Show("Updates", "the stack, which then points %s to the new key. No instance is replaced.", r.alias)
		r.Sets("ca_key", r.alias, current, wanted)
		return func(ctx context.Context) error { return r.Owner.SetKey(ctx, r.fresh.ARN()) }, nil
	}
	r.Show("Note", "give the new key to what has created the group, as with Terraform's authority_key_arn, or that keeps the old one")
	if r.alias == "" {
		return nil, nil
	}
	target, err := connect.Key(ctx, r.alias)
	if err != nil || target.ID() == wanted {
		return nil, err
	}
	r.Show("Points", "%s to the new key", r.alias)
	r.Sets("ca_key", r.alias, target.ID(), wanted)
	return r.moveAlias, nil
}

// runMove does not fail for a missing permission if the operator has brought the key, who may also
// manage the alias with other credentials.
func (r *rekeyer) runMove(ctx context.Context, move func(context.Context) error) error {
	if move == nil {
		return nil
	}
	err := move(ctx)
	if cluster.IsDenied(err) && r.NewKey != "" {
		r.Note("warning: %s still points to the old key: %v\nMove it before you close that key: %ssecurity.md#use-an-existing-key", r.alias, err, docs.Pages)
		return nil
	}
	if err != nil {
		return cli.WithHint(fmt.Errorf("the members use the new key, but %s does not: %w", r.alias, err), cmp.Or(cli.HintOf(err), "run the command again"))
	}
	return nil
}

func (r *rekeyer) moveAlias(ctx context.Context) error {
	settings, err := awsclient.Settings(ctx)
	if err == nil {
		_, err = kms.NewFromConfig(settings).UpdateAlias(ctx, &kms.UpdateAliasInput{AliasName: &r.alias, TargetKeyId: aws.String(r.fresh.ID())})
	}
	return err
}
