package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Survey is the state of the cluster as seen from one instance. It combines what the local daemon knows, the status of the other daemons, and the
// answers of the members whose health no daemon knows.
type Survey struct {
	Healthy  bool     `json:"healthy"`
	Verdict  Verdict  `json:"verdict"`
	Problems []string `json:"problems"` // why it is not healthy
	// Notices are worth knowing, but say nothing against the cluster's health.
	Notices []string `json:"notices,omitempty"`
	Here    Status   `json:"here"`
	Members []Member `json:"members"`
	Others  []Agent  `json:"others"`
	Remote  bool     `json:"remote,omitempty"` // it is from CloudWatch, and as old as Here.At

	found       []problem // the same as Problems
	silent      []string  // running instances that send no status
	lastArchive *Archive  // the furthest that any daemon has shown, also one that is gone; nil if unknown
}

// Agent is the daemon of another instance.
type Agent struct {
	Instance string  `json:"instance"`
	Address  string  `json:"address"`
	Error    string  `json:"error,omitempty"` // why it does not answer
	Status   *Status `json:"status,omitempty"`
}

// Surveyor collects surveys.
type Surveyor struct {
	Client *http.Client
	// Etcd checks the members whose health no daemon reports. If it is nil, their health stays unknown.
	Etcd effects.HealthAPI
	// Limit is the timeout for the other daemons, and for the members.
	Limit time.Duration
}

// Survey reads the status of the daemon at an address, and of all other daemons that it knows, on the same port. An error means that the daemon at
// the address does not answer.
func (s *Surveyor) Survey(ctx context.Context, address string) (*Survey, error) {
	local, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	here, err := Ask(local, s.Client, address)
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	return s.around(ctx, here, port), nil
}

// surveyOf returns what one daemon knows.
func surveyOf(here Status) *Survey {
	v := &Survey{Here: here, Others: []Agent{}, Problems: []string{}}
	v.merge()
	v.judge()
	return v
}

// around completes the status of the local daemon with the answers of the others. A nil Surveyor sends no requests.
func (s *Surveyor) around(ctx context.Context, here Status, port string) *Survey {
	if s == nil {
		return surveyOf(here)
	}
	v := &Survey{Here: here, Problems: []string{}}
	bounded, cancel := context.WithTimeout(ctx, s.Limit)
	defer cancel()
	v.Others = s.askOthers(bounded, &here, port)
	v.merge()
	s.askServers(ctx, v.Members)
	v.judge()
	return v
}

// askOthers reads the status of the daemons of the other members, and of the instances that are not members yet.
func (s *Surveyor) askOthers(ctx context.Context, here *Status, port string) []Agent {
	others := []Agent{}
	add := func(instance, address string) {
		known := func(a Agent) bool { return a.Address == address }
		if address != "" && address != here.Address && instance != here.Instance && !slices.ContainsFunc(others, known) {
			others = append(others, Agent{Instance: instance, Address: address})
		}
	}
	for i := range here.Members.List {
		if m := &here.Members.List[i]; !m.External {
			add(m.Instance, m.Address)
		}
	}
	for _, in := range here.Group.Instances {
		if in.InGroup && in.State.Is == states.InstanceRunning {
			add(in.ID, in.Address)
		}
	}
	var all sync.WaitGroup
	for i := range others {
		all.Go(func() {
			status, err := Ask(ctx, s.Client, net.JoinHostPort(others[i].Address, port))
			if err != nil {
				others[i].Error = err.Error()
				return
			}
			others[i].Status = &status
		})
	}
	all.Wait()
	return others
}

// Statuses returns the status of each daemon that answers, the local one first.
func (v *Survey) Statuses() []*Status {
	statuses := []*Status{&v.Here}
	for i := range v.Others {
		if v.Others[i].Status != nil {
			statuses = append(statuses, v.Others[i].Status)
		}
	}
	return statuses
}

// merge takes the member list from the daemon of the leader, because it has checked all members. An instance that is not a member yet takes it
// from any cluster of its group. Missing values come from the daemon of the member itself.
func (v *Survey) merge() {
	statuses := v.Statuses()
	best := &v.Here
	for _, s := range statuses {
		if s.Member.Role == Leader && s.Members.Known.Is == states.Yes && (s.Members.ID == v.Here.Members.ID || v.Here.Members.ID == "") {
			best = s
		}
	}
	for _, m := range best.Members.List {
		m.Here = m.Instance == v.Here.Instance
		for _, s := range statuses {
			m.learn(s)
		}
		v.Members = append(v.Members, m)
	}
	slices.SortFunc(v.Members, func(a, b Member) int { return cmp.Or(cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.ID, b.ID)) })
}

