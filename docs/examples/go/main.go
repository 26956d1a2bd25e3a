// This client survives the loss of a member, a renewal of its certificate and a restore. It keeps
// a leased key alive, or follows /app/config when given the argument watch.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
)

var files = transport.TLSInfo{TrustedCAFile: "ca.pem", CertFile: "app.pem", KeyFile: "app.key"}

// reloading reads the files again for each connection. TLSInfo alone would keep the first CA.
type reloading struct {
	credentials.TransportCredentials
}

func (reloading) ClientHandshake(ctx context.Context, name string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	tls, err := files.ClientConfig()
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(tls).ClientHandshake(ctx, name, conn)
}

func connect() (*clientv3.Client, error) {
	tls, err := files.ClientConfig()
	if err != nil {
		return nil, err
	}
	return clientv3.New(clientv3.Config{
		Endpoints:            []string{"https://prod.etcd-prod.internal:2379"},
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 2 * time.Second,
		DialOptions: []grpc.DialOption{
			grpc.WithTransportCredentials(reloading{credentials.NewTLS(tls)}),
			grpc.WithConnectParams(grpc.ConnectParams{
				MinConnectTimeout: 6 * time.Second, // 2 s for each address
				Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, MaxDelay: 2 * time.Second},
			}),
		},
	})
}

var lease clientv3.LeaseID

func write(etcd *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if _, err := etcd.KeepAliveOnce(ctx, lease); errors.Is(err, rpctypes.ErrLeaseNotFound) {
		granted, err := etcd.Grant(ctx, 30)
		if err != nil {
			return err
		}
		lease = granted.ID
	}
	_, err := etcd.Put(ctx, "/app/alive/go", "yes", clientv3.WithLease(lease))
	if err == nil {
		fmt.Println("lease", lease)
	}
	return err
}

func watch(etcd *clientv3.Client) error {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
	defer cancel()
	now, err := etcd.Get(ctx, "/app/config")
	if err != nil {
		return err
	}
	for _, kv := range now.Kvs {
		fmt.Println(string(kv.Value))
	}
	for response := range etcd.Watch(ctx, "/app/config", clientv3.WithRev(now.Header.Revision+1)) {
		for _, event := range response.Events {
			fmt.Println(string(event.Kv.Value))
		}
		err = response.Err()
	}
	return err
}

func main() {
	etcd, err := connect()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	work := write
	if slices.Contains(os.Args, "watch") {
		work = watch
	}
	for ; ; time.Sleep(250 * time.Millisecond) {
		if err := work(etcd); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}
}
