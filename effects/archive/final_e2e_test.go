package archive_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
)

// The final states of all voters prove that no write is lost. So a state that omits a voter would
// let a minority prove that.
func TestFinalState_NamesEveryVoterAndNoLearner(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	server, endpoint := startEtcd(t, "3.7", filepath.Join(t.TempDir(), "data"), quickElection...)
	client := connect(t, endpoint, "")
	put, err := client.Put(ctx, "key", "")
	check(t, err)
	peer := func() []string { return []string{fmt.Sprint("http://127.0.0.1:", freePort(t))} }
	_, err = client.MemberAddAsLearner(ctx, peer())
	check(t, err)
	_, err = client.MemberAdd(ctx, peer()) // it never starts, so it has no name
	check(t, err)
	server.stop()

	stopped, err := openStopped(t, server)
	check(t, err)
	defer stopped.Close()
	state, err := stopped.FinalState()
	check(t, err)
	slices.Sort(state.Voters)
	if state.Revision != put.Header.GetRevision() || !slices.Equal(state.Voters, []string{"", "m"}) {
		t.Errorf("got revision %d and the voters %q", state.Revision, state.Voters)
	}
}
