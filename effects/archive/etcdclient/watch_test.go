package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

func deletions(revision int64, keys int) (list []*mvccpb.Event) {
	for i := range keys {
		kv := &mvccpb.KeyValue{Key: fmt.Appendf(nil, "/app/%09d", i), ModRevision: revision}
		list = append(list, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv})
	}
	return list
}

func watchOf(t *testing.T, events []*mvccpb.Event) archive.Watch {
	w, err := connect(t, start(t, &server{events: events})).Watch(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w
}

func TestWatch_DeliversLargeDeletionInParts(t *testing.T) {
	t.Parallel()
	sent := slices.Concat(deletions(2, 3), deletions(3, 65_000), deletions(4, 3))
	w := watchOf(t, sent)
	for len(sent) > 0 {
		wasCut := w.Continues()
		list, err := w.Next(t.Context(), time.Minute)
		if err != nil || len(list) == 0 || len(list) > 10_003 {
			t.Fatalf("got %d events, %v, want a part", len(list), err)
		}
		if !slices.EqualFunc(list, sent[:len(list)], func(a, b *mvccpb.Event) bool { return proto.Equal(a, b) }) {
			t.Fatalf("the part from %v on differs", list[0])
		}
		sent = sent[len(list):]
		last := list[len(list)-1].Kv.ModRevision
		if want := len(sent) > 0 && sent[0].Kv.ModRevision == last; w.Continues() != want || wasCut && last != 3 {
			t.Fatalf("a part ends with revision %d, and continues: %t, want %t", last, w.Continues(), want)
		}
	}
}

func TestWatch_RefusesTooLargeResponse(t *testing.T) {
	defer func(size int) { largestResponse = size }(largestResponse)
	largestResponse = 1000
	if list, err := watchOf(t, deletions(2, 100)).Next(t.Context(), time.Minute); !errors.Is(err, archive.ErrTooLarge) {
		t.Errorf("got %d events, %v, want %v", len(list), err, archive.ErrTooLarge)
	}
}

func TestWatch_NamesRefusalThatPrecedesRequest(t *testing.T) {
	t.Parallel()
	s := start(t, &server{})
	s.down.Store(true)
	awaitRefusal := func(ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, d, c, method, o...)
		if err == nil {
			_, err = stream.Header()
		}
		return stream, err
	}
	client, err := new(Config).open(s.url, grpc.WithChainStreamInterceptor(awaitRefusal))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	stream, err := requestWatch(t.Context(), client.ActiveConnection(), 2)
	if err == nil {
		err = new(response).receive(stream)
	}
	if !errors.Is(err, rpctypes.ErrGRPCNoLeader) {
		t.Errorf("got %v, want %v", err, rpctypes.ErrGRPCNoLeader)
	}
}

func TestResponse_DecodesAsProtobufDoes(t *testing.T) {
	whole, err := proto.Marshal(&pb.WatchResponse{
		Header: &pb.ResponseHeader{ClusterId: 7}, CompactRevision: 300, CancelReason: "why", Events: deletions(2, 2),
	})
	if err != nil {
		t.Fatal(err)
	}
	whole = append(whole, 14<<3|5, 1, 2, 3, 4, 15<<3|1, 1, 2, 3, 4, 5, 6, 7, 8) // fields of a later etcd
	for size := range len(whole) + 1 {
		r := response{rest: mem.BufferSlice{mem.SliceBuffer(whole[:size])}.Reader()}
		e, err := r.next()
		for ; e != nil; e, err = r.next() {
			r.Events = append(r.Events, e)
		}
		var want pb.WatchResponse
		wantErr := proto.Unmarshal(whole[:size], &want)
		if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(&r.WatchResponse, &want) {
			t.Errorf("%d bytes: got %v, %v, want %v, %v", size, &r.WatchResponse, err, &want, wantErr)
		}
	}
}
