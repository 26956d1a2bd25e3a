package main

import (
	"encoding/base64"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

func TestCommands_ReachAnInstanceDuringZoneOutage(t *testing.T) {
	for _, isOwnZone := range []bool{false, true} {
		m := newManagedInstance(t, "")
		m.cloud.Do(func(c *awsfake.Cloud) {
			zone := c.Region() + "f"
			if isOwnZone {
				zone = c.Instances()[0].Zone
			}
			c.DisruptZone(zone, time.Hour)
		})
		t.Setenv("AWS_MAX_ATTEMPTS", "1")
		m.expect(t, "", 1, `running on i-.*no kept data is named "x"`, "kept diff --stack=prod x")
	}
}

func TestCommands_ReadLogsAndArchiveWithoutEC2(t *testing.T) {
	cloud := instancetest.AtDesk(t)
	t.Setenv("AWS_MAX_ATTEMPTS", "1")
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	settings, err := awsclient.Settings(t.Context())
	check(nil, err)
	check(s3.NewFromConfig(settings).CreateBucket(t.Context(), &s3.CreateBucketInput{
		Bucket: aws.String("backups"), CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: s3types.BucketLocationConstraint(settings.Region)},
	}))
	log := cloudwatch.OpenWith(settings, "/etcd-appliance/prod")
	check(nil, log.Record(t.Context(), events.Event{Time: time.Now(), Kind: events.Leader, What: "i-a is the leader"}))
	check(nil, log.Record(t.Context(), events.Event{Time: time.Now(), Kind: events.Raised, What: "writes are missing: run etcd-appliance kept list"}))
	check(nil, log.Record(t.Context(), events.Event{Time: time.Now(), Kind: events.Command, What: "started: admit app --prefix etcd-appliance status ."}))
	template, err := ec2.NewFromConfig(settings).CreateLaunchTemplate(t.Context(), &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: aws.String("prod"),
		LaunchTemplateData: &ec2types.RequestLaunchTemplateData{UserData: aws.String(base64.StdEncoding.EncodeToString([]byte("ETCD_APPLIANCE_HOSTED_ZONE=example.org")))},
	})
	check(nil, err)
	for name, tags := range map[string][]types.Tag{
		"prod":  {{Key: aws.String("etcd-appliance:archive"), Value: aws.String("s3://backups/prod")}},
		"older": nil,
	} {
		check(autoscaling.NewFromConfig(settings).CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{
			AutoScalingGroupName: aws.String("etcd-cluster-" + name), MinSize: aws.Int32(0), MaxSize: aws.Int32(1), Tags: tags,
			LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: template.LaunchTemplate.LaunchTemplateId},
		}))
	}
	cloud.Do(func(c *awsfake.Cloud) { c.Refuse(awsfake.Unavailable, awsfake.Who{Service: "ec2"}, time.Hour) })

	expectRun(t, "", 0, "i-a is the leader", "events", "prod")
	expectRun(t, "", 0, `run etcd-appliance kept list prod\n`, "events", "prod")
	expectRun(t, "", 0, `run etcd-appliance kept list"`, "events", "prod", "--json")
	expectRun(t, "", 0, `--prefix etcd-appliance status \.`, "events", "prod")
	expectRun(t, "", 1, "s3://backups/prod has no archive", "archive", "list", "prod")
	expectRun(t, "", 1, "read the launch template of etcd-cluster-older.*s3://", "archive", "list", "older")
	expectRun(t, "", 1, "read the launch template of etcd-cluster-prod", "kept", "list", "prod")
	expectRun(t, "", 1, "read the launch template of etcd-cluster-prod", "settings", "prod")
}

func TestReplace_RefusesWhileLaunchIsSuspended(t *testing.T) {
	m := newManagedInstance(t, "")
	settings, err := awsclient.Settings(t.Context())
	if err == nil {
		_, err = autoscaling.NewFromConfig(settings).SuspendProcesses(t.Context(), &autoscaling.SuspendProcessesInput{
			AutoScalingGroupName: aws.String("prod"), ScalingProcesses: []string{"Launch", "AZRebalance"},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	const refusal = `has suspended Launch, so no replacement would start.*resume-processes --auto-scaling-group-name "prod" --scaling-processes Launch\n`
	m.expect(t, "", 1, refusal, "replace prod --force --yes "+m.ID)
	m.expect(t, "", 1, refusal, "roll prod --to 3.7 --replace --yes")
	m.cloud.Do(func(c *awsfake.Cloud) {
		if in := c.Instances(); len(in) != 1 || in[0].Lifecycle != "InService" {
			t.Errorf("the instances are %+v, want one in service", in)
		}
	})
}
