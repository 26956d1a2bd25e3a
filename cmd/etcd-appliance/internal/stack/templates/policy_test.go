package templates

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

// fullValues produce every statement of the policy, except the one for a zone without an ID.
var fullValues = Values{
	ClusterName: "releaseetcd", HostedZone: "elephant.example.org", HostedZoneID: "Z3M3LMPEXAMPLE", Bucket: "my-etcd-claims", ArchiveURL: "s3://my-backups/releaseetcd",
	Group: "etcd-cluster-releaseetcd", Partition: "aws", Region: "eu-central-1", Account: "123456789012",
	PeerSecurityGroup:     "sg-0123456789abcdef0",
	ReplaceUnhealthyAfter: "15m",
	LogGroup:              "/etcd-appliance/releaseetcd", SignalStack: "etcd",
	EtcdVersion: "3.7", Source: "https://example.org/etcd-appliance.tar.gz", SHA256: strings.Repeat("0a", 32),
}

// permissions are those of calls with another name.
var permissions = map[string]string{
	"s3:ListObjectsV2": "s3:ListBucket", "s3:CreateMultipartUpload": "s3:PutObject", "s3:UploadPart": "s3:PutObject", "s3:CompleteMultipartUpload": "s3:PutObject",
}

// TestPolicy_AllowsExactlyTheCallsOfTheCode compares the policy with the methods of the interfaces through which the daemon calls AWS.
func TestPolicy_AllowsExactlyTheCallsOfTheCode(t *testing.T) {
	t.Parallel()
	calls := map[string]bool{"autoscaling:CreateOrUpdateTags": true} // by etcd-appliance roll, on an instance
	calls["cloudformation:SignalResource"] = true
	calls["cloudwatch:DescribeAlarms"], calls["cloudwatch:SetAlarmState"] = true, true
	for call := range reflect.TypeFor[cloudwatch.Calls]().Fields() {
		calls["logs:"+call.Name] = true
	}
	for face, service := range map[reflect.Type]string{
		reflect.TypeFor[effects.EC2](): "ec2", reflect.TypeFor[effects.AutoScaling](): "autoscaling",
		reflect.TypeFor[effects.Route53](): "route53", reflect.TypeFor[effects.S3](): "s3", reflect.TypeFor[archive.S3](): "s3",
	} {
		for i := range face.NumMethod() {
			call := service + ":" + face.Method(i).Name
			calls[cmp.Or(permissions[call], call)] = true
		}
	}
	allowed := map[string]bool{}
	byName := fullValues
	byName.HostedZoneID = ""
	for _, v := range []Values{fullValues, byName} {
		for _, action := range actions(t, v) {
			allowed[action] = true
		}
	}
	for _, action := range slices.Sorted(maps.Keys(calls)) {
		if !allowed[action] {
			t.Errorf("%s is called, but no policy allows it", action)
		}
	}
	for _, action := range slices.Sorted(maps.Keys(allowed)) {
		if !calls[action] {
			t.Errorf("%s is allowed, but never called", action)
		}
	}
}

func TestPolicy_OmitsUnusedPermissions(t *testing.T) {
	t.Parallel()
	has := func(v Values, action string) bool { return slices.Contains(actions(t, v), action) }
	noBucket, noZone, byName, noReplacement, noArchive := fullValues, fullValues, fullValues, fullValues, fullValues
	noArchive.ArchiveURL = ""
	noReplacement.ReplaceUnhealthyAfter = "off"
	noBucket.Bucket, noBucket.ArchiveURL = "", ""
	noZone.HostedZone, noZone.HostedZoneID = "", ""
	byName.HostedZoneID = ""
	for _, c := range []struct {
		what   string
		v      Values
		action string
		want   bool
	}{
		{"a zone by its ID", fullValues, "route53:GetHostedZone", true},
		{"a zone by its ID", fullValues, "route53:ListHostedZonesByName", false},
		{"a zone by its name", byName, "route53:GetHostedZone", false},
		{"a zone by its name", byName, "route53:ListHostedZonesByName", true},
		{"no zone", noZone, "route53:ChangeResourceRecordSets", false},
		{"no zone", noZone, "s3:PutObject", true},
		{"no bucket", noBucket, "s3:PutObject", false},
		{"no bucket", noBucket, "route53:ChangeResourceRecordSets", true},
		{"no archive", noArchive, "s3:AbortMultipartUpload", false},
		{"an archive", fullValues, "s3:AbortMultipartUpload", true},
		{"no replacement of instances", noReplacement, "autoscaling:SetInstanceHealth", false},
		{"no replacement of instances", noReplacement, "ec2:RebootInstances", true},
		{"replacement of instances", fullValues, "autoscaling:SetInstanceHealth", true},
		{"the daemon's defaults", Values{}, "autoscaling:SetInstanceHealth", true},
	} {
		if got := has(c.v, c.action); got != c.want {
			t.Errorf("%s: allows %s: %t, want %t", c.what, c.action, got, c.want)
		}
	}
}

