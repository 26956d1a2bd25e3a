package stack

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
)

// kind is a resource type.
type kind struct {
	create func(s *Stack, id string) (attributes, error)
	update func(s *Stack, id string) error // nil: an update does not change it
}

const groupType = "AWS::AutoScaling::AutoScalingGroup"

var kinds map[string]kind

func init() { // not in the declaration, because the functions refer to the table
	kinds = map[string]kind{
		groupType:                        {createGroup, updateGroup},
		"AWS::CloudWatch::Alarm":         {createAlarm, nil},
		"AWS::CloudWatch::Dashboard":     {accept, nil},
		"AWS::EC2::Instance":             {createInstance, nil},
		"AWS::EC2::LaunchTemplate":       {createLaunchTemplate, updateLaunchTemplate},
		"AWS::EC2::SecurityGroup":        {createSecurityGroup, updateSecurityGroup},
		"AWS::EC2::SecurityGroupIngress": {createIngress, updateIngress},
		"AWS::IAM::InstanceProfile":      {accept, nil},
		"AWS::IAM::Policy":               {accept, nil},
		"AWS::IAM::Role":                 {accept, nil},
		rolePolicyType:                   {accept, nil},
		"AWS::KMS::Alias":                {createAlias, updateAlias},
		"AWS::KMS::Key":                  {createKey, nil},
		ruleType:                         {createRule, updateRule},
		"AWS::Route53::HostedZone":       {createZone, nil},
		"AWS::S3::Bucket":                {createBucket, nil},
		"AWS::S3::BucketPolicy":          {accept, nil},
		"AWS::SNS::Subscription":         {createSubscription, nil},
		"AWS::SNS::Topic":                {createTopic, nil},
	}
}

// accept creates nothing.
func accept(s *Stack, id string) (attributes, error) {
	return attributes{"Ref": s.nameOf(id), "Arn": roleARN(s.nameOf(id)), "RoleId": defaultstack.RoleID(s.nameOf(id))}, nil
}

func roleARN(name string) string { return "arn:aws:iam::" + awsfake.AccountID + ":role/" + name }

func createZone(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	in := &route53.CreateHostedZoneInput{Name: p.text("Name"), CallerReference: aws.String(s.nameOf(id))}
	for _, vpc := range p.list("VPCs") {
		in.VPC = &route53types.VPC{VPCId: vpc.text("VPCId"), VPCRegion: route53types.VPCRegion(*vpc.text("VPCRegion"))}
		in.HostedZoneConfig = &route53types.HostedZoneConfig{PrivateZone: true}
	}
	out, err := route53.NewFromConfig(s.aws).CreateHostedZone(s.ctx, in)
	if err != nil {
		return nil, err
	}
	return attributes{"Ref": strings.TrimPrefix(*out.HostedZone.Id, "/hostedzone/")}, nil
}

// createKey sets the template's policy in a [Service], which knows the role of an instance. Elsewhere
// it sets the same policy for the cloud's default roles.
func createKey(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	in := &kms.CreateKeyInput{
		KeySpec: kmstypes.KeySpec(aws.ToString(p.text("KeySpec"))), KeyUsage: kmstypes.KeyUsageType(aws.ToString(p.text("KeyUsage"))),
		Description: p.text("Description"),
	}
	in.Policy = aws.String(defaultstack.KeyPolicy)
	if policy, err := json.Marshal(p["KeyPolicy"]); err == nil && s.suffix != "" {
		in.Policy = aws.String(string(policy))
	}
	out, err := kms.NewFromConfig(s.aws).CreateKey(s.ctx, in)
	if err != nil {
		return nil, err
	}
	return attributes{"Ref": *out.KeyMetadata.KeyId, "Arn": *out.KeyMetadata.Arn}, nil
}

func createAlias(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	_, err = kms.NewFromConfig(s.aws).CreateAlias(s.ctx, &kms.CreateAliasInput{AliasName: p.text("AliasName"), TargetKeyId: p.text("TargetKeyId")})
	return attributes{"Ref": aws.ToString(p.text("AliasName"))}, err
}

