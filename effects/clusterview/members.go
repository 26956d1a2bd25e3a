package clusterview

import (
	"context"
	"errors"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Server is a member, and what its server has reported.
type Server struct {
	states.Member                    // with its version, keys, database and alarm
	Status        effects.EtcdStatus // zero if it does not respond
	Err           error              // why it is unhealthy

	// Only [Client.Inspect] reads these.
	ClusterVersion states.MinorVersion
	V2Keys         states.Fact // whether its v2 API lists keys; unknown if that API is off
	PeerURLs       []string
}

// Responds reports whether the expected server has responded, healthy or not.
func (s *Server) Responds() bool { return s.Status.MemberID != 0 }

// At returns members of which only the client URL is known.
func At(urls ...string) (members []states.Member) {
	for _, url := range urls {
		members = append(members, states.Member{ClientURL: url})
	}
	return members
}

// Probe checks the health of all started members at the same time.
func Probe(ctx context.Context, etcd effects.HealthAPI, members []states.Member) []Server {
	servers := make([]Server, len(members))
	Parallel(len(members), func(i int) {
		s := &servers[i]
		s.Member = members[i]
		if !s.Started() {
			return
		}
		h := effects.CheckHealth(ctx, etcd, context.WithTimeout, s.ClientURL, s.ID)
		s.Status = h.EtcdStatus
		s.Err = h.Err
		s.Version = h.Version
		s.Trust = h.Trust
		s.Database = h.Database
		s.Alarm = effects.Alarm(h.Errors)
	})
	return servers
}

// MembersAPI is the part of [effects.Etcd] that [List] uses.
type MembersAPI interface {
	effects.HealthAPI
	Members(ctx context.Context, endpoints []string) (effects.EtcdMembers, error)
}

// List reads the member list through quorum, and probes the members. It needs no group.
func List(ctx context.Context, etcd MembersAPI, endpoints []string) *View {
	list, err := etcd.Members(ctx, endpoints)
	return &View{Servers: Probe(ctx, etcd, list.Members), ListErr: err}
}

// Members returns the members of [View.Servers].
func (v *View) Members() []states.Member {
	members := make([]states.Member, len(v.Servers))
	for i := range v.Servers {
		members[i] = v.Servers[i].Member
	}
	return members
}

// ReadLocks adds the records of an upgrade to a view.
func (v *View) ReadLocks(ctx context.Context, etcd effects.KeyReader, endpoints []string) {
	v.Lock, v.Halt, v.LockErr = effects.ReadUpgrade(ctx, etcd, endpoints)
}

// Inspect is [List] with all that an upgrade or a migration depends on.
func (c *Client) Inspect(ctx context.Context, endpoints []string) *View {
	v := List(ctx, c.Any, endpoints)
	if v.ListErr != nil {
		return v
	}
	Parallel(len(v.Servers), func(i int) { c.inspect(ctx, &v.Servers[i]) })
	var started []string
	for i := range v.Servers {
		if s := &v.Servers[i]; s.Started() {
			started = append(started, s.ClientURL)
		}
	}
	auth := c.Auth
	if c.Any.Client(ctx, started...) == effects.Etcd(c.v2) {
		auth = c.v2.Auth
	}
	v.Auth, v.AuthErr = auth(ctx, started)
	v.ReadLocks(ctx, c.Any, started)
	return v
}

// inspect leaves unknown what a server does not report.
func (c *Client) inspect(ctx context.Context, s *Server) {
	if !s.Responds() {
		return
	}
	s.ClusterVersion, s.V2Keys = c.Web.Inspect(ctx, s.ClientURL)
	if s.Version.Major < 3 {
		return
	}
	known, _ := c.KnownMembers(ctx, s.ClientURL)
	for _, m := range known {
		if m.GetID() == s.ID {
			s.PeerURLs = m.GetPeerURLs()
		}
	}
}

// LookWithLocks is [Watcher.Look] with the records of an upgrade.
func (w *Watcher) LookWithLocks(ctx context.Context) *View {
	v := w.Look(ctx)
	var endpoints []string
	for _, i := range v.InService() {
		if i.Etcd.Serves {
			endpoints = append(endpoints, i.Etcd.URL)
		}
	}
	if len(endpoints) == 0 {
		v.LockErr = errors.New("no member is serving")
		return v
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	v.ReadLocks(ctx, w.servers.etcd, endpoints)
	return v
}
