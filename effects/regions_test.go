package effects

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// spanning returns a rig in eu-central-1 whose cluster also spans eu-west-1, where the stack has a group of two.
func spanning(t *testing.T, change func(*rig, *Options)) *rig {
	r := newRig(t, func(r *rig, o *Options) {
		o.Regions = []Region{
			{"eu-central-1", r.cloud.EC2(r.ids[0]).In("eu-central-1"), r.cloud.AutoScaling(r.ids[0]).In("eu-central-1")},
			{"eu-west-1", r.cloud.EC2(r.ids[0]).In("eu-west-1"), r.cloud.AutoScaling(r.ids[0]).In("eu-west-1")},
		}
		o.EC2, o.AutoScaling, o.ClusterName = o.Regions[0].EC2, o.Regions[0].AutoScaling, "etcd"
		if change != nil {
			change(r, o)
		}
	})
	r.stack("etcd")
	r.launchAbroad("etcd-west", 2)
	return r
}

var stack = map[string]string{"aws:cloudformation:stack-name": "etcd-v1", "aws:cloudformation:logical-id": "Group"}

// stack ties a group to the stack.
func (r *rig) stack(group string) {
	tags := awsfake.StackTags("etcd-v1", "Group")
	for i := range tags {
		tags[i].ResourceId = aws.String(group)
	}
	_, err := r.cloud.AutoScaling("test").CreateOrUpdateTags(r.t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: tags})
	must(r.t, err)
}

func (r *rig) launchAbroad(name string, n int32) {
	_, err := r.cloud.AutoScaling("test").CreateAutoScalingGroup(r.t.Context(), &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(name), MinSize: aws.Int32(0), MaxSize: aws.Int32(9), DesiredCapacity: aws.Int32(n), AvailabilityZones: []string{"eu-west-1a"},
	})
	must(r.t, err)
	r.stack(name)
	r.pass(time.Minute)
}

// silence makes the services of a region fail.
func (r *rig) silence(region string) {
	r.fault = func(c awsfake.Call) awsfake.Fault {
		if c.Region == region {
			return awsfake.Fault{Err: awsfake.Error("ServiceUnavailable", "Service is unavailable")}
		}
		return awsfake.Fault{}
	}
}

func (r *rig) look() states.Group {
	r.pass(time.Second)
	r.turn(states.Needs{Group: time.Second})
	return r.Observe().Group
}

