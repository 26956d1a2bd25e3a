package lifecycle

import (
	"context"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// interruptedUpdate leaves an update in progress, whose new instance does not finish its launch.
func (d *desk) interruptedUpdate(assignment string) {
	d.holds.Store(true)
	ctx, interrupt := context.WithCancel(d.Context())
	defer interrupt()
	d.session.Out = actAt{&d.out, "(LaunchTemplate): update complete", interrupt}
	d.expect(d.session.Update(ctx, &Request{Name: "prod", Set: []string{assignment}}), "!interrupted")
	d.session.Out = &d.out
}

// releaseAt lets launches end once the command has printed a text.
func (d *desk) releaseAt(text string) {
	d.session.Out = actAt{&d.out, text, func() { d.holds.Store(false) }}
}

func TestCancel_RollsBackAndSeesTheCluster(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.expect(d.typed("--cancel"), "!no update of prod is in progress")
	d.interruptedUpdate("InstanceType=m7i.large")
	d.expect(d.typed("--cancel --instances=5"), "!takes no changes")
	d.session.DryRun = true
	d.expect(d.typed("--instances=5"), "!in progress.*update --cancel")
	d.expect(d.delete(Deletion{Force: true}), "!in progress.*--cancel")
	d.session.DryRun = false
	d.session.Out = actAt{&d.out, "rollback in progress", func() { d.cloud.Stacks().FailRefresh("prod") }}
	d.expect(d.typed("--cancel"), "!ended in UPDATE_ROLLBACK_FAILED")
	d.expect(d.typed("--instances=5"), "!has failed.*update --cancel")
	d.releaseAt("back to those")
	d.expect(d.typed("--cancel"), "prod is rolled back and healthy")
	d.expect(d.typed("--cancel"), "already rolled back.*rolled back and healthy")
	d.session.DryRun = true
	if err := d.session.Conclude(d.typed("--cancel")); err != nil || d.session.Plan.Changes {
		t.Errorf("got %v, and a plan that changes something: %t", err, d.session.Plan.Changes)
	}
	d.session.DryRun = false
	if got := d.stack().parameters["InstanceType"]; got != "m6i.large" {
		t.Errorf("the instance type is %s, want m6i.large", got)
	}
}

func TestUpdate_ResumesUntilTheClusterIsHealthy(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.interruptedUpdate("InstanceType=m7i.large")
	d.releaseAt("Waiting for the stack")
	d.expect(d.typed("--instance-type=m7i.large"), "Nothing to change.*updated and healthy")
	d.sick.Store(true)
	d.session.pause /= 4
	d.expect(d.typed("--instance-type=m7i.large"), "!the cluster is not healthy")
}

func TestUpdate_CorrectsOneThatFails(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{"--image=ami-0bad": "!ended in UPDATE_ROLLBACK_COMPLETE", "--image=ami-02": "cause: .*updated and healthy"} {
		d := newSerialDesk(t)
		d.running("Tls=off")
		d.failNextVersion()
		d.interruptedUpdate("Ami=ami-0bad")
		d.releaseAt("Waiting for the stack")
		d.expect(d.typed(line), want)
	}
}

func TestUpdate_ReplacesUnhealthyClusterOnlyToRepairIt(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.session.DryRun = true
	d.full.Store(true)
	d.awaitStatus(false)
	d.expect(d.typed("--instance-type=m7i.large"), "!not healthy.*NOSPACE.*--force")
	d.expect(d.typed("--instance-type=m7i.large --force"), "Warning +this replaces the instances of a cluster that is not healthy")
	d.expect(d.typed("--set=ClientCidr2=10.1.0.0/16"), "are not replaced")
	d.expect(d.typed("--etcd-arg=--quota-backend-bytes=12G --volume-size=40"), "are all replaced")
}

func TestUpdate_RemovesOperatorFromReusedKey(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.must(d.delete(Deletion{}))
	d.must(d.create())
	d.awaitHealthy()
	d.expect(d.typed("--set=OperatorRole="), "OperatorRole from .*admin.*are not replaced")
	out, err := kms.NewFromConfig(d.session.aws).GetKeyPolicy(t.Context(), &kms.GetKeyPolicyInput{KeyId: aws.String(d.stack().retained().key)})
	if d.must(err); strings.Contains(*out.Policy, "people/admin") || d.stack().parameters["OperatorRole"] != "" {
		t.Errorf("the operator is %q, and the policy:\n%s", d.stack().parameters["OperatorRole"], *out.Policy)
	}
}

func TestCreate_KeepsTheImageOfItsPredecessor(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off", "Ami=ami-0a")
	d.must(d.delete(Deletion{}))
	d.session.DryRun = true
	d.expect(d.create(), "Ami=ami-0a")
	d.expect(d.create("InstanceType=m6g.large"), "!--image latest")
	d.expect(d.create("Settings=ETCD_APPLIANCE_ETCD_ARG=--quota-backend-bytes=8"), "!NOSPACE")
	d.expect(d.create("EtcdVersion=3.6.5"), "Warning +a release contains one patch version of etcd 3.6")
}
