package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const oldCluster = 0x1f

var (
	here, second, third = states.ClaimMember{ID: "i-a", Address: "a"}, states.ClaimMember{ID: "i-b", Address: "b"}, states.ClaimMember{ID: "i-c", Address: "c"}
	minor37             = states.MinorVersion{Major: 3, Minor: 7}
	errDown             = errors.New("connection timed out")
)

// desk is all ports, on the first of three members. Its daemons follow the claim while a command sleeps.
type desk struct {
	first int64 // the revision with which the last staged cluster begins

	effects.EC2         // nil: only one call is needed
	effects.AutoScaling // the same
	effects.Peers       // the same

	t   *testing.T
	now time.Time

	claim, read states.ClaimRecord
	tokens      []string // of all clusters that commands have claimed
	loseAnswer  bool     // of the next change of the claim
	stalled     bool     // the daemons do nothing

	instances map[string]types.InstanceStateName
	servers   map[string]effects.EtcdStatus // by address
	hashes    map[string]uint32
	copies    map[string][]states.DataCopy
	listed    []states.Member // by the server of this instance
	refusing  string          // an address at which nothing listens
	disk      states.Disk
	daemon    Daemon
	live      archive.Etcd
	archive   archive.Store
	tooLarge  error
	staged    map[string]bool

	said    strings.Builder
	plan    *Plan
	answers []func() bool // to the next questions
	sleeps  func()        // may be nil
}

var deskOpens = time.Unix(1_800_000_040, 0)

func newDesk(t *testing.T) *desk {
	t.Helper()
	all := []states.ClaimMember{here, second, third}
	d := &desk{
		t: t, now: deskOpens, claim: states.ClaimRecord{State: states.ClaimFormed, Token: "first", ClusterID: oldCluster, Members: all},
		instances: map[string]types.InstanceStateName{}, servers: map[string]effects.EtcdStatus{}, hashes: map[string]uint32{},
		copies: map[string][]states.DataCopy{}, staged: map[string]bool{},
		disk:   states.Disk{State: states.DiskMember, Cluster: oldCluster, Name: here.ID, Address: here.Address, Joined: true},
		daemon: Daemon{Self: here, Cluster: oldCluster, Members: all, Instances: all},
	}
	for i, m := range all {
		d.instances[m.ID] = types.InstanceStateNameRunning
		d.servers[m.Address] = effects.EtcdStatus{ClusterID: oldCluster, MemberID: uint64(i + 1), Leader: 1, Revision: 100, Applied: 200}
		d.listed = append(d.listed, states.Member{ID: uint64(i + 1), Name: m.ID, Address: m.Address, ClientURL: m.Address})
	}
	return d
}

func (d *desk) ports() Ports {
	return Ports{
		Name: "main", PeerPort: 2380, Claim: d, Regions: []effects.Region{{EC2: d, AutoScaling: d}}, Etcd: d, Peers: d,
		ClientURL: func(address string) string { return address }, Archive: d.archive, Host: d, Person: d, Clock: d,
		Copies: func(_ context.Context, address string) ([]states.DataCopy, error) { return d.copies[address], nil },
		Parallel: func(n int, f func(int)) {
			for i := range n {
				f(i)
			}
		},
	}
}

// lose terminates instances, after which the cluster has no leader.
func (d *desk) lose(members ...states.ClaimMember) {
	for _, m := range members {
		d.instances[m.ID] = types.InstanceStateNameTerminated
		delete(d.servers, m.Address)
	}
	for address, s := range d.servers {
		s.Leader = 0
		d.servers[address] = s
	}
}

// expect fails the test unless an error has a text, and commands have claimed so many clusters.
func (d *desk) expect(err error, text string, clusters int) {
	d.t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) || len(d.tokens) != clusters {
		d.t.Fatalf("error %v and %d new clusters, want %q and %d:\n%s", err, len(d.tokens), text, clusters, &d.said)
	}
}

func agree() bool   { return true }
func decline() bool { return false }

func (d *desk) ReadClaim(context.Context) (states.Claim, error) {
	d.read = d.claim
	return states.Claim{Record: d.claim}, nil
}

func (d *desk) ReplaceClaim(_ context.Context, r states.ClaimRecord) error {
	if !d.read.Equal(&d.claim) {
		return effects.ErrChanged
	}
	if r.Token != d.claim.Token {
		d.tokens = append(d.tokens, r.Token)
	}
	if d.claim = r; d.loseAnswer {
		d.loseAnswer = false
		return errDown
	}
	return nil
}

func (d *desk) Now() time.Time { return d.now }

func (d *desk) Sleep(_ context.Context, pause time.Duration) {
	if d.now = d.now.Add(pause); d.now.After(deskOpens.Add(time.Hour)) {
		d.t.Fatalf("the command waits for ever:\n%s", &d.said)
	}
	if d.sleeps != nil {
		d.sleeps()
	}
	c := &d.claim
	switch id := c.Cluster(false, 2380); {
	case d.stalled || c.State == states.ClaimFormed:
	case d.daemon.Cluster != id:
		d.daemon.Cluster, d.disk.Cluster = id, id
	case !c.Restore.Review && d.now.Second()%5 == 0:
		c.State, c.ClusterID = states.ClaimFormed, id
	}
}

func (d *desk) DescribeInstances(_ context.Context, in *ec2.DescribeInstancesInput, _ ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
	out := &ec2.DescribeInstancesOutput{}
	if id := in.InstanceIds[0]; d.instances[id] != "" {
		out.Reservations = []types.Reservation{{Instances: []types.Instance{{InstanceId: aws.String(id), State: &types.InstanceState{Name: d.instances[id]}}}}}
	}
	return out, nil
}

