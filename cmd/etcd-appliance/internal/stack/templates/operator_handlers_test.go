package templates

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

// unsetProperties has the permissions that only serve a property which the template does not set, by
// resource type and property.
var unsetProperties = map[string]map[string]string{
	"AWS::AutoScaling::AutoScalingGroup": {
		"TrafficSources": "vpc-lattice:DeregisterTargets vpc-lattice:GetTargetGroup vpc-lattice:ListTargets vpc-lattice:RegisterTargets",
	},
	"AWS::ElasticLoadBalancingV2::Listener":     {"AuthenticateCognitoConfig": "cognito-idp:DescribeUserPoolClient"},
	"AWS::ElasticLoadBalancingV2::LoadBalancer": {"Ipv4IpamPoolId": "ec2:DescribeIpamPools elasticloadbalancing:ModifyIpPools"},
	"AWS::KMS::Key":   {"Enabled": "kms:DisableKey kms:EnableKey", "EnableKeyRotation": "kms:DisableKeyRotation kms:EnableKeyRotation"},
	"AWS::Rbin::Rule": {"LockConfiguration": "rbin:LockRule rbin:UnlockRule"},
	"AWS::Route53::HostedZone": {
		"HostedZoneConfig": "route53:UpdateHostedZoneComment", "QueryLoggingConfig": "route53:CreateQueryLoggingConfig route53:DeleteQueryLoggingConfig",
	},
	"AWS::S3::Bucket": {
		"ReplicationConfiguration": "iam:PassRole",
		"MetadataTableConfiguration": "s3tables:CreateNamespace s3tables:CreateTable s3tables:GetTable s3tables:GetTableMetadataLocation " +
			"s3tables:PutTablePolicy s3tables:UpdateTableMetadataLocation",
	},
	"AWS::SNS::Subscription": {"SubscriptionRoleArn": "iam:GetRole iam:PassRole"},
	"AWS::SNS::Topic":        {"DeliveryStatusLogging": "iam:GetRole iam:PassRole"},
}

// otherCalls has the calls that stand for a listed permission, by resource type and permission.
var otherCalls = map[string]map[string]string{
	"AWS::AutoScaling::AutoScalingGroup": {
		// A wildcard stands for the calls that concern what the template sets. All of ec2:Get* would
		// show the console of every instance, and all of ssm:Get* every secret.
		"autoscaling:Describe*":          "autoscaling:DescribeAutoScalingGroups autoscaling:DescribeInstanceRefreshes autoscaling:DescribeScalingActivities",
		"ec2:Describe*":                  "ec2:DescribeLaunchTemplateVersions ec2:DescribeSubnets",
		"ec2:Get*":                       "ec2:GetSecurityGroupsForVpc",
		"elasticloadbalancing:Describe*": "elasticloadbalancing:DescribeTargetGroups",
		"ssm:Get*":                       "ssm:GetParameters",
		// The update policy is no property, so the schema omits its calls.
		"autoscaling:UpdateAutoScalingGroup": "autoscaling:UpdateAutoScalingGroup autoscaling:StartInstanceRefresh autoscaling:CancelInstanceRefresh",
		// The Service Authorization Reference has no such service.
		"managed-fleets:CreateAutoScalingGroup": "", "managed-fleets:DeleteAutoScalingGroup": "", "managed-fleets:DeregisterAutoScalingGroup": "",
		"managed-fleets:Get*": "", "managed-fleets:RegisterAutoScalingGroup": "", "managed-fleets:UpdateAutoScalingGroup": "",
	},
	// The evaluator knows these only for classic load balancers, so another action stands in.
	"AWS::ElasticLoadBalancingV2::TargetGroup": {
		"elasticloadbalancing:AddTags": "elasticloadbalancing:ModifyTargetGroup", "elasticloadbalancing:RemoveTags": "elasticloadbalancing:ModifyTargetGroup",
	},
	// Only a change of the boundary needs these: TestOperatorPolicy_KeepsPermissionsBoundary.
	"AWS::IAM::Role": {"iam:DeleteRolePermissionsBoundary": "", "iam:PutRolePermissionsBoundary": ""},
	// These are names of calls, for which IAM checks the permission to put the configuration.
	"AWS::S3::Bucket": {
		"s3:DeleteBucketAnalyticsConfiguration": "s3:PutAnalyticsConfiguration", "s3:DeleteBucketCors": "s3:PutBucketCORS",
		"s3:DeleteBucketEncryption": "s3:PutEncryptionConfiguration", "s3:DeleteBucketLifecycle": "s3:PutLifecycleConfiguration",
		"s3:DeleteBucketMetricsConfiguration": "s3:PutMetricsConfiguration", "s3:DeleteBucketReplication": "s3:PutReplicationConfiguration",
		"s3:PutBucketReplication": "s3:PutReplicationConfiguration", "s3:PutObjectLockConfiguration": "s3:PutBucketObjectLockConfiguration",
	},
}

