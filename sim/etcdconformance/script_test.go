package etcdconformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// script runs in an environment and writes a transcript, in which nodes are numbers, so that a fake and a real run can be compared.
type script struct {
	environment
	t        *testing.T
	etcd     effects.Etcd
	lines    []string
	override states.MinorVersion // start servers of this minor instead of the environment's
	compared bool                // a timeout ends the script, not the test, so that the transcript shows how far it got
}

func (s *script) minor() states.MinorVersion {
	if s.override.Known() {
		return s.override
	}
	return s.environment.minor()
}

// note adds a line to the transcript.
func (s *script) note(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf(format, args...))
}

// timeout is the limit for every wait.
const timeout = 2 * time.Minute

// attempt is how long a real server has for an answer. The daemon's second is too short for a busy
// machine. A script that expects no answer waits this long.
const attempt = 5 * time.Second

// timedOut is the value with which until panics.
type timedOut string

// until waits for a condition. A timeout ends the script if its transcript is compared, and otherwise the test.
func (s *script) until(what string, condition func() bool) {
	s.t.Helper()
	for end := s.now().Add(timeout); !condition(); s.pass(100 * time.Millisecond) {
		switch {
		case !s.now().After(end):
		case s.compared:
			panic(timedOut("timeout: " + what))
		default:
			s.t.Fatal("timeout:", what)
		}
	}
}

func (s *script) context() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*attempt)
	s.t.Cleanup(cancel)
	return ctx
}

func name(n int) string { return fmt.Sprintf("n%d", n) }

func (s *script) url(n int) string     { return "http://" + s.address(n) + ":2379" }
func (s *script) peerURL(n int) string { return "http://" + s.address(n) + ":2380" }

func (s *script) urls(nodes ...int) []string {
	list := make([]string, len(nodes))
	for i, n := range nodes {
		list[i] = s.url(n)
	}
	return list
}

func (s *script) list(nodes ...int) []states.ClaimMember {
	list := make([]states.ClaimMember, len(nodes))
	for i, n := range nodes {
		list[i] = states.ClaimMember{ID: name(n), Address: s.address(n)}
	}
	return list
}

// start starts the server of a node.
func (s *script) start(n int, state states.ClusterState, list ...int) {
	s.t.Helper()
	start := states.StartEtcd{Minor: s.minor(), Name: name(n), Address: s.address(n), State: state}
	if state != states.ClusterRestart {
		start.Token, start.Cluster = "token", s.list(list...)
	}
	if err := s.disk(n).RecordStart(start); err != nil {
		s.t.Fatal(err)
	}
	if err := s.process(n).Start(start); err != nil {
		s.t.Fatal(err)
	}
}

// form forms a cluster of these nodes and waits for its version.
func (s *script) form(nodes ...int) {
	s.t.Helper()
	for _, n := range nodes {
		s.start(n, states.ClusterNew, nodes...)
	}
	for _, n := range nodes {
		s.until("cluster forms", func() bool {
			a, err := s.peers().Ask(s.context(), s.address(n))
			return err == nil && a.ClusterVersion == s.minor() && s.serves(n)
		})
	}
}

// serves reports whether the server of a node answers clients and reports a leader.
func (s *script) serves(n int) bool {
	st, err := s.etcd.Status(s.context(), s.url(n))
	return err == nil && st.Leader != 0
}

// lists reports whether a quorum read through the server of a node succeeds.
func (s *script) lists(n int) bool {
	_, err := s.etcd.Members(s.context(), s.urls(n))
	return err == nil
}

// id returns the member ID of a node, from any of the other given nodes.
func (s *script) id(n int, via ...int) uint64 {
	s.t.Helper()
	var found uint64
	s.until("member list", func() bool {
		list, err := s.etcd.Members(s.context(), s.urls(via...))
		for _, m := range list.Members {
			if m.Address == s.address(n) {
				found = m.ID
			}
		}
		return err == nil
	})
	return found
}

