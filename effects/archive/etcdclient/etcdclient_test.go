package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// server is a member of a cluster.
type server struct {
	pb.UnimplementedKVServer
	pb.UnimplementedAuthServer
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedWatchServer
	grpc    *grpc.Server
	cluster atomic.Uint64
	down    atomic.Bool
	url     string
	silent  bool   // it waits for a disk that does not respond
	value   string // of its only key
	members []*pb.Member
	events  []*mvccpb.Event // of a response; the default is one
}

func (s *server) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: s.cluster.Load(), Revision: 2}
}

func (s *server) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	if s.down.Load() {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	return &pb.RangeResponse{Header: s.header()}, nil
}

func (s *server) AuthStatus(context.Context, *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{Header: s.header()}, nil
}

func (s *server) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Members: s.members}, nil
}

func (s *server) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{Version: "3.5.36"}, nil
}

func (s *server) Watch(stream grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]) error {
	if s.down.Load() { // etcd refuses the stream before it reads a request
		return rpctypes.ErrGRPCNoLeader
	}
	if s.events != nil {
		return stream.Send(&pb.WatchResponse{Header: s.header(), Events: s.events})
	}
	for stream.Context().Err() == nil {
		if err := stream.Send(&pb.WatchResponse{Header: s.header(), Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{Key: []byte("k"), ModRevision: 2}}}}); err != nil {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}

// Snapshot sends a database with one record.
func (s *server) Snapshot(_ *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	if s.silent {
		<-stream.Context().Done()
		return nil
	}
	file, err := os.CreateTemp("", "")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	db, err := bolt.Open(file.Name(), 0o600, nil)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		keys, err := tx.CreateBucket([]byte("key"))
		if err != nil {
			return err
		}
		record, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte("k"), Value: []byte(s.value)})
		return errors.Join(err, keys.Put([]byte("\x00\x00\x00\x00\x00\x00\x00\x02_\x00\x00\x00\x00\x00\x00\x00\x00"), record))
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	data, err := io.ReadAll(file)
	return errors.Join(err, stream.Send(&pb.SnapshotResponse{Blob: data}))
}

func start(t *testing.T, s *server) *server {
	s.cluster.CompareAndSwap(0, 0xc1)
	address := "127.0.0.1:0"
	if s.url != "" {
		address = strings.TrimPrefix(s.url, "http://")
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	s.url = "http://" + l.Addr().String()
	g := grpc.NewServer()
	s.grpc = g
	pb.RegisterKVServer(g, s)
	pb.RegisterAuthServer(g, s)
	pb.RegisterClusterServer(g, s)
	pb.RegisterMaintenanceServer(g, s)
	pb.RegisterWatchServer(g, s)
	go func() { _ = g.Serve(l) }()
	t.Cleanup(g.Stop)
	return s
}

// connect returns a client of some servers.
func connect(t *testing.T, servers ...*server) *Client {
	c := Config{Dir: t.TempDir()}
	for _, s := range servers {
		c.Endpoints = append(c.Endpoints, s.url)
	}
	client := New(c)
	t.Cleanup(client.Close)
	return client
}

func TestAgree_ComparesMembersAfterOneThatIsDown(t *testing.T) {
	t.Parallel()
	first := &server{value: "1"}
	for i, s := range []*server{first, {}, {value: "1"}, {value: "2"}} {
		start(t, s)
		first.members = append(first.members, &pb.Member{Name: fmt.Sprintf("m%d", i), ClientURLs: []string{s.url}})
		s.down.Store(i == 1)
	}
	client := connect(t, first)
	if err := client.Agree(t.Context(), 2); err == nil || !strings.Contains(err.Error(), "m3") {
		t.Errorf("got %v", err)
	}
	first.members = first.members[:3]
	if err := client.Agree(t.Context(), 2); err != nil {
		t.Error(err)
	}
}

func TestSnapshot_EndsIfMemberSendsNothing(t *testing.T) {
	idle = 100 * time.Millisecond
	defer func() { idle = 30 * time.Second }()
	client := connect(t, start(t, &server{silent: true}))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := client.Snapshot(ctx); err == nil || !strings.Contains(err.Error(), "sent nothing") {
		t.Errorf("got %v", err)
	}
}

// everything makes all requests for the archive.
func everything(ctx context.Context, c *Client) error {
	_, err1 := c.State(ctx)
	_, err2 := c.HashKV(ctx, 2, archive.LastCompaction)
	db, err3 := c.Snapshot(ctx)
	if err3 == nil {
		db.File.Close()
		if db.Etcd != "3.5.36" { // which it must ask for
			err3 = fmt.Errorf("the server has the version %q", db.Etcd)
		}
	}
	w, err4 := c.Watch(ctx, 2)
	if err4 == nil {
		_, err4 = w.Next(ctx, time.Minute)
		w.Close()
	}
	return errors.Join(err1, err2, err3, err4)
}

func TestClient_UsesAnyMemberThatServes(t *testing.T) {
	t.Parallel()
	for name, break1 := range map[string]func(*server){
		"one is down":            func(s *server) { s.grpc.Stop() },
		"one has no leader":      func(s *server) { s.down.Store(true) },
		"one address was reused": func(s *server) { s.cluster.Store(0xbad) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, c := start(t, &server{}), start(t, &server{}), start(t, &server{})
			client := connect(t, a, b, c)
			for _, s := range []*server{a, b} { // the second while it is used, if it is
				break1(s)
				var err error
				timeouts := 0
				for range 4 { // a request may fail when its member does
					if err = everything(t.Context(), client); err == nil {
						break
					}
					timeouts += strings.Count(err.Error(), context.DeadlineExceeded.Error())
				}
				if err != nil || timeouts > 1 {
					t.Errorf("after %d timeouts: %v", timeouts, err)
				}
				if name == "one address was reused" {
					break // two of three would be the cluster, after a restore
				}
			}
		})
	}
}