func TestOperatorPolicy_AllowsWhatResourceSchemasList(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/handlers.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var handlers map[string]map[string]string
	if err := yaml.Unmarshal(text, &handlers); err != nil {
		t.Fatal(err)
	}
	actions := map[string][]string{}
	for id, r := range resourcesOf(t, CloudFormation()) {
		listed := strings.Fields(strings.Join(slices.Collect(maps.Values(handlers[r.Type])), " "))
		if len(listed) == 0 {
			t.Errorf("add %s to testdata/handlers.yaml", r.Type)
		}
		for property, unused := range unsetProperties[r.Type] {
			if setsProperty(&r.Properties, property) {
				t.Errorf("%s sets %s, which needs %s", id, property, unused)
			}
			listed = slices.DeleteFunc(listed, func(action string) bool { return slices.Contains(strings.Fields(unused), action) })
		}
		for _, action := range listed {
			if calls, differs := otherCalls[r.Type][action]; differs {
				action = calls
			}
			actions[r.Type] = append(actions[r.Type], strings.Fields(action)...)
		}
	}
	longest := operatorOf(strings.Repeat("long-", 7) + "named")
	longest.PermissionsBoundary, longest.AlarmTopic = boundary, "arn:aws:sns"+inAccount+"pager"
	for _, v := range []Values{operatorOf("prod"), longest} {
		var requests []request
		for _, kind := range slices.Sorted(maps.Keys(actions)) {
			for _, action := range slices.Compact(slices.Sorted(slices.Values(actions[kind]))) {
				requests = append(requests, handlerRequests(v, kind, action)...)
			}
		}
		iamtest.Allows(t, "CloudFormation for "+v.ClusterName, OperatorPolicy(v), requests)
	}
}

func setsProperty(n *yaml.Node, property string) bool {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Value == property || setsProperty(child, property) {
			return true
		}
	}
	return false
}