func updateAlias(s *Stack, id string) error {
	p, err := s.properties(id)
	if err == nil {
		_, err = kms.NewFromConfig(s.aws).UpdateAlias(s.ctx, &kms.UpdateAliasInput{AliasName: aws.String(s.resources[id]["Ref"]), TargetKeyId: p.text("TargetKeyId")})
	}
	return err
}

func pathStyle(o *s3.Options) { o.UsePathStyle = true }

// createBucket ignores all properties: the fake deletes nothing by itself, and checks no permissions.
func createBucket(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	name := strings.ToLower(s.nameOf(id))
	_, err = s3.NewFromConfig(s.aws, pathStyle).CreateBucket(s.ctx, &s3.CreateBucketInput{
		Bucket: &name, CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: s3types.BucketLocationConstraint(s.aws.Region)},
	})
	if status := p.fields("VersioningConfiguration").text("Status"); err == nil && status != nil {
		_, err = s3.NewFromConfig(s.aws, pathStyle).PutBucketVersioning(s.ctx, &s3.PutBucketVersioningInput{
			Bucket: &name, VersioningConfiguration: &s3types.VersioningConfiguration{Status: s3types.BucketVersioningStatus(*status)},
		})
	}
	return attributes{"Ref": name}, err
}

func (s *Stack) launchTemplateData(id string) (*ec2types.RequestLaunchTemplateData, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	data := p.fields("LaunchTemplateData")
	if s.typeOf(id) == "AWS::EC2::Instance" {
		data = p
	}
	out := &ec2types.RequestLaunchTemplateData{
		ImageId: data.text("ImageId"), UserData: data.text("UserData"), SecurityGroupIds: data.texts("SecurityGroupIds"),
	}
	for _, device := range data.list("BlockDeviceMappings") {
		volume := device.fields("Ebs")
		out.BlockDeviceMappings = append(out.BlockDeviceMappings, ec2types.LaunchTemplateBlockDeviceMappingRequest{
			DeviceName: device.text("DeviceName"),
			Ebs: &ec2types.LaunchTemplateEbsBlockDeviceRequest{
				VolumeSize: volume.number("VolumeSize"), Iops: volume.number("Iops"), Throughput: volume.number("Throughput"),
				Encrypted:           aws.Bool(aws.ToString(volume.text("Encrypted")) == "true"),
				DeleteOnTermination: aws.Bool(aws.ToString(volume.text("DeleteOnTermination")) != "false"),
			},
		})
	}
	for _, tagged := range data.list("TagSpecifications") {
		specification := ec2types.LaunchTemplateTagSpecificationRequest{ResourceType: ec2types.ResourceType(aws.ToString(tagged.text("ResourceType")))}
		for _, tag := range tagged.list("Tags") {
			specification.Tags = append(specification.Tags, ec2types.Tag{Key: tag.text("Key"), Value: tag.text("Value")})
		}
		out.TagSpecifications = append(out.TagSpecifications, specification)
	}
	return out, nil
}

func createLaunchTemplate(s *Stack, id string) (attributes, error) {
	data, err := s.launchTemplateData(id)
	if err != nil {
		return nil, err
	}
	out, err := ec2.NewFromConfig(s.aws).CreateLaunchTemplate(s.ctx, &ec2.CreateLaunchTemplateInput{LaunchTemplateName: aws.String(s.nameOf(id)), LaunchTemplateData: data})
	if err != nil {
		return nil, err
	}
	return attributes{"Ref": *out.LaunchTemplate.LaunchTemplateId, "LatestVersionNumber": "1"}, nil
}

