package preflight

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// etcd is a fake cluster with one URL.
type etcd struct {
	members []states.Member
	status  effects.EtcdStatus
	err     error
	keys    []effects.EtcdKey
}

func (e *etcd) Members(context.Context, []string) (effects.EtcdMembers, error) {
	return effects.EtcdMembers{Members: e.members}, e.err
}
func (e *etcd) Status(context.Context, string) (effects.EtcdStatus, error) { return e.status, nil }
func (e *etcd) Keys(context.Context, []string, string) ([]effects.EtcdKey, error) {
	return e.keys, nil
}
func (e *etcd) Auth(context.Context, []string) (states.Fact, error) { return states.No, nil }

// group is a fake AWS with one group, which contains i-a.
type group struct {
	effects.AutoScaling // no other method is called
	err                 error
}

func (g group) DescribeAutoScalingInstances(_ context.Context, in *autoscaling.DescribeAutoScalingInstancesInput, _ ...func(*autoscaling.Options)) (*autoscaling.DescribeAutoScalingInstancesOutput, error) {
	out := &autoscaling.DescribeAutoScalingInstancesOutput{}
	if slices.Contains(in.InstanceIds, "i-a") {
		out.AutoScalingInstances = []types.AutoScalingInstanceDetails{{AutoScalingGroupName: aws.String("releaseetcd")}}
	}
	return out, g.err
}

func (g group) DescribeAutoScalingGroups(_ context.Context, in *autoscaling.DescribeAutoScalingGroupsInput, _ ...func(*autoscaling.Options)) (*autoscaling.DescribeAutoScalingGroupsOutput, error) {
	out := &autoscaling.DescribeAutoScalingGroupsOutput{}
	if in.AutoScalingGroupNames[0] == "releaseetcd" {
		out.AutoScalingGroups = []types.AutoScalingGroup{{DesiredCapacity: aws.Int32(3)}}
	}
	return out, g.err
}

func denied(context.Context, string) error { return errors.New("AccessDenied") }

