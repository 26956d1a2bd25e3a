package lifecycle

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

func TestCreate_ChangesNothingBeforeConfirmation(t *testing.T) {
	d := newDesk(t)
	d.session.DryRun = true
	d.expect(d.create(), `123456789012 in eu-central-1.*subnet-c in eu-central-1c.*about 243 USD.*dry run`)
	d.session.DryRun, d.session.Yes, d.session.In = false, false, strings.NewReader("\n")
	d.expect(d.create(), "!canceled")
	d.cloud.Do(func(c *awsfake.Cloud) {
		if n := c.CallCount("", "CreateBucket") + c.CallCount("", "PutObject"); n > 0 {
			t.Errorf("%d changes in S3", n)
		}
	})
	if d.stack() != nil {
		t.Error("the stack exists")
	}
}

func TestCreate_ProtectsNewClusterAndResumes(t *testing.T) {
	d := newDesk(t)
	d.interruptCreate()
	d.expect(d.create(), "exists.*Clients in 10.0.0.0/16 connect to https://prod.etcd-prod.internal:2379")
	k := d.stack()
	if p := k.parameters; !*k.EnableTerminationProtection || p["OnQuorumLoss"] != "recover" || p["OperatorRole"] != "arn:aws:iam::123456789012:role/people/admin" {
		t.Errorf("protection %t, %v", *k.EnableTerminationProtection, p)
	}
	d.expect(d.create("InstanceCount=5"), "!InstanceCount from 3 to 5.*update")
}

func TestCreate_ResumedLocksFormerOperatorOut(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.expect(d.delete(Deletion{}), "prod is deleted")
	const operator = "OperatorRole=arn:aws:iam::123456789012:role/successor"
	d.interruptCreate(operator)
	d.must(d.create(operator))
	out, err := kms.NewFromConfig(d.session.aws).GetKeyPolicy(t.Context(), &kms.GetKeyPolicyInput{KeyId: aws.String(d.stack().retained().key)})
	if d.must(err); strings.Contains(*out.Policy, "people/admin") || !strings.Contains(*out.Policy, "role/successor") {
		t.Error(*out.Policy)
	}
}

// interruptCreate leaves a stack that stays in progress until create runs again.
func (d *desk) interruptCreate(set ...string) {
	d.silent.Store(true)
	ctx, interrupt := context.WithCancel(d.Context())
	defer interrupt()
	d.session.Out = actAt{&d.out, "Creating the stack", interrupt}
	d.expect(d.session.Create(ctx, &Request{Name: "prod", Set: set, Release: d.release}), "!interrupted.*again to resume")
	d.session.Out = actAt{&d.out, "CREATE_IN_PROGRESS", func() { d.silent.Store(false) }}
}

// actAt is a terminal at which something happens when it shows a text.
type actAt struct {
	io.Writer
	text string
	act  func()
}

func (w actAt) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		w.act()
	}
	return w.Writer.Write(line)
}

func TestCreate_RefusesBadInput(t *testing.T) {
	d := newDesk(t)
	for want, r := range map[string]Request{
		"not a valid cluster name":                    {Name: "Prod_1"},
		"did you mean LoadBalancer":                   {Set: []string{"loadbalancer=on"}},
		"one of 1, 3, 5":                              {Set: []string{"InstanceCount=2"}},
		"from 1 to 16384":                             {Set: []string{"VolumeSize=20G"}},
		"AlarmEmail cannot be":                        {Set: []string{"AlarmEmail=ada"}},
		"both":                                        {Set: []string{"InstanceCount=3", "InstanceCount=5"}},
		"no instance type":                            {Set: []string{"InstanceType=m6i.larg"}},
		"is for amd64, and m6g.large":                 {Set: []string{"InstanceType=m6g.large"}},
		"has etcd 3.5, 3.6, 3.7, and not 3.4":         {Set: []string{"EtcdVersion=3.4"}},
		"has no VPC vpc-2":                            {Set: []string{"VpcId=vpc-2"}},
		"has no subnet \"subnet-x\"":                  {Set: []string{"Subnets=subnet-a,subnet-x"}},
		"block the rollback":                          {Set: []string{"DeletionProtection=on"}},
		"release is specified twice, or only in part": {Set: []string{"Source=https://example.org/a.tar.gz"}},
		"did you mean .*COMPACT_AFTER":                {Env: []string{"ETCD_APPLIANCE_COMPACT_AFTR=1h"}},
		"DNS_TTL.*soon":                               {Env: []string{"ETCD_APPLIANCE_DNS_TTL=soon"}},
		"--set ArchiveBucket":                         {Env: []string{"ETCD_APPLIANCE_ARCHIVE=s3://other/prod"}},
		"semicolons":                                  {Env: []string{"A=1;ETCD_APPLIANCE_CLUSTER_NAME=x"}},
		"data-dir":                                    {EtcdArgs: []string{"--data-dir=/tmp"}},
	} {
		if r.Release = d.release; r.Name == "" {
			r.Name = "prod"
		}
		d.expect(d.session.Create(d.Context(), &r), "!"+want)
	}
	if d.stack() != nil {
		t.Error("the stack exists")
	}
}

