package status

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Survey is the state of a cluster. It combines the statuses of the daemons, the responses of the
// members, and what AWS shows. Each of these facts has a time, and the newest wins: see evidence.go.
type Survey struct {
	// Whether the command exits with 0.
	Healthy bool `json:"healthy"`
	// The summary at the top of the text output.
	Verdict Verdict `json:"verdict"`
	// Why the cluster is not healthy.
	Problems []string `json:"problems"`
	// Findings that do not change the exit code, such as rejected clients, voters that share an
	// availability zone, alarms that reach nobody, or a cluster without TLS, authentication or an archive.
	Notices []string `json:"notices,omitempty"`
	// The status of the daemon that the command queried. From CloudWatch, it is that of the
	// best-informed daemon, usually the leader's.
	Here Status `json:"here"`
	// The members, merged from all sources.
	Members []Member `json:"members"`
	// The daemons of the other instances.
	Others []Agent `json:"others"`
	// True if the statuses were read from CloudWatch. They are then as old as `here.at`.
	Remote bool `json:"remote,omitempty"`

	// When the facts were collected.
	At time.Time `json:"at"`
	// The group's instances that are not members.
	NonMembers []Instance `json:"nonMembers,omitempty"`
	// The change that is in progress, whether or not it is going well.
	Change *Change `json:"change,omitempty"`

	// LastSent are the statuses in CloudWatch, however old.
	LastSent []Status `json:"-"`

	dismissed   []string  // see Without
	isGrown     bool      // see AfterLaunch
	isOutdated  bool      // the status in Here is too old to describe the cluster
	found       []problem // the same as Problems
	cloud       *Cloud    // nil if only the daemons have read AWS
	sent        []Status  // to CloudWatch, for a survey of an instance
	unheard     []string  // running instances that send no status
	lastArchive *Archive  // the furthest that any daemon has shown, also one that is gone; nil if unknown
}

// Agent is the daemon of another instance.
type Agent struct {
	// The instance ID.
	Instance string `json:"instance"`
	// Its IP address.
	Address string `json:"address"`
	// Why its status is missing.
	Error string `json:"error,omitempty"`
	// Its daemon's status.
	Status *Status `json:"status,omitempty"`
}

// Surveyor collects surveys.
type Surveyor struct {
	Client *http.Client
	// Etcd checks the members whose health no daemon reports. If it is nil, their health stays unknown.
	Etcd effects.HealthAPI
	// Limit is the timeout for the other daemons, and for the members.
	Limit time.Duration
	// ChecksAll also checks the members whose health a daemon reports, because that is some seconds old.
	ChecksAll bool
	// Sent returns the statuses in CloudWatch, and can be nil. It is called only if the daemon finds
	// no member that serves, because the daemons that do may be out of its reach too.
	Sent func(context.Context) []Status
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
	v := &Survey{Here: here, Problems: []string{}, At: here.At}
	if s.ChecksAll {
		v.At = time.Now().UTC() // a stalled daemon's status is older
	}
	bounded, cancel := context.WithTimeout(ctx, s.Limit)
	defer cancel()
	var reading sync.WaitGroup
	if s.Sent != nil && here.Clients.Unserved != nil {
		reading.Go(func() { v.sent = s.Sent(bounded) })
	}
	v.Others = s.askOthers(bounded, &here, port)
	reading.Wait()
	v.merge()
	s.askServers(ctx, v.Members, v.At)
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

// Daemons returns copies of [Survey.Statuses].
func (v *Survey) Daemons() (list []Status) {
	for _, s := range v.Statuses() {
		list = append(list, *s)
	}
	return list
}

// askServers checks the members, if no daemon knows the health of all of them. One check of all at the same time also shows which member lags.
func (s *Surveyor) askServers(ctx context.Context, members []Member, now time.Time) {
	if s.Etcd == nil || !s.ChecksAll && !slices.ContainsFunc(members, func(m Member) bool { return m.Health.Is == states.Unknown && m.ClientURL != "" }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.Limit)
	defer cancel()
	before := slices.Clone(members)
	applied, isSilent := make([]uint64, len(members)), make([]bool, len(members))
	asked := make([]states.Member, len(members))
	for i := range members {
		if m := &members[i]; !m.Ended {
			asked[i].ID, _ = strconv.ParseUint(m.ID, 16, 64) // written by hex
			asked[i].ClientURL = m.ClientURL
		}
	}
	servers := clusterview.Probe(ctx, s.Etcd, asked)
	for i := range servers {
		if server := &servers[i]; server.Started() {
			s.apply(server, &members[i], now)
			applied[i] = server.Status.Applied
			isSilent[i] = !server.Responds() && !errors.Is(server.Err, effects.ErrRefused)
		}
	}
	// If no member is known to serve, silence may be the fault of this instance's network.
	if !slices.ContainsFunc(members, func(m Member) bool { return m.Health.Is == states.Yes }) {
		for i := range members {
			if isSilent[i] && before[i].Health.Is == states.Unknown {
				members[i] = before[i]
			}
		}
	}
	most := slices.Max(applied)
	for i, at := range applied {
		if at != 0 {
			lag := most - at
			members[i].Lag = &lag
		}
	}
}

// apply adds the result of a probe to a member.
func (s *Surveyor) apply(server *clusterview.Server, m *Member, now time.Time) {
	isRefused := errors.Is(server.Err, effects.ErrUser) || errors.Is(server.Err, effects.ErrTLS) // it may serve other clients
	// A response does not refute the leader, which also checks that new clients can connect.
	if !isRefused && (m.Health.Is == states.Unknown || s.ChecksAll && m.Health.Is == states.Yes) {
		m.Health.Is, m.At = states.Is(server.Err == nil), known(now)
	}
	m.read = server.Err == nil && !server.Status.Learner
	if server.Responds() {
		m.Version = server.Version.String()
		m.Applied = server.Status.Applied
		m.Alarm = cmp.Or(server.Alarm, m.Alarm)
	}
}
