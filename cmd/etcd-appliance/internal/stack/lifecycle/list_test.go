package lifecycle

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

// The fake enforces no policy, so the second call gets an error for what the policy denies of the first.
func TestList_WorksWithPolicyOfAnotherCluster(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.cloud.Record()
	policy := templates.OperatorPolicy(templates.Values{ClusterName: "shop", Partition: "aws", Region: "eu-central-1", Account: awsfake.AccountID})
	expectListed := func(health string) {
		t.Helper()
		d.cloud.TakeRequests("admin@ada")
		_, err := d.session.List(d.Context())
		d.must(err)
		requests := d.cloud.TakeRequests("admin@ada")
		for i, decision := range iamtest.Evaluate(t, policy, requests) {
			switch service, action, _ := strings.Cut(requests[i].Action, ":"); {
			case decision == "Allowed", action == "SignalResource", action == "PutLogEvents": // the desk's daemons send these
			case service == "s3":
				d.failing.Store("ListObjectsV2", awsfake.Error("AccessDenied", "Access Denied"))
			case service == "logs":
				d.failing.Store(action, awsfake.Error("AccessDeniedException", "Access Denied"))
			default:
				t.Errorf("%+v is denied", requests[i])
			}
		}
		all, err := d.session.List(d.Context())
		if err != nil || len(all) != 1 || all[0].Health != health || !strings.Contains(all[0].Problem, "Denied") {
			t.Errorf("want %s with the cause: %s", health, fmt.Sprint(all, err))
		}
		d.failing.Clear()
	}
	expectListed("Unknown")
	d.must(d.delete(Deletion{}))
	expectListed("Deleted")
}
