package lifecycle

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	logs "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	logstypes "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// desk is an operator with a local cloud. Its daemons only complete hooks, signal, and send a status.
type desk struct {
	*testing.T
	cloud   *localcloud.Server
	session Session
	out     strings.Builder
	release string
	aws     aws.Config // of the operator's next command

	failing      sync.Map // errors by action
	silent       atomic.Bool
	archiveError atomic.Value
	archiveLag   atomic.Int64
	etcd         atomic.Value // the version that runs; 3.7.4 if it is not set
	sick, full   atomic.Bool  // the cluster has no quorum, or the alarm NOSPACE
	holds        atomic.Bool  // no launch ends
	badVersion   atomic.Value // of the launch template, whose launches are abandoned
	badStays     atomic.Bool  // unless this is set: their members vote, do not serve, and wait in the hook

	unhealthy sync.Map     // the instances in service whose members are
	reports   sync.Map     // by instance
	fewest    atomic.Int32 // healthy members in service, since it was set

	certificates   atomic.Pointer[[]issued.Certificate] // of applications
	authentication atomic.Pointer[bool]                 // whether it is enabled; nil if the daemons do not tell
}

const (
	groupName = "etcd-cluster-prod"
	snapshot  = "prod/snapshot/0000000000000001/00000000000000000100-20260101T000000Z.db.zst"
)

// newDesk also makes the test parallel, because each desk has its own cloud.
func newDesk(t *testing.T) *desk {
	t.Parallel()
	return newSerialDesk(t)
}

func newSerialDesk(t *testing.T) *desk {
	d := &desk{T: t, release: rigtest.Release(t, "1")}
	var err error
	d.cloud, err = localcloud.New(localcloud.Options{Cloud: awsfake.Options{Fault: func(call awsfake.Call) (f awsfake.Fault) {
		stored, _ := d.failing.Load(call.Action)
		if interrupt, is := stored.(context.CancelFunc); is {
			interrupt()
		}
		f.Err, _ = stored.(error)
		return f
	}}})
	d.must(err)
	d.aws = aws.Config{
		Region: "eu-central-1", BaseEndpoint: aws.String(d.cloud.URL()), HTTPClient: awshttp.NewBuildableClient(),
		Credentials: credentials.NewStaticCredentialsProvider("admin@ada", awsfake.SecretKey, ""),
	}
	d.open()
	var daemons sync.WaitGroup
	settings := d.session.aws
	settings.Credentials = credentials.NewStaticCredentialsProvider("admin@daemon", awsfake.SecretKey, "") // not recorded as the operator
	daemons.Go(func() {
		var sent heartbeat
		for ; t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
			d.turn(t.Context(), settings, &sent)
		}
	})
	t.Cleanup(func() { daemons.Wait(); d.cloud.Close() })
	return d
}

// Context returns the context of the operator's next command.
func (d *desk) Context() context.Context { return awsclient.WithSettings(d.T.Context(), d.aws) }

// through sends the operator's next commands to a handler in front of the cloud.
func (d *desk) through(handler http.HandlerFunc) {
	server := httptest.NewServer(handler)
	d.Cleanup(server.Close)
	d.aws.BaseEndpoint = &server.URL
}

func (d *desk) open() {
	d.session = Session{Terminal: &ui.Terminal{Yes: true, Out: &d.out}, pause: 50 * time.Millisecond}
	d.must(d.session.open(d.Context()))
}

func (d *desk) must(err error) {
	if d.Helper(); err != nil {
		d.Fatalf("%v\n%s", err, &d.out)
	}
}

// heartbeat is the last status that the daemons have sent.
type heartbeat struct {
	members string
	at      time.Time
}

// isDue limits the requests, which would take most of the tests' processor time if each turn made them.
func (h *heartbeat) isDue(members []status.Member) bool {
	var now strings.Builder
	for _, m := range members {
		fmt.Fprintln(&now, m.ID, m.Health.Is)
	}
	if now.String() == h.members && time.Since(h.at) < 200*time.Millisecond {
		return false
	}
	*h = heartbeat{now.String(), time.Now()}
	return true
}