func TestCreate_RefusesNameOfAnotherCluster(t *testing.T) {
	d := newDesk(t)
	keys := kms.NewFromConfig(d.session.aws)
	key, err := keys.CreateKey(t.Context(), &kms.CreateKeyInput{KeySpec: "RSA_2048", KeyUsage: "SIGN_VERIFY"})
	d.must(err)
	_, err = keys.CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: aws.String("alias/etcd-prod"), TargetKeyId: key.KeyMetadata.Arn})
	d.must(err)
	d.expect(d.create(), "!alias/etcd-prod exists")
	_, err = autoscaling.NewFromConfig(d.session.aws).CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(groupName), MinSize: aws.Int32(0), MaxSize: aws.Int32(0),
	})
	d.must(err)
	d.expect(d.create(), "!the group etcd-cluster-prod exists")
	d.expect(d.update(Request{}), "!no CloudFormation stack.*Terraform")
	d.expect(d.delete(Deletion{Purge: true}), "!no CloudFormation stack.*Terraform")
}

func TestCreate_NamesFirstCauseAndCleansUp(t *testing.T) {
	d := newDesk(t)
	d.cloud.Stacks().ShortenTimeout(200 * time.Millisecond)
	d.failing.Store("RunInstances", awsfake.Error("VcpuLimitExceeded", "You have requested more vCPU capacity than your current vCPU limit of 1 allows."))
	d.expect(d.create("InstanceType=m7i.large"), "!ended in ROLLBACK_COMPLETE\ncause: Auto Scaling: You have requested more vCPU[^\n]*\nlater: auto-scaling group")
	key := d.stack().retained().key
	d.failing.Clear()
	d.failing.Store("CreateLaunchTemplate", awsfake.Error("UnauthorizedOperation", "You are not authorized."))
	d.expect(d.create(), "!cause: launch template .LaunchTemplate.: create failed[^\n]*not authorized")
	d.failing.Clear()
	d.cloud.Stacks().ShortenTimeout(0)
	d.expect(d.create(), "on 3 x m6i.large.*hosted zone: new.*S3 bucket: new.*the existing arn:[^ ]*"+key+".*prod is ready")
}

func TestCreate_RefusesIfOldArchiveIsUnreadable(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.must(d.delete(Deletion{}))
	d.failing.Store("ListObjectsV2", awsfake.Error("AccessDenied", "Access Denied"))
	d.expect(d.create(), "!read the bucket")
	d.failing.Store("ListObjectsV2", awsfake.Error("NoSuchBucket", "The specified bucket does not exist"))
	d.expect(d.create(), "!has run in the hosted zone.*archive is unknown")
}

func TestMergeSettings_KeepsWhatIsNotNamed(t *testing.T) {
	const before = `A=1;ETCD_APPLIANCE_ETCD_ARG="--a=1 --b=2";B=x y`
	for _, c := range []struct {
		variables, flags []string
		want             string
	}{
		{[]string{"A=1"}, nil, before},
		{[]string{"A=", "C=3=4"}, nil, `ETCD_APPLIANCE_ETCD_ARG="--a=1 --b=2";B=x y;C=3=4`},
		{nil, []string{"a=3", "--c=4"}, "A=1;ETCD_APPLIANCE_ETCD_ARG=--a=3 --b=2 --c=4;B=x y"},
		{nil, []string{"--a= --b="}, "A=1;B=x y"},
		{nil, []string{"--b", "c", "--d 4"}, "A=1;ETCD_APPLIANCE_ETCD_ARG=--a=1 --b --c --d=4;B=x y"},
		{nil, []string{"--a", "--a=", `--b={"x": "y"}`}, `A=1;ETCD_APPLIANCE_ETCD_ARG=--b={"x": "y"};B=x y`},
	} {
		if got, err := mergeSettings(before, c.variables, c.flags); got != c.want {
			t.Errorf("%q, %v; want %q", got, err, c.want)
		}
	}
}

func TestCreate_PlanSaysWhenRecoveryFollows(t *testing.T) {
	d := newDesk(t)
	d.session.DryRun = true
	d.expect(d.create(), "Recovery +automatic: starts within a minute if most instances are terminated\n")
	d.expect(d.create("Settings=ETCD_APPLIANCE_RECOVER_AFTER=10m"), "Recovery +automatic: starts 10m after most")
	d.expect(d.create("OnQuorumLoss=wait"), "Recovery +manual")
}
