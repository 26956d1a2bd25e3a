package clusterview

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// View is the result of one look at a cluster.
type View struct {
	Begun, Ended time.Time
	Desired      int // capacity of the groups
	ClientPort   int // of every member
	PeerPort     int
	Instances    []Instance // that are in the group, or that EC2 still shows, in order of launch
	Unpublished  bool       // the cluster has no hosted zone
	DNS          DNS
	Claim        Claim
	Errors       []error // of AWS and DNS; errors of a server are in its instance

	// [Watcher.Look] does not read the following. See [List] and [Client.Inspect].
	Servers []Server           `json:"-"` // the member list that a quorum has confirmed
	ListErr error              `json:"-"`
	Lock    states.UpgradeLock `json:"-"`
	Halt    states.UpgradeLock `json:"-"`
	LockErr error              `json:"-"`
	Auth    states.Fact        `json:"-"` // whether authentication is enabled
	AuthErr error              `json:"-"`
}

// Instance is one EC2 instance, and the answers of its etcd.
type Instance struct {
	ID, Address, DNSName, Zone string
	State                      string // of EC2: pending, running, shutting-down, terminated, ..., or Undescribed
	Lifecycle                  string // in the group: InService, Terminating, ...; empty if it is not in it
	Launched                   time.Time
	Etcd                       Etcd
}

// Undescribed is the state of an instance of the group that EC2 cannot describe, as in the outage of its
// availability zone. EC2 is then not asked for instances that have left the group.
const Undescribed = "undescribed"

// Etcd has the answers of a server on its ports.
type Etcd struct {
	// On the peer port, which needs no quorum.
	ClusterID uint64   // 0 if it does not answer
	Members   []Member // by ID
	// On the client port.
	URL              string // where it was asked
	MemberID, Leader uint64 // Leader is 0 if it knows none
	Learner          bool
	Version          string
	Serves           bool  // it has answered a quorum read, as a voter
	Err              error // why it does not serve
}

// Member is one entry of a member list, as the peer port encodes it.
type Member struct {
	ID         uint64   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"` // empty until it has started
	Learner    bool     `json:"isLearner"`
}

// InService returns the instances in service.
func (v *View) InService() []Instance {
	return slices.DeleteFunc(slices.Clone(v.Instances), func(i Instance) bool { return i.Lifecycle != "InService" })
}

// Instance finds an instance by ID.
func (v *View) Instance(id string) (Instance, bool) {
	return first(v.Instances, func(i *Instance) bool { return i.ID == id })
}

// Leader returns the instance whose etcd reports itself as the leader.
func (v *View) Leader() (Instance, bool) {
	return first(v.Instances, func(i *Instance) bool { return i.Etcd.MemberID != 0 && i.Etcd.Leader == i.Etcd.MemberID })
}

// Follower returns an instance in service whose etcd is a follower.
func (v *View) Follower() (Instance, bool) {
	return first(v.InService(), func(i *Instance) bool { return i.Etcd.Serves && i.Etcd.Leader != i.Etcd.MemberID })
}

func first(list []Instance, is func(*Instance) bool) (Instance, bool) {
	for i := range list {
		if is(&list[i]) {
			return list[i], true
		}
	}
	return Instance{}, false
}

// ClusterIDs returns the IDs of the clusters that the servers belong to.
func (v *View) ClusterIDs() []uint64 {
	var ids []uint64
	for _, i := range v.Instances {
		if id := i.Etcd.ClusterID; id != 0 && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Healthy returns an error unless the n instances of the group are the n members of one cluster, all of them voters that serve and agree on one leader.
func (v *View) Healthy(n int) error {
	service := v.InService()
	switch {
	case len(v.Errors) > 0:
		return errors.Join(v.Errors...)
	case len(service) != n || v.Desired != n:
		return fmt.Errorf("the group has %d instances in service and a desired capacity of %d, and both should be %d", len(service), v.Desired, n)
	}
	for _, i := range service { // the cause, before its consequences
		if i.Etcd.Err != nil {
			return fmt.Errorf("%s: %w", i.ID, i.Etcd.Err)
		}
	}
	for _, i := range service {
		if err := i.healthy(service, v.PeerPort); err != nil {
			return fmt.Errorf("%s: %w", i.ID, err)
		}
		if first := service[0]; i.Etcd.ClusterID != first.Etcd.ClusterID || i.Etcd.Leader != first.Etcd.Leader {
			return fmt.Errorf("%s is in cluster %x with leader %x, %s is in cluster %x with leader %x", first.ID,
				first.Etcd.ClusterID, first.Etcd.Leader, i.ID, i.Etcd.ClusterID, i.Etcd.Leader)
		}
	}
	return nil
}

// healthy returns an error unless the instance's etcd serves as a voter, and lists exactly these instances as members.
func (i *Instance) healthy(service []Instance, peerPort int) error {
	e := &i.Etcd
	switch {
	case e.Learner:
		return errors.New("is a learner")
	case !e.Serves || e.Leader == 0:
		return errors.New("its etcd does not serve")
	case len(e.Members) != len(service):
		return fmt.Errorf("lists %d members and the group has %d instances", len(e.Members), len(service))
	}
	for _, m := range e.Members {
		at := slices.IndexFunc(service, func(i Instance) bool { return i.ID == m.Name })
		switch {
		case m.Learner || len(m.ClientURLs) == 0:
			return fmt.Errorf("lists member %x (%s), which is not a started voter", m.ID, m.Name)
		case at < 0:
			return fmt.Errorf("lists member %x (%s), which is not an instance of the group", m.ID, m.Name)
		case service[at].Etcd.MemberID != m.ID || len(m.PeerURLs) != 1 ||
			!strings.HasSuffix(m.PeerURLs[0], "://"+net.JoinHostPort(service[at].Address, strconv.Itoa(peerPort))):
			return fmt.Errorf("lists member %x (%s) at %s, which does not match the instance", m.ID, m.Name, strings.Join(m.PeerURLs, " "))
		}
	}
	return nil
}

// Run returns an error unless all instances in service run etcd of this minor.
func (v *View) Run(minor string) error {
	for _, i := range v.InService() {
		if !strings.HasPrefix(i.Etcd.Version, minor+".") {
			return fmt.Errorf("%s runs etcd %q, not %s", i.ID, i.Etcd.Version, minor)
		}
	}
	return nil
}