// leader returns the node that is the leader.
func (s *script) leader(nodes ...int) int {
	s.t.Helper()
	leads := 0
	s.until("leader", func() bool {
		for _, n := range nodes {
			if st, err := s.etcd.Status(s.context(), s.url(n)); err == nil && st.Leader == st.MemberID {
				leads = n
			}
		}
		return leads != 0
	})
	return leads
}

// noticeTime is ample for a server to notice that a peer was killed: it connects again after 100 ms.
const noticeTime = time.Second

// down kills a server, and waits until the others serve without it. Until they have noticed its end,
// they count it as connected, and forward changes to it if it was the leader.
func (s *script) down(n int, rest ...int) {
	s.t.Helper()
	s.kill(n)
	s.pass(noticeTime)
	for _, m := range rest {
		s.until("the others accept writes", func() bool { return s.operator(m).write(1) == nil })
	}
}

// others returns the nodes without n.
func others(n int, nodes ...int) []int {
	return slices.DeleteFunc(slices.Clone(nodes), func(m int) bool { return m == n })
}

// retry repeats a call that etcd refuses because a server has been connected for less than 5 s.
func (s *script) retry(call func() error) error {
	err := call()
	for end := s.now().Add(12 * time.Second); errors.Is(err, effects.ErrUnhealthy) && s.now().Before(end); err = call() {
		s.pass(500 * time.Millisecond)
	}
	return err
}

// change requests a change of the member list until etcd accepts it, and settles it.
func (s *script) change(via int, call func() error) string { return s.settle(via, s.retry(call)) }

// settle waits until the leader has applied a change of the member list, even if it was rejected.
// A follower can answer earlier, and until then raft silently drops the next change (pendingConf).
func (s *script) settle(via int, err error) string {
	st, _ := s.etcd.Status(s.context(), s.url(via))
	own, _ := s.peers().Ask(s.context(), s.address(via))
	for n := range 10 {
		leads := func(m states.Member) bool { return m.ID == st.Leader && m.Address == s.address(n) }
		if n != via && slices.ContainsFunc(own.Members, leads) {
			_ = s.lists(n) // it fails if the change has cost the quorum
		}
	}
	return outcome(err)
}

func (s *script) addOnce(n int, learner bool, via ...int) error {
	_, err := s.etcd.AddMember(s.context(), s.urls(via...), s.peerURL(n), learner)
	return err
}

// add adds a voter, addLearner a learner. Both retry until etcd accepts it.
func (s *script) add(n int, via ...int) {
	s.note("add %d: %s", n, s.change(via[0], func() error { return s.addOnce(n, false, via...) }))
}

func (s *script) addLearner(n int, via ...int) {
	s.note("add learner %d: %s", n, s.change(via[0], func() error { return s.addOnce(n, true, via...) }))
}

// join starts the server of an added member and waits until it serves.
func (s *script) join(n int, list ...int) {
	s.t.Helper()
	s.start(n, states.ClusterExisting, list...)
	s.until(fmt.Sprintf("%d joins", n), func() bool { return s.serves(n) })
}

func (s *script) remove(id uint64, n int, via ...int) {
	s.note("remove %d: %s", n, s.change(via[0], func() error { return s.etcd.RemoveMember(s.context(), s.urls(via...), id) }))
}

func (s *script) promote(id uint64, n int, via ...int) {
	s.note("promote %d: %s", n, outcome(s.etcd.PromoteMember(s.context(), s.urls(via...), id)))
}

// listens waits until the peer port of a node answers.
func (s *script) listens(n int) {
	s.t.Helper()
	s.until("peer port", func() bool { _, err := s.peers().Ask(s.context(), s.address(n)); return err == nil })
}

// settled reports whether a server reports the current minor of the script as cluster version.
func (s *script) settled(n int) bool {
	a, err := s.peers().Ask(s.context(), s.address(n))
	return err == nil && a.ClusterVersion == s.minor()
}
