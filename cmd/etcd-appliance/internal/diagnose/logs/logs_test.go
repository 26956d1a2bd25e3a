package logs

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

func TestConsole_ShowsTheEndOfABoot(t *testing.T) {
	for name, c := range map[string]struct{ isXen, isTerminated bool }{
		"running": {}, "terminated": {isTerminated: true}, "terminated, without Nitro": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			cloud, err := localcloud.New(localcloud.Options{Cloud: awsfake.Options{Xen: c.isXen}})
			if err != nil {
				t.Fatal(err)
			}
			defer cloud.Close()
			instancetest.Setenv(t, append(cloud.Env("admin@ada", ""), "AWS_EC2_METADATA_DISABLED=true"))
			var id string
			cloud.Do(func(account *awsfake.Cloud) {
				one := aws.Int32(1)
				account.AutoScaling("operator").CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{AutoScalingGroupName: aws.String("g"), MinSize: one, MaxSize: one})
				id = account.Instances()[0].ID
				account.SetConsole(id, "booting\r\ncloud-init: no route to S3\r\n")
				if c.isTerminated {
					account.EC2("operator").TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{id}})
				}
			})
			if got, err := Console(t.Context(), id, 1); err != nil || got != "cloud-init: no route to S3\n"+Cut {
				t.Errorf("got %q and %v, want the last line", got, err)
			}
		})
	}
}

// newLog returns a log group, and a function that adds a line of i-a with this time.
func newLog(t *testing.T, at int64) (_ *cloudwatch.Group, put func(line string)) {
	instancetest.AtDesk(t)
	settings, err := cluster.AWSSettings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	client, name := cloudwatchlogs.NewFromConfig(settings), aws.String("group")
	client.CreateLogGroup(t.Context(), &cloudwatchlogs.CreateLogGroupInput{LogGroupName: name})
	client.CreateLogStream(t.Context(), &cloudwatchlogs.CreateLogStreamInput{LogGroupName: name, LogStreamName: aws.String("i-a")})
	return cloudwatch.OpenWith(settings, *name), func(line string) {
		client.PutLogEvents(t.Context(), &cloudwatchlogs.PutLogEventsInput{
			LogGroupName: name, LogStreamName: aws.String("i-a"), LogEvents: []types.InputLogEvent{{Timestamp: &at, Message: &line}},
		})
	}
}

func TestReader_ShowsEachLineOnce(t *testing.T) {
	at := time.Now().UnixMilli()
	group, put := newLog(t, at)
	var out strings.Builder
	r := Reader{Request: Request{Instances: []string{"i-a", "i-b"}, Lines: 10, Level: zerolog.WarnLevel}, Group: group, Out: &out}
	for _, line := range []string{`{"level":"warn","message":"a\u001b[2J"}`, `{"level":"info","message":"b"}`, `{"level":"error","message":"c","revision":176722598800036}`} {
		put(line)
		if silent, err := r.Print(t.Context()); err != nil || !slices.Equal(silent, []string{"i-b"}) {
			t.Fatalf("got %v and %v, want that i-b has no log", silent, err)
		}
	}
	begin := ui.UTC(time.UnixMilli(at)) + "  i-a  "
	if want := begin + "warn   daemon   a [2J\n" + begin + "error  daemon   c  revision=176722598800036\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

func TestReader_ReportsOmittedLines(t *testing.T) {
	at := time.Now().UnixMilli()
	group, put := newLog(t, at)
	for _, line := range []string{`{"message":"first"}`, `{"message":"second"}`} {
		put(line)
	}
	for lines, want := range map[int]bool{1: true, 2: false, 3: false} {
		var out strings.Builder
		isCut := false
		r := Reader{Request: Request{Instances: []string{"i-a"}, Lines: lines}, Group: group, Out: &out}
		r.Omitted = func(string, int) { isCut = true }
		if _, err := r.Print(t.Context()); err != nil || isCut != want || strings.Contains(out.String(), "first") == want || !strings.Contains(out.String(), "second") {
			t.Errorf("with %d lines: %q, omitted: %t, %v", lines, &out, isCut, err)
		}
	}
}

func TestJournal_ReportsOmittedLines(t *testing.T) {
	const journalctl = `journalctl() { printf '2027-01-04T1%s:00:00+0000 line\n' 0 1 2 | tail -n "$7"; }` + "\n"
	eleven := time.Date(2027, 1, 4, 11, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		lines, want int
		since       time.Time
		isCut       bool
	}{{3, 3, time.Time{}, false}, {2, 2, time.Time{}, true}, {2, 2, eleven, false}, {9, 2, eleven, false}, {1, 1, eleven, true}} {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", journalctl+journalScript(c.lines, c.since)).Output()
		got := string(out)
		if err != nil || strings.Count(got, " line\n") != c.want || strings.HasSuffix(got, Cut) != c.isCut {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}
