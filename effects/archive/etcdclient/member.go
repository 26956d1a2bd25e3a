package etcdclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// member is a connection to one member. The official client would use several endpoints in turns,
// and connect to each of them for ever. But the address of a member that has ended may belong to
// another cluster later, and the response to a snapshot does not say from which cluster it is.
type member struct {
	*clientv3.Client
	endpoint string
	cluster  uint64
	tls      *tls.Config

	authStatus atomic.Bool // every member knows this request; see [etcdv2.Etcd.KnowAuthStatus]

	users int  // requests that are not finished
	left  bool // no request begins any more
}

// ask connects to a member, and reads from it through quorum: one that is cut off from the others
// is of no use.
func (c *Config) ask(ctx context.Context, endpoint string) (*member, error) {
	client, err := c.open(endpoint)
	if err != nil {
		return nil, err
	}
	// The official client would ask a server that is down again and again.
	r, err := pb.NewKVClient(client.ActiveConnection()).Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
	if err != nil {
		client.Close()
		return nil, rpctypes.Error(err)
	}
	return &member{Client: client, endpoint: endpoint, cluster: r.GetHeader().GetClusterId(), tls: c.TLS}, nil
}

var errOtherCluster = errors.New("another cluster responds")

// check returns an error if a response is from another cluster. Not every response says that.
func (m *member) check(h *pb.ResponseHeader) error {
	if id := h.GetClusterId(); id != 0 && id != m.cluster {
		return fmt.Errorf("%w at %s: %x instead of %x", errOtherCluster, m.endpoint, id, m.cluster)
	}
	return nil
}

// confirm returns an error if the member belongs to another cluster now.
func (m *member) confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := m.Get(ctx, "\x00", clientv3.WithCountOnly(), clientv3.WithSerializable())
	if err != nil {
		return err
	}
	return m.check(r.Header)
}

// use calls a function with a member that serves. If it fails because of the member, the next
// request uses another one.
func (c *Client) use(ctx context.Context, request func(*member) error) error {
	m, err := c.member(ctx)
	if err != nil {
		return err
	}
	err = request(m)
	c.mu.Lock()
	defer c.mu.Unlock()
	m.users--
	if err != nil && !isAnswer(err) && !errors.Is(ctx.Err(), context.Canceled) && c.present == m {
		c.leave()
	}
	m.closeUnused()
	return err
}

// isAnswer reports whether another member would return the same error.
func isAnswer(err error) bool {
	code := status.Code(err)
	if known := (rpctypes.EtcdError{}); errors.As(err, &known) {
		code = known.Code()
	}
	return errors.Is(err, archive.ErrCompacted) || !slices.Contains([]codes.Code{codes.Unavailable, codes.DeadlineExceeded, codes.Unknown}, code)
}

// leave ends the use of the present member, after the requests that are not finished.
func (c *Client) leave() {
	if c.present != nil {
		c.present.left = true
		c.present.closeUnused()
		c.present = nil
	}
}

func (m *member) closeUnused() {
	if m.left && m.users == 0 {
		m.Close()
	}
}

// member returns the present member, or finds one.
func (c *Client) member(ctx context.Context) (*member, error) {
	c.connecting.Lock()
	defer c.connecting.Unlock()
	c.mu.Lock()
	m, cluster := c.present, c.cluster
	if m != nil {
		m.users++
	}
	c.mu.Unlock()
	if m != nil {
		return m, nil
	}
	m, err := c.config.find(ctx, cluster)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	m.users++
	c.present, c.cluster = m, m.cluster
	return m, nil
}

// find asks all endpoints at once, and returns the first member of the cluster that answers. 0 is
// any cluster.
func (c *Config) find(ctx context.Context, cluster uint64) (*member, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	type answer struct {
		*member
		err error
	}
	answers := make(chan answer, len(c.Endpoints))
	for _, endpoint := range c.Endpoints {
		go func() {
			m, err := c.ask(ctx, endpoint)
			if err != nil {
				err = fmt.Errorf("%s: %w", endpoint, err)
			}
			answers <- answer{m, err}
		}()
	}
	var found []*member
	var failed error
	for left := len(c.Endpoints); left > 0; left-- {
		a := <-answers
		switch {
		case a.err == nil && a.cluster == cluster:
			go func() { // the others are slower
				for range left - 1 {
					if a := <-answers; a.err == nil {
						a.Close()
					}
				}
				cancel()
			}()
			closeAll(found)
			return a.member, nil
		case a.err == nil:
			found = append(found, a.member)
		case failed == nil || isAnswer(a.err) && !isAnswer(failed): // a missing right is of more interest than a server that is down
			failed = a.err
		}
	}
	cancel()
	m, err := c.choose(found, cluster)
	if m == nil {
		closeAll(found)
		return nil, cmp.Or(err, failed, errors.New("there is no endpoint"))
	}
	closeAll(slices.DeleteFunc(found, func(other *member) bool { return other == m }))
	return m, nil
}

func closeAll(members []*member) {
	for _, m := range members {
		m.Close()
	}
}

// choose returns a member of the cluster that the endpoints belong to. If they belonged to another
// one before, it may have been replaced, as by a restore: then most of them belong to the new one.
// Else the address of an old member is now used by a cluster that has nothing to do with it.
func (c *Config) choose(found []*member, before uint64) (*member, error) {
	if len(found) == 0 {
		return nil, nil //nolint:nilnil // there is another error
	}
	slices.SortFunc(found, func(a, b *member) int {
		return slices.Index(c.Endpoints, a.endpoint) - slices.Index(c.Endpoints, b.endpoint)
	})
	count, most := map[uint64]int{}, found[0]
	for _, m := range found {
		if count[m.cluster]++; count[m.cluster] > count[most.cluster] {
			most = m
		}
	}
	if of := len(c.Endpoints); before != 0 && 2*count[most.cluster] <= of {
		return nil, fmt.Errorf("%w at %s: %x instead of %x", errOtherCluster, most.endpoint, most.cluster, before)
	}
	if 2*count[most.cluster] <= len(found) {
		return nil, fmt.Errorf("the endpoints belong to different clusters: %s to %x, %s to %x", found[0].endpoint, found[0].cluster, found[1].endpoint, found[1].cluster)
	}
	return most, nil
}