// handlerRequests returns what IAM evaluates for a call: each of its resources, with the name that
// CloudFormation generates, before and after it has the stack's tags.
func handlerRequests(v Values, kind, action string) (requests []request) {
	const random = "1A2B3C4D5E6F"
	name := v.ClusterName
	service, call, _ := strings.Cut(action, ":")
	arn := func(resource string) string { return "arn:aws:" + service + inAccount + resource }
	short := func(id string) string { return name[:min(len(name), 6)] + "-" + id + "-" + random } // 32 characters at most
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(call, word) })
	}
	role, context := "arn:aws:iam::123456789012:role/"+name+"-Role-"+random, map[string]any{}
	var resources []string
	switch {
	case service == "kms" && has("CreateKey", "ListAliases"):
		resources, context = []string{"*"}, map[string]any{"kms:KeyUsage": "SIGN_VERIFY"}
	case service == "kms":
		requests = []request{onKey(action, name), onKey(action, name, "alias/etcd-"+name)}
		if has("Alias") {
			resources = []string{arn("alias/etcd-" + name)}
		}
	case service == "rbin": // the template gives the rule its tag at the creation
		resources = []string{arn("rule/0a")}
		if has("CreateRule", "TagResource") {
			context["aws:RequestTag/"+keepTag] = name
		} else {
			context["aws:ResourceTag/"+keepTag] = name
		}
	case has("Describe", "CreateHostedZone") && action != "cloudwatch:DescribeAlarms":
		resources = []string{"*"}
	case service == "autoscaling":
		resources = []string{arn("autoScalingGroup:1b2c:autoScalingGroupName/etcd-cluster-" + name)}
	case has("Dashboard"):
		resources = []string{"arn:aws:cloudwatch::123456789012:dashboard/etcd-cluster-" + name + "-eu-central-1"}
	case service == "cloudwatch":
		resources = []string{arn("alarm:etcd-cluster-" + name + "-certificate-expires")}
	case has("RunInstances"):
		resources = []string{arn("instance/*"), arn("volume/*"), arn("subnet/subnet-0a"), arn("security-group/sg-0a"), arn("launch-template/lt-0a")}
	case has("ForVpc"):
		resources = []string{arn("vpc/vpc-0a")}
	case kind == "AWS::EC2::LaunchTemplate":
		resources = []string{arn("launch-template/lt-0a")}
	case has("CreateSecurityGroup"):
		resources = []string{arn("security-group/*"), arn("vpc/vpc-0a")}
	case service == "ec2":
		resources = []string{arn("security-group/sg-0a")}
	case strings.HasSuffix(kind, "::TargetGroup"):
		resources = []string{arn("targetgroup/" + short("Targe") + "/0a")}
	case strings.HasSuffix(kind, "::Listener") && !has("Create"):
		resources = []string{arn("listener/net/" + short("Balan") + "/0a/0b")}
	case service == "elasticloadbalancing":
		resources = []string{arn("loadbalancer/net/" + short("Balan") + "/0a")}
	case has("ServiceLinkedRole"):
		resources = []string{"arn:aws:iam::123456789012:role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling"}
		context["iam:AWSServiceName"] = "autoscaling.amazonaws.com"
	case has("InstanceProfile"):
		resources = []string{"arn:aws:iam::123456789012:instance-profile/" + name + "-InstanceProfile-" + random}
	case service == "iam":
		resources = []string{role}
		if v.PermissionsBoundary != "" {
			context["iam:PermissionsBoundary"] = v.PermissionsBoundary
		}
	case has("GetChange"):
		resources = []string{"arn:aws:route53:::change/C1"}
	case service == "route53":
		resources = []string{"arn:aws:route53:::hostedzone/Z1"}
		context["route53:ChangeResourceRecordSetsNormalizedRecordNames"] = []string{"lb." + name + ".etcd-" + name + ".internal"}
	case service == "s3":
		resources = []string{"arn:aws:s3:::" + name + "-bucket-" + strings.ToLower(random)}
		if has("DeleteObject", "PutObjectAcl") {
			resources[0] += "/a"
		}
	case kind == "AWS::SNS::Subscription" && v.AlarmTopic != "":
		resources = []string{v.AlarmTopic}
	case service == "sns":
		resources = []string{arn("etcd-cluster-" + name)}
	case service == "ssm":
		resources = []string{arn("parameter/aws/service/ami-amazon-linux-latest/al2023")} // AWS's own have no account, which the evaluator cannot parse
	default:
		resources = []string{"unknown: add " + action + " to handlerRequests"}
	}
	tagged := ofStack(name, "123456789012")
	maps.Copy(tagged, context)
	for _, resource := range resources {
		requests = append(requests, request{Action: action, Resource: resource, Context: context}, request{Action: action, Resource: resource, Context: tagged})
	}
	return requests
}