func TestClient_TakesNothingFromAnotherCluster(t *testing.T) {
	t.Parallel()
	a, b := start(t, &server{}), start(t, &server{})
	client := connect(t, a, b)
	if err := everything(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	w, err := client.Watch(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	a.grpc.Stop()
	b.cluster.Store(0xbad)
	for range 3 {
		if s, err := client.State(t.Context()); err == nil {
			t.Errorf("cluster %x", s.Cluster)
		}
		if db, err := client.Snapshot(t.Context()); err == nil {
			t.Error("it takes a snapshot")
			db.File.Close()
		}
	}
	for began := time.Now(); err == nil && time.Since(began) < time.Minute; {
		_, err = w.Next(t.Context(), time.Second)
	}
	if err == nil {
		t.Error("the watch continues")
	}
	if _, err := connect(t, start(t, &server{}), b).State(t.Context()); err == nil || !strings.Contains(err.Error(), "different clusters") {
		t.Errorf("with endpoints of two clusters: %v", err)
	}
}

// A restored cluster has a new ID.
func TestClient_FollowsToReplacedCluster(t *testing.T) {
	t.Parallel()
	a, b, c := start(t, &server{}), start(t, &server{}), start(t, &server{})
	client := connect(t, a, b, c)
	if err := everything(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	a.grpc.Stop()
	b.cluster.Store(0xc2)
	c.cluster.Store(0xc2)
	_, _ = client.State(t.Context()) // it notices that
	if s, err := client.State(t.Context()); err != nil || s.Cluster != 0xc2 {
		t.Errorf("cluster %x: %v", s.Cluster, err)
	}
}

func (s *server) Txn(_ context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	return &pb.TxnResponse{Header: s.header(), Succeeded: true}, map[string]error{
		"large": rpctypes.ErrGRPCTooManyOps, "forbidden": rpctypes.ErrGRPCPermissionDenied, "full": rpctypes.ErrGRPCNoSpace,
	}[string(r.GetCompare()[0].GetKey())]
}

func TestRevert_TellsRefusalsFromFailures(t *testing.T) {
	t.Parallel()
	s := start(t, &server{})
	client := connect(t, s)
	for key, refused := range map[string]bool{"large": true, "forbidden": true, "full": false} {
		if _, err := client.Revert(t.Context(), []archive.Difference{{Key: key}}); err == nil || errors.Is(err, archive.ErrTransactionRefused) != refused {
			t.Errorf("%s: %v", key, err)
		}
	}
	s.cluster.Store(0xbad)
	if _, err := client.Revert(t.Context(), []archive.Difference{{Key: "k"}}); !errors.Is(err, errOtherCluster) {
		t.Errorf("in another cluster: %v", err)
	}
}

var proxy net.Listener

// TestMain gives the process a proxy, as a daemon may have one for AWS: Go reads the variable once.
func TestMain(m *testing.M) {
	var err error
	if proxy, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		panic(err)
	}
	os.Setenv("HTTPS_PROXY", "http://"+proxy.Addr().String())
	os.Exit(m.Run())
}

func TestClient_UsesNoProxy(t *testing.T) {
	t.Parallel()
	s := start(t, &server{})
	go func() {
		if _, err := proxy.Accept(); err == nil {
			t.Error("it uses the proxy")
		}
	}()
	// Go never uses a proxy for an address of loopback; this one leads there too, and is none.
	client := New(Config{Endpoints: []string{strings.Replace(s.url, "127.0.0.1", "0.0.0.0", 1)}})
	defer client.Close()
	if _, err := client.State(t.Context()); err != nil {
		t.Error(err)
	}
}
