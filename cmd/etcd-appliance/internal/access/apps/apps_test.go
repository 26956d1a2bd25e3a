package apps

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// store has the size of each key with its value.
type store map[string]int

func (s store) RangeBetween(_ context.Context, from, end string, _ int64, each func(*mvccpb.KeyValue) bool) error {
	for _, key := range slices.Sorted(maps.Keys(s)) {
		if key >= from && (end == "" || key < end) {
			each(&mvccpb.KeyValue{Key: []byte(key), Value: make([]byte, s[key]-len(key))})
		}
	}
	return nil
}

var now = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

func sharedCluster() *grants.State {
	return &grants.State{
		IsEnforced: true,
		Users: map[string][]string{
			"root": {"root"}, "admin": {"root"}, "backup": {"backup"}, "billing": {"billing"},
			"dash": {"dash"}, "web": nil, "web+2": {"web+2"},
		},
		Roles: map[string][]grants.Permission{
			"backup":  {grants.ToPrefix("", false)},
			"billing": {grants.ToPrefix("/billing/", true), grants.ToPrefix("/billing/open/", false)},
			"dash":    {grants.ToPrefix("/billing/open/", false), {Key: []byte("/lock"), Write: true}},
			"web+2":   {grants.ToPrefix("/web\n/", true)},

			effects.KeyPrefix + "dismissed/web":           nil,
			effects.KeyPrefix + "allowed/billing/arn:one": nil,
			effects.KeyPrefix + "allowed/billing/arn:two": nil,
		},
	}
}

func textOf(t *testing.T, state *grants.State) string {
	t.Helper()
	certificate := func(user string, key issued.KeyID, days int) issued.Certificate {
		return issued.Certificate{User: user, Key: key, NotAfter: now.AddDate(0, 0, days)}
	}
	r := newReport(state, []issued.Certificate{
		certificate("billing", "aaaa1111", 90), certificate("web", "bbbb2222", 90), certificate("batch", "", -1),
	}, "aaaa1111")
	keys := store{
		"/billing/1": 100, "/billing/open/1": 20, "/billing0": 10, "/lock": 7, "/lock2": 8, "/web\n/1": 50,
		"/a/1": 11, "/b/1": 30, "/b/2/x": 30, "/c/1": 12, "\xff/1": 13, "secret": 200, effects.KeyPrefix + "x": 40,
	}
	if err := r.count(t.Context(), keys); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := r.Write(&text, now); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestReport_ShowsEachApplicationAndCountsEachKey(t *testing.T) {
	const want = `APPLICATION  KEYS  SIZE   WRITES/S  ACCESS                    CERTIFICATE EXPIRES             CA KEY                  IAM ROLES
admin        12    491 B  0         everything (role root)    -                               -                       -
backup       12    491 B  0         read all keys             -                               -                       -
batch        0     0 B    0         no etcd user              2027-01-04 12:00 UTC (EXPIRED)  -                       -
billing      2     120 B  0         read and write /billing/  2027-04-05 12:00 UTC            aaaa1111                arn:one
                                    read /billing/open/                                                               arn:two
dash         2     27 B   0         read /billing/open/       -                               -                       -
                                    write the key /lock
web          0     0 B    0         no grant                  -                               -                       -
web          1     50 B   0         read and write "/web\n/"  2027-04-05 12:00 UTC            bbbb2222 (NOT TRUSTED)  -
(none)       8     314 B            outside all prefixes
(daemons)    1     40 B             _etcd-appliance/
(total)      13    531 B

Largest outside all prefixes: /b/ (60 B), "\xff/" (13 B), /c/ (12 B).
batch needs a new certificate. To see how to renew it, run: etcd-appliance status
billing overlaps dash. Shared keys count for each.
web was dismissed, and the leader is about to delete its user.
web needs a new certificate. To see how to renew it, run: etcd-appliance status
`
	if got := textOf(t, sharedCluster()); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestReport_ClaimsNoConfinementWithoutAuthentication(t *testing.T) {
	state := sharedCluster()
	state.IsEnforced = false
	got := textOf(t, state)
	if !strings.HasPrefix(got, "Authentication is disabled") || strings.Contains(got, "ACCESS") {
		t.Errorf("got:\n%s\nwant the warning first, and no column ACCESS", got)
	}
}

// servers are the statuses by URL. Their member list has the URLs a, b and c.
type servers map[string]effects.EtcdStatus

func (servers) Members(context.Context, []string) (effects.EtcdMembers, error) {
	return effects.EtcdMembers{Members: []states.Member{{ClientURL: "a"}, {ClientURL: "b"}, {ClientURL: "c"}}}, nil
}

func (s servers) Status(_ context.Context, url string) (effects.EtcdStatus, error) {
	status, isUp := s[url]
	if !isUp {
		return status, errors.New("unreachable")
	}
	return status, nil
}

func (servers) Keys(context.Context, []string, string) ([]effects.EtcdKey, error) { return nil, nil }

func TestChooseMember_PrefersFollower(t *testing.T) {
	leader := effects.EtcdStatus{MemberID: 1, Leader: 1}
	follower := effects.EtcdStatus{MemberID: 2, Leader: 1}
	for name, c := range map[string]struct {
		servers        servers
		endpoint, want string
	}{
		"on the leader":       {servers{"a": leader, "b": follower}, "a", "b"},
		"on a follower":       {servers{"a": leader, "b": follower, "c": follower}, "c", "c"},
		"through a tunnel":    {servers{"tunnel": leader}, "tunnel", "tunnel"},
		"beside a learner":    {servers{"a": leader, "b": {MemberID: 2, Leader: 1, Learner: true}}, "a", "a"},
		"one is cut off":      {servers{"a": leader, "b": {MemberID: 2}, "c": follower}, "a", "c"},
		"a reused IP address": {servers{"a": leader, "b": {ClusterID: 9, MemberID: 2, Leader: 1}}, "a", "a"},
		"without a leader":    {servers{"a": {MemberID: 1}}, "a", ""},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := chooseMember(t.Context(), c.servers, []string{c.endpoint})
			url := ""
			if err == nil {
				url = got.ClientURL
			}
			if url != c.want || (err != nil) != (c.want == "") {
				t.Errorf("member = %q with error %v, want %q", url, err, c.want)
			}
		})
	}
}
