package etcdconformance

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

var removing = []testCase{
	{
		name: "no member can be added while one of three voters is down, until that is removed", from: v31,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.addLearner(4, 1) // succeeds when all have been connected for 5 s
			s.remove(s.id(4, 1), 4, 1)
			dead := s.id(3, 1)
			s.down(3, 1, 2)
			s.add(4, 1)
			s.addLearner(4, 1)
			s.note("remove 3: %s", s.settle(1, s.etcd.RemoveMember(s.context(), s.urls(1), dead))) // immediately
			s.add(4, 1)
			s.members(1)
		},
		want: `
			add learner 4: ok
			remove 4: ok
			add 4: unhealthy
			add learner 4: unhealthy
			remove 3: ok
			add 4: ok
			members: 1 2 4-nameless`,
	},
	{
		name: "a learner can be added while one of five voters is down", // since 3.5.30, 3.6.11 and 3.7
		run: func(s *script) {
			s.form(1, 2, 3, 4, 5)
			s.down(5, 1, 2, 3, 4)
			s.addLearner(6, 1)
			s.members(1)
		},
		want: `
			add learner 6: ok
			members: 1 2 3 4 5 6-nameless-learner`,
	},
	{
		name: "3.0 adds and removes voters although the cluster loses its quorum by it", from: v30, to: v30,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.down(3, 1, 2)
			s.add(4, 1)
			s.until("no quorum", func() bool { return s.operator(1).write(1) != nil })
			s.start(3, states.ClusterRestart)
			s.until("quorum", func() bool { return s.operator(1).write(1) == nil })
			s.remove(s.id(4, 1), 4, 1)
			s.down(3, 1, 2)
			s.remove(s.id(2, 1), 2, 1)
			s.until("no quorum", func() bool { return s.operator(1).write(1) != nil })
			s.ask(1)
		},
		want: `
			add 4: ok
			remove 4: ok
			remove 2: ok
			ask 1: 1 3`,
	},
	{
		name: "a learner can be removed while a voter is down", from: v34,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.addLearner(4, 1)
			s.down(3, 1, 2)
			s.remove(s.id(2, 1), 2, 1) // a learner does not count
			s.remove(s.id(4, 1), 4, 1)
		},
		want: `
			add learner 4: ok
			remove 2: unhealthy
			remove 4: ok`,
	},
	{
		name: "a healthy voter cannot be removed if the others have no quorum", from: v31,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.down(3, 1, 2)
			s.remove(s.id(2, 1), 2, 1)
			s.remove(s.id(3, 1), 3, 1)
			s.members(1)
			s.remove(s.id(2, 1), 2, 1) // one of two healthy voters can be removed
			s.exit(2)
			s.note("disk %d", s.disk(2).Inspect().State)
			s.until("1 leads", func() bool { return s.lists(1) })
			s.members(1)
			s.note("remove the last: %s", outcome(s.etcd.RemoveMember(s.context(), s.urls(1), s.id(1, 1))))
		},
		want: `
			remove 2: unhealthy
			remove 3: ok
			members: 1 2
			remove 2: ok
			exit 2: removed
			disk 2
			members: 1
			remove the last: unhealthy`,
	},
	{
		name: "a member that was removed while it was down exits as removed when it starts", from: v30,
		run: func(s *script) {
			s.form(1, 2, 3)
			leader := s.leader(1, 2, 3)
			dead := others(leader, 1, 2, 3)[0]
			id := s.id(dead, leader)
			s.down(dead, leader)
			s.note("remove: %s", outcome(s.etcd.RemoveMember(s.context(), s.urls(leader), id)))
			for range 2 {
				s.start(dead, states.ClusterRestart)
				if s.minor() == v30 { // its process stays until the daemon kills it
					s.pass(3 * time.Second)
					_, err := s.peers().Ask(s.context(), s.address(dead))
					s.note("ask: %s, serves: %v", outcome(err), s.serves(dead))
				}
				s.until("it exits", func() bool { return s.process(dead).Inspect().Running == states.No })
				s.note("%s", reasons[s.process(dead).Inspect().Reason])
			}
		},
		want: `
			remove: ok
			3.0-3.0: ask: ok, serves: false
			removed
			3.0-3.0: ask: ok, serves: false
			removed`,
	},
	{
		name: "a leader can be removed",
		run: func(s *script) {
			s.form(1, 2, 3)
			leader := s.leader(1, 2, 3)
			rest := others(leader, 1, 2, 3)
			err := s.retry(func() error { return s.etcd.RemoveMember(s.context(), s.urls(rest...), s.id(leader, rest...)) })
			s.note("remove: %s", outcome(err))
			s.until("it exits", func() bool { return s.process(leader).Inspect().Reason == states.ExitRemoved })
			s.leader(rest...)
			list, err := s.etcd.Members(s.context(), s.urls(rest...))
			s.note("members: %d, %s", len(list.Members), outcome(err))
		},
		want: `
			remove: ok
			members: 2, ok`,
	},
}
