package web

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestHealth_ShowsOnlyWhetherTheMemberServes(t *testing.T) {
	for what, c := range map[string]struct {
		change func(*states.Observation)
		want   int
	}{
		"it serves":        {func(*states.Observation) {}, 200},
		"an alarm":         {func(o *states.Observation) { o.Cluster.Local.Alarm = "NOSPACE" }, 200},
		"it is overloaded": {func(o *states.Observation) { o.Cluster.Local.Leader, o.Service.Here = 0, true }, 200},
		"its disk stalls":  {func(o *states.Observation) { o.Service.Stuck = noon }, 503},
		"a learner": {func(o *states.Observation) {
			o.Cluster.Local.Learner, o.Service.Here, o.Disk.Joined = true, true, false
		}, 503},
		"no quorum": {lostAfterLeading, 503},
	} {
		o, response := leading(), httptest.NewRecorder()
		c.change(o)
		boardOf(o, follows).health(response, httptest.NewRequest(http.MethodGet, "/status", nil))
		if response.Code != c.want || response.Body.Len() > 0 {
			t.Errorf("%s: %d %q, want only %d", what, response.Code, response.Body, c.want)
		}
	}
}

// The templates' load balancer takes a missing path for a healthy member.
func TestHealth_IsAtThePathOfTheTemplates(t *testing.T) {
	if got := get(t, newBoard().Handler(), "/takes-clients").Code; got != http.StatusServiceUnavailable {
		t.Errorf("a daemon without a member returns %d", got)
	}
}
