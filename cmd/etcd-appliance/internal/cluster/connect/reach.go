package connect

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// Unreachable returns the ports of hosts, as HOST:PORT, to which this machine has no connection.
// Unless a server must listen, a refusal counts as one: security groups drop packets silently.
func Unreachable(ctx context.Context, hosts []string, listens bool, ports ...int) []string {
	list := []string{}
	for _, host := range hosts {
		for _, port := range ports {
			list = append(list, net.JoinHostPort(host, strconv.Itoa(port)))
		}
	}
	dialer := net.Dialer{Timeout: 3 * time.Second}
	clusterview.Parallel(len(list), func(i int) {
		conn, err := dialer.DialContext(ctx, "tcp", list[i])
		if err == nil {
			_ = conn.Close()
		}
		if err == nil || !listens && errors.Is(err, syscall.ECONNREFUSED) {
			list[i] = ""
		}
	})
	return slices.DeleteFunc(list, func(address string) bool { return address == "" })
}