func (*desk) DescribeAutoScalingInstances(context.Context, *autoscaling.DescribeAutoScalingInstancesInput, ...func(*autoscaling.Options)) (*autoscaling.DescribeAutoScalingInstancesOutput, error) {
	return &autoscaling.DescribeAutoScalingInstancesOutput{}, nil
}

func (d *desk) Status(_ context.Context, address string) (effects.EtcdStatus, error) {
	if s, runs := d.servers[address]; runs {
		return s, nil
	}
	return effects.EtcdStatus{}, errDown
}

func (d *desk) Data(_ context.Context, address string, _ int64) (effects.EtcdData, error) {
	return effects.EtcdData{Revision: d.servers[address].Revision, Hash: d.hashes[address]}, nil
}

func (d *desk) Ask(ctx context.Context, address string) (effects.PeerAnswer, error) {
	if address == d.refusing {
		return effects.PeerAnswer{}, effects.ErrRefused
	}
	s, err := d.Status(ctx, address)
	if err != nil {
		return effects.PeerAnswer{}, err
	}
	return effects.PeerAnswer{ClusterID: s.ClusterID, Members: d.listed}, nil
}

func (*desk) MoveLeader(context.Context, string, uint64) error { return nil }

func (d *desk) Disk() states.Disk                                  { return d.disk }
func (d *desk) Daemon(context.Context) (Daemon, error)             { return d.daemon, nil }
func (d *desk) Live() archive.Etcd                                 { return d.live }
func (*desk) Servers() ([]states.MinorVersion, error)              { return []states.MinorVersion{minor37}, nil }
func (*desk) BeginStaging(context.Context, string) (func(), error) { return func() {}, nil }
func (d *desk) Staging(string) Sources                             { return d }
func (d *desk) Unstage(token string)                               { delete(d.staged, token) }
func (d *desk) CompareAccess(context.Context) ([]string, error)    { return []string{"app returns"}, nil }
func (d *desk) Check() error                                       { return d.tooLarge }

// Kept has the log too, so it is further than its server.
func (d *desk) Kept(uint64) (archiver.Database, error)  { return deskData{d, 116}, nil }
func (d *desk) Aside(uint64) (archiver.Database, error) { return deskData{d, 100}, nil }

func (d *desk) Build(_ context.Context, p *archive.Plan, _ archive.Progress) (archiver.Database, error) {
	return deskData{d, p.Revision}, nil
}

func (d *desk) Say(line string)             { fmt.Fprintln(&d.said, line) }
func (*desk) Progress(string, int64, int64) {}
func (*desk) Inspect(states.ClaimMember)    {}
func (d *desk) Show(p *Plan)                { d.plan = p; d.Say(p.Text) }

func (d *desk) Confirm(_ context.Context, question string) bool {
	if len(d.answers) == 0 {
		d.t.Fatalf("the command asks %q:\n%s", question, &d.said)
	}
	answer := d.answers[0]
	d.answers = slices.Delete(d.answers, 0, 1)
	return answer()
}

type deskData struct {
	desk     *desk
	revision int64
}

func (s deskData) Revision() int64                                                      { return s.revision }
func (deskData) History() (states.History, error)                                       { return states.History{}, nil }
func (deskData) InheritAccess(context.Context, archive.Store, states.RestoreData) error { return nil }

func (deskData) Missing() []string                                     { return nil }
func (deskData) Diverges(context.Context, *archive.Plan) (bool, error) { return false, nil }
func (deskData) IsForked(context.Context, *archive.Plan) (bool, error) { return false, nil }

func (deskData) Origin() (string, int64)                       { return "", 0 }
func (deskData) Continue(context.Context, *archive.Plan) error { return nil }
func (deskData) Needs() states.MinorVersion                    { return minor37 }
func (deskData) Close()                                        {}

func (s deskData) Place(_ context.Context, bump int64, start states.StartEtcd) error {
	s.desk.first = s.revision + bump
	s.desk.staged[start.Token] = true
	return nil
}

// downStore is an archive whose first request fails.
type downStore struct{ archive.Store }

func (downStore) Folders(context.Context) ([]string, error) { return nil, errDown }

func (downStore) IsSequential() bool { return true }

// snapshotStore is an archive that has the name of one full snapshot for each of some clusters.
type snapshotStore struct {
	archive.Store
	clusters []uint64
	bare     []string // further folders, which have no snapshot
}

func (s *snapshotStore) Folders(context.Context) (list []string, err error) {
	for _, cluster := range s.clusters {
		list = append(list, archive.ClusterID(cluster))
	}
	return append(list, s.bare...), nil
}

func (*snapshotStore) IsSequential() bool { return true }

func (s *snapshotStore) Page(ctx context.Context, prefix, after, before string) ([]archive.Object, bool, error) {
	list, err := s.List(ctx, prefix, after, before)
	return list, false, err
}

func (s *snapshotStore) List(_ context.Context, prefix, _, _ string) (list []archive.Object, err error) {
	for i, cluster := range s.clusters {
		name := fmt.Sprintf("snapshot/%s/%020d-2001090%dT000000Z.db.zst", archive.ClusterID(cluster), 100+i, 1+i)
		if strings.HasPrefix(name, prefix) {
			list = append(list, archive.Object{Name: name})
		}
	}
	return list, nil
}