// learn fills in missing values from the status of the member's own daemon. A member that is not
// ready can still be healthy: it has an alarm, or its daemon is stalled.
func (m *Member) learn(s *Status) {
	if s.Instance != m.Instance || s.Member.ID != m.ID {
		return
	}
	if s.Ready {
		m.Health.Is = cmp.Or(m.Health.Is, states.Yes)
	}
	m.Version, m.Zone = cmp.Or(m.Version, s.Etcd.Running), cmp.Or(m.Zone, s.Zone)
	m.Applied, m.Alarm = cmp.Or(m.Applied, s.Member.Applied), cmp.Or(m.Alarm, s.Member.Alarm)
	if i := slices.IndexFunc(s.Members.List, func(own Member) bool { return own.ID == m.ID }); i >= 0 {
		m.Speed = cmp.Or(m.Speed, s.Members.List[i].Speed)
	}
}

// askServers checks the members, if no daemon knows the health of all of them. One check of all at the same time also shows which member lags.
func (s *Surveyor) askServers(ctx context.Context, members []Member) {
	if s.Etcd == nil || !slices.ContainsFunc(members, func(m Member) bool { return m.Health.Is == states.Unknown && m.ClientURL != "" }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.Limit)
	defer cancel()
	applied := make([]uint64, len(members))
	var all sync.WaitGroup
	for i := range members {
		if m := &members[i]; m.ClientURL != "" && !m.Ended {
			all.Go(func() { applied[i] = m.check(ctx, s.Etcd) })
		}
	}
	all.Wait()
	most := slices.Max(applied)
	for i, at := range applied {
		if at != 0 {
			lag := most - at
			members[i].Lag = &lag
		}
	}
}

// check returns the raft index that the member has applied, or 0 if it does not answer.
func (m *Member) check(ctx context.Context, etcd effects.HealthAPI) (applied uint64) {
	id, _ := strconv.ParseUint(m.ID, 16, 64) // written by hex
	h := effects.CheckHealth(ctx, etcd, context.WithTimeout, m.ClientURL, id)
	if !errors.Is(h.Err, effects.ErrUser) && !errors.Is(h.Err, effects.ErrTLS) { // a server that refuses this client may serve others
		m.Health.Is = cmp.Or(m.Health.Is, states.Is(h.Err == nil))
	}
	m.read = h.Err == nil && !h.Learner
	if h.MemberID != 0 {
		m.Version, m.Applied, m.Alarm = h.Version.String(), h.Applied, cmp.Or(effects.Alarm(h.Errors), m.Alarm)
	}
	return h.Applied
}

// judge lists the problems, and draws the conclusion.
func (v *Survey) judge() {
	here := &v.Here
	for _, lost := range []bool{true, false} { // a lost quorum first: its text names the instance that must not be terminated
		for _, report := range here.Reports {
			if lost == (report.Code == states.QuorumLost) {
				v.add(problem{Instance: here.Instance, Report: report})
			}
		}
	}
	if !here.Ready && here.NotReady != alarmed(here.Member.Alarm) { // judgeAlarms names the alarm once for all members
		v.notReady(here)
	}
	for _, s := range v.Statuses() {
		if s != here {
			v.judgeOther(s)
		}
		judgeCertificates(s, v.bad)
		judgeSpace(s, v.bad)
		if a := s.Archive; a != nil && a.Revision == 0 && a.Error != "" { // its report comes only after minutes
			v.bad("the leader has archived nothing yet: %s", a.Error)
		}
	}
	v.judgeAlarms()
	v.judgeMembers()
	v.judgeMigration()
	if h := here.Upgrade.Halted; h != nil {
		v.bad("an upgrade is halted: %s", h.Why)
	}
	if d := v.dns(); d.Drift.Is == states.Yes {
		v.badMembers(false, "DNS is out of date: record sets to update: %d", len(d.Wrong))
	}
	for _, instance := range v.silent {
		if report := states.Silence(instance); !slices.ContainsFunc(v.found, func(p problem) bool { return p.Text == report.Text }) {
			v.add(problem{Report: report})
		}
	}
	// Whatever the verdict warns of is a problem, so that the exit code agrees with it.
	v.Verdict = v.verdict()
	if isWarning := v.Verdict.Grade == Warn || v.Verdict.Grade == Bad; len(v.found) == 0 && (isWarning || v.clients().isDisturbed()) {
		v.badMembers(true, "%s", v.Verdict.Cause)
	}
	v.Verdict.Remedy = v.remedyOf(v.Verdict.names)
	v.announceRecovery()
	v.Healthy, v.Notices = len(v.found) == 0, v.notices()
}

func (v *Survey) add(p problem) {
	if p.Code == states.VotersShareZone { // see zoneNotice
		return
	}
	if p.Code == states.QuorumLost && v.clients().refutesLoss() || slices.Contains(v.Problems, p.String()) {
		return
	}
	v.found = append(v.found, p)
	v.Problems = append(v.Problems, p.String())
}