// in lists the instances of a region, by ID.
func in(r *rig, region string) (ids []string) {
	for _, i := range r.cloud.Instances() {
		if i.Region() == region {
			ids = append(ids, i.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func TestAskGroup_MergesRegions(t *testing.T) {
	r := spanning(t, nil)
	r.know()
	g := r.look()
	if g.Desired != 5 || len(g.Instances) != 5 || len(g.Silent) != 0 || !g.At.Equal(r.now) || !slices.IsSortedFunc(g.Instances, func(a, b states.Instance) int { return strings.Compare(a.ID, b.ID) }) {
		t.Fatalf("%+v", g)
	}
	for _, i := range g.Instances {
		if i.OtherRegion != slices.Contains(in(r, "eu-west-1"), i.ID) || !i.InGroup || !i.Up() {
			t.Errorf("%+v", i)
		}
	}
}

// The age of the group is that of its oldest answer.
func TestAskGroup_KeepsAnswerOfSilentRegion(t *testing.T) {
	r := spanning(t, nil)
	r.know()
	read := r.look().At
	r.silence("eu-west-1")
	r.pass(time.Minute)
	g := r.look()
	if g.Known != states.Yes || g.Desired != 5 || len(g.Instances) != 5 || !slices.Equal(g.Silent, []string{"eu-west-1"}) || !g.At.Equal(read) {
		t.Errorf("%+v", g)
	}
	if why := r.failure("auto-scaling group in eu-west-1"); !strings.Contains(why, "unavailable") {
		t.Errorf("error %q", why)
	}
	r.healthy()
	r.pass(time.Minute)
	if g = r.look(); len(g.Silent) != 0 || !g.At.Equal(r.now) {
		t.Errorf("after it has recovered: %+v", g)
	}
}

// The region of the instance is known, but the group is infinitely old, so that no decision uses it.
func TestAskGroup_RegionWithoutAnswer(t *testing.T) {
	r := spanning(t, nil)
	r.silence("eu-west-1")
	r.know()
	if g := r.look(); g.Known != states.Yes || g.Desired != 3 || !g.At.IsZero() || !slices.Equal(g.Silent, []string{"eu-west-1"}) {
		t.Errorf("%+v", g)
	}
}

// Its first answer is needed to identify the group. Later it is like any other region.
func TestAskGroup_OwnRegionIsSilent(t *testing.T) {
	r := spanning(t, nil)
	r.silence("eu-central-1")
	r.look()
	if g := r.look(); g.Known != states.Unknown || g.Desired != 0 {
		t.Errorf("%+v", g)
	}
	r = spanning(t, nil)
	r.know()
	read := r.look().At
	r.silence("eu-central-1")
	far := in(r, "eu-west-1")[0]
	r.facts.Cluster.Members = []states.Member{{ID: 1, Name: far, ClientURL: "http://10.9.9.9:2379"}}
	r.terminate(far)
	r.pass(time.Minute)
	if g := r.look(); g.Terminated(far) != states.Yes || !g.At.Equal(read) || !slices.Equal(g.Silent, []string{"eu-central-1"}) || g.Desired != 5 {
		t.Errorf("%+v", g)
	}
}

// The other regions are asked as often as needed.
func TestAskGroup_PausesForSilentRegion(t *testing.T) {
	r := spanning(t, nil)
	r.know()
	failed, answered := 0, 0
	r.fault = func(c awsfake.Call) awsfake.Fault {
		switch {
		case c.Action != "DescribeAutoScalingGroups":
		case c.Region == "eu-west-1":
			failed++
			return awsfake.Fault{Err: awsfake.Error("ServiceUnavailable", "Service is unavailable")}
		default:
			answered++
		}
		return awsfake.Fault{}
	}
	for range 120 {
		r.look()
	}
	if answered != 120 || failed < 6 || failed > 10 {
		t.Errorf("asked the silent region %d times, and the other %d times, in 2 minutes", failed, answered)
	}
}

// An instance that is not shown may be in a region that does not answer.
func TestAbsences_NeedEveryRegion(t *testing.T) {
	r := spanning(t, nil)
	r.know()
	r.facts.Cluster.Members = []states.Member{{ID: 1, Name: "i-gone", ClientURL: "http://10.9.9.9:2379"}}
	reads := func() int {
		for _, a := range r.look().Absent {
			if a.Key == "i-gone" {
				return a.Reads
			}
		}
		return 0
	}
	r.silence("eu-west-1")
	if reads(); len(r.facts.Group.Absent) != 0 {
		t.Errorf("absence begins while a region is silent: %+v", r.facts.Group.Absent)
	}
	r.healthy()
	r.pass(time.Minute)
	before := reads()
	r.silence("eu-west-1")
	r.pass(time.Minute)
	if n := reads(); before == 0 || n != before {
		t.Errorf("%d reads count after %d", n, before)
	}
}

// EC2 there describes a member by its ID that no group lists any more.
func TestAskGroup_SeesTerminationInOtherRegion(t *testing.T) {
	r := spanning(t, nil)
	r.know()
	far := in(r, "eu-west-1")[0]
	r.facts.Cluster.Members = []states.Member{{ID: 1, Name: far, ClientURL: "http://10.9.9.9:2379"}}
	r.terminate(far)
	r.pass(5 * time.Minute)
	if g := r.look(); g.Terminated(far) != states.Yes {
		t.Errorf("%+v", g)
	}
}

func TestCounterpart(t *testing.T) {
	r := newRig(t, nil)
	r.launchAbroad("etcd-west", 1)
	west := Region{"eu-west-1", r.cloud.EC2("test").In("eu-west-1"), r.cloud.AutoScaling("test").In("eu-west-1")}
	group := func(name string, tags map[string]string) *asgtypes.AutoScalingGroup {
		g := &asgtypes.AutoScalingGroup{AutoScalingGroupName: aws.String(name)}
		for _, key := range []string{"aws:cloudformation:logical-id", "aws:cloudformation:stack-name", "name"} {
			if value, ok := tags[key]; ok {
				g.Tags = append(g.Tags, asgtypes.TagDescription{Key: aws.String(key), Value: aws.String(value)})
			}
		}
		return g
	}
	for what, c := range map[string]struct {
		here    *asgtypes.AutoScalingGroup
		refuses string
	}{
		"of the stack":               {group("any", stack), ""},
		"of the stack, tagged":       {group("any", map[string]string{stackTags[0]: "etcd-v1", stackTags[1]: "Group", "name": "x"}), ""},
		"of the name":                {group("etcd-west", map[string]string{"name": "x"}), ""},
		"of the name, another stack": {group("etcd-west", map[string]string{stackTags[0]: "other", stackTags[1]: "Group"}), ""},
		"of half a stack":            {group("any", map[string]string{stackTags[0]: "etcd-v1"}), "auto-scaling group any does not exist"},
		"of another stack":           {group("any", map[string]string{stackTags[0]: "other", stackTags[1]: "Group"}), "auto-scaling group any does not exist"},
		"of another logical ID":      {group("any", map[string]string{stackTags[0]: "etcd-v1", stackTags[1]: "Other"}), "auto-scaling group any does not exist"},
		"of the name in this region": {group("etcd", nil), "auto-scaling group etcd does not exist"},
	} {
		found, err := west.Counterpart(t.Context(), c.here)
		if c.refuses == "" && (err != nil || *found.AutoScalingGroupName != "etcd-west") || c.refuses != "" && (err == nil || !strings.Contains(err.Error(), c.refuses)) {
			t.Errorf("%s: %v", what, err)
		}
	}
	r.launchAbroad("etcd-west-2", 1)
	if _, err := west.Counterpart(t.Context(), group("any", stack)); err == nil || !strings.HasPrefix(err.Error(), "2 auto-scaling groups") {
		t.Errorf("two of them: %v", err)
	}
}

// Otherwise the daemon would count one group twice, or miss one.
func TestLocated_RequiresOwnRegion(t *testing.T) {
	r := spanning(t, func(_ *rig, o *Options) { o.Regions = o.Regions[1:] })
	r.look()
	r.look()
	if why := r.failure("auto-scaling group"); !strings.Contains(why, "this instance is in eu-central-1, which --active-regions does not name") || r.calls("DescribeAutoScalingGroups") != 0 {
		t.Errorf("%q", why)
	}
	r = spanning(t, nil)
	r.disk.state = states.Disk{State: states.DiskMember, Own: true, Name: r.ids[0], Address: "10.0.0.10"}
	r.only("GetInstanceIdentityDocument", awsfake.Fault{Err: awsfake.Error("Unavailable", "no")})
	r.look()
	r.look()
	if why := r.failure("auto-scaling group"); !strings.Contains(why, "has not reported the region yet") || r.calls("DescribeAutoScalingGroups") != 0 {
		t.Errorf("%q", why)
	}
}

// Auto Scaling knows only the instances of its region.
func TestReplaceInstance_InOtherRegion(t *testing.T) {
	r := spanning(t, nil)
	r.know()
	r.look()
	for _, id := range []string{r.ids[1], in(r, "eu-west-1")[0]} {
		if failed := r.fails(states.ReplaceInstance{ID: id, Why: "test"}); failed != "" {
			t.Errorf("%s: %s", id, failed)
		}
		if in, _ := r.cloud.Instance(id); in.Health != "Unhealthy" {
			t.Errorf("%s is %s", id, in.Health)
		}
		r.look()
	}
}

func TestPublicAddresses(t *testing.T) {
	r := newRig(t, func(_ *rig, o *Options) { o.Public, o.HostedZone = true, "public.example.org" })
	r.zone("public.example.org.", false)
	r.zone("public.example.org.", true)
	r.know()
	me, _ := r.cloud.Instance(r.ids[0])
	if self := r.Observe().Self; self.Address != me.PublicIP || !strings.HasPrefix(self.Address, "198.51.") {
		t.Errorf("%+v", self)
	}
	r.facts.Cluster.Members = []states.Member{{ID: 1, Address: me.PublicIP}} // it has not started
	for _, i := range r.look().Instances {
		in, _ := r.cloud.Instance(i.ID)
		if i.Address != in.PublicIP || !strings.HasPrefix(i.DNSName, "ec2-198-51-") {
			t.Errorf("%+v", i)
		}
	}
	if g := r.look(); g.Terminated(me.PublicIP) != states.No || len(g.Absent) != 0 {
		t.Errorf("%+v", g)
	}
}

func TestAskSelf_WaitsForPublicAddress(t *testing.T) {
	r := newRig(t, func(_ *rig, o *Options) { o.Public = true })
	r.fault = func(c awsfake.Call) awsfake.Fault {
		if c.Action == "GetMetadata" {
			return awsfake.Fault{Edit: func(out any) { out.(*imds.GetMetadataOutput).Content = io.NopCloser(strings.NewReader("")) }}
		}
		return awsfake.Fault{}
	}
	r.look()
	if self := r.Observe().Self; self.ID != "" || !strings.Contains(r.failure("instance metadata"), "no address of it") {
		t.Errorf("%+v, error %q", self, r.failure("instance metadata"))
	}
}

// A member that has not started has no name, and its instance may be in another group.
func TestAskGroup_FindsInstanceOutsideGroupByAddress(t *testing.T) {
	for _, public := range []bool{false, true} {
		r := newRig(t, func(_ *rig, o *Options) { o.Public = public })
		if public {
			r.zone("elephant.example.org.", false)
		}
		r.know()
		_, err := r.cloud.AutoScaling("test").CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{
			AutoScalingGroupName: aws.String("other"), MinSize: aws.Int32(0), MaxSize: aws.Int32(1), DesiredCapacity: aws.Int32(1),
		})
		must(t, err)
		r.pass(time.Minute)
		all := r.cloud.Instances()
		outsider := all[len(all)-1]
		address := map[bool]string{false: outsider.PrivateIP, true: outsider.PublicIP}[public]
		r.facts.Cluster.Members = []states.Member{{ID: 1, Address: address}}
		g := r.look()
		if _, shown := g.Instance(address); !shown || g.Terminated(address) == states.Yes {
			t.Errorf("public %v: %s is gone: %v", public, address, g.Terminated(address))
		}
	}
}

func TestAskGroup_InstanceInOtherRegionUnknownToEC2(t *testing.T) {
	r := spanning(t, nil)
	r.know()
	far := in(r, "eu-west-1")[0]
	r.cloud.Disguise(far, awsfake.Unlisted, time.Hour)
	g := r.look()
	if i, ok := g.Instance(far); !ok || !i.OtherRegion || i.Address != "" {
		t.Errorf("%+v", i)
	}
}

// EC2 is asked for every member in every region, and an error does not say whether it has the instance.
func TestAskGroup_ErrorInOneRegionSaysNothingOfTheOthers(t *testing.T) {
	r := spanning(t, nil)
	r.know()
	far, near := in(r, "eu-west-1")[0], r.ids[1]
	r.facts.Cluster.Members = []states.Member{{ID: 1, Name: far}, {ID: 2, Name: near}}
	r.fault = func(c awsfake.Call) awsfake.Fault {
		in, ok := c.Input.(*ec2.DescribeInstancesInput)
		if foreign := map[string]string{"eu-central-1": far, "eu-west-1": near}[c.Region]; ok && (len(in.InstanceIds) == 0 || in.InstanceIds[0] == foreign) {
			return awsfake.Fault{Err: awsfake.Error("InternalError", "An internal error has occurred")}
		}
		return awsfake.Fault{}
	}
	g := r.look()
	if len(g.Instances) != 5 || slices.ContainsFunc(g.Instances, func(i states.Instance) bool { return !i.InGroup || !i.Left.IsZero() }) {
		t.Errorf("%+v", g.Instances)
	}
	if failed := r.fails(states.ReplaceInstance{ID: near, Why: "test"}); strings.Contains(failed, "replace instance") {
		t.Error(failed)
	}
}
