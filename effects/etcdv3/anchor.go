package etcdv3

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

// anchorPause is short, because an application that waits for a lock first keeps the stream for itself.
const anchorPause = 200 * time.Millisecond

// AnchorLocks implements [effects.Users].
func (e *Etcd) AnchorLocks(endpoint string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for ctx.Err() == nil {
			_ = e.observeElection(ctx, endpoint) // the control loop reports a server that does not respond
			select {
			case <-ctx.Done():
			case <-time.After(anchorPause):
			}
		}
	}()
	return cancel
}

// observeElection waits for the leader of an election that has no candidate. The messages of that
// service are in the server's module, so it sends one with the same encoding: LeaderRequest{name = 1}.
func (e *Etcd) observeElection(ctx context.Context, endpoint string) error {
	s, err := e.server(endpoint)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.ActiveConnection().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/v3electionpb.Election/Observe", grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	if err := stream.SendMsg(wrapperspb.Bytes([]byte(effects.KeyPrefix + "anchor"))); err != nil {
		return err
	}
	return stream.RecvMsg(&emptypb.Empty{})
}
