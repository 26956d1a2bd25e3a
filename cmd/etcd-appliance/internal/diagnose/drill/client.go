package drill

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

// Prefix starts the keys of all drills.
const Prefix = "etcd-appliance-drill/"

const (
	writePause   = 100 * time.Millisecond
	writeTimeout = 2 * time.Second
	readTimeout  = 10 * time.Second
)

// client is an application that knows only the cluster's DNS name. It writes numbered keys, and
// repeats each until it is acknowledged.
type client struct {
	url      string
	tls      *tls.Config
	resolver *net.Resolver
	prefix   string // of this drill
	stop     func() // ends the writes; nil while it does not write
	log      writelog.Log
}

// with calls a function with a new connection, which resolves the name again.
func (c *client) with(url string, do func(*clientv3.Client) error) error {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return (&net.Dialer{Resolver: c.resolver}).DialContext(ctx, "tcp", address)
	}
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: []string{url}, TLS: c.tls, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
	})
	if err != nil {
		return err
	}
	defer etcd.Close()
	return do(etcd)
}

func (c *client) key(n int) string { return fmt.Sprintf("%s%08d", c.prefix, n) }

// resume writes until [client.pause] is called.
func (c *client) resume() {
	if c.stop != nil {
		return
	}
	c.log.Mark(time.Now())
	c.stop = writelog.Repeat(context.Background(), writePause, func(ctx context.Context) {
		if err := c.with(c.url, func(etcd *clientv3.Client) error { c.write(ctx, etcd); return nil }); err != nil {
			c.log.Fail(err)
		}
	})
}

func (c *client) pause() {
	if c.stop != nil {
		c.stop()
		c.stop = nil
		c.log.Mark(time.Time{})
	}
}

// write returns at the first failure. A pause does not cancel a write, which could then arrive later.
func (c *client) write(ctx context.Context, etcd *clientv3.Client) {
	attempt := clientv3.WithRequireLeader(context.WithoutCancel(ctx))
	for {
		key := c.key(c.log.Progress().Acked)
		if c.log.Put(attempt, etcd, writeTimeout, key, key) != nil || wait.Sleep(ctx, writePause) != nil {
			return
		}
	}
}

// awaitWrite waits until another write is acknowledged.
func (c *client) awaitWrite(ctx context.Context) error {
	c.resume()
	before := c.log.Progress().Acked
	return wait.For(ctx, writePause, func() error {
		if p := c.log.Progress(); p.Acked == before {
			return errors.Join(fmt.Errorf("no write through %s is acknowledged", c.url), p.Err)
		}
		return nil
	})
}

// lost returns the acknowledged writes that a member lacks.
func (c *client) lost(ctx context.Context, member string) ([]writelog.Write, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var lost []writelog.Write
	if err := c.with(member, func(etcd *clientv3.Client) (err error) {
		lost, err = c.log.Lost(ctx, etcd, c.prefix)
		return err
	}); err != nil {
		return nil, fmt.Errorf("read the keys back from %s: %w", member, err)
	}
	return lost, nil
}

// foreign counts the keys that belong neither to a drill nor to the daemons.
func (c *client) foreign(ctx context.Context, member string) (int64, error) {
	count := func(prefix string) clientv3.Op {
		return clientv3.OpGet(prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	}
	out, err := c.do(ctx, member, count(""), count(Prefix), count(effects.KeyPrefix))
	if err != nil {
		return 0, fmt.Errorf("count the keys: %w", err)
	}
	of := func(n int) int64 { return out.Responses[n].GetResponseRange().GetCount() }
	return of(0) - of(1) - of(2), nil
}

func (c *client) deleteKeys(ctx context.Context, member string) error {
	_, err := c.do(ctx, member, clientv3.OpDelete(c.prefix, clientv3.WithPrefix()))
	return err
}

// do runs one transaction.
func (c *client) do(ctx context.Context, member string, ops ...clientv3.Op) (out *clientv3.TxnResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	err = c.with(member, func(etcd *clientv3.Client) error {
		out, err = etcd.Txn(ctx).Then(ops...).Commit()
		return err
	})
	return out, err
}
