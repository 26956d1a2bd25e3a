package etcdconformance

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// realOperator uses the official client, like etcdctl.
type realOperator struct {
	t testing.TB
	*clientv3.Client
	value string // of each write
}

const rootPassword = "secret"

func (r *real) operator(n int) operator {
	config := clientv3.Config{Endpoints: []string{"http://" + r.address(n) + ":2379"}, Logger: zap.NewNop()}
	client, err := clientv3.New(config)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { client.Close() })
	if r.small { // a write must not fit into the file that fill has filled
		return realOperator{r.t, client, strings.Repeat("x", 500<<10)}
	}
	return realOperator{r.t, client, "value"}
}

func (o realOperator) context() context.Context {
	ctx, cancel := context.WithTimeout(o.t.Context(), 3*attempt)
	o.t.Cleanup(cancel)
	return ctx
}

func (o realOperator) alarm(action pb.AlarmRequest_AlarmAction, kind string, member uint64) error {
	_, err := pb.NewMaintenanceClient(o.ActiveConnection()).Alarm(o.context(), &pb.AlarmRequest{
		Action: action, MemberID: member, Alarm: pb.AlarmType(pb.AlarmType_value[kind]),
	})
	return err
}

func (o realOperator) raise(kind string, member uint64) error {
	return o.alarm(pb.AlarmRequest_ACTIVATE, kind, member)
}

func (o realOperator) disarm(kind string, member uint64) error {
	return o.alarm(pb.AlarmRequest_DEACTIVATE, kind, member)
}

func (o realOperator) setAuth(on bool) error {
	ctx := o.context()
	if !on {
		root, err := clientv3.New(clientv3.Config{Endpoints: o.Endpoints(), Username: "root", Password: rootPassword, Logger: zap.NewNop()})
		if err != nil {
			return err
		}
		defer root.Close()
		_, err = root.AuthDisable(ctx)
		return err
	}
	_, user := o.UserAdd(ctx, "root", rootPassword)
	_, role := o.UserGrantRole(ctx, "root", "root")
	_, err := o.AuthEnable(ctx)
	return errors.Join(user, role, err)
}

func (o realOperator) downgrade(target states.MinorVersion) error {
	_, err := o.Downgrade(o.context(), clientv3.DowngradeEnable, target.String())
	return err
}

// smallQuota is the quota of a small [testCase].
const smallQuota = 8 << 20

// fill continues until the file of its own server is full. Another one, with more free pages, can
// raise the alarm first.
func (o realOperator) fill(uint64) error {
	const size = 100 << 10
	for {
		_, err := o.Put(o.context(), "key", strings.Repeat("x", size))
		if errors.Is(err, rpctypes.ErrNoSpace) {
			if own, err := o.Status(o.context(), o.Endpoints()[0]); err == nil && own.DbSize+size >= smallQuota {
				break
			}
			_, err = o.AlarmDisarm(o.context(), &clientv3.AlarmMember{})
		}
		if err != nil {
			return err
		}
		time.Sleep(20 * time.Millisecond) // the file grows only when etcd commits, every 100 ms
	}
	deleted, err := o.Delete(o.context(), "key")
	if err == nil {
		_, err = o.Compact(o.context(), deleted.Header.Revision, clientv3.WithCompactPhysical())
	}
	return err
}

func (o realOperator) write(n int) error {
	for range n {
		if _, err := o.Put(o.context(), "key", o.value); err != nil {
			return err
		}
	}
	return nil
}

// fakeOperator changes the fake.
type fakeOperator struct {
	*fake
	n int
}

func (f *fake) operator(n int) operator { return fakeOperator{f, n} }

func (o fakeOperator) cluster() *etcdfake.Cluster {
	id, _ := o.node(o.n).MemberID()
	for _, c := range o.world.Clusters() {
		if c.ID() == id {
			return c
		}
	}
	return nil
}

func (o fakeOperator) raise(kind string, member uint64) error {
	o.cluster().Raise(etcdfake.Alarm(kind), member)
	return nil
}

func (o fakeOperator) disarm(kind string, _ uint64) error {
	o.cluster().Disarm(etcdfake.Alarm(kind))
	return nil
}

func (o fakeOperator) setAuth(on bool) error {
	o.cluster().Protect(on)
	return nil
}

func (o fakeOperator) downgrade(target states.MinorVersion) error {
	if !o.cluster().Downgrade(target) {
		return errors.New("invalid downgrade target version")
	}
	return nil
}

func (o fakeOperator) fill(member uint64) error {
	o.cluster().Fill(member, false)
	return nil
}

func (o fakeOperator) write(n int) error {
	for range n {
		if err := o.world.Write(o.address(o.n)); err != nil {
			return err
		}
	}
	return nil
}

// result adds the result of an operator's command to the transcript.
func (s *script) result(what string, err error) {
	text := "ok"
	if err != nil {
		text = "refused"
	}
	s.note("%s: %s", what, text)
}

// alarmsEvery is how often the daemon's client asks servers before 3.4 for their alarms, which are not in their status.
const alarmsEvery = 5 * time.Second

// errors adds the errors in the status of a server to the transcript.
func (s *script) errors(n int) {
	_ = s.lists(n) // a quorum read waits until the server has applied all changes
	if s.minor().Less(v34) {
		s.pass(alarmsEvery)
	}
	st, err := s.etcd.Status(s.context(), s.url(n))
	var alarms []string
	for _, text := range st.Errors {
		if _, kind, found := strings.Cut(text, "alarm:"); found {
			text = strings.TrimSpace(kind)
		}
		alarms = append(alarms, text)
	}
	s.note("errors %d: %s", n, strings.Join(append([]string{outcome(err)}, alarms...), " "))
}
