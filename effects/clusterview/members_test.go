package clusterview

import (
	"context"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// oneServer responds at every URL, as member a1.
type oneServer struct{ members []states.Member }

func (s oneServer) Members(context.Context, []string) (effects.EtcdMembers, error) {
	return effects.EtcdMembers{Members: s.members}, nil
}

func (oneServer) Status(context.Context, string) (effects.EtcdStatus, error) {
	return effects.EtcdStatus{MemberID: 0xa1, Leader: 0xa1, Trust: "key", Errors: []string{"memberID:161 alarm:NOSPACE"}}, nil
}

func (oneServer) Keys(context.Context, []string, string) ([]effects.EtcdKey, error) { return nil, nil }

func TestList_TakesAResponseOnlyFromTheListedMember(t *testing.T) {
	members := []states.Member{{ID: 0xa1, ClientURL: "a"}, {ID: 0xb2, ClientURL: "b"}, {ID: 0xc3}}
	servers := List(t.Context(), oneServer{members}, nil).Servers
	if s := servers[0]; s.Err != nil || s.Trust != "key" || !strings.Contains(s.Alarm, "NOSPACE") {
		t.Errorf("the listed member: %+v", s)
	}
	if s := servers[1]; s.Err == nil || s.Responds() || s.Trust != "" {
		t.Errorf("a reused address: %+v", s)
	}
	if s := servers[2]; s.Err != nil || s.Responds() {
		t.Errorf("a member that has not started: %+v", s)
	}
}
