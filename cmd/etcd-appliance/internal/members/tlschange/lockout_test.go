package tlschange

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/members/rollout"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// rotatingEtcd is a cluster with one member, and the records of its applications.
type rotatingEtcd struct {
	effects.Etcd
	trust        states.Trust
	certificates []issued.Certificate
	failure      error // of reading them
}

func (e *rotatingEtcd) Members(context.Context, []string) (effects.EtcdMembers, error) {
	return effects.EtcdMembers{Members: []states.Member{{ID: 1, Name: "i-a", ClientURL: "https://10.0.0.1:2379", Encryption: states.PeersEncrypted}}}, nil
}

func (e *rotatingEtcd) Status(context.Context, string) (effects.EtcdStatus, error) {
	return effects.EtcdStatus{MemberID: 1, Leader: 1, Trust: e.trust}, nil
}

func (e *rotatingEtcd) Keys(_ context.Context, _ []string, prefix string) (keys []effects.EtcdKey, err error) {
	for _, c := range e.certificates {
		text, _ := json.Marshal(c)
		keys = append(keys, effects.EtcdKey{Key: prefix + c.User, Value: string(text)})
	}
	return keys, e.failure
}

func TestRekey_NamesApplicationsBeforeItClosesTheOldKey(t *testing.T) {
	instancetest.AtDesk(t)
	instancetest.CreateKey(t, "alias/old")
	instancetest.CreateKey(t, "alias/new")
	fresh, err := connect.Key(t.Context(), "alias/new")
	if err != nil {
		t.Fatal(err)
	}
	valid := time.Now().Add(time.Hour)
	renewed := issued.Certificate{User: "web", Key: issued.KeyID(fresh.Trust()), Client: "10.0.1.5", NotAfter: valid}
	stale := issued.Certificate{User: "batch", Key: "0ld0ld00", NotAfter: valid}
	expired := issued.Certificate{User: "retired", Key: "0ld0ld00", NotAfter: time.Now()}
	unknown := issued.Certificate{User: "early", NotAfter: valid}
	errTagged := errors.New("the tags are set")
	for name, c := range map[string]struct {
		certificate    issued.Certificate
		failure        error
		alias, answer  string // without an answer, there is --yes
		force, dryRun  bool
		want           string
		closes, isSafe bool
	}{
		"all have renewed":   {certificate: expired, alias: "alias/new", want: "Unchecked", closes: true, isSafe: true},
		"one has not":        {certificate: stale, want: "WARNING +batch loses access.*nothing was changed"},
		"a person confirms":  {certificate: stale, answer: "y\n", want: "batch loses access.*Continue", closes: true},
		"forced":             {certificate: stale, force: true, want: "Warning +batch loses access", closes: true, isSafe: true},
		"dry run":            {certificate: stale, dryRun: true, want: "batch loses access.*canceled"},
		"an earlier release": {certificate: unknown, want: "early may lose access"},
		"no records":         {failure: errors.New("timeout"), want: "cannot check which applications.*timeout"},
		"the alias is old":   {certificate: expired, alias: "alias/old", want: "web may be unable to renew: alias/old"},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			r := rekeyer{fresh: fresh, Rotation: Rotation{CloseOld: true, Force: c.force}}
			if c.alias != "" {
				r.aliasProblem = checkAlias(t.Context(), c.alias, fresh)
			}
			r.use(&rotatingEtcd{trust: fresh.Trust() + " 0ld0ld00", certificates: []issued.Certificate{renewed, c.certificate}, failure: c.failure})
			r.Terminal = &ui.Terminal{In: strings.NewReader(c.answer), Out: &out, Yes: c.answer == "", DryRun: c.dryRun}
			r.groups = make(cluster.Groups, 1)
			r.inspect = func(*clusterview.Server) string { return "" }
			r.rollout = rollout.Rollout{Tag: func(context.Context, map[string]string) error { return errTagged }}
			err := r.run(t.Context())
			if errors.Is(err, errTagged) != c.closes || r.Plan.NeedsPerson == c.isSafe {
				t.Errorf("got %v, and needs a person: %t", err, r.Plan.NeedsPerson)
			}
			if got := out.String() + err.Error(); !regexp.MustCompile("(?s)" + c.want).MatchString(got) {
				t.Errorf("want %s in:\n%s", c.want, got)
			}
		})
	}
}

func TestRekey_NamesApplicationsOfAnUnfinishedRotation(t *testing.T) {
	for trust, isRefused := range map[states.Trust]bool{"second": false, "second first": true} {
		var out strings.Builder
		var r rekeyer
		r.use(&rotatingEtcd{certificates: []issued.Certificate{{User: "batch", Key: "first", NotAfter: time.Now().Add(time.Hour)}}})
		r.Terminal = &ui.Terminal{Out: &out, Yes: true}
		err := r.showPlan(t.Context(), []states.Member{{Trust: trust}}, []states.Trust{"second third", "third second"})
		if (err != nil) != isRefused || strings.Contains(out.String(), "batch loses access") != isRefused {
			t.Errorf("%s: got %v after:\n%s", trust, err, &out)
		}
	}
}

func TestSecure_SaysThatItCannotNameTheClientsOfPlainHTTP(t *testing.T) {
	var out strings.Builder
	s := securer{target: states.Encrypted}
	s.use(&rotatingEtcd{})
	s.Terminal = &ui.Terminal{Out: &out, DryRun: true}
	s.groups = make(cluster.Groups, 1)
	s.shown = map[string]string{}
	s.inspect = encryptionOf
	if err := s.run(t.Context()); !errors.Is(err, ui.ErrCanceled) || !strings.Contains(out.String(), "Unchecked  which clients still use HTTP") {
		t.Errorf("got %v after:\n%s", err, &out)
	}
}
