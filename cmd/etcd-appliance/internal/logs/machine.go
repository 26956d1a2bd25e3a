package logs

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
)

// journal prints the end of the installation's output and of the service's journal, within the 24,000
// characters that Systems Manager returns.
const journal = `echo '--- the installation ---'
tail -n 30 /var/log/cloud-init-output.log | tail -c 5000
echo '--- the service ---'
journalctl --no-pager --quiet --utc --output short-iso --lines %d --unit 'etcd-appliance*' | cut -c 1-600 | tail -c 18000`

// Journal returns what a running instance has logged on its disk.
func Journal(ctx context.Context, shell relay.Shell, id string, lines int) (string, error) {
	operator.WaitsFor(ctx, id+" to respond through Systems Manager")
	return shell(ctx, id, fmt.Sprintf(journal, lines))
}

// Console returns the last lines on the serial console, to which cloud-init copies its output. EC2 keeps
// them for an hour after a termination (AWSEC2/latest/APIReference/API_GetConsoleOutput.html).
func Console(ctx context.Context, id string, lines int) (string, error) {
	settings, err := operator.Settings(ctx)
	if err != nil {
		return "", err
	}
	out, err := ec2.NewFromConfig(settings).GetConsoleOutput(ctx, &ec2.GetConsoleOutputInput{InstanceId: &id})
	if err != nil {
		return "", err
	}
	text, err := base64.StdEncoding.DecodeString(aws.ToString(out.Output))
	if err == nil && len(text) == 0 {
		err = errors.New("EC2 has none yet")
	}
	all := slices.Collect(strings.Lines(strings.ReplaceAll(string(text), "\r", "")))
	return strings.Join(all[max(0, len(all)-lines):], ""), err
}
