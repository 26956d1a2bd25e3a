package etcdconformance

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var joining = []testCase{
	{
		name: "a learner joins and is promoted", from: v34,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.addLearner(4, 1)
			s.addLearner(5, 1) // etcd permits one learner
			id := s.id(4, 1)
			s.promote(id, 4, 1) // not started
			s.members(1)
			s.join(4, 1, 2, 3, 4)
			s.status(4)
			s.members(1)
			s.members(4) // a learner does not answer
			s.note("add through the learner: %s", outcome(s.addOnce(5, false, 4)))
			s.note("hold through the learner: %s", outcome(s.hold(s.etcd, "a", 4)))
			s.note("hold through the learner or 1: %s", outcome(s.hold(s.etcd, "a", 4, 1)))
			s.until("in sync", func() bool { return s.settle(1, s.etcd.PromoteMember(s.context(), s.urls(4, 1), id)) == "ok" })
			s.until("1 has applied the promotion", func() bool { return s.lists(1) }) // else it forwards the next one
			s.promote(id, 4, 1)
			s.until("4 has applied its promotion", func() bool { return s.lists(4) })
			s.members(4)
			s.status(4)
		},
		want: `
			add learner 4: ok
			add learner 5: too many learners
			promote 4: not in sync
			members: 1 2 3 4-nameless-learner
			status 4: learner, knows the leader
			members: 1 2 3 4-learner
			members: unknown
			add through the learner: unknown
			hold through the learner: unknown
			hold through the learner or 1: ok
			promote 4: not a learner
			members: 1 2 3 4
			status 4: voter, knows the leader`,
	},
	{
		name: "a learner without data lists itself as a voter", from: v34,
		run: func(s *script) {
			s.form(1, 2)
			s.addLearner(3, 1)
			s.until("1 has applied the addition", func() bool { return s.lists(1) })
			s.kill(2)
			s.pass(2 * noticeTime) // no leader is left to send the data
			s.start(3, states.ClusterExisting, 1, 2, 3)
			s.listens(3)
			s.ask(1)
			s.ask(3)
		},
		want: `
			add learner 3: ok
			ask 1: 1 2 3-nameless-learner
			ask 3: 1-unpublished 2-unpublished 3-unpublished`,
	},
	{
		name: "before 3.4 a learner is added as a voter", from: v30, to: v33,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.addLearner(4, 1)
			s.promote(s.id(4, 1), 4, 1)
			s.members(1)
			s.join(4, 1, 2, 3, 4) // until it knows a leader; without pre-vote, an election can follow
			st, err := s.etcd.Status(s.context(), s.url(4))
			s.note("status 4: %s, learner: %t", outcome(err), st.Learner)
			s.members(4)
		},
		want: `
			add learner 4: ok
			promote 4: unknown
			members: 1 2 3 4-nameless
			status 4: ok, learner: false
			members: 1 2 3 4`,
	},
	{
		name: "a join must name all members, each once",
		run: func(s *script) {
			s.form(1, 2, 3)
			s.addLearner(4, 1)
			for _, list := range [][]int{{1, 2, 4}, {1, 2, 4, 5}, {1, 2, 3, 4, 5}, {4, 8, 9}} {
				s.start(4, states.ClusterExisting, list...)
				s.exit(4)
				s.note("disk %d", s.disk(4).Inspect().State)
			}
			s.start(5, states.ClusterExisting, 1, 2, 3, 5) // never added
			s.exit(5)
			s.join(4, 4, 3, 2, 1)
			s.members(1)
		},
		want: `
			add learner 4: ok
			exit 4: stale
			disk 1
			exit 4: stale
			disk 1
			exit 4: stale
			disk 1
			exit 4: stale
			disk 1
			exit 5: stale
			members: 1 2 3 4-learner`,
	},
	{
		name: "an existing member cannot be added, and a missing one cannot be changed",
		run: func(s *script) {
			s.form(1)
			s.add(1, 1)
			s.addLearner(1, 1)
			s.remove(12345, 9, 1)
			s.promote(12345, 9, 1)
			s.promote(s.id(1, 1), 1, 1)
			s.members(1)
		},
		want: `
			add 1: exists
			add learner 1: exists
			remove 9: not found
			promote 9: not found
			promote 1: not a learner
			members: 1`,
	},
	{
		name: "after a second voter is added there is no quorum until it starts",
		run: func(s *script) {
			s.form(1)
			s.add(2, 1)
			s.until("no leader", func() bool { return !s.serves(1) })
			s.members(1)
			s.note("add 3: %s", outcome(s.addOnce(3, false, 1)))
			s.ask(1)
			s.join(2, 1, 2)
			s.members(2)
		},
		want: `
			add 2: ok
			members: unknown
			add 3: unhealthy
			ask 1: 1 2-nameless
			members: 1 2`,
	},
	{
		name: "voters that have not started count for the quorum", from: v30,
		run: func(s *script) {
			s.form(1, 2, 3)
			s.add(4, 1)
			s.add(5, 1) // 3 of 5 are running, a bare quorum, and etcd permits it except from 3.1 to 3.4
			s.add(6, 1)
			s.members(1)
			if s.minor().Less(v31) || !s.minor().Less(v35) {
				s.remove(s.id(5, 1), 5, 1)
			}
			s.remove(s.id(4, 1), 4, 1)
			s.pass(1100 * time.Millisecond) // an ID is computed from the address and the time in seconds
			s.add(4, 1)
			s.members(1)
		},
		want: `
			add 4: ok
			3.0-3.0: add 5: ok
			3.1-3.4: add 5: unhealthy
			3.5-3.7: add 5: ok
			add 6: unhealthy
			3.0-3.0: members: 1 2 3 4-nameless 5-nameless
			3.1-3.4: members: 1 2 3 4-nameless
			3.5-3.7: members: 1 2 3 4-nameless 5-nameless
			3.0-3.0: remove 5: ok
			3.5-3.7: remove 5: ok
			remove 4: ok
			add 4: ok
			members: 1 2 3 4-nameless`,
	},
	{
		name: "no member can be added while a server has been connected for less than 5 s", from: v31,
		run: func(s *script) {
			s.form(1, 2, 3)
			// A server serves only after 7 s if its first proposal is dropped, and is connected meanwhile.
			s.until("3 serves soon after its start", func() bool {
				s.down(3, 1, 2)
				began := s.now()
				s.start(3, states.ClusterRestart)
				s.until("3 serves", func() bool { return s.serves(3) })
				return s.now().Sub(began) < 3*time.Second
			})
			s.note("at once, through it: %s", outcome(s.addOnce(4, true, 3)))
			s.note("at once, through another: %s", outcome(s.addOnce(4, true, 1)))
			s.note("after a while: %s", outcome(s.retry(func() error { return s.addOnce(4, true, 3) })))
		},
		want: `
			at once, through it: unhealthy
			at once, through another: unhealthy
			after a while: ok`,
	},
	{
		name: "the same peer URL gets another ID in another second",
		run: func(s *script) {
			s.form(1)
			s.addLearner(2, 1)
			first := s.id(2, 1)
			s.remove(first, 2, 1)
			s.pass(1100 * time.Millisecond)
			s.addLearner(2, 1)
			s.note("same ID: %v", first == s.id(2, 1))
			s.note("remove the first again: %s", outcome(s.etcd.RemoveMember(s.context(), s.urls(1), first)))
		},
		want: `
			add learner 2: ok
			remove 2: ok
			add learner 2: ok
			same ID: false
			remove the first again: not found`,
	},
}

// hold requests a lock for a minute.
func (s *script) hold(client effects.Etcd, owner string, via ...int) error {
	_, err := client.HoldLock(s.context(), s.urls(via...), "lock", owner, time.Minute)
	return err
}
