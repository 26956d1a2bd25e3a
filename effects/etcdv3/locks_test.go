package etcdv3

import (
	"context"
	"errors"
	"net"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// learner refuses a stream before it reads a request, as etcd does.
type learner struct{ pb.UnimplementedLeaseServer }

func (learner) LeaseKeepAlive(pb.Lease_LeaseKeepAliveServer) error {
	return rpctypes.ErrGRPCNotSupportedForLearner
}

func TestKeepAlive_NamesRefusalThatPrecedesRequest(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer()
	pb.RegisterLeaseServer(g, learner{})
	go func() { _ = g.Serve(l) }()
	defer g.Stop()
	awaitRefusal := func(ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, d, c, method, o...)
		if err == nil {
			_, err = stream.Header()
		}
		return stream, err
	}
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{l.Addr().String()}, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithNoProxy(), grpc.WithChainStreamInterceptor(awaitRefusal)},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := keepAlive(t.Context(), &server{Client: client}, 1); !errors.Is(err, rpctypes.ErrGRPCNotSupportedForLearner) {
		t.Errorf("got %v, want %v", err, rpctypes.ErrGRPCNotSupportedForLearner)
	}
}
