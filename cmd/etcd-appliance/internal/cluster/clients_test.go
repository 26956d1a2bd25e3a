package cluster

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// busyMember responds later than a daemon would wait.
type busyMember struct {
	etcdserverpb.UnimplementedAuthServer
}

func (busyMember) UserGet(context.Context, *etcdserverpb.AuthUserGetRequest) (*etcdserverpb.AuthUserGetResponse, error) {
	time.Sleep(1100 * time.Millisecond)
	return &etcdserverpb.AuthUserGetResponse{Roles: []string{"app"}}, nil
}

func TestDial_WaitsForBusyMember(t *testing.T) {
	listener, port := listenLocally(t)
	server := grpc.NewServer()
	etcdserverpb.RegisterAuthServer(server, busyMember{})
	go server.Serve(listener)
	defer server.Stop()
	etcd := new(Cluster).Dial(nil, "http://127.0.0.1:"+port)
	defer etcd.Close()
	if roles, _, err := etcd.Roles(t.Context(), etcd.Endpoints, "app"); err != nil || len(roles) != 1 {
		t.Errorf("roles = %q, %v, want one", roles, err)
	}
}
