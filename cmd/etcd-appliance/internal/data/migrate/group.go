package migrate

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// group implements [operation.MigratingGroup].
type group struct {
	groups cluster.Groups
	config *config.Config
}

func (g group) Describe(ctx context.Context) (operation.GroupSize, error) {
	all, err := g.groups.Describe(ctx)
	if err != nil {
		return operation.GroupSize{}, err
	}
	size := operation.GroupSize{Name: g.groups[0].Name, Desired: int(aws.ToInt32(all[0].DesiredCapacity))}
	for _, in := range all[0].Instances {
		size.Instances = append(size.Instances, aws.ToString(in.InstanceId))
	}
	return size, nil
}

func (g group) Shrink(ctx context.Context, size int) error {
	return g.groups.Shrink(ctx, int32(size)) //nolint:gosec // less than the desired capacity
}

// MayServe takes only a refused connection for proof, because a security group drops packets.
func (g group) MayServe(ctx context.Context) bool {
	all, err := g.groups.Describe(ctx)
	if err != nil {
		return true
	}
	inService := slices.DeleteFunc(all[0].Instances, func(in types.Instance) bool { return in.LifecycleState != types.LifecycleStateInService })
	addresses, dialer := g.groups.Addresses(ctx, g.config), net.Dialer{Timeout: 3 * time.Second}
	return len(addresses) < len(inService) || slices.ContainsFunc(addresses, func(address string) bool {
		connection, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(address, strconv.Itoa(g.config.ClientPort)))
		if err == nil {
			_ = connection.Close()
		}
		return !errors.Is(err, syscall.ECONNREFUSED)
	})
}