// The archive puts snapshots that must not expire into snapshot/, and the rest into the other two.
func TestBucket_ExpiresAllButSnapshots(t *testing.T) {
	t.Parallel()
	var bucket struct {
		LifecycleConfiguration struct {
			Rules []struct {
				Prefix           string
				ExpirationInDays int
			}
		}
	}
	if err := json.Unmarshal([]byte(render("bucket.json", fullValues.fields())), &bucket); err != nil {
		t.Fatal(err)
	}
	for folder, want := range map[string]bool{"snapshot": false, "hourly": true, "events": true} {
		name, expires := "releaseetcd/"+folder+"/00000000000000c1/1", false
		for _, rule := range bucket.LifecycleConfiguration.Rules {
			expires = expires || rule.ExpirationInDays > 0 && strings.HasPrefix(name, rule.Prefix)
		}
		if expires != want {
			t.Errorf("%s expires: %t, want %t", name, expires, want)
		}
	}
}

func actions(t *testing.T, v Values) (all []string) {
	t.Helper()
	text := IAMPolicy(v)
	var policy struct{ Statement []struct{ Action any } }
	if err := json.Unmarshal([]byte(text), &policy); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	for _, s := range policy.Statement {
		switch a := s.Action.(type) {
		case string:
			all = append(all, a)
		case []any:
			for _, one := range a {
				all = append(all, one.(string))
			}
		}
	}
	return all
}

// Anyone who may sign can become every user of etcd. So only the instances and the named operators may, and not everyone who may use all of KMS.
func TestKeyPolicy_OnlyNamedRolesSign(t *testing.T) {
	t.Parallel()
	const (
		account = "arn:aws:iam::123456789012:"
		key     = "arn:aws:kms:eu-central-1:123456789012:key/1"
		all     = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "kms:*", "Resource": "*"}]}`
		none    = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:ListAllMyBuckets", "Resource": "*"}]}`
	)
	v := Values{Partition: "aws", Account: "123456789012", Role: account + "role/etcd", RoleID: "AROAFIRST", Operator: account + "role/operator"}
	signing := func(algorithm, roleID string) map[string]any {
		return map[string]any{"kms:SigningAlgorithm": algorithm, "kms:CallerAccount": v.Account, "aws:userid": roleID + ":i-0a"}
	}
	rsa, ofOtherRole := signing("RSASSA_PKCS1_V1_5_SHA_256", v.RoleID), signing("RSASSA_PKCS1_V1_5_SHA_256", "AROASECOND")
	for _, tt := range []struct {
		who, policy, operator, action string
		context                       map[string]any
		want                          bool
	}{
		{"role/etcd", none, "", "Sign", rsa, true},
		{"role/etcd", none, v.Operator, "Sign", rsa, true},
		{"role/etcd", none, "", "Sign", signing("RSASSA_PSS_SHA_256", v.RoleID), false},
		{"role/etcd", all, "", "Sign", ofOtherRole, false},
		{"role/etcd", none, "", "PutKeyPolicy", rsa, false},
		{"role/operator", none, v.Operator, "Sign", ofOtherRole, true},
		{"role/operator", all, "", "Sign", rsa, false},
		{"role/other", all, v.Operator, "Sign", rsa, false},
		{"role/other", none, "", "GetPublicKey", rsa, true},
		{"role/other", all, "", "PutKeyPolicy", rsa, true},
		{"role/other", none, "", "PutKeyPolicy", rsa, false},
	} {
		v.Operator = tt.operator
		answers := iamtest.Evaluate(t, tt.policy, []request{
			{Action: "kms:" + tt.action, Resource: key, Context: tt.context, Principal: account + tt.who, ResourcePolicy: json.RawMessage(KeyPolicy(v))},
		})
		if got := answers[0] == "Allowed"; got != tt.want {
			t.Errorf("%s with the operator %q: %s is allowed: %t, want %t", tt.who, tt.operator, tt.action, got, tt.want)
		}
	}
}

func TestRestored_ClosesEverySourceButTheOwnArchive(t *testing.T) {
	t.Parallel()
	v := Values{Partition: "aws", RestoreFrom: "s3://backups/prod"}
	policy := render("iam-document.json", map[string]string{"Statements": v.restore() + ",\n" + v.restored()})
	for own, want := range map[string]bool{"backups/prod/": true, "backups/staging/": false, "other/prod/": false} {
		answers := iamtest.Evaluate(t, policy, []request{{
			Action: "s3:GetObject", Resource: "arn:aws:s3:::backups/prod/changes/1", Context: map[string]any{"aws:PrincipalTag/etcd-appliance:archive": own},
		}})
		if got := answers[0] == "Allowed"; got != want {
			t.Errorf("a cluster with the archive %s reads its source: %t, want %t", own, got, want)
		}
	}
}

// The daemon calls nothing else.
func TestKeyPolicy_HasCallsOfTheCode(t *testing.T) {
	t.Parallel()
	face, text := reflect.TypeFor[authority.KMS](), KeyPolicy(fullValues)
	for i := range face.NumMethod() {
		if name := face.Method(i).Name; !strings.Contains(text, `"Action": "kms:`+name+`"`) {
			t.Errorf("kms:%s is called, but the policy does not allow it:\n%s", name, text)
		}
	}
}
