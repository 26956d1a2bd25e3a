package awsfake

import (
	"context"
	"encoding/base64"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// SetConsole sets what an instance has written to its serial console.
func (c *Cloud) SetConsole(id, text string) {
	if i := c.find(id); i != nil {
		i.console = text
	}
}

// GetConsoleOutput has at most the last 64 KB. Without Latest, it has only what was posted at a change
// of the instance's state, which here is its end. With Options.Xen it refuses Latest
// (https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_GetConsoleOutput.html).
func (e *EC2Client) GetConsoleOutput(ctx context.Context, in *ec2.GetConsoleOutputInput, _ ...func(*ec2.Options)) (*ec2.GetConsoleOutputOutput, error) {
	return serve(ctx, e.c, e.call("GetConsoleOutput"), in, func(r *request, in *ec2.GetConsoleOutputInput) (*ec2.GetConsoleOutputOutput, error) {
		i := r.find(aws.ToString(in.InstanceId))
		if i == nil || i.forgotten {
			return nil, Error("InvalidInstanceID.NotFound", "The instance ID '"+aws.ToString(in.InstanceId)+"' does not exist")
		}
		out := &ec2.GetConsoleOutputOutput{InstanceId: in.InstanceId}
		isLatest := aws.ToBool(in.Latest)
		if isLatest && r.opt.Xen {
			return nil, Error("UnsupportedOperation", "The instance type does not support the latest console output")
		}
		if i.console != "" && isLatest != i.gone() { // whether Latest works after the end is not documented
			out.Output = aws.String(base64.StdEncoding.EncodeToString([]byte(i.console[max(0, len(i.console)-64_000):])))
		}
		return out, nil
	})
}
