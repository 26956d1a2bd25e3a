package lifecycle

import (
	"strings"
	"testing"
)

// The fake's change sets propagate through GetAtt, as AWS's do. The cluster is unhealthy, so an update
// would be refused if it seemed to replace the instances.
func TestUpdate_PlansNoReplacementForParametersOutsideLaunchTemplate(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.sick.Store(true)
	d.awaitStatus(false)
	d.session.DryRun = true
	for _, line := range []string{
		"--email=ops@example.org", "--instances=5", "--set=ClientCidr=10.0.0.0/8", "--set=ClientCidr2=10.1.0.0/16", "--set=ClientCidr3=10.2.0.0/16",
		"--set=MetricsCidr=10.9.0.0/16", "--set=AlarmTopic=arn:aws:sns:eu-central-1:123456789012:pager", "--set=DeletionProtection=on",
		"--set=OperatorRole=arn:aws:iam::123456789012:role/other", "--set=SessionManager=off", "--set=SourceObjectArn=arn:aws:s3:::releases/key",
		"--set=PermissionsBoundary=arn:aws:iam::123456789012:policy/boundary", "--set=ManagedPolicies=arn:aws:iam::aws:policy/ReadOnlyAccess",
	} {
		d.out.Reset()
		if err := d.typed(line); err != nil || !strings.Contains(d.out.String(), "are not replaced") || strings.Contains(d.out.String(), "launch template") {
			t.Errorf("%s: %v\n%s", line, err, &d.out)
		}
	}
}
