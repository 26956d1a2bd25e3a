package lockout

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

type fakeEtcd struct {
	Etcd
	state grants.State
}

func (e *fakeEtcd) Grants(context.Context, []string) (*grants.State, error) {
	state := e.state
	return &state, nil
}

func (*fakeEtcd) Renew(context.Context, string, int64, time.Duration) error { return nil }

func TestGuard_FindsRemovalWithoutMetrics(t *testing.T) {
	etcd := &fakeEtcd{state: grants.State{IsEnforced: true, Revision: 5, Users: map[string][]string{"app": nil}}}
	guard, resets := &Guard{Etcd: etcd, Path: filepath.Join(t.TempDir(), "access")}, 0
	member := Member{Reset: func() error { resets++; return nil }}
	start := time.Now()
	if _, err := guard.Check(t.Context(), member, start); err != nil {
		t.Fatal(err)
	}
	etcd.state.Revision, etcd.state.Users = 6, nil
	if _, err := guard.Check(t.Context(), member, start.Add(5*time.Second)); err != nil || resets != 1 {
		t.Errorf("got %d resets and %v after a user was deleted, want 1", resets, err)
	}
}

func TestGuard_DisconnectsAtEnforcementUnlessClusterIsNew(t *testing.T) {
	for isNew, want := range map[bool]int{true: 0, false: 1} {
		etcd := &fakeEtcd{state: grants.State{Revision: 1}}
		guard, resets := &Guard{Etcd: etcd, Path: filepath.Join(t.TempDir(), "access")}, 0
		member := Member{AuthRevision: 1, AwaitsAuth: isNew, Reset: func() error { resets++; return nil }}
		if _, err := guard.Check(t.Context(), member, time.Now()); err != nil {
			t.Fatal(err)
		}
		etcd.state = grants.State{IsEnforced: true, Revision: 3, Users: map[string][]string{grants.Root: {grants.Root}}}
		member.AuthRevision, member.AwaitsAuth = 3, false
		if _, err := guard.Check(t.Context(), member, time.Now()); err != nil || resets != want {
			t.Errorf("new cluster %t: got %d resets and %v, want %d", isNew, resets, err, want)
		}
	}
}
