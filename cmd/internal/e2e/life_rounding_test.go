package e2e

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// rounded returns a revision as it is after a pass through Lua's cjson, which APISIX uses.
func rounded(revision int64) int64 {
	number, _ := strconv.ParseFloat(fmt.Sprintf("%.14g", float64(revision)), 64)
	return int64(number)
}

// roundingWatcher follows the ledger's keys as APISIX follows its routes: it lists them, continues
// each watch after the last revision that it has seen, and lists again if that is compacted.
type roundingWatcher struct {
	next int64 // 0: it must list

	mu      sync.Mutex
	keys    map[string]bool
	repeats int // events that it had seen before
}

// watchWithRounding reconnects after each response, so that most changes depend on a rounded revision.
func (l *life) watchWithRounding() *roundingWatcher {
	w, n := &roundingWatcher{}, l.neighbour
	go func() {
		for ; n.ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
			if leader, found := n.Latest().Leader(); found {
				_ = withClient(n.ctx, leader.Etcd.URL, n.Options().TLS, w.follow) // the next round continues
			}
		}
	}()
	return w
}

func (w *roundingWatcher) follow(ctx context.Context, etcd *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if w.next == 0 {
		got, err := etcd.Get(ctx, ledgerPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.keys, w.next = map[string]bool{}, got.Header.Revision+1
		for _, kv := range got.Kvs {
			w.keys[string(kv.Key)] = true
		}
		return nil
	}
	response := <-etcd.Watch(ctx, ledgerPrefix, clientv3.WithPrefix(), clientv3.WithRev(rounded(w.next)))
	if response.CompactRevision != 0 {
		w.next = 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	wanted := w.next
	for _, event := range response.Events {
		if event.Kv.ModRevision < wanted {
			w.repeats++
		}
		w.keys[string(event.Kv.Key)], w.next = event.Type == clientv3.EventTypePut, event.Kv.ModRevision+1
	}
	return response.Err()
}

// agrees returns an error unless it has exactly the keys that were not lost, and has seen no event twice.
func (w *roundingWatcher) agrees(writes []write) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range writes {
		if strings.HasPrefix(one.Key, ledgerPrefix) && w.keys[one.Key] == one.lost {
			return fmt.Errorf("a client that rounds revisions to 14 digits disagrees about %+v", one)
		}
	}
	if w.repeats > 0 {
		return fmt.Errorf("a client that rounds revisions to 14 digits has got %d events twice", w.repeats)
	}
	return nil
}
