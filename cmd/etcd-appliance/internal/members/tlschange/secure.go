package tlschange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Secure enables TLS, or with closeHTTP disables plain HTTP.
func (f *Flags) Secure(ctx context.Context, call *command.Call, closeHTTP bool) error {
	c, err := f.config(ctx, call)
	if err != nil {
		return err
	}
	if c.TLS.AuthorityKey == "" {
		return cli.UsageError(cli.WithHint(errors.New("no CA key specified"), "specify it with --authority-key; to create one, see "+docs.Pages+"security.md#create-the-key"))
	}
	if _, err := connect.Key(ctx, c.TLS.SigningKey()); err != nil {
		return err
	}
	s := securer{target: states.PeersEncrypted, key: c.TLS.AuthorityKey}
	var signer *config.Config // until HTTP is closed, the members serve that too
	if closeHTTP {
		s.target = states.Encrypted
		signer = &c
	}
	if err := s.begin(ctx, call, f, signer); err != nil {
		return err
	}
	s.inspect = encryptionOf
	if call.Query != "" {
		return s.respond(ctx, call.Query)
	}
	if f.cancel {
		return s.cancel(ctx)
	}
	return s.run(ctx)
}

// securer encrypts a cluster.
type securer struct {
	change
	key    string
	target states.Encryption
}

func encryptionOf(s *clusterview.Server) string { return s.Encryption.String() }

// firstLook reads the member list. Without --close-http it uses plain HTTP, so its hint says what
// holds for a cluster that refuses that.
func (s *securer) firstLook(ctx context.Context, ifTLSOnly string) ([]states.Member, error) {
	members, err := s.look(ctx)
	if err == nil {
		return members, nil
	}
	hint := "specify a running member with --endpoints"
	if s.target != states.Encrypted {
		hint = "a cluster that accepts only TLS " + ifTLSOnly + "; otherwise " + hint
	}
	return nil, cli.WithHint(fmt.Errorf("read the member list: %w", err), cmp.Or(cli.HintOf(err), hint))
}

func (s *securer) run(ctx context.Context) error {
	members, err := s.firstLook(ctx, "is already secured")
	if err != nil {
		return err
	}
	least := leastEncryption(members)
	if s.target == states.Encrypted && least < states.PeersEncrypted {
		return cli.WithHint(errors.New("some members do not use peer TLS yet"), "run this command without --close-http first")
	}
	if least < states.PeersEncrypted {
		if err := s.checkVersion(ctx); err != nil {
			return err
		}
	}
	var tags map[string]string
	if least < s.target {
		s.showPlan(len(members))
		s.Sets("encryption", "cluster", least.String(), s.target.String())
		if !s.confirmed(ctx) {
			return ui.ErrCanceled
		}
		tags = s.tagsFor(s.target)
	}
	if err := s.apply(ctx, tags, func(members []states.Member) bool { return leastEncryption(members) >= s.target }); err != nil {
		return err
	}
	if s.target == states.Encrypted {
		fmt.Fprintln(s.Out, "The cluster is encrypted, and refuses plain HTTP.")
	} else {
		fmt.Fprintln(s.Out, "The members use peer TLS, and clients can use HTTPS. When all clients do, run this command with --close-http.")
	}
	return nil
}

// tagsFor returns the tags that lead to an encryption. The daemons read an empty tag as none.
func (s *securer) tagsFor(e states.Encryption) map[string]string {
	switch e {
	case states.Unencrypted:
		return map[string]string{effects.PlainHTTPTag: "", effects.KeyTag: ""}
	case states.Encrypted:
		return map[string]string{effects.PlainHTTPTag: effects.PlainHTTPClosed, effects.KeyTag: s.key}
	default:
		return map[string]string{effects.PlainHTTPTag: effects.PlainHTTPAllowed, effects.KeyTag: s.key}
	}
}

// cancel takes back the step that the command line names.
func (s *securer) cancel(ctx context.Context) error {
	if _, err := s.firstLook(ctx, "is already secured, which cannot be undone"); err != nil {
		return err
	}
	before, decisive := states.Unencrypted, effects.KeyTag
	if s.target == states.Encrypted {
		before, decisive = states.PeersEncrypted, effects.PlainHTTPTag
	}
	tags := s.tagsFor(before)
	tagged, err := s.groups.TagValues(ctx, decisive)
	if err != nil {
		return err
	}
	isPending := slices.ContainsFunc(tagged, func(value string) bool { return value != tags[decisive] })
	return s.takeBack(ctx, before.String(), tags, isPending)
}

// checkVersion returns an error if a member runs a version with which the daemons would only wait.
func (s *securer) checkVersion(ctx context.Context) error {
	versions, err := cluster.Ask(ctx, s.cluster, s.versions())
	if err != nil {
		return fmt.Errorf("read the members' versions: %w", err)
	}
	for endpoint, version := range versions {
		if version.MinorOf().Less(states.FirstEncryptable) {
			return cli.WithHint(fmt.Errorf("%s runs etcd %s, but enabling TLS on a running cluster requires %s or later", endpoint, version, states.FirstEncryptable),
				fmt.Sprintf("upgrade it first: etcd-appliance roll --to %s", states.FirstEncryptable))
		}
	}
	return nil
}

// showPlan says what will happen.
func (s *securer) showPlan(members int) {
	if s.target != states.Encrypted {
		s.Show("Restarts", "each of the %d members twice, one at a time, leader last. Clients that use HTTP are not affected.\nThe key is %s.", members, s.key)
		return
	}
	s.Show("Restarts", "each of the %d members once, one at a time, leader last. Clients that use HTTP lose access.", members)
	s.Show("Unchecked", "which clients still use HTTP, because etcd does not report that")
}

// leastEncryption returns the lowest encryption stage among the members.
func leastEncryption(members []states.Member) states.Encryption {
	least := states.Encrypted
	for i := range members {
		least = min(least, members[i].Encryption)
	}
	return least
}
