package effects

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestAskGroup_FindsDownMembersWithoutGroup(t *testing.T) {
	const forgotten = "i-0ffffffffffffffff"
	r := newRig(t, nil)
	_, err := r.cloud.AutoScaling("test").DetachInstances(t.Context(), &autoscaling.DetachInstancesInput{
		AutoScalingGroupName: aws.String("etcd"), InstanceIds: r.ids[:1], ShouldDecrementDesiredCapacity: aws.Bool(true),
	})
	must(t, err)
	r.terminate(r.ids[2])
	r.facts.Cluster.Members = []states.Member{{ID: 1, Name: r.ids[1]}, {ID: 2, Name: r.ids[2]}, {ID: 3, Name: forgotten}, {ID: 4, Address: "10.9.9.9"}}
	var service states.Service
	expect := func(when string, looks int, down ...string) {
		t.Helper()
		var g states.Group
		for range looks {
			r.facts.Service = service
			g = r.groupNow()
		}
		if !g.Detached || !slices.Equal(g.Down, down) {
			t.Errorf("%s: %+v, want %v down", when, g, down)
		}
		if g.Known == states.Yes || len(g.Instances) > 0 || len(g.Absent) > 0 {
			t.Errorf("%s: a member could be removed because of %+v", when, g)
		}
	}
	expect("while the server serves", 4)
	service.Unserved = r.now
	r.only("DescribeInstances", awsfake.Fault{Err: awsfake.Error("Unavailable", "The server is overloaded.")})
	expect("while EC2 fails", 5)
	r.healthy()
	expect("after one answer", 1, r.ids[2])
	expect("after a long absence", 4, r.ids[2], forgotten)
	service = states.Service{}
	expect("when the server serves again", 1)
}
