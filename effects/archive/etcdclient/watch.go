package etcdclient

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// buffered is how many bytes of events wait while the archive is busy. Beyond it the server waits, and catches up with reads of its database.
const buffered = 8 << 20

// watch reads the stream by itself, since the official client buffers events without a limit.
type watch struct {
	client *clientv3.Client
	from   *member
	cancel context.CancelFunc
	behind atomic.Bool // it has not received all that the cluster had when it began

	mu      sync.Mutex
	events  []*mvccpb.Event
	size    int
	err     error         // how the stream ended
	arrived chan struct{} // events or the end
	taken   chan struct{}
}

// Watch implements [archive.Etcd]. It has a connection of its own, because a second watch on a
// client whose token has expired fails with `invalid auth token`.
func (c *Client) Watch(ctx context.Context, revision int64) (w archive.Watch, err error) {
	err = c.use(ctx, func(m *member) error {
		w, err = c.config.watch(ctx, m, revision)
		return err
	})
	return w, err
}

func (c *Config) watch(ctx context.Context, m *member, revision int64) (archive.Watch, error) {
	w := &watch{from: m, arrived: make(chan struct{}, 1), taken: make(chan struct{}, 1)}
	w.behind.Store(true)
	client, err := c.open(m.endpoint, grpc.WithContextDialer(w.dial), grpc.WithInitialWindowSize(buffered), grpc.WithInitialConnWindowSize(buffered))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx)) // a member that is cut off ends the watch
	w.client, w.cancel = client, cancel
	defer time.AfterFunc(requestTimeout, cancel).Stop()
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(math.MaxInt32), grpc.WaitForReady(true))
	if err == nil {
		// All keys. Without fragments, in which the server cuts large responses at a quadratic cost (v3rpc/watch.go sendFragments).
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
			Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: revision,
		}}})
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	go w.receive(ctx, stream)
	return w, nil
}

func (w *watch) receive(ctx context.Context, stream pb.Watch_WatchClient) {
	var began int64
	for {
		r, err := stream.Recv()
		if err == nil {
			err = w.from.check(r.GetHeader())
		}
		if err != nil {
			r = nil
		}
		if r.GetCreated() {
			began = r.GetHeader().GetRevision()
		}
		if list := r.GetEvents(); len(list) > 0 && list[len(list)-1].GetKv().GetModRevision() >= began {
			w.behind.Store(false)
		}
		switch {
		case r.GetCompactRevision() > 0: // before 3.3 it does not say that the watch has ended
			err = fmt.Errorf("%w up to %d", archive.ErrCompacted, r.GetCompactRevision())
		case r.GetCanceled():
			err = fmt.Errorf("the server has ended the watch: %s", r.GetCancelReason())
		}
		w.mu.Lock()
		w.err = err
		w.events = append(w.events, r.GetEvents()...)
		w.size += proto.Size(r)
		w.mu.Unlock()
		signal(w.arrived)
		if err != nil || !w.awaitRoom(ctx) {
			return
		}
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (w *watch) awaitRoom(ctx context.Context) bool {
	for {
		w.mu.Lock()
		full := w.size > buffered
		w.mu.Unlock()
		if !full {
			return true
		}
		select {
		case <-w.taken:
		case <-ctx.Done():
			return false
		}
	}
}

// take returns what has arrived. The error comes after the last events.
func (w *watch) take() ([]*mvccpb.Event, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	list := w.events
	w.events, w.size = nil, 0
	signal(w.taken)
	if len(list) > 0 {
		return list, nil
	}
	return nil, w.err
}

// Next implements [archive.Watch].
func (w *watch) Next(ctx context.Context, wait time.Duration) ([]*mvccpb.Event, error) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		if list, err := w.take(); len(list) > 0 || err != nil {
			return list, err
		}
		select {
		case <-w.arrived:
		case <-timer.C:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Close implements [archive.Watch].
func (w *watch) Close() {
	w.cancel()
	w.client.Close()
}
