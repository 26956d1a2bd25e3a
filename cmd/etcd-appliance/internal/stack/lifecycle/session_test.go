package lifecycle

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

func TestAwait_ContinuesAfterCredentialsAreRenewed(t *testing.T) {
	var out strings.Builder
	s, polls := &Session{Terminal: &ui.Terminal{Out: &out}}, 0
	err := s.await(t.Context(), func(context.Context) (bool, error) {
		if polls++; polls <= 3 {
			return false, fmt.Errorf("read the stack: %w", awsclient.ErrCredentials)
		}
		return true, nil
	})
	if err != nil || strings.Count(out.String(), "aws sso login") != 1 {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestSession_TakesNoFailedRequestForAFact(t *testing.T) {
	denied := awsfake.Error("AccessDenied", "no")
	for name, c := range map[string]struct {
		after, action string // the action fails once the command has shown a text
		run           func(*desk) error
		want          string
	}{
		"archive":        {"Stopping the members", "ListObjectsV2", func(d *desk) error { return d.delete(Deletion{}) }, "not deleted: read the archive[^\n]*\nrun the command again$"},
		"archive's lag":  {"Waiting for the leader", "GetLogEvents", func(d *desk) error { return d.delete(Deletion{}) }, "current.\nread the status[^\n]*\n[^\n]*resume$"},
		"after updating": {"Waiting for the cluster", "GetLogEvents", func(d *desk) error { return d.update(set("ManagedPolicies=arn:aws:iam::aws:policy/A")) }, "status.\nread the status[^\n]*\n[^\n]*resume$"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.running("Tls=off")
			d.session.Out = actAt{&d.out, c.after, func() { d.failing.Store(c.action, denied) }}
			d.expect(c.run(d), "!"+c.want)
		})
	}
}

func TestUpdate_KeepsParameterWithNoEcho(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off", "CloudWatch=off")
	k, client := d.stack(), cloudformation.NewFromConfig(d.session.aws)
	edited := strings.NewReplacer(
		"\nParameters:\n", "\nParameters:\n  Token: {Type: String, NoEcho: true}\n", "Instances of etcd.", "${Token}",
	).Replace(templates.CloudFormation())
	change, err := client.CreateChangeSet(t.Context(), &cloudformation.CreateChangeSetInput{
		StackName: &k.name, ChangeSetName: aws.String("edit"), TemplateURL: d.templateURL(edited), Capabilities: k.Capabilities,
		Parameters: append(k.parameters.forAWS(), types.Parameter{ParameterKey: aws.String("Token"), ParameterValue: aws.String("secret")}),
	})
	d.must(err)
	_, err = client.ExecuteChangeSet(t.Context(), &cloudformation.ExecuteChangeSetInput{ChangeSetName: change.Id})
	d.must(err)
	_, err = d.session.follow(d.Context(), k, nil)
	d.must(err)
	d.out.Reset()
	if d.must(d.update(set("ClientCidr2=10.1.0.0/16"))); strings.Contains(d.out.String(), "the instance role") {
		t.Errorf("the role, which has the parameter, is changed:\n%s", &d.out)
	}
}

func TestUpdate_NamesWhatCloudFormationRefuses(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off", "CloudWatch=off")
	results, cloud := map[string]string{
		"DescribeChangeSet": "<Status>FAILED</Status><StatusReason>Validation failed. Call DescribeEvents.</StatusReason>",
		"DescribeEvents": "<OperationEvents><member><EventType>VALIDATION_ERROR</EventType><ValidationPath>/Resources/Group</ValidationPath>" +
			"<ValidationStatusReason>unsupported property</ValidationStatusReason></member></OperationEvents>",
	}, d.cloud.Handler()
	d.through(func(w http.ResponseWriter, r *http.Request) {
		if action := nameOf(r); results[action] != "" {
			fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%[2]s</%[1]sResult></%[1]sResponse>", action, results[action])
		} else {
			cloud.ServeHTTP(w, r)
		}
	})
	d.expect(d.update(set("ClientCidr2=10.1.0.0/16")), "!Validation failed[^\n]*\n/Resources/Group: unsupported property")
}

func TestOperatorPolicy_AllowsWhatTheCommandsRequest(t *testing.T) {
	d := newDesk(t)
	d.cloud.Record()
	d.etcd.Store("3.6.17")
	d.failsAfterClaim("EtcdVersion=3.6")
	d.running("EtcdVersion=3.6")
	d.tag(effects.VersionTag, "3.6")
	d.must(d.typed("--etcd-version=3.6 --set=OperatorRole="))
	d.failNextVersion()
	d.expect(d.typed("--volume-size=40"), "!ROLLBACK_COMPLETE")
	// There, the canceled refresh may have started the rollback before the command could. If the command
	// cannot protect the members, it leaves the refresh to CloudFormation, and so must cancel the update.
	d.failNextVersion()
	d.failing.Store("SetInstanceProtection", awsfake.Error("AccessDenied", ""))
	d.expect(d.typed("--volume-size=40"), "!may terminate a healthy member first.*ROLLBACK_COMPLETE")
	d.failing.Delete("SetInstanceProtection")
	d.tag(effects.VersionTag, "3.7")
	d.must(d.delete(Deletion{}))
	d.must(d.delete(Deletion{Purge: true}))
	policy := templates.OperatorPolicy(templates.Values{ClusterName: "prod", Partition: "aws", Region: "eu-central-1", Account: awsfake.AccountID})
	iamtest.Allows(t, "the operator", policy, d.cloud.TakeRequests("admin@ada"), "autoscaling:DeleteTags", "cloudformation:CancelUpdateStack", "kms:ScheduleKeyDeletion", "s3:DeleteObjectVersion")
}
