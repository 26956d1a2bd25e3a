package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestCloud_TakesOnlyTerminatedForGone(t *testing.T) {
	described := []ec2types.Instance{
		{InstanceId: new("i-a"), State: &ec2types.InstanceState{Name: ec2types.InstanceStateNameShuttingDown}},
		{InstanceId: new("i-b"), State: &ec2types.InstanceState{Name: ec2types.InstanceStateNameTerminated}},
	}
	all := groupOf(&astypes.AutoScalingGroup{}, described, time.Time{}).Instances
	if all[0].State.Is == states.InstanceTerminated || all[1].State.Is != states.InstanceTerminated {
		t.Errorf("%+v: want only i-b terminated", all)
	}
	if got := shuttingDown(described); !slices.Equal(got, []string{"i-a"}) {
		t.Errorf("%q are shutting down, want i-a", got)
	}
}

func TestCloud_ReadsTheMarkInBothSpellings(t *testing.T) {
	g := &astypes.AutoScalingGroup{Instances: []astypes.Instance{
		{InstanceId: new("i-a"), HealthStatus: new("Unhealthy")},
		{InstanceId: new("i-b"), HealthStatus: new("Healthy")},
		{InstanceId: new("i-c"), HealthStatus: new("UNHEALTHY")},
	}}
	if got := markedIn(g); !slices.Equal(got, []string{"i-a", "i-c"}) {
		t.Errorf("%q are marked, want i-a and i-c", got)
	}
}

// The cleanup counts, because CloudFormation refuses the next update until it has ended.
func TestCloud_ShowsEachStateOfAStackUpdate(t *testing.T) {
	g := &astypes.AutoScalingGroup{Tags: []astypes.TagDescription{
		{Key: new("aws:cloudformation:stack-name"), Value: new("prod")},
	}}
	for state, want := range map[string]status.Kind{
		"CREATE_COMPLETE":                              "",
		"UPDATE_IN_PROGRESS":                           status.Update,
		"UPDATE_COMPLETE_CLEANUP_IN_PROGRESS":          status.Update,
		"UPDATE_COMPLETE":                              "",
		"UPDATE_ROLLBACK_IN_PROGRESS":                  status.Rollback,
		"UPDATE_ROLLBACK_COMPLETE_CLEANUP_IN_PROGRESS": status.Rollback,
		"UPDATE_ROLLBACK_COMPLETE":                     "",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "<DescribeStacksResponse><DescribeStacksResult><Stacks><member><StackStatus>%s"+
				"</StackStatus></member></Stacks></DescribeStacksResult></DescribeStacksResponse>", state)
		}))
		source := Source{AWS: aws.Config{Region: "eu-central-1", BaseEndpoint: &server.URL}}
		var got status.Kind
		if change := source.update(t.Context(), g); change != nil {
			got = change.Kind
		}
		server.Close()
		if got != want {
			t.Errorf("%s is shown as %q, want %q", state, got, want)
		}
	}
}
