package lifecycle

import (
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
)

// outcome is what update does with a wrong value.
type outcome int

const (
	refused    outcome = iota // nothing changes
	rolledBack                // the first new instance fails
	undone                    // no instance is replaced, and the cluster becomes unhealthy
	harmless                  // the row says why
)

// mistakes has a plausible wrong value for each flag and each parameter. The text is what the command
// prints, or why the value is harmless.
var mistakes = []struct {
	line string
	outcome
	text string
}{
	{"--stack=prdo", refused, "no stack or cluster is named"},
	{"--email=you.example.org", refused, "AlarmEmail cannot be"},
	{"--tag=team", refused, "use KEY=VALUE"},
	{"--instances=4", refused, "use one of 1, 3, 5"},
	{"--instances=1", refused, "too few for a quorum of the current 3"},
	{"--instance-type=m6i.larg", refused, "m6i.larg"},
	{"--volume-size=2", refused, "volume of 2 GiB|no room"},
	{"--volume-iops=100", refused, "from 3000 to 80000"},
	{"--volume-iops=3000.5", refused, "from 3000 to 80000"},
	{"--volume-iops=16000", refused, "20 GiB cannot have 16000 IOPS\nuse --volume-size 32 or more, or --volume-iops 10000 or less"},
	{"--volume-iops=50000 --volume-size=100", refused, "m6i.large can use at most 40000 IOPS and 1192 MiB/s.*--instance-type.*--force"},
	{"--volume-throughput=1000", refused, "3000 IOPS cannot have 1000 MiB/s\nuse --volume-iops 4000 or more, or --volume-throughput 750 or less"},
	{"--volume-throughput=250M", refused, "from 125 to 2000"},
	{"--client-security-group=web", refused, "ClientSecurityGroup cannot be"},
	{"--client-security-group=sg-0123456789abcdef0", refused, "no security group sg-0123456789abcdef0.*address range"},
	{"--set=ClientCidr=", refused, "no client could connect"},
	{"--set=ClientCidr2=10.0.0.0/16", refused, "repeats the range"},
	{"--etcd-version=3.9", refused, "has etcd 3.5.36, 3.6.17, 3.7.4, and not 3.9"},
	{"--etcd-version=3.7", refused, "more than one upgrade step.*--etcd-version 3.6 first"},
	{"--etcd-version=3.6.5", refused, "has etcd 3.6.17, and not 3.6.5"},
	{"--subnets=subnet-0123", refused, "subnet-0123"},
	{"--etcd-arg=--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", refused, "reject clients that use TLS 1.2.*add TLS_ECDHE_ECDSA"},
	{"--etcd-arg=--client-cert-allowed-hostname=app.example.org", refused, "reject every client"},
	{"--etcd-arg=--quota-backend-bytes=8", refused, "NOSPACE.*such as 8G"},
	{"--etcd-arg=--quota-backend-bytes=800M", refused, "the database has 1024 MiB"},
	{"--etcd-arg=--quota-backend-bytes=lots", refused, `cannot be "lots"`},
	{"--etcd-arg=--quota-backend-byte=4G", refused, "no flag --quota-backend-byte\n.*use --quota-backend-bytes"},
	{"--etcd-arg=--max-request-bytes=10", refused, "refuse ordinary writes"},
	{"--etcd-arg=--feature-gates=A=true", refused, "etcd 3.5.* has no flag"},
	{"--etcd-arg=--heartbeat-interval=900", rolledBack, "Unchecked +whether etcd accepts the values"},
	{"--env=ETCD_APPLIANCE_COMPACT_AFTR=1h", refused, "did you mean ETCD_APPLIANCE_COMPACT_AFTER"},
	{"--env=ETCD_APPLIANCE_COMPACT_AFTER=1", refused, "positive duration"},
	{"--env=ETCD_APPLIANCE_CLIENT_PORT=2479", refused, "must match on all members.*leave it out.*--force"},
	{"--env=ETCD_APPLIANCE_ARCHIVE_KMS_KEY=alias/typo", refused, "KMS has no key alias/typo"},
	{"--env=ETCD_APPLIANCE_ARCHIVE_KMS_KEY=alias/etcd-prod", refused, "S3 cannot encrypt with alias/etcd-prod .RSA_3072"},
	{"--set=Settings=ETCD_APPLIANCE_ARCHIVE=", refused, "the template sets.*--set ArchiveBucket"},
	{"--env=HTTPS_PROXY=http://proxi:3128", rolledBack, ""},
	{"--env=ETCD_LOG_LEVEL=debug", harmless, "etcd does not get it, and the plan says so"},
	{"--image=ami_1", refused, "Ami cannot be"},
	{"--image=ami-0dead", refused, "has no image ami-0dead"},
	{"--image=ami-0bad", rolledBack, ""},
	{"--release=/no/release.tar.gz", refused, "no such file"},
	{"--set=InstanceCont=5", refused, "did you mean InstanceCount"},
	{"--set=StackVersion=3", refused, "cannot change"},
	{"--set=HostedZone=example.org", refused, "cannot change"},
	{"--set=HostedZoneId=Z123", refused, "cannot change"},
	{"--set=VpcId=vpc-0123", refused, "cannot change"},
	{"--set=ArchiveBucket=backups", refused, "cannot change"},
	{"--set=ActiveRegions=eu-central-1,eu-west-1", refused, "cannot change"},
	{"--set=EtcdVersionPrev=3.7", rolledBack, ""},
	{"--set=OnQuorumLoss=restore", refused, "use one of wait, recover"},
	{"--set=Source=s3://releases/typo.tar.gz", refused, "the release is specified twice, or only in part"},
	{"--set=SourceSha256=" + strings.Repeat("0", 64), rolledBack, ""},
	{"--set=SourceObjectArn=arn:aws:s3:::typo/key", harmless, "it only grants access to one object"},
	{"--set=ImageId=/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-arm64 --image=ami-0a64", rolledBack, ""},
	{"--set=KmsKeyArn=arn:aws:kms:eu-central-1:123456789012:key/denied", rolledBack, ""},
	{"--set=ReplaceUnhealthyAfter=15", refused, "such as 15m"},
	{"--set=ClientCidr=10.99.0.0/16", refused, "locks out clients"},
	{"--set=ClientCidr2=10.1.0.0/61", refused, "ClientCidr2 cannot be"},
	{"--set=ClientCidr3=10.1.0/16", refused, "ClientCidr3 cannot be"},
	{"--set=Tls=off", refused, "removes the CA key"},
	{"--set=SeparatePorts=true", refused, "use one of auto, on, off"},
	{"--set=Authentication=off", refused, "only to a new cluster.*auth disable"},
	{"--set=AuthorityKeyArn=arn:aws:kms:eu-central-1:123456789012:key/other", refused, "rekey first"},
	{"--set=OperatorRole=admin", refused, "OperatorRole cannot be"},
	{"--set=RoleCertificates=true", refused, "use one of off, on"},
	{"--set=LoadBalancer=yes", refused, "use one of off, on"},
	{"--set=KeepVolumesDays=30", refused, "from 0 to 7"},
	{"--set=RestoreFromAccess=off", refused, "no resource of the stack uses it"},
	{"--set=RestoreFrom=s3://backups/other", harmless, "only a group without a claim reads it"},
	{"--set=Join=10.0.0.5", refused, "a cluster of its own"},
	{"--set=AlarmTopic=alarms", refused, "AlarmTopic cannot be"},
	{"--set=CloudWatch=false", refused, "use one of on, off"},
	{"--set=MetricsCidr=10.9.0.0/16", harmless, "it only opens the status port"},
	{"--set=WaitForCluster=off", harmless, "only the creation waits"},
	{"--set=Settings=--quota-backend-bytes=8G", refused, "Settings cannot be"},
	{"--set=PermissionsBoundary=arn:aws:iam::123456789012:policy/too-narrow", undone, "the update was undone.*not healthy"},
	{"--set=ManagedPolicies=arn:aws:iam::aws:policy/AWSDenyAll", undone, "the update was undone"},
	{"--set=SessionManager=no", refused, "use one of on, off"},
	{"--set=RootDevice=/dev/sda9", refused, "root device is /dev/xvda, and not /dev/sda9"},
	{"--set=VolumeTag=aws:team=a", rolledBack, ""},
	{"--set=VolumeTag2=team", refused, "VolumeTag2 cannot be"},
	{"--set=VolumeTag3=a=b=c", refused, "VolumeTag3 cannot be"},
	{"--set=DeletionProtection=true", refused, "use one of off, on"},
}

