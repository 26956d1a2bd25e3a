package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/route53"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// The settings of our stack have the ID of the zone, and not the group.
func TestSettings_AreCompletedOnInstance(t *testing.T) {
	instance := instancetest.OnInstance(t)
	settings, err := awsclient.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	zone, err := route53.NewFromConfig(settings).CreateHostedZone(t.Context(), &route53.CreateHostedZoneInput{Name: aws.String("example.org"), CallerReference: aws.String("test")})
	if err != nil {
		t.Fatal(err)
	}
	data := memberData(t, "10.0.0.1")
	record := filepath.Join(data, "appliance.json")
	text, err := os.ReadFile(record)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(record, []byte(strings.ReplaceAll(string(text), "i-0a", instance.ID)), 0o600); err != nil {
		t.Fatal(err)
	}
	c := config.Config{DataDir: data, HostedZone: strings.TrimPrefix(aws.ToString(zone.HostedZone.Id), "/hostedzone/")}
	c.Group, err = (&Cluster{config: c}).FindGroup(t.Context())
	if err := errors.Join(err, NameZone(t.Context(), &c)); err != nil || c.Group != "releaseetcd" || c.HostedZone != "example.org" {
		t.Errorf("group %q, zone %q, %v", c.Group, c.HostedZone, err)
	}
	elsewhere := config.Config{DataDir: t.TempDir(), HostedZone: "example.org"}
	elsewhere.Group, err = (&Cluster{config: elsewhere}).FindGroup(t.Context())
	if err := errors.Join(err, NameZone(t.Context(), &elsewhere)); err != nil || elsewhere.Group != "" || elsewhere.HostedZone != "example.org" {
		t.Errorf("elsewhere: group %q, zone %q, %v", elsewhere.Group, elsewhere.HostedZone, err)
	}
}

func TestTerminate_RefusesInstanceOfAnotherGroup(t *testing.T) {
	instance := instancetest.OnInstance(t)
	settings, err := awsclient.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := autoscaling.NewFromConfig(settings).CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String("other"), MinSize: aws.Int32(0), MaxSize: aws.Int32(0),
		LaunchConfigurationName: aws.String("any"), AvailabilityZones: []string{settings.Region + "a"},
	}); err != nil {
		t.Fatal(err)
	}
	other, own := group{"other", &awsclient.Clients{}}, group{"releaseetcd", &awsclient.Clients{}}
	if err := (Groups{other}).Terminate(t.Context(), instance.ID); err == nil || !strings.Contains(err.Error(), "not an instance of the cluster") {
		t.Errorf("another cluster: %v", err)
	}
	if err := (Groups{other, own}).Terminate(t.Context(), instance.ID); err != nil {
		t.Errorf("its cluster: %v", err)
	}
}
