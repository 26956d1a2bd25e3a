package localcloud_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	logs "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

func (b *backend) logGroup(name string) error {
	_, err := b.logs.CreateLogGroup(ctx, &logs.CreateLogGroupInput{LogGroupName: &name})
	return err
}

func (b *backend) logStream(group string) error {
	_, err := b.logs.CreateLogStream(ctx, &logs.CreateLogStreamInput{LogGroupName: &group, LogStreamName: aws.String("s")})
	return err
}

// log writes a line for each age.
func (b *backend) log(group string, ages ...time.Duration) string {
	in := &logs.PutLogEventsInput{LogGroupName: &group, LogStreamName: aws.String("s")}
	for _, age := range ages {
		in.LogEvents = append(in.LogEvents, types.InputLogEvent{Message: aws.String(age.String()), Timestamp: aws.Int64(time.Now().Add(-age).UnixMilli())})
	}
	out, err := b.logs.PutLogEvents(ctx, in)
	if err == nil && out.RejectedLogEventsInfo != nil {
		return "rejected"
	}
	return outcome(err)
}

var logCases = []conformance{
	{name: "needs a group and a stream, once",
		want: "[ResourceNotFoundException ok ResourceAlreadyExistsException ResourceNotFoundException ok ResourceAlreadyExistsException ok]",
		run: func(_ *testing.T, b *backend) string {
			return fmt.Sprint([]string{
				outcome(b.logStream("a")), outcome(b.logGroup("a")), outcome(b.logGroup("a")), b.log("a", 0),
				outcome(b.logStream("a")), outcome(b.logStream("a")), b.log("a", 0),
			})
		}},
	{name: "checks the times", want: "[InvalidParameterException rejected rejected]",
		run: func(t *testing.T, b *backend) string {
			must(t, b.logGroup("b"))
			must(t, b.logStream("b"))
			return fmt.Sprint([]string{b.log("b", 0, time.Minute), b.log("b", 15*24*time.Hour), b.log("b", -3*time.Hour)})
		}},
	{name: "pages backwards until the token repeats", want: "2m0s 1m0s 3m0s ",
		run: func(t *testing.T, b *backend) (read string) {
			must(t, b.logGroup("c"))
			must(t, b.logStream("c"))
			b.log("c", time.Hour, 3*time.Minute, 2*time.Minute, time.Minute)
			in := &logs.GetLogEventsInput{
				LogGroupName: aws.String("c"), LogStreamName: aws.String("s"), Limit: aws.Int32(2), StartTime: aws.Int64(time.Now().Add(-time.Hour / 2).UnixMilli()),
			}
			for range 10 {
				out, err := b.logs.GetLogEvents(ctx, in)
				must(t, err)
				for _, e := range out.Events {
					read += *e.Message + " "
				}
				if *out.NextBackwardToken == aws.ToString(in.NextToken) {
					return read
				}
				in.NextToken = out.NextBackwardToken
			}
			return "no end"
		}},
}

var userDataCases = []conformance{
	{name: "shows the user data of a launch template", want: "YT1i",
		run: func(t *testing.T, b *backend) string {
			created, err := b.ec2.CreateLaunchTemplate(ctx, &ec2.CreateLaunchTemplateInput{
				LaunchTemplateName: aws.String("described"), LaunchTemplateData: &ec2types.RequestLaunchTemplateData{UserData: aws.String("YT1i")},
			})
			must(t, err)
			out, err := b.ec2.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
				LaunchTemplateId: created.LaunchTemplate.LaunchTemplateId, Versions: []string{"$Latest"},
			})
			must(t, err)
			return *out.LaunchTemplateVersions[0].LaunchTemplateData.UserData
		}},
}