func updateFlags(r *Request) *pflag.FlagSet {
	flags := pflag.NewFlagSet("update", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&r.Name, "stack", "prod", "")
	r.AddUpdateFlags(flags)
	return flags
}

// typed runs update with a command line.
func (d *desk) typed(line string) error {
	var r Request
	flags := updateFlags(&r)
	d.must(flags.Parse(strings.Fields(line)))
	return d.session.Update(d.Context(), r.WithParameters(flags))
}

func TestMistakes_CoverEveryFlagAndParameter(t *testing.T) {
	has := func(prefix string) bool {
		for _, m := range mistakes {
			if strings.HasPrefix(m.line, prefix+"=") {
				return true
			}
		}
		return false
	}
	updateFlags(&Request{}).VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() != "bool" && !has("--"+f.Name) {
			t.Errorf("the flag --%s has no row", f.Name)
		}
	})
	template, err := parseTemplate(templates.CloudFormation())
	if err != nil {
		t.Fatal(err)
	}
	flagOf := map[string]string{"Ami": "image"}
	for _, p := range parameterFlags {
		flagOf[p.parameter] = p.flag
	}
	for _, name := range slices.Sorted(maps.Keys(template.Parameters)) {
		if !has("--set="+name) && !has("--"+flagOf[name]) {
			t.Errorf("the parameter %s has no row", name)
		}
	}
}

func TestMistakes_CostNothing(t *testing.T) {
	d := newDesk(t)
	d.etcd.Store("3.5.36")
	d.running("EtcdVersion=3.5")
	pause := d.session.pause
	for _, m := range mistakes {
		t.Log(m.line)
		before := d.stack()
		d.session.pause = pause
		switch d.session.Out, d.session.DryRun = &d.out, m.outcome == harmless; m.outcome {
		case refused:
			d.session.Out = actAt{&d.out, "Sets ", func() { t.Fatalf("it shows a plan:\n%s", &d.out) }}
			d.expect(d.typed(m.line), "!"+m.text)
		case rolledBack:
			d.failNextVersion()
			d.expect(d.typed(m.line), "!"+m.text+".*is rolled back.*rolled back and healthy.*ROLLBACK_COMPLETE\ncause: i-.*earlier settings again")
		case undone:
			d.session.pause /= 4 // an update waits for 300 pauses before it is undone
			d.session.Out = actAt{&d.out, "The stack is updated", func() { d.sick.Store(true) }}
			d.expect(d.typed(m.line), "!"+m.text)
			d.sick.Store(false)
			d.awaitHealthy()
		case harmless:
			d.expect(d.typed(m.line), "dry run")
		}
		after := d.stack()
		if lines := differences(before.parameters, after.parameters.with("Ami", before.parameters["Ami"])); len(lines) > 0 || !after.isComplete() {
			t.Fatalf("the stack is in the state %s, with %s", after.StackStatus, list(lines))
		}
	}
}