func updateLaunchTemplate(s *Stack, id string) error {
	if s.reused != "" {
		s.resources[id]["LatestVersionNumber"] = s.reused
		return nil
	}
	data, err := s.launchTemplateData(id)
	if err != nil {
		return err
	}
	out, err := ec2.NewFromConfig(s.aws).CreateLaunchTemplateVersion(s.ctx, &ec2.CreateLaunchTemplateVersionInput{LaunchTemplateId: aws.String(s.resources[id]["Ref"]), LaunchTemplateData: data})
	if err != nil {
		return err
	}
	s.resources[id]["LatestVersionNumber"] = strconv.FormatInt(*out.LaunchTemplateVersion.VersionNumber, 10)
	return nil
}

// createInstance creates a group of one, because the fake launches instances only through groups.
func createInstance(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	template, err := createLaunchTemplate(s, id)
	if err != nil {
		return nil, err
	}
	in := &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(s.nameOf(id)), MinSize: aws.Int32(1), MaxSize: aws.Int32(1), AvailabilityZones: []string{s.aws.Region + "a"},
		LaunchTemplate: &astypes.LaunchTemplateSpecification{LaunchTemplateId: aws.String(template["Ref"])},
	}
	if in.Tags, err = s.roleTags(); err != nil {
		return nil, err
	}
	for _, tag := range p.list("Tags") {
		in.Tags = append(in.Tags, astypes.Tag{Key: tag.text("Key"), Value: tag.text("Value"), PropagateAtLaunch: aws.Bool(true)})
	}
	if _, err := autoscaling.NewFromConfig(s.aws).CreateAutoScalingGroup(s.ctx, in); err != nil {
		return nil, err
	}
	out, err := ec2.NewInstanceExistsWaiter(ec2.NewFromConfig(s.aws)).WaitForOutput(s.ctx, &ec2.DescribeInstancesInput{
		Filters: []ec2types.Filter{{Name: aws.String("tag:aws:autoscaling:groupName"), Values: []string{s.nameOf(id)}}},
	}, time.Minute)
	if err != nil {
		return nil, err
	}
	return attributes{"Ref": *out.Reservations[0].Instances[0].InstanceId, "template": template["Ref"]}, nil
}

func createGroup(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	in := &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: p.text("AutoScalingGroupName"), LaunchTemplate: p.launchTemplate(),
		MinSize: p.number("MinSize"), MaxSize: p.number("MaxSize"), DesiredCapacity: p.number("DesiredCapacity"),
		InstanceMaintenancePolicy: p.maintenance(), TerminationPolicies: p.texts("TerminationPolicies"),
		AvailabilityZones: []string{s.aws.Region + "a", s.aws.Region + "b", s.aws.Region + "c"}, // subnets are not modelled
		Tags:              awsfake.StackTags(s.Name, id),
	}
	if s.id != "" {
		in.Tags = append(in.Tags, astypes.Tag{Key: aws.String("aws:cloudformation:stack-id"), Value: aws.String(s.id), PropagateAtLaunch: aws.Bool(false)})
	}
	for _, tag := range p.list("Tags") {
		in.Tags = append(in.Tags, astypes.Tag{Key: tag.text("Key"), Value: tag.text("Value"), PropagateAtLaunch: aws.Bool(*tag.text("PropagateAtLaunch") == "true")})
	}
	for _, h := range p.list("LifecycleHookSpecificationList") {
		in.LifecycleHookSpecificationList = append(in.LifecycleHookSpecificationList, astypes.LifecycleHookSpecification{
			LifecycleHookName: h.text("LifecycleHookName"), LifecycleTransition: h.text("LifecycleTransition"),
			DefaultResult: h.text("DefaultResult"), HeartbeatTimeout: h.number("HeartbeatTimeout"),
		})
	}
	client := autoscaling.NewFromConfig(s.aws)
	_, err = client.CreateAutoScalingGroup(s.ctx, in)
	if exists := (*astypes.AlreadyExistsFault)(nil); errors.As(err, &exists) {
		// Names of groups are unique in a region on AWS, but unique in the account in the fake.
		in.AutoScalingGroupName = aws.String(*in.AutoScalingGroupName + "-" + s.aws.Region)
		_, err = client.CreateAutoScalingGroup(s.ctx, in)
	}
	return attributes{"Ref": aws.ToString(in.AutoScalingGroupName), "version": aws.ToString(in.LaunchTemplate.Version)}, err
}

