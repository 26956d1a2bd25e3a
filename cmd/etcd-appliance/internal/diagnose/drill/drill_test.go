package drill

import (
	"context"
	"net"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
)

// member acknowledges every write, and shows some of them wrongly.
type member struct {
	pb.UnimplementedKVServer
	written *sync.Map
	wrong   map[string]string // the value of a key; empty: it is absent
}

func (m *member) Put(_ context.Context, put *pb.PutRequest) (*pb.PutResponse, error) {
	m.written.Store(string(put.GetKey()), string(put.GetValue()))
	return &pb.PutResponse{}, nil
}

func (m *member) Range(_ context.Context, get *pb.RangeRequest) (*pb.RangeResponse, error) {
	found := &pb.RangeResponse{}
	m.written.Range(func(k, v any) bool {
		key, _ := k.(string)
		value, isWrong := m.wrong[key]
		if !isWrong {
			value, _ = v.(string)
		}
		if value != "" && key >= string(get.GetKey()) && key < string(get.GetRangeEnd()) {
			found.Kvs = append(found.Kvs, &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)})
		}
		return true
	})
	return found, nil
}

func (m *member) serve(t *testing.T) (url string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterKVServer(server, m)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return "http://" + listener.Addr().String()
}

func TestDrill_CountsWritesThatWorstMemberLacks(t *testing.T) {
	d, written := &Drill{}, &sync.Map{}
	d.client.prefix = Prefix
	whole := (&member{written: written}).serve(t)
	lossy := (&member{written: written, wrong: map[string]string{d.client.key(0): "", d.client.key(1): "other"}}).serve(t)
	d.client.url = whole
	defer d.client.pause()
	for want, members := range map[int][]string{0: {whole}, 2: {whole, lossy, whole}} {
		d.members = func(context.Context) ([]string, error) { return members, nil }
		if err := d.client.awaitWrite(t.Context()); err != nil { // lost waits for the second one
			t.Fatal(err)
		}
		if got, err := d.lost(t.Context()); got != want || err != nil {
			t.Errorf("%d writes are lost, want %d: %v", got, want, err)
		}
	}
}
