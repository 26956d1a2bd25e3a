package kept

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// server is a real etcd, to which several users send random requests.
type server struct {
	*clientv3.Client
	t      *testing.T
	dir    string
	random *rand.Rand
	tokens map[string]string // the last one of each user
	leases []clientv3.LeaseID
	count  int // of the values
}

func (s *server) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// startServer chooses tokens that carry the auth revision. With those, a request that a change of
// access has overtaken needs no race.
func startServer(t *testing.T, minor string) *server {
	s := &server{t: t, dir: t.TempDir(), random: rand.New(rand.NewPCG(1, 0)), tokens: map[string]string{}}
	s.must(nil, os.WriteFile(filepath.Join(s.dir, "secret"), []byte("signs the tokens of this test"), 0o600))
	const client, peer = "unix://client:0", "unix://peer:0"
	cmd := exec.CommandContext(t.Context(), rigtest.Server(t, minor), "--data-dir=data", "--unsafe-no-fsync",
		"--listen-client-urls="+client, "--advertise-client-urls="+client, "--listen-peer-urls="+peer,
		"--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer,
		"--bcrypt-cost=4", "--auth-token=jwt,priv-key=secret,sign-method=HS256,ttl=1h", "--log-level=fatal")
	cmd.Dir, cmd.Env, cmd.Stderr = s.dir, []string{}, t.Output()
	s.must(nil, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	var err error
	s.Client, err = clientv3.New(clientv3.Config{
		Endpoints: []string{"unix://" + s.dir + "/client:0"}, Logger: zap.NewNop(),
		MaxUnaryRetries: 1, // the client would repeat each request with a stale token 100 times
	})
	s.must(nil, err)
	t.Cleanup(func() { _ = s.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s.must(s.UserAdd(ctx, root, root))
	s.must(s.UserGrantRole(ctx, root, root))
	s.must(s.AuthEnable(ctx))
	return s
}

// as logs a user in. If that fails, or if the token may be stale, the user keeps the last token.
func (s *server) as(user string, mayBeStale bool) context.Context {
	if !mayBeStale {
		if r, err := s.Authenticate(s.t.Context(), user, user); err == nil {
			s.tokens[user] = r.Token
		}
	}
	return metadata.AppendToOutgoingContext(s.t.Context(), "token", s.tokens[user])
}

func pick[T any](s *server, list ...T) T { return list[s.random.IntN(len(list))] }

// keys returns one key, a range of a few keys, or all keys from one on.
func (s *server) keys() (from, end string) {
	first := s.random.IntN(6)
	short, long := fmt.Sprint("k", first+1), fmt.Sprint("k", first+3)
	return fmt.Sprint("k", first), pick(s, "", "", short, long, long, "\x00")
}

// changeAccess ignores errors, because the log has the refused requests too.
func (s *server) changeAccess() {
	ctx := s.as(pick(s, root, root, root, root, "ann"), false)
	user, role := pick(s, "ann", "bob"), pick(s, "red", "green", "blue")
	from, end := s.keys()
	switch s.random.IntN(24) {
	case 0:
		_, _ = s.UserDelete(ctx, pick(s, user, root))
	case 1, 2:
		_, _ = s.RoleDelete(ctx, pick(s, role, role, root))
	case 3, 4:
		_, _ = s.UserRevokeRole(ctx, user, role)
	case 5, 6, 7:
		if has, err := s.RoleGet(ctx, role); err == nil && len(has.Perm) > 0 {
			p := pick(s, has.Perm...)
			from, end = string(p.Key), pick(s, string(p.RangeEnd), string(p.RangeEnd), end)
		}
		_, _ = s.RoleRevokePermission(ctx, role, from, end)
	case 8:
		_, _ = s.UserChangePassword(ctx, user, user)
	case 9:
		_, _ = s.UserGrantRole(ctx, user, root)
		s.write(user)
		_, _ = s.UserRevokeRole(s.as(root, false), pick(s, user, root), root)
		_, _ = s.UserRevokeRole(s.as(root, false), user, root)
	case 10:
		_, _ = s.AuthDisable(ctx)
		s.write(user)
		_, _ = s.AuthEnable(s.as(root, false))
	case 11: // its end is before its start
		_, _ = s.RoleGrantPermission(ctx, role, from, "a", clientv3.PermissionType(clientv3.PermReadWrite))
	default:
		_, _ = s.UserAdd(ctx, user, user)
		_, _ = s.RoleAdd(ctx, role)
		_, _ = s.UserGrantRole(ctx, user, role)
		kind := pick(s, clientv3.PermRead, clientv3.PermWrite, clientv3.PermReadWrite)
		_, _ = s.RoleGrantPermission(ctx, role, from, end, clientv3.PermissionType(kind))
	}
}

func (s *server) operation(depth int) clientv3.Op {
	s.count++
	from, end := s.keys()
	value := fmt.Sprint("v", s.count)
	switch n := s.random.IntN(12); {
	case n == 0:
		return clientv3.OpPut(from, value, clientv3.WithPrevKV())
	case n == 1:
		return clientv3.OpPut(from, value, clientv3.WithLease(pick(s, s.leases...)))
	case n == 2:
		return clientv3.OpDelete(from, clientv3.WithRange(end))
	case n == 3:
		return clientv3.OpDelete(from, clientv3.WithRange(end), clientv3.WithPrevKV())
	case n == 4 && depth > 0:
		return clientv3.OpGet(from, clientv3.WithRange(end))
	case n < 8 && depth < 2:
		exists := clientv3.Compare(clientv3.Version(from), ">", 0).WithRange(end)
		then, otherwise := []clientv3.Op{s.operation(depth + 1)}, []clientv3.Op{s.operation(depth + 1)}
		return clientv3.OpTxn(pick(s, nil, []clientv3.Cmp{exists}), then, otherwise)
	}
	return clientv3.OpPut(from, value)
}

// write sends some requests, and reports how many the server has refused.
func (s *server) write(user string) (refused int) {
	ctx := s.as(user, s.random.IntN(8) == 0)
	for range 5 {
		if _, err := s.Do(ctx, s.operation(0)); err != nil {
			refused++
		}
	}
	if i := s.random.IntN(5 * len(s.leases)); i < len(s.leases) {
		if _, err := s.Revoke(ctx, s.leases[i]); err == nil {
			s.leases[i] = s.grant()
		}
	}
	return refused
}

func (s *server) grant() clientv3.LeaseID {
	lease, err := s.Grant(s.as(root, false), 3600)
	s.must(nil, err)
	return lease.ID
}

// grantTwice leaves a role with two permissions for one range, of which the older permits writes.
func (s *server) grantTwice() {
	ctx := s.as(root, false)
	s.must(s.UserAdd(ctx, "cat", "cat"))
	s.must(s.RoleAdd(ctx, "cat"))
	s.must(s.UserGrantRole(ctx, "cat", "cat"))
	s.must(s.RoleGrantPermission(ctx, "cat", "k", "", clientv3.PermissionType(clientv3.PermRead)))
	s.must(s.RoleGrantPermission(ctx, "cat", "k", "l", clientv3.PermissionType(clientv3.PermWrite)))
	s.must(s.RoleGrantPermission(ctx, "cat", "k", "l", clientv3.PermissionType(clientv3.PermRead)))
	_, _ = s.Put(s.as("cat", false), "k0", "cat") // the server decides
}

// save returns a copy of the database.
func (s *server) save() string {
	stream, err := s.Snapshot(s.as(root, false))
	s.must(nil, err)
	defer stream.Close()
	data, err := io.ReadAll(stream)
	s.must(nil, err)
	path := filepath.Join(s.t.TempDir(), "db")
	s.must(nil, os.WriteFile(path, data[:len(data)-sha256.Size], 0o600))
	return path
}

// etcd logs a request before it checks the permission. One wrong verdict changes the revision, or
// the auth revision, at which the replay ends.
func TestReplay_PermitsWhatEtcdHasPermitted(t *testing.T) {
	s := startServer(t, "3.7")
	s.leases = []clientv3.LeaseID{s.grant(), s.grant()}
	const rounds = 160
	var databases []string
	refused := 0
	for round := range rounds {
		if round%(rounds/4) == 0 {
			databases = append(databases, s.save())
		}
		s.changeAccess()
		refused += s.write(pick(s, "ann", "bob"))
	}
	s.grantTwice()
	if refused < rounds || refused > 4*rounds {
		t.Fatalf("the server has refused %d of %d requests, so the test compares too little", refused, 5*rounds)
	}
	want, err := s.Get(s.as(root, false), "k", clientv3.WithPrefix())
	s.must(nil, err)
	auth, err := s.AuthStatus(s.as(root, false))
	s.must(nil, err)

	for _, database := range databases {
		s.must(nil, view(database, func(c *archive.Contents, index uint64, leases map[int64]int64) {
			if unknown, _ := replayLog(newReplay(c, leases), filepath.Join(s.dir, "data"), index); unknown != "" {
				t.Errorf("from entry %d: %s", index, unknown)
			}
			const format = "revision %d, auth revision %d, enabled %t, %d keys"
			replayed := fmt.Sprintf(format, c.Revision, c.AuthRevision, c.AuthEnabled, len(c.Records))
			served := fmt.Sprintf(format, want.Header.Revision, auth.AuthRevision, auth.Enabled, len(want.Kvs))
			if replayed != served {
				t.Errorf("from entry %d, the replay ends with %s, and the server with %s", index, replayed, served)
			}
			for _, kv := range want.Kvs {
				if got := c.Get(string(kv.Key)); !proto.Equal(got, kv) {
					t.Errorf("from entry %d, the replay has %v, and the server %v", index, got, kv)
				}
			}
		}))
	}
}
