package etcdconformance

import (
	"errors"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var losing = []testCase{
	{
		name: "a server without quorum still reports its status and its members",
		run: func(s *script) {
			s.form(1, 2, 3)
			s.kill(2)
			s.kill(3)
			s.until("no leader", func() bool { return !s.serves(1) })
			s.status(1)
			s.members(1, 2, 3)
			s.ask(1)
			s.note("add: %s", outcome(s.addOnce(4, true, 1)))
			s.note("hold: %s", outcome(s.hold(s.etcd, "a", 1)))
			s.start(2, states.ClusterRestart)
			s.until("leader", func() bool { return s.serves(1) && s.serves(2) })
			s.members(1)
		},
		want: `
			status 1: voter, no leader
			members: refused
			ask 1: 1 2 3
			add: unhealthy
			hold: unknown
			members: 1 2 3`,
	},
	{
		name: "servers exit as removed if anything answers 403 at the address of a peer that is down", from: v30,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.kill(3)
			s.forbid(3, true)
			for _, n := range []int{1, 2} {
				s.until("it exits", func() bool { return s.process(n).Inspect().Running == states.No })
				s.note("%d removed: %v", n, s.process(n).Inspect().Reason == states.ExitRemoved)
			}
			s.forbid(3, false)
			for _, n := range []int{1, 2, 3} {
				s.start(n, states.ClusterRestart)
			}
			s.until("all serve", func() bool { return s.lists(1) && s.lists(2) && s.lists(3) })
			s.members(1)
		},
		want: `
			1 removed: true
			2 removed: true
			members: 1 2 3`,
	},
	{
		name: "a server that restarts without quorum only answers on its peer port",
		run: func(s *script) {
			s.form(1, 2, 3)
			s.result("write", s.operator(1).write(3)) // the log records that an entry is committed only together with a later one
			s.pass(2 * time.Second)                   // a killed process may not have written newer data to its database
			for _, n := range []int{1, 2, 3} {
				s.kill(n)
			}
			s.start(1, states.ClusterRestart)
			s.listens(1)
			s.pass(3 * time.Second) // it reports its database's version first, then replays the versions in its log, from 3.0 on
			s.until("it has applied its log", func() bool { return s.settled(1) })
			s.until("the client has connected again", func() bool { // gRPC pauses after a refusal
				_, err := s.etcd.Status(s.context(), s.url(1))
				return !errors.Is(err, effects.ErrRefused)
			})
			s.ask(1)
			s.version(1)
			s.status(1)
			s.members(1)
			data, err := s.peers().Data(s.context(), s.address(1), 0)
			s.note("data: %s, with a revision: %t", outcome(err), data.Revision > 0)
		},
		want: `
			write: ok
			ask 1: 1 2 3
			version 1: 3.7
			status 1: unknown
			members: unknown
			data: ok, with a revision: true`,
	},
	{
		name: "before 3.5 a member list needs a quorum too", from: v30, to: v34,
		run: func(s *script) {
			s.form(1, 2)
			s.members(1)
			s.kill(2)
			s.until("no leader", func() bool { return !s.serves(1) })
			s.members(1)
		},
		want: `
			members: 1 2
			members: unknown`,
	},
	{
		name: "a hung leader is replaced, and is a follower when it continues",
		run: func(s *script) {
			s.form(1, 2, 3)
			hung := s.leader(1, 2, 3)
			rest := others(hung, 1, 2, 3)
			s.hang(hung, true)
			s.until("another leads", func() bool {
				st, err := s.etcd.Status(s.context(), s.url(rest[0]))
				return err == nil && st.Leader != 0 && st.Leader != s.id(hung, rest...)
			})
			_, err := s.etcd.Status(s.context(), s.url(hung))
			s.note("status: %s", outcome(err))
			_, err = s.peers().Ask(s.context(), s.address(hung))
			s.note("ask: %s", outcome(err))
			s.members(hung, rest[0])
			s.hang(hung, false)
			s.until("it follows", func() bool {
				st, err := s.etcd.Status(s.context(), s.url(hung))
				return err == nil && st.Leader != 0 && st.Leader != st.MemberID
			})
			s.until("it serves", func() bool { return s.lists(hung) })
			s.members(hung)
		},
		want: `
			status: unknown
			ask: unknown
			members: 1 2 3
			members: 1 2 3`,
	},
	{
		name: "a server with a stalled disk still reports its old status, but does nothing",
		run: func(s *script) {
			s.form(1, 2, 3)
			leader := s.leader(1, 2, 3)
			rest := others(leader, 1, 2, 3)
			s.stall(rest[0], true)
			lock := byte('a')
			write := func() error { // the stall has no effect until something is written
				lock++
				_, err := s.etcd.HoldLock(s.context(), s.urls(leader), string(lock), "owner", time.Minute)
				return err
			}
			s.until("its quorum reads fail", func() bool {
				if err := write(); err != nil {
					s.note("write to the others: %s", outcome(err))
				}
				return !s.lists(rest[0])
			})
			s.pass(3 * time.Second)
			s.note("the follower reports a leader: %v", s.serves(rest[0]))
			s.addLearner(4, leader) // possible, because the stalled server is still connected
			s.stall(rest[0], false)
			s.until("it serves", func() bool { return s.lists(rest[0]) })

			s.stall(leader, true)
			s.until("its writes fail", func() bool { return write() != nil })
			id := s.id(leader, rest...)
			s.until("another leads", func() bool {
				st, err := s.etcd.Status(s.context(), s.url(rest[0]))
				return err == nil && st.Leader != 0 && st.Leader != id
			})
			s.pass(3 * time.Second)
			st, err := s.etcd.Status(s.context(), s.url(leader))
			s.note("the old leader reports itself as leader: %v, %s", st.Leader == st.MemberID, outcome(err))
			s.note("quorum read: %v, through the others: %v", s.lists(leader), s.lists(rest[0]))
			s.stall(leader, false)
			s.until("it follows", func() bool {
				st, err := s.etcd.Status(s.context(), s.url(leader))
				return err == nil && st.Leader != 0 && st.Leader != st.MemberID && s.lists(leader)
			})
		},
		want: `
			the follower reports a leader: true
			add learner 4: ok
			the old leader reports itself as leader: true, ok
			quorum read: false, through the others: true`,
	},
	{
		name: "only the leader can move its leadership, and only to a member", from: v33,
		run: func(s *script) {
			s.form(1, 2, 3)
			leader := s.leader(1, 2, 3)
			rest := others(leader, 1, 2, 3)
			move := func(from int, to uint64) string {
				return outcome(s.etcd.MoveLeader(s.context(), s.url(from), to))
			}
			s.note("from a follower: %s", move(rest[0], s.id(rest[1], leader)))
			s.note("to an unknown member: %s", move(leader, 12345))
			s.note("to a follower: %s", move(leader, s.id(rest[0], leader)))
			s.note("it leads: %v", s.leader(1, 2, 3) == rest[0])
			s.note("again: %s", move(leader, s.id(rest[0], leader)))
			if err := s.process(rest[0]).Stop(); err != nil {
				s.t.Fatal(err)
			}
			s.until("it stops", func() bool { return s.process(rest[0]).Inspect().Reason == states.ExitStopped })
			s.note("serves: %v", s.serves(leader)) // etcd moves its leadership before it stops
		},
		want: `
			from a follower: not the leader
			to an unknown member: unknown
			to a follower: ok
			it leads: true
			again: not the leader
			serves: true`,
	},
	{
		name: "before 3.3 the leader cannot move its leadership", from: v30, to: v32,
		run: func(s *script) {
			s.form(1, 2, 3)
			leader := s.leader(1, 2, 3)
			s.note("move: %s", outcome(s.etcd.MoveLeader(s.context(), s.url(leader), s.id(others(leader, 1, 2, 3)[0], leader))))
			s.note("it leads: %v", s.leader(1, 2, 3) == leader)
		},
		want: `
			move: unknown
			it leads: true`,
	},
	{
		name: "a member that has lost its data cannot rejoin with its ID while the leader knows its progress",
		run: func(s *script) {
			s.form(1, 2, 3)
			lost := others(s.leader(1, 2, 3), 1, 2, 3)[0]
			s.lose(lost)
			s.start(lost, states.ClusterExisting, 1, 2, 3)
			s.until("it exits", func() bool { return s.process(lost).Inspect().Running == states.No })
			s.note("%s", reasons[s.process(lost).Inspect().Reason]) // tocommit(N) is out of range [lastIndex(0)]
		},
		want: `corrupt`,
	},
	{
		name: "a change requested without quorum is applied when the quorum is back", from: v30,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.until("all members are listed", func() bool { return s.lists(1) && s.lists(2) && s.lists(3) })
			leader := s.leader(1, 2, 3)
			rest := others(leader, 1, 2, 3)
			gone := s.id(rest[1], leader)
			s.down(rest[1], leader, rest[0])
			s.kill(rest[0])
			s.note("remove: %s", outcome(s.etcd.RemoveMember(s.context(), s.urls(leader), gone))) // immediately, while it is still the leader
			a, err := s.peers().Ask(s.context(), s.address(leader))
			s.note("members: %d, %s", len(a.Members), outcome(err))
			s.start(rest[0], states.ClusterRestart)
			s.until("quorum", func() bool { return s.lists(leader) && s.lists(rest[0]) })
			list, err := s.etcd.Members(s.context(), s.urls(rest[0]))
			s.note("members: %d, %s", len(list.Members), outcome(err))
			s.start(rest[1], states.ClusterRestart)
			s.until("it exits", func() bool { return s.process(rest[1]).Inspect().Running == states.No })
			s.note("%s", reasons[s.process(rest[1]).Inspect().Reason])
		},
		want: `
			remove: unknown
			members: 3, ok
			members: 2, ok
			removed`,
	},
}