func (v *Survey) bad(format string, args ...any) {
	v.add(problem{Report: states.Report{Text: fmt.Sprintf(format, args...)}})
}

func (v *Survey) badMembers(listed bool, format string, args ...any) {
	v.add(problem{Report: states.Report{Text: fmt.Sprintf(format, args...)}, listed: listed, ofMembers: true})
}

func (v *Survey) notReady(s *Status) {
	if s.isSpare() {
		return
	}
	isNew := s.Member.Data.Is == states.DiskEmpty // the table shows that
	v.badMembers(isNew, "%s is not ready: %s", s.Instance, s.NotReady)
}

func (v *Survey) judgeMembers() {
	g, current := v.group()
	voters, outside := 0, []string{}
	for i := range v.Members {
		m := &v.Members[i]
		name := cmp.Or(m.Instance, m.ID)
		switch {
		case m.Role == Unstarted:
			v.badMembers(true, "member %s has not started", cmp.Or(m.Instance, m.Address, m.ID))
		case m.Ended:
			v.badMembers(true, "the instance of member %s is terminated", name)
		case m.Health.Is == states.No && !m.Here:
			v.badMembers(true, "member %s is not healthy", name)
		}
		if m.Role != Learner && m.Role != Unstarted && (!m.External || v.migrating() == 0) {
			voters++
			if !m.Ended && g.lacks(m) {
				outside = append(outside, name)
			}
		}
	}
	if !current || len(v.Members) == 0 || voters == v.wantedInstances(g.Desired) {
		return
	}
	for _, name := range outside {
		if _, isReported := v.report(states.MemberSurplus); isReported && states.IsInstanceID(name) {
			continue
		}
		if !states.IsInstanceID(name) {
			v.badMembers(false, "%s is a member outside the group, which wants %d instances: to move out, point the clients at it and run "+
				"etcd-appliance migrate leave; otherwise remove it with etcdctl member remove once no client uses it", name, g.Desired)
			continue
		}
		v.badMembers(false, "%s is a member, but not in service in the group, which wants %d instances: return it to the group, or terminate it while the others are healthy", name, g.Desired)
	}
	if len(outside) == 0 {
		v.badMembers(false, "the cluster has %d voters, and the group wants %d instances", voters, g.Desired)
	}
}

// lacks reports whether a member is known not to be in service in the group: its instance is
// detached, in standby or leaving, or it never was one. A new instance may not be listed yet.
func (g *Group) lacks(m *Member) bool {
	i := slices.IndexFunc(g.Instances, func(in Instance) bool { return in.ID == m.Instance || in.Address == m.Address })
	if i < 0 {
		return !states.IsInstanceID(m.Instance)
	}
	return !g.Instances[i].InGroup
}

// groupAge is the maximum age of what is known about the group, for a judgement. The leader's daemon
// reads it every minute.
const groupAge = 5 * time.Minute

// group returns the newest that a daemon knows about the group, and whether that is current. The
// daemon of a follower does not read the group.
func (v *Survey) group() (g *Group, current bool) {
	g = &v.Here.Group
	for _, s := range v.Statuses() {
		if at := s.Group.At; at != nil && (g.At == nil || at.After(*g.At)) {
			g = &s.Group
		}
	}
	return g, g.Known.Is == states.Yes && g.At != nil && v.Here.At.Sub(*g.At) < groupAge
}

// judgeAlarms names the alarm once, because every member returns the alarms of the whole cluster. It
// omits an alarm that a daemon reports.
func (v *Survey) judgeAlarms() {
	a := v.alarm()
	if a.kind != "" && !slices.ContainsFunc(v.Problems, func(p string) bool { return strings.Contains(p, a.kind) }) {
		v.badMembers(true, "%s: %s", alarmed(a.kind), a.remedy)
	}
}

func (v *Survey) judgeOther(s *Status) {
	if s.Members.ID != "" && v.Here.Members.ID != "" && s.Members.ID != v.Here.Members.ID {
		v.bad("%s is in another cluster, %s instead of %s", s.Instance, s.Members.ID, v.Here.Members.ID)
	}
	known := slices.ContainsFunc(v.Members, func(m Member) bool { return m.Instance == s.Instance && m.Health.Is != states.Unknown })
	if !s.Ready && s.NotReady != alarmed(s.Member.Alarm) && (!known || s.Member.Answers.Is == states.Yes) { // else the table says it
		v.notReady(s)
	}
	for _, report := range s.Reports {
		if !slices.Contains(v.Here.Reports, report) {
			v.add(problem{Instance: s.Instance, Report: report})
		}
	}
}

// dns returns the DNS status from the leader's daemon, because only that one compares the records. If it does not answer, it is the local one.
func (v *Survey) dns() DNS {
	for _, s := range v.Statuses() {
		if s.DNS.Drift.Is != states.Unknown {
			return s.DNS
		}
	}
	return v.Here.DNS
}
