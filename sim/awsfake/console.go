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

// GetConsoleOutput has no output for an instance that has written nothing, and at most the last 64 KB
// (https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_GetConsoleOutput.html).
func (e *EC2Client) GetConsoleOutput(ctx context.Context, in *ec2.GetConsoleOutputInput, _ ...func(*ec2.Options)) (*ec2.GetConsoleOutputOutput, error) {
	return serve(ctx, e.c, e.call("GetConsoleOutput"), in, func(r *request, in *ec2.GetConsoleOutputInput) (*ec2.GetConsoleOutputOutput, error) {
		i := r.find(aws.ToString(in.InstanceId))
		if i == nil || i.forgotten {
			return nil, Error("InvalidInstanceID.NotFound", "The instance ID '"+aws.ToString(in.InstanceId)+"' does not exist")
		}
		out := &ec2.GetConsoleOutputOutput{InstanceId: in.InstanceId}
		if i.console != "" {
			out.Output = aws.String(base64.StdEncoding.EncodeToString([]byte(i.console[max(0, len(i.console)-64_000):])))
		}
		return out, nil
	})
}