// turn ignores errors, because a later one repeats everything.
func (d *desk) turn(ctx context.Context, settings aws.Config, sent *heartbeat) {
	var serving string
	var members []status.Member
	d.cloud.Do(func(c *awsfake.Cloud) {
		members = d.members(c)
		for _, i := range c.Instances() {
			hook, result := map[string]string{"Pending:Wait": "launching", "Terminating:Wait": "terminating"}[i.Lifecycle], "CONTINUE"
			if hook == "launching" && i.TemplateVersion == d.badVersion.Load() {
				result = "ABANDON"
			}
			if hook == "launching" && d.holds.Load() || result == "ABANDON" && d.badStays.Load() {
				continue
			}
			if hook != "" {
				c.AutoScaling(i.ID).CompleteLifecycleAction(ctx, &autoscaling.CompleteLifecycleActionInput{
					AutoScalingGroupName: &i.Group, InstanceId: &i.ID, LifecycleHookName: aws.String("etcd-appliance-" + hook), LifecycleActionResult: &result,
				})
			} else if _, isSick := d.unhealthy.Load(i.ID); i.Lifecycle == "InService" && !isSick {
				serving = i.ID
			}
		}
	})
	if serving == "" || d.silent.Load() || !sent.isDue(members) {
		return
	}
	now, name, stream := time.Now(), aws.String("/etcd-appliance/prod"), aws.String("status")
	var lines []logstypes.InputLogEvent
	for _, s := range d.statuses(serving, members, now) {
		line, _ := json.Marshal(map[string]any{"status": s})
		lines = append(lines, logstypes.InputLogEvent{Timestamp: aws.Int64(now.UnixMilli()), Message: aws.String(string(line))})
	}
	if _, err := logs.NewFromConfig(settings).PutLogEvents(ctx, &logs.PutLogEventsInput{
		LogGroupName: name, LogStreamName: stream, LogEvents: lines,
	}); err != nil {
		logs.NewFromConfig(settings).CreateLogGroup(ctx, &logs.CreateLogGroupInput{LogGroupName: name})
		logs.NewFromConfig(settings).CreateLogStream(ctx, &logs.CreateLogStreamInput{LogGroupName: name, LogStreamName: stream})
		return
	}
	// A real daemon has sent its status long before the cluster is ready.
	for _, name := range []string{"prod", "staging"} {
		cloudformation.NewFromConfig(settings).SignalResource(ctx, &cloudformation.SignalResourceInput{
			StackName: &name, LogicalResourceId: aws.String("Group"), UniqueId: &serving, Status: "SUCCESS",
		})
	}
}

// members returns the voters, and counts the healthy ones. It runs before a turn ends any launch,
// so it sees each moment at which one is missing.
func (d *desk) members(c *awsfake.Cloud) (members []status.Member) {
	healthy := int32(0)
	for _, i := range c.Instances() {
		m := status.Member{ID: i.ID, Instance: i.ID, Role: status.Follower, Health: status.Fact{Is: states.No}, Version: "3.7.4"}
		switch _, isSick := d.unhealthy.Load(i.ID); {
		case i.Lifecycle == "InService" && !isSick:
			m.Health.Is = states.Yes
			healthy++
		case i.Lifecycle == "InService", i.Lifecycle == "Pending:Wait" && i.TemplateVersion == d.badVersion.Load() && d.badStays.Load():
			m.Unhealthy = aws.Time(time.Now().Add(-time.Minute))
		default:
			continue
		}
		members = append(members, m)
	}
	if fewest := d.fewest.Load(); healthy < fewest {
		d.fewest.CompareAndSwap(fewest, healthy)
	}
	return members
}

func (d *desk) statuses(leader string, members []status.Member, now time.Time) (all []status.Status) {
	version, _ := d.etcd.Load().(string)
	for i := range members {
		if members[i].Version = cmp.Or(version, "3.7.4"); members[i].Instance == leader {
			members[i].Role = status.Leader
		}
	}
	for _, m := range members {
		s := d.status(m.Instance, now)
		s.Members.List, s.Ready, s.Member.Role = members, s.Ready && m.Health.Is == states.Yes, m.Role
		if reports, has := d.reports.Load(m.Instance); has {
			s.Reports, _ = reports.([]states.Report)
		}
		all = append(all, s)
	}
	return all
}

func (d *desk) status(instance string, now time.Time) status.Status {
	problem, _ := d.archiveError.Load().(string)
	yes := status.Fact{Is: states.Yes}
	s := status.Status{
		API: status.API, At: now, Instance: instance, Ready: true, Group: status.Group{Desired: 5},
		Archive:  &status.Archive{Complete: aws.Time(now.Add(-time.Duration(d.archiveLag.Load()))), Error: problem},
		Etcd:     status.Etcd{Installed: []string{"3.5.36", "3.6.17", "3.7.4"}},
		Database: &status.Database{Size: 1 << 30},
		Members:  status.Members{Known: yes},
	}
	s.Authentication = d.authentication.Load()
	if list := d.certificates.Load(); list != nil {
		s.ClientCertificates = *list
	}
	if d.sick.Load() {
		s.Ready, s.NotReady, s.Members.Known.Is = false, "no quorum", states.No
	}
	if d.full.Load() {
		s.Ready, s.NotReady, s.Member.Alarm = false, "NOSPACE", "NOSPACE"
	}
	return s
}

func (d *desk) awaitHealthy() { d.awaitStatus(true) }

