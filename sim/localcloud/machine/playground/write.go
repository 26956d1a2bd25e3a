package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

// reloading reads the files again for each connection, so that the client survives a new CA key.
type reloading struct {
	credentials.TransportCredentials
	files transport.TLSInfo
}

func (r reloading) ClientHandshake(ctx context.Context, name string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	tls, err := r.files.ClientConfig()
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(tls).ClientHandshake(ctx, name, conn)
}

// connect returns the client that docs/clients.md recommends.
func connect(url, dir, user string) (*clientv3.Client, error) {
	files := transport.TLSInfo{TrustedCAFile: filepath.Join(dir, "ca.pem"), CertFile: filepath.Join(dir, user+".pem"), KeyFile: filepath.Join(dir, user+".key")}
	tls, err := files.ClientConfig()
	if err != nil {
		return nil, err
	}
	return clientv3.New(clientv3.Config{
		Endpoints: []string{url}, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 2 * time.Second, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithTransportCredentials(reloading{credentials.NewTLS(tls), files}),
			grpc.WithConnectParams(grpc.ConnectParams{
				MinConnectTimeout: 6 * time.Second, Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, MaxDelay: 2 * time.Second},
			}),
		},
	})
}

// write writes below /USER/ until it is interrupted, and then fails if an acknowledged write is lost.
func write(url, dir, user string) error {
	client, err := connect(url, dir, user)
	if err != nil {
		return err
	}
	defer client.Close()
	var log writelog.Log
	prefix, lastErr := fmt.Sprintf("/%s/writes/%d/", user, time.Now().Unix()), ""
	ctx, release := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	stop := writelog.Repeat(ctx, 200*time.Millisecond, func(ctx context.Context) {
		now := time.Now()
		switch err := log.Put(ctx, client, 2*time.Second, prefix+now.Format("20060102T150405.000"), "v"); {
		case err == nil:
			if gap := log.Lap().Lap; gap > time.Second {
				fmt.Println(time.Now().Format(time.TimeOnly), "writing again after", gap.Round(100*time.Millisecond))
			}
			lastErr = ""
		case ctx.Err() == nil && err.Error() != lastErr:
			lastErr = err.Error()
			fmt.Println(now.Format(time.TimeOnly), lastErr)
		}
	})
	fmt.Println("writing below", prefix, "until Ctrl-C")
	<-ctx.Done()
	release()
	stop()
	p := log.Progress()
	fmt.Printf("%d writes were acknowledged, and %d failed; the longest gap was %s\n", p.Acked, p.Failed, p.Longest.Round(100*time.Millisecond))
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	lost, err := log.Lost(ctx, client, prefix)
	for _, w := range lost {
		fmt.Println("lost:", w.Key)
	}
	if err != nil {
		return fmt.Errorf("read the keys again: %w", err)
	} else if len(lost) > 0 {
		return fmt.Errorf("%d acknowledged writes are lost", len(lost))
	}
	fmt.Println("none is lost")
	return nil
}
