package etcdconformance

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

var operating = []testCase{
	{
		name: "under NOSPACE locks can be extended, read and released, but not acquired", from: v30,
		run: func(s *script) {
			s.form(1, 2, 3)
			a, b := s.etcd, s.environment.etcd()
			s.locks(a, "a", 1)
			id := s.id(2, 1)
			s.result("raise", s.operator(1).raise("NOSPACE", id))
			s.errors(3)
			s.locks(a, "a", 1)
			s.locks(b, "b", 1)
			s.result("write", s.operator(1).write(1))
			s.addLearner(4, 1)
			s.remove(s.id(4, 1), 4, 1)
			s.note("release a: %s", outcome(a.ReleaseLock(s.context(), s.urls(1), "lock", "a")))
			s.locks(b, "b", 1)
			s.stop(3)
			s.start(3, states.ClusterRestart)
			s.until("3 serves", func() bool { return s.serves(3) })
			s.errors(3)
			s.result("disarm", s.operator(1).disarm("NOSPACE", id))
			s.errors(3)
			s.locks(b, "b", 1)
		},
		want: `
			hold a: ok, owner a
			raise: ok
			errors 3: ok NOSPACE
			hold a: ok, owner a
			hold b: ok, owner a
			write: refused
			add learner 4: ok
			remove 4: ok
			release a: ok
			hold b: unknown, owner
			exit 3: stopped
			errors 3: ok NOSPACE
			disarm: ok
			errors 3: ok
			hold b: ok, owner b`,
	},
	{
		name: "the daemon clears one kind of alarm, and no other", from: v30,
		run: func(s *script) {
			s.form(1)
			id := s.id(1, 1)
			s.result("raise", s.operator(1).raise("NOSPACE", id))
			s.note("defragment: %s", outcome(s.etcd.Defragment(s.context(), s.url(1))))
			s.errors(1)
			for range 2 {
				s.note("disarm: %s", outcome(s.etcd.Disarm(s.context(), s.urls(1), "NOSPACE")))
			}
			s.errors(1)
			s.result("write", s.operator(1).write(1))
			s.result("raise", s.operator(1).raise("CORRUPT", id))
			for _, alarm := range []string{"NOSPACE", "CORRUPT"} {
				s.note("disarm %s: %s", alarm, outcome(s.etcd.Disarm(s.context(), s.urls(1), alarm)))
				s.errors(1)
			}
			s.result("write", s.operator(1).write(1))
		},
		want: `
			raise: ok
			defragment: ok
			errors 1: ok NOSPACE
			disarm: ok
			disarm: ok
			errors 1: ok
			write: ok
			raise: ok
			disarm NOSPACE: ok
			errors 1: ok CORRUPT
			disarm CORRUPT: ok
			errors 1: ok
			write: ok`,
	},
	{
		name: "a full member raises NOSPACE again while it applies writes, and not while it is frozen", from: v34, small: true,
		run: func(s *script) {
			s.form(1, 2, 3)
			leader := s.leader(1, 2, 3)
			rest := others(leader, 1, 2, 3)
			full, id := rest[1], s.id(leader, leader)
			alarmed := func() bool {
				st, err := s.etcd.Status(s.context(), s.url(leader))
				return err == nil && len(st.Errors) > 0
			}
			s.result("fill", s.operator(full).fill(id))
			for _, n := range []int{leader, rest[0]} {
				s.until("it has room", func() bool {
					err := s.etcd.Defragment(s.context(), s.url(n))
					st, _ := s.etcd.Status(s.context(), s.url(n))
					return err == nil && st.Database.Size < 1<<20
				})
			}
			s.note("disarm: %s", outcome(s.etcd.Disarm(s.context(), s.urls(leader), "NOSPACE")))
			_ = s.operator(leader).write(1) // real etcd accepts this one
			s.until("it raises the alarm", alarmed)

			s.hang(full, true)
			s.pass(noticeTime)
			s.note("disarm: %s", outcome(s.etcd.Disarm(s.context(), s.urls(leader), "NOSPACE")))
			s.result("write", s.operator(leader).write(1))
			s.pass(noticeTime)
			s.note("alarm: %t", alarmed())

			s.hang(full, false)
			s.until("it raises the alarm without a new write", alarmed)
			s.note("defragment: %s", outcome(s.etcd.Defragment(s.context(), s.url(full))))
			s.pass(noticeTime) // it raises the alarm for each write that it has missed
			s.note("disarm: %s", outcome(s.etcd.Disarm(s.context(), s.urls(leader), "NOSPACE")))
			s.result("write", s.operator(leader).write(1))
			s.pass(noticeTime)
			s.note("alarm: %t", alarmed())
		},
		want: `
			fill: ok
			disarm: ok
			disarm: ok
			write: ok
			alarm: false
			defragment: ok
			disarm: ok
			write: ok
			alarm: false`,
	},
	{
		name: "a server reports the size of its database", from: v30,
		run: func(s *script) {
			s.form(1)
			young, _ := s.etcd.Status(s.context(), s.url(1))
			s.note("small at first: %t", young.Database.Size > 0 && young.Database.Size < 1<<20)
			s.until("it grows", func() bool {
				written := s.operator(1).write(100)
				now, err := s.etcd.Status(s.context(), s.url(1))
				grows := now.Database.InUse > young.Database.InUse || s.minor().Less(v34)
				return written == nil && err == nil && now.Database.Size > young.Database.Size && grows
			})
			s.database(1)
		},
		want: `
			small at first: true
			3.0-3.3: database 1: ok, in use unknown, quota unknown
			3.4-3.5: database 1: ok, in use no more than its size, quota unknown
			3.6-3.7: database 1: ok, in use no more than its size, quota known`,
	},
	{
		name: "members have the same hash at a revision that both have and have not compacted", from: v34,
		run: func(s *script) {
			s.form(1, 2)
			s.result("write", s.operator(1).write(3))
			last := func(n int) int64 {
				data, _ := s.peers().Data(s.context(), s.address(n), 0)
				return data.Revision
			}
			s.until("both have it", func() bool { return last(1) > 1 && last(1) == last(2) })
			compared, err := effects.CompareData(s.context(), []string{s.address(1), s.address(2)}, s.peers().Data)
			s.note("compare: %s, at the last revision: %t", outcome(err), compared == last(1))
			data := func(revision int64) string {
				_, err := s.peers().Data(s.context(), s.address(1), revision)
				return outcome(err)
			}
			s.note("of the future: %s", data(last(1)+1))
			s.note("compact: %s", outcome(s.etcd.Compact(s.context(), s.urls(1), 3)))
			s.note("of the past: %s", data(2))
		},
		want: `
			write: ok
			compare: ok, at the last revision: true
			of the future: unknown
			compact: ok
			of the past: incomparable`,
	},
	{
		name: "before 3.4 the peer port returns no hash", from: v30, to: v33,
		run: func(s *script) {
			s.form(1)
			_, err := s.peers().Data(s.context(), s.address(1), 0)
			s.note("data: %s", outcome(err))
		},
		want: `data: no hash`,
	},
	{
		name: "under CORRUPT keys and leases cannot change", from: v30,
		run: func(s *script) {
			s.form(1)
			a, b := s.etcd, s.environment.etcd()
			s.locks(a, "a", 1)
			id := s.id(1, 1)
			s.result("raise", s.operator(1).raise("CORRUPT", id))
			s.errors(1)
			s.locks(a, "a", 1)
			s.locks(b, "b", 1)
			s.result("write", s.operator(1).write(1))
			s.note("release a: %s", outcome(a.ReleaseLock(s.context(), s.urls(1), "lock", "a")))
			s.members(1)
			s.result("disarm", s.operator(1).disarm("CORRUPT", id))
			s.note("release a: %s", outcome(a.ReleaseLock(s.context(), s.urls(1), "lock", "a")))
			s.result("raise", s.operator(1).raise("CORRUPT", id))
			s.addLearner(2, 1)
		},
		want: `
			hold a: ok, owner a
			raise: ok
			errors 1: ok CORRUPT
			hold a: ok, owner a
			hold b: ok, owner a
			3.0-3.2: write: ok
			3.3-3.7: write: refused
			3.0-3.2: release a: ok
			3.3-3.7: release a: unknown
			members: 1
			disarm: ok
			release a: ok
			raise: ok
			add learner 2: ok`,
	},
	{
		name: "with authentication only the peer port answers without a user", from: v30,
		run: func(s *script) {
			s.form(1)
			s.result("enable authentication", s.operator(1).setAuth(true))
			s.status(1)
			s.members(1)
			s.locks(s.etcd, "a", 1)
			s.note("remove: %s", outcome(s.etcd.RemoveMember(s.context(), s.urls(1), 12345)))
			if !s.minor().Less(v31) { // 3.0 would add it, and lose its quorum
				s.note("add: %s", outcome(s.addOnce(2, true, 1)))
			}
			s.ask(1)
			s.result("disable authentication", s.operator(1).setAuth(false))
			s.members(1)
		},
		want: `
			enable authentication: ok
			3.0-3.4: status 1: voter, knows the leader
			3.5-3.7: status 1: no user
			3.0-3.4: members: 1
			3.5-3.7: members: no user
			hold a: no user, owner
			3.0-3.0: remove: not found
			3.1-3.7: remove: no user
			3.1-3.7: add: no user
			ask 1: 1
			disable authentication: ok
			members: 1`,
	},
	{
		name: "each new leader extends leases by their full TTL",
		run: func(s *script) {
			s.form(1, 2, 3)
			other := s.environment.etcd()
			hold := func(client effects.Etcd, owner string) string {
				l, _ := client.HoldLock(s.context(), s.urls(1, 2, 3), "lock", owner, 8*time.Second)
				return l.Owner
			}
			s.note("%s", hold(s.etcd, "a"))
			for range 6 {
				s.pass(2 * time.Second)
				leader := s.leader(1, 2, 3)
				to := others(leader, 1, 2, 3)[0]
				s.note("move: %s", outcome(s.etcd.MoveLeader(s.context(), s.url(leader), s.id(to, leader))))
			}
			s.until("quorum read", func() bool { return s.lists(1) })
			s.note("owner after 12 s with a TTL of 8 s: %s", hold(other, "b"))
			s.until("expired", func() bool { return hold(other, "b") == "b" })
		},
		want: `
			a
			move: ok
			move: ok
			move: ok
			move: ok
			move: ok
			move: ok
			owner after 12 s with a TTL of 8 s: a`,
	},
}

// locks requests the lock for a minute, and adds its owner to the transcript.
func (s *script) locks(client effects.Etcd, owner string, via ...int) {
	l, err := client.HoldLock(s.context(), s.urls(via...), "lock", owner, time.Minute)
	text := "hold " + owner + ": " + outcome(err) + ", owner"
	if l.Owner != "" {
		text += " " + l.Owner
	}
	s.note("%s", text)
}
