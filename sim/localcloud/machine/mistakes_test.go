package machine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

const (
	forgottenUnit = "--quota-backend-bytes=8"
	misspeltFlag  = "--quota-backend-byte=4G"
	// With this, a new member votes, but no client and no daemon reaches it.
	closedPort = "ETCD_APPLIANCE_CLIENT_PORT=2479"
)

// shop is a cluster of create, with a client that writes.
type shop struct {
	*laptop
	log writelog.Log
}

// TestMistakes has the wrong updates and terminations that the walk cannot cause or wait for. A
// client writes meanwhile.
func TestMistakes(t *testing.T) {
	long(t)
	s := openShop(t, "bank")
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a voter that does not serve goes first", s.rollsBackVoter},
		{"a release has the wrong checksum", s.refusesRelease},
		{"a plain update is rolled back by AWS", s.failsPlainUpdate},
		{"two healthy members are terminated", s.terminatesTwo},
	} {
		s.settles(t, patience)
		if !t.Run(step.name, step.run) {
			s.explain(t)
			return
		}
	}
}

func openShop(t *testing.T, name string) *shop {
	s := createShop(t, name)
	s.keepWriting(t, "/app/", 250*time.Millisecond)
	return s
}

func createShop(t *testing.T, name string, flags ...string) *shop {
	s := &shop{laptop: laptopOf(t, &cluster{name: name, parameters: map[string]string{"HostedZone": "etcd-" + name + ".internal"}, stopWatching: func() {}})}
	t.Cleanup(func() { s.delete(t) })
	s.run(t, "y\n", 0, name+" is ready", append([]string{"create", name, "--release", release}, flags...)...)
	s.run(t, "", 0, "The user app", "admit", "app", "--prefix", "/app/", "--stack", name)
	s.tls = s.identity(t)
	s.watch(map[string]string{region: s.group()})
	s.forms(t)
	return s
}

// keepWriting has a client write numbered keys until the test ends, or stop is called.
func (s *shop) keepWriting(t *testing.T, prefix string, interval time.Duration) (stop func()) {
	client, n := s.client(t), 0
	stop = writelog.Repeat(t.Context(), interval, func(ctx context.Context) {
		if urls := servingURLs(s.Latest()); len(urls) > 0 && !slices.Equal(urls, client.Endpoints()) {
			client.SetEndpoints(urls...)
		}
		n++
		s.log.Put(ctx, client, time.Second, fmt.Sprint(prefix, n), "")
	})
	t.Cleanup(stop)
	return stop
}