func (d *desk) awaitStatus(healthy bool) {
	since := time.Now()
	d.must(d.session.awaitSurvey(d.Context(), d.stack(), time.Minute, func(v *status.Survey) error {
		if v.Healthy != healthy || v.Here.At.Before(since) {
			return fmt.Errorf("the problems are %q", v.Problems)
		}
		return nil
	}))
}

// failNextVersion abandons the launches of the next version of the launch template.
func (d *desk) failNextVersion() {
	d.cloud.Do(func(c *awsfake.Cloud) {
		g, _ := c.Group(groupName)
		n := 0
		for exists := true; exists; { // a rollback can return the group to an earlier one
			n++
			_, exists = c.LaunchedFrom(awsfake.Instance{Zone: g.Zones[0], Template: g.Template, TemplateVersion: strconv.Itoa(n)})
		}
		d.badVersion.Store(strconv.Itoa(n))
	})
}

func (d *desk) create(set ...string) error {
	return d.session.Create(d.Context(), &Request{Name: "prod", Set: set, Release: d.release})
}

func (d *desk) update(r Request) error {
	r.Name = "prod"
	return d.session.Update(d.Context(), &r)
}

func (d *desk) delete(r Deletion) error {
	r.Name = "prod"
	return d.session.Delete(d.Context(), r)
}

// expect checks the output since the last call, the error and its hint. A pattern that begins with !
// expects an error.
func (d *desk) expect(err error, pattern string) {
	d.Helper()
	err = d.session.Conclude(err)
	text := d.out.String()
	if d.out.Reset(); err != nil {
		text += err.Error() + "\n" + cli.HintOf(err)
	}
	pattern, fails := strings.CutPrefix(pattern, "!")
	if fails != (err != nil) || !regexp.MustCompile("(?s)"+pattern).MatchString(text) {
		d.Fatalf("want %s, and an error: %t\n%s", pattern, fails, text)
	}
}

func (d *desk) stack() *stack {
	k, err := d.session.describe(d.Context(), "prod")
	d.must(err)
	return k
}

// instances omits those that are being terminated: a refresh ends while the hook still holds the last old one.
func (d *desk) instances() (ids string) {
	g, err := d.session.group(d.Context(), "prod")
	d.must(err)
	for i := 0; g != nil && i < len(g.Instances); i++ {
		if in := g.Instances[i]; !strings.HasPrefix(string(in.LifecycleState), "Terminat") {
			ids += *in.InstanceId + " "
		}
	}
	return ids
}

// claim writes a claim as the daemons of the stack do.
func (d *desk) claim(members ...string) { d.claimOf(*d.stack().StackId, members...) }

func (d *desk) claimOf(stackID string, members ...string) {
	mark := states.StackMark(stackID)
	store, err := connect.Claim(&config.Config{HostedZone: d.stack().retained().zone}, "prod")
	d.must(err)
	_, err = store.ReadClaim(d.Context())
	d.must(err)
	record := states.ClaimRecord{State: states.ClaimFormed, Token: "token" + mark, ClusterID: 1}
	for i, id := range slices.Sorted(slices.Values(members)) {
		record.Members = append(record.Members, states.ClaimMember{ID: id, Address: fmt.Sprint("10.0.0.", 9+i)})
	}
	d.must(store.ReplaceClaim(d.Context(), record))
}

func (d *desk) put(bucket, key string) {
	_, err := s3.NewFromConfig(d.session.aws, forS3).PutObject(d.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("data")})
	d.must(err)
}

// templateURL stores a template in the operator's own bucket, as aws cloudformation deploy does.
func (d *desk) templateURL(text string) *string {
	_, err := d.session.makeBucket(d.Context(), "pipeline")
	d.must(err)
	_, err = s3.NewFromConfig(d.session.aws, forS3).PutObject(d.Context(), &s3.PutObjectInput{
		Bucket: aws.String("pipeline"), Key: aws.String("template"), Body: strings.NewReader(text),
	})
	d.must(err)
	return aws.String("https://s3.eu-central-1.amazonaws.com/pipeline/template")
}

// addBackup creates the archive s3://backups/prod.
func (d *desk) addBackup() {
	_, err := s3.NewFromConfig(d.session.aws, forS3).CreateBucket(d.Context(), &s3.CreateBucketInput{
		Bucket: aws.String("backups"), CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: "eu-central-1"},
	})
	d.must(err)
	d.put("backups", snapshot)
}

// running creates a cluster that has a claim and a snapshot.
func (d *desk) running(set ...string) {
	d.expect(d.create(set...), "Clients in")
	d.claim("i-0123456789abcdef0")
	if bucket := d.stack().retained().bucket; bucket != "" {
		d.put(bucket, snapshot)
	}
	if d.stack().isMonitored() {
		d.awaitStatus(!d.sick.Load())
	}
}