// updateGroup sets the size of the group. A new launch template starts an instance refresh with the settings of the update policy.
func updateGroup(s *Stack, id string) error {
	p, err := s.properties(id)
	if err != nil {
		return err
	}
	client, name := autoscaling.NewFromConfig(s.aws), aws.String(s.resources[id]["Ref"])
	policies := p.texts("TerminationPolicies")
	if len(policies) == 0 {
		policies = []string{"Default"}
	}
	refresh, template := &autoscaling.StartInstanceRefreshInput{AutoScalingGroupName: name}, p.launchTemplate()
	s.refresh = ""
	if s.versions.ByRefresh {
		refresh.DesiredConfiguration, template = &astypes.DesiredConfiguration{LaunchTemplate: template}, nil
	}
	if _, err := client.UpdateAutoScalingGroup(s.ctx, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: name, LaunchTemplate: template, InstanceMaintenancePolicy: p.maintenance(), TerminationPolicies: policies,
		MinSize: p.number("MinSize"), MaxSize: p.number("MaxSize"), DesiredCapacity: p.number("DesiredCapacity"),
	}); err != nil || s.resources[id]["version"] == *p.launchTemplate().Version {
		return err
	}
	policy, err := s.value(field(field(&s.template.Resources, id), "UpdatePolicy"))
	if err != nil {
		return err
	}
	fields, _ := policy.(map[string]any)
	preferences := properties(fields).fields("AutoScalingInstanceRefresh").fields("Preferences")
	refresh.Preferences = &astypes.RefreshPreferences{
		MinHealthyPercentage: preferences.number("MinHealthyPercentage"), MaxHealthyPercentage: preferences.number("MaxHealthyPercentage"),
		InstanceWarmup: preferences.number("InstanceWarmup"),
		// Unlike in the API, it is on by default (TemplateReference/aws-attribute-updatepolicy.html).
		SkipMatching: aws.Bool(aws.ToString(preferences.text("SkipMatching")) != "false"),
	}
	started, err := client.StartInstanceRefresh(s.ctx, refresh)
	if err != nil {
		return err
	}
	s.resources[id]["version"], s.refresh = *p.launchTemplate().Version, *started.InstanceRefreshId
	return nil
}

// properties are the evaluated properties of a resource, or a part of them.
type properties map[string]any

// text returns nil if there is no such property.
func (p properties) text(name string) *string {
	if v, ok := p[name]; ok {
		return aws.String(fmt.Sprint(v))
	}
	return nil
}

func (p properties) number(name string) *int32 {
	n, err := strconv.ParseInt(aws.ToString(p.text(name)), 10, 32)
	if err != nil {
		return nil
	}
	return aws.Int32(int32(n))
}

func (p properties) fields(name string) properties {
	fields, _ := p[name].(map[string]any)
	return fields
}

func (p properties) list(name string) (list []properties) {
	items, _ := p[name].([]any)
	for _, item := range items {
		fields, _ := item.(map[string]any)
		list = append(list, fields)
	}
	return list
}

func (p properties) texts(name string) (list []string) {
	items, _ := p[name].([]any)
	for _, item := range items {
		list = append(list, fmt.Sprint(item))
	}
	return list
}

func (p properties) launchTemplate() *astypes.LaunchTemplateSpecification {
	t := p.fields("LaunchTemplate")
	return &astypes.LaunchTemplateSpecification{LaunchTemplateId: t.text("LaunchTemplateId"), Version: t.text("Version")}
}

func (p properties) maintenance() *astypes.InstanceMaintenancePolicy {
	m := p.fields("InstanceMaintenancePolicy")
	if m == nil {
		return nil
	}
	return &astypes.InstanceMaintenancePolicy{MinHealthyPercentage: m.number("MinHealthyPercentage"), MaxHealthyPercentage: m.number("MaxHealthyPercentage")}
}
