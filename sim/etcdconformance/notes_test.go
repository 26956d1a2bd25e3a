package etcdconformance

import (
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// outcome returns a short name for the result of a call.
func outcome(err error) string {
	for text, sentinel := range map[string]error{
		"refused": effects.ErrRefused, "unhealthy": effects.ErrUnhealthy, "too many learners": effects.ErrTooManyLearners,
		"not found": effects.ErrNotFound, "exists": effects.ErrExists, "not a learner": effects.ErrNotLearner,
		"not in sync": effects.ErrNotInSync, "not the leader": effects.ErrNotLeader, "changed": effects.ErrChanged,
		"no user": effects.ErrUser, "incomparable": effects.ErrIncomparable, "no hash": effects.ErrNoHash,
	} {
		if errors.Is(err, sentinel) {
			return text
		}
	}
	if err != nil {
		return "unknown"
	}
	return "ok"
}

// members adds the member list to the transcript. A member without a name has never started, and one without a client URL has not
// published its attributes.
func (s *script) members(via ...int) {
	list, err := s.etcd.Members(s.context(), s.urls(via...))
	s.note("members: %s", s.describe(list.Members, err))
}

// ask adds the answer of a peer port to the transcript.
func (s *script) ask(n int) {
	a, err := s.peers().Ask(s.context(), s.address(n))
	s.note("ask %d: %s", n, s.describe(a.Members, err))
}

func (s *script) describe(members []states.Member, err error) string {
	if err != nil {
		return outcome(err)
	}
	var parts []string
	for n := range 10 {
		for i := range members {
			m := &members[i]
			if m.Address != s.address(n) {
				continue
			}
			text := fmt.Sprint(n)
			switch {
			case m.Name == "":
				text += "-nameless"
			case m.ClientURL == "":
				text += "-unpublished"
			}
			if m.Learner {
				text += "-learner"
			}
			parts = append(parts, text)
		}
	}
	return strings.Join(parts, " ")
}

// exit waits for the end of a process and adds its reason to the transcript.
func (s *script) exit(n int) {
	s.t.Helper()
	s.until(fmt.Sprintf("%d exits", n), func() bool { return s.process(n).Inspect().Running == states.No })
	s.note("exit %d: %s", n, reasons[s.process(n).Inspect().Reason])
}

var reasons = map[states.ExitReason]string{
	states.ExitNone: "none", states.ExitCrash: "crash", states.ExitStopped: "stopped", states.ExitRemoved: "removed",
	states.ExitCorrupt: "corrupt", states.ExitStale: "stale", states.ExitUnstarted: "unstarted", states.ExitRefused: "refused", states.ExitNewer: "newer",
	states.ExitBootstrapped: "bootstrapped",
}

func (s *script) stop(n int) {
	s.t.Helper()
	if err := s.process(n).Stop(); err != nil {
		s.t.Fatal(err)
	}
	s.exit(n)
}

// version adds the cluster version from the peer port of a server to the transcript.
func (s *script) version(n int) {
	a, err := s.peers().Ask(s.context(), s.address(n))
	if err != nil {
		s.note("version %d: %s", n, outcome(err))
		return
	}
	s.note("version %d: %s", n, a.ClusterVersion)
}

// database adds to the transcript whether the reported sizes of a database are consistent. The default quota is 2 GiB
// (server/storage/quota.go), and the daemon sets a larger one.
func (s *script) database(n int) {
	st, err := s.etcd.Status(s.context(), s.url(n))
	d := &st.Database
	use, quota := "unknown", "unknown"
	switch {
	case d.InUse > d.Size:
		use = "more than its size"
	case d.InUse > 0:
		use = "no more than its size"
	}
	if d.Quota >= 2<<30 {
		quota = "known"
	} else if d.Quota != 0 {
		quota = "too small"
	}
	s.note("database %d: %s, in use %s, quota %s", n, outcome(err), use, quota)
}

func (s *script) status(n int) {
	st, err := s.etcd.Status(s.context(), s.url(n))
	role, leader := "voter", "knows the leader"
	if st.Learner {
		role = "learner"
	}
	if st.Leader == 0 {
		leader = "no leader"
	}
	if err != nil {
		s.note("status %d: %s", n, outcome(err))
		return
	}
	s.note("status %d: %s, %s", n, role, leader)
}