// writeBusily writes 100 keys a second, also while each write takes up to 40 ms.
func (s *shop) writeBusily(t *testing.T) (stop func()) {
	var stops []func()
	for writer := range 4 {
		stops = append(stops, s.keepWriting(t, fmt.Sprint("/app/", writer, "/"), 40*time.Millisecond))
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// unharmed checks that the cluster stays whole during a change, and that no write is lost.
func (s *shop) unharmed(t *testing.T, change func()) {
	t.Helper()
	s.log.Lap()
	s.staysWhole(t, change)
	written, lost := s.log.Lap(), s.lost(t)
	t.Logf("%d writes so far; the longest wait was %s", written.Acked, written.Lap)
	if len(lost) > 0 {
		t.Errorf("%d writes are lost, the first is %v", len(lost), lost[0])
	}
}

// staysWhole checks that no working member leaves the service before its replacement has entered it.
// A member works once it has responded, because on a busy host it can miss any later probe.
func (l *laptop) staysWhole(t *testing.T, change func()) {
	t.Helper()
	works, views := map[string]bool{}, 0
	for _, i := range l.settles(t, patience).InService() {
		works[i.ID] = true
	}
	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	defer func() { stop(); watching.Wait() }()
	watching.Go(func() {
		_, _ = l.Wait(ctx, func(v *clusterview.View) error {
			for _, i := range v.Instances {
				works[i.ID] = works[i.ID] || i.Etcd.Serves
			}
			if len(v.Errors) > 0 {
				return errors.Join(v.Errors...)
			}
			views++
			working := slices.DeleteFunc(v.InService(), func(i clusterview.Instance) bool { return !works[i.ID] })
			if len(working) < 3 {
				t.Errorf("at %s fewer than 3 members work in service: %+v", v.Begun.Format(time.TimeOnly), v.Instances)
				return nil
			}
			return errors.New("the change continues")
		})
	})
	change()
	l.until(t, patience, func(v *clusterview.View) error { return v.Healthy(3) })
	stop()
	watching.Wait()
	if views == 0 {
		t.Error("the rig has had no view during the change")
	}
}

func (s *shop) lost(t *testing.T) []writelog.Write {
	t.Helper()
	lost, err := s.log.Lost(t.Context(), s.client(t), "/app/")
	if err != nil {
		t.Fatal(err)
	}
	return lost
}

func servingURLs(v *clusterview.View) (urls []string) {
	for _, i := range v.InService() {
		urls = append(urls, i.Etcd.URL)
	}
	return urls
}

func (s *shop) rollsBackVoter(t *testing.T) {
	s.run(t, "y\n", 78, "must match on all members", "update", s.name, "--env", closedPort)
	s.unharmed(t, func() {
		s.run(t, "y\n", 1, `is rolled back and healthy.*ended in UPDATE_ROLLBACK_COMPLETE\n[^\n]*cause: [^\n]*no healthy response`,
			"update", s.name, "--env", closedPort, "--force")
	})
}

func (s *shop) refusesRelease(t *testing.T) {
	s.unharmed(t, func() {
		s.run(t, "y\n", 1, `is rolled back and healthy.*cause: i-\w+: the installation failed[^\n]*does not match the configured SHA-256`,
			"update", s.name, "--set", "Source="+machine.ArchiveURL, "--set", "SourceSha256="+strings.Repeat("0", 64))
	})
}

// failsPlainUpdate has no command that follows the rollback, so only the termination policy keeps the
// members when the refresh fails during its second launch.
func (s *shop) failsPlainUpdate(t *testing.T) {
	s.unharmed(t, func() {
		s.deploy(t, "ETCD_APPLIANCE_ETCD_ARG="+forgottenUnit)
		tried := map[string]bool{}
		s.until(t, 2*patience, func(v *clusterview.View) error {
			for _, i := range v.Instances {
				if strings.HasPrefix(i.Lifecycle, "Pending") {
					tried[i.ID] = true
				}
			}
			if len(tried) < 2 {
				return errors.New("the first launch has not failed")
			}
			return nil
		})
		cloud.Stacks().FailRefresh(s.name)
		s.until(t, 3*patience, func(v *clusterview.View) error {
			if state := s.stackNow(t).StackStatus; state != types.StackStatusUpdateRollbackComplete {
				return fmt.Errorf("the stack is in the state %s", state)
			}
			return v.Settled(3)
		})
	})
}

// terminatesTwo takes the leader too. EC2 shuts both guests down in order, and skips the hooks.
func (s *shop) terminatesTwo(t *testing.T) {
	majority, _ := s.split(t)
	safe := s.archivedWrites(t)
	begun := time.Now()
	client := ec2.NewFromConfig(cloud.AWS(region))
	if _, err := client.TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: idsOf(majority)}); err != nil {
		t.Fatal(err)
	}
	s.keeps(t, safe, s.becomesWhole(t, majority, begun))
}

func (l *laptop) stackNow(t *testing.T) *types.Stack {
	t.Helper()
	out, err := cfn.NewFromConfig(cloud.AWS(region)).DescribeStacks(t.Context(), &cfn.DescribeStacksInput{StackName: &l.name})
	if err != nil {
		t.Fatal(err)
	}
	return &out.Stacks[0]
}

// deploy changes the parameter Settings as aws cloudformation deploy does, without any check.
func (l *laptop) deploy(t *testing.T, settings string) {
	t.Helper()
	client := cfn.NewFromConfig(cloud.AWS(region))
	parameters := l.stackNow(t).Parameters
	parameters[slices.IndexFunc(parameters, func(p types.Parameter) bool { return *p.ParameterKey == "Settings" })].ParameterValue = &settings
	set, err := client.CreateChangeSet(t.Context(), &cfn.CreateChangeSetInput{
		StackName: &l.name, ChangeSetName: aws.String("deploy"), UsePreviousTemplate: aws.Bool(true), Parameters: parameters,
		Capabilities: []types.Capability{types.CapabilityCapabilityIam},
	})
	if err == nil {
		_, err = client.ExecuteChangeSet(t.Context(), &cfn.ExecuteChangeSetInput{ChangeSetName: set.Id})
	}
	if err != nil {
		t.Fatal(err)
	}
}
