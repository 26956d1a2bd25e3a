package etcdv3

import (
	"context"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/archive/etcdclient"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// Size implements [effects.Meter].
func (e *Etcd) Size(ctx context.Context, endpoint string, ranges []grants.Permission) (size int64, err error) {
	config := etcdclient.Config{Endpoints: []string{endpoint}}
	if strings.HasPrefix(endpoint, "https://") && e.config.TLS != nil {
		if config.TLS, err = e.config.TLS(); err != nil {
			return 0, err
		}
	}
	keys := etcdclient.New(config)
	defer keys.Close()
	return SizeOf(ctx, keys, ranges)
}

// SizeOf returns the size of the keys and values in ranges that do not overlap.
func SizeOf(ctx context.Context, keys *etcdclient.Client, ranges []grants.Permission) (size int64, err error) {
	for _, r := range ranges {
		err := keys.RangeBetween(ctx, string(r.Key), r.Limit(), 0, func(kv *mvccpb.KeyValue) bool {
			size += sizeOf(kv)
			return true
		})
		if err != nil {
			return 0, err
		}
	}
	return size, nil
}

func sizeOf(kv *mvccpb.KeyValue) int64 { return int64(len(kv.GetKey()) + len(kv.GetValue())) }

// largestSample ends a sample early, so that it adds little to a heavy load.
const largestSample = 16 << 20

// SampleWrites implements [effects.Meter].
func (e *Etcd) SampleWrites(ctx context.Context, endpoint string, over time.Duration, each func(key string, size int)) (time.Duration, error) {
	s, err := e.server(endpoint)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responses := s.Watch(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithCreatedNotify())
	var began time.Time
	var total int64
	for r := range responses {
		if err := r.Err(); err != nil {
			return 0, explain(endpoint, err)
		}
		if began.IsZero() {
			began = time.Now()
			time.AfterFunc(over, cancel)
		}
		for _, event := range r.Events {
			each(string(event.Kv.GetKey()), int(sizeOf(event.Kv)))
			total += sizeOf(event.Kv)
		}
		if total > largestSample {
			break
		}
	}
	if began.IsZero() {
		return 0, explain(endpoint, ctx.Err())
	}
	return time.Since(began), nil
}