// serveClientPort starts a fake client port of a 3.5 server with its v2 API, which records the requests.
func serveClientPort(t *testing.T) (url string, requests func() []string) {
	t.Helper()
	var mu sync.Mutex
	var list []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		list = append(list, r.Method+" "+r.URL.String())
		switch r.URL.Path {
		case "/version":
			fmt.Fprint(w, `{"etcdserver":"3.5.35","etcdcluster":"3.5.0"}`)
		case "/v2/keys/":
			fmt.Fprint(w, `{"action":"get","node":{"dir":true,"nodes":[{"key":"/foo","value":"bar"}]}}`)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, func() []string { mu.Lock(); defer mu.Unlock(); slices.Sort(list); return list }
}

func TestLook_CollectsDataWithoutQuorumReads(t *testing.T) {
	url, requests := serveClientPort(t)
	e := &etcd{
		members: []states.Member{{ID: 0xa1, Name: "i-a", ClientURL: url}, {ID: 0xb2, Address: "10.0.0.2"}},
		status:  effects.EtcdStatus{MemberID: 0xa1, Leader: 0xa1, Version: version("3.5.35"), Errors: []string{"etcdserver: no leader", "memberID:161 alarm:NOSPACE"}, Downgrade: minorOf("3.4"), Revision: 7},
		keys:    []effects.EtcdKey{{Key: effects.UpgradeHaltKey, Value: `{"owner":"i-a","member":"a1","from":"3.5","to":"3.6","why":"panic"}`}},
	}
	o := Sources{Etcd: e, AutoScaling: group{}, Tag: denied, HTTP: http.DefaultClient, DataDir: t.TempDir()}
	var seen Seen
	o.Look(t.Context(), &seen)
	a, b := seen.Members[0], seen.Members[1]
	switch {
	case a.Version != version("3.5.35") || a.Leader != 0xa1 || a.Cluster != minorOf("3.5") || a.Storage.Known() || a.Downgrade != minorOf("3.4") || a.Revision != 7:
		t.Errorf("%+v", a)
	case !strings.Contains(a.Alarm, "NOSPACE") || a.V2Keys != states.Yes || b.Version.Known() || b.Err != nil:
		t.Errorf("%+v, %+v", a, b)
	case seen.Group != "releaseetcd" || seen.Desired != 3 || seen.GroupErr != nil || seen.TagErr == nil || seen.Auth != states.No:
		t.Errorf("%+v", seen)
	case seen.Halted.Why != "panic" || seen.Lock.Owner != "" || seen.V2Data != states.Unknown || !errors.Is(seen.V2Err, datadir.ErrNoSnapshot):
		t.Errorf("%+v", seen)
	}
	if got := requests(); !slices.Equal(got, []string{"GET /v2/keys/", "GET /version"}) { // no /health, and no quorum=true
		t.Errorf("requests: %v", got)
	}
}

func TestLook_ReportsWhatItCannotRead(t *testing.T) {
	url, _ := serveClientPort(t)
	e := &etcd{members: []states.Member{{ID: 0xa1, Name: "etcd0", Address: "10.0.0.1", ClientURL: url}}, status: effects.EtcdStatus{MemberID: 0xb2}}
	for what, c := range map[string]struct {
		cloud group
		named string
		want  string
	}{
		"no instance":   {group{}, "", "no member has the name of an instance"},
		"no such group": {group{}, "other", "auto-scaling group other does not exist"},
		"no AWS":        {group{err: errors.New("throttled")}, "releaseetcd", "throttled"},
	} {
		seen := Seen{Group: c.named}
		(&Sources{Etcd: e, AutoScaling: c.cloud, Tag: denied, HTTP: http.DefaultClient}).Look(t.Context(), &seen)
		if seen.GroupErr == nil || !strings.Contains(seen.GroupErr.Error(), c.want) || seen.Members[0].Err == nil {
			t.Errorf("%s: %v, %v", what, seen.GroupErr, seen.Members[0].Err)
		}
	}
	e.err = errors.New("no quorum")
	var seen Seen
	(&Sources{Etcd: e, AutoScaling: group{}, Tag: denied, HTTP: http.DefaultClient}).Look(t.Context(), &seen)
	if !errors.Is(seen.ListErr, e.err) {
		t.Errorf("%+v", seen)
	}
}

// snapshotFile returns a snapshot file as etcd writes it: bytes in field 1, after a number, in field 2.
func snapshotFile(store string) []byte {
	bytesIn := func(field uint64, content []byte) []byte {
		out := binary.AppendUvarint(nil, field<<3|2)
		return append(binary.AppendUvarint(out, uint64(len(content))), content...)
	}
	inner := append(bytesIn(2, []byte("metadata")), bytesIn(1, []byte(store))...)
	return append(binary.AppendUvarint([]byte{1 << 3}, 12345), bytesIn(2, inner)...)
}

func TestV2Data_ReadsNewestSnapshot(t *testing.T) {
	own := `{"Root":{"Path":"/","Children":{"0":{"Children":{"members":{}}},"1":{"Path":"/1","Children":%s}}}}`
	none, some := snapshotFile(fmt.Sprintf(own, `null`)), snapshotFile(fmt.Sprintf(own, `{"foo":{"Value":"bar"}}`))
	for what, c := range map[string]struct {
		newest []byte
		want   states.Fact
	}{
		"none": {none, states.No}, "some": {some, states.Yes}, "nothing": {nil, states.Unknown}, "half": {some[:len(some)/2], states.Unknown},
		"no JSON": {snapshotFile("hello"), states.Unknown}, "noise": {[]byte{0x0b, 1, 2, 3}, states.Unknown},
	} {
		dir := t.TempDir()
		snap := filepath.Join(dir, "member", "snap")
		other := none
		if c.want == states.No {
			other = some
		}
		for _, err := range []error{
			os.MkdirAll(snap, 0o755), os.WriteFile(filepath.Join(snap, "0000000000000002-000000000000000a.snap"), other, 0o600),
			os.WriteFile(filepath.Join(snap, "0000000000000002-0000000000000010.snap"), c.newest, 0o600),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if got, err := datadir.V2Data(dir); got != c.want || (err != nil) != (c.want == states.Unknown) {
			t.Errorf("%s: %v, %v", what, got, err)
		}
	}
}
