package lifecycle

import (
	"slices"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestProgress_OfACreationReportsNoTotalLoss(t *testing.T) {
	const why = "TOTAL LOSS: all instances of the cluster are terminated or have failed: restoring the cluster from its archive"
	const calm = "an earlier cluster of this name has no instances left"
	const outage = "clients cannot write"
	sent := []events.Event{
		{Kind: events.Raised, Report: states.AllLost, What: "total_loss: " + why},
		{Kind: events.Cluster, Code: events.ClusterReplaced, What: "starts a new cluster", Why: why},
		{Kind: events.Cluster, Code: events.OutageBeforeRestore, What: outage},
		{Kind: events.Cleared, Report: states.AllLost, What: "total_loss"},
	}
	for isCreation, want := range map[bool][]string{
		true:  {calm, "starts a new cluster (" + calm + ")"},
		false: {"total_loss: " + why, "starts a new cluster (" + why + ")", outage, "cleared: total_loss"},
	} {
		var got []string
		for _, e := range progressOf(sent, isCreation) {
			got = append(got, e.what)
		}
		if !slices.Equal(got, want) {
			t.Errorf("creation %t: got %q, want %q", isCreation, got, want)
		}
	}
	if list := progressOf(sent[:1], true); !list[0].isFault {
		t.Error("a loss that the daemons do not repair is not a cause of the failure")
	}
}
