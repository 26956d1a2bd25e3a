package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

// users are the programs that use the cluster all its life: the examples of docs/clients.md,
// kube-apiserver, and a writer that never repeats a key.
type users struct {
	machine  *neighbour
	programs []*client
	api      *kubernetes
	ledger   ledger
}

func startUsers(n *neighbour) *users {
	u := &users{machine: n}
	u.ledger.begin(n.t.Name())
	n.startExamples(0, 0)
	n.follow("Kubernetes")
	u.api = n.startKubernetes()
	n.repeat(n.add("kube-apiserver", false, 0), u.createConfigMap)
	go u.writeKeys(n.add("ledger", false, 0))
	u.programs = n.clients
	return u
}

const configMaps = "/registry/configmaps/default/"

func (u *users) createConfigMap(ctx context.Context) error {
	name := fmt.Sprint("life-", time.Now().UnixNano())
	revision, err := u.api.create(ctx, name)
	if err == nil {
		u.ledger.Add(writelog.Write{Key: configMaps + name, Value: name, Revision: revision})
	}
	return err
}

// renewKubernetes renews the files of kube-apiserver for another CA, and restarts it as
// docs/clients.md says: it reads its CA file only once.
func (u *users) renewKubernetes() {
	u.machine.renew("kubernetes")
	u.api.restart()
}

// writeKeys is the user app. After an error it reads its files and resolves the members again.
func (u *users) writeKeys(c *client) {
	n := u.machine
	for ; n.ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		identity, err := tlsfiles.Open(tlsfiles.Files{
			Cert: filepath.Join(n.dir, "app.pem"), Key: filepath.Join(n.dir, "app.key"), CA: filepath.Join(n.dir, "ca.pem"),
		})
		urls, unresolved := n.ClientURLs(n.ctx)
		if err != nil || unresolved != nil {
			continue
		}
		etcd, err := clientv3.New(clientv3.Config{Endpoints: urls, TLS: identity.Client(""), Logger: zap.NewNop()})
		if err != nil {
			continue
		}
		for ; u.writeKey(etcd) == nil; time.Sleep(100 * time.Millisecond) {
			c.succeeded("")
		}
		_ = etcd.Close()
	}
}

func (u *users) writeKey(etcd *clientv3.Client) error {
	key := u.ledger.nextKey()
	return u.ledger.Put(u.machine.ctx, etcd, 2*time.Second, key, "value of "+key)
}

// announceLoss records that a cluster which is at the revision now has dropped all after another one.
func (u *users) announceLoss(after, now int64) {
	const mostWrites = 100_000 // of one cluster here; a restored one starts at a clock that adds as many each second
	u.ledger.lose(after, now-mostWrites)
	for _, c := range u.programs {
		c.forget()
	}
}

// hasExampleWrites checks the one key that each example overwrites. Its version counts the writes, and
// starts again if the lease was lost.
func (u *users) hasExampleWrites(ctx context.Context, etcd *clientv3.Client) error {
	for _, c := range u.programs {
		language, isExample := strings.CutSuffix(c.name, " example, writes")
		if !isExample {
			continue
		}
		acknowledged := c.successes()
		got, err := etcd.Get(ctx, "/app/alive/"+strings.ToLower(language))
		if err != nil {
			return err
		}
		if len(got.Kvs) == 0 || got.Kvs[0].Version < acknowledged {
			return fmt.Errorf("%s: %d were acknowledged, and etcd has %v", c.name, acknowledged, got.Kvs)
		}
	}
	return nil
}

// informerAgrees checks a controller that has watched Kubernetes all the time.
func (u *users) informerAgrees(writes []write) error {
	for _, w := range writes {
		if name, is := strings.CutPrefix(w.Key, configMaps); is && u.api.hasSeen(name) == w.lost {
			return fmt.Errorf("the informer disagrees about %+v", w)
		}
	}
	return nil
}

const ledgerPrefix = "/app/ledger/"

// write is a write that was acknowledged to a client.
type write struct {
	writelog.Write      // of an object of Kubernetes, Value is only a part
	lost           bool // an operator was told so
}

// ledger records all acknowledged writes, and the losses that were announced.
type ledger struct {
	writelog.Log

	mu       sync.Mutex
	step     string
	attempts int
	losses   [][2]int64 // the revisions between these two
}

// begin names the next keys after a step.
func (l *ledger) begin(step string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.step = step
}

func (l *ledger) nextKey() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.attempts++
	return fmt.Sprintf("%s%s/%07d", ledgerPrefix, l.step, l.attempts)
}

// lap returns the longest time without a write since the last call.
func (l *ledger) lap() time.Duration { return l.Lap().Lap }

// newest returns the revision of the last write.
func (l *ledger) newest() int64 {
	writes := l.Writes()
	return writes[len(writes)-1].Revision
}

func (l *ledger) lose(after, before int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.losses = append(l.losses, [2]int64{after, before})
}

// undoLoss expects the writes of the last loss again.
func (l *ledger) undoLoss() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.losses = l.losses[:len(l.losses)-1]
}

func (l *ledger) entries() (writes []write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.Writes() {
		lost := slices.ContainsFunc(l.losses, func(loss [2]int64) bool { return loss[0] < w.Revision && w.Revision < loss[1] })
		writes = append(writes, write{w, lost})
	}
	return writes
}

// hasWrites returns an error unless a member has exactly the writes that were not announced as lost.
func hasWrites(ctx context.Context, etcd *clientv3.Client, writes []write) error {
	values := map[string]string{}
	for _, prefix := range []string{ledgerPrefix, configMaps} {
		got, err := etcd.Get(ctx, prefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		for _, kv := range got.Kvs {
			values[string(kv.Key)] = string(kv.Value)
		}
	}
	var wrong []error
	for _, w := range writes {
		if value, exists := values[w.Key]; exists == w.lost || exists && !strings.Contains(value, w.Value) {
			wrong = append(wrong, fmt.Errorf("%+v has the value %q", w, value))
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("%s: %d of %d writes are wrong:\n%w", etcd.Endpoints(), len(wrong), len(writes), errors.Join(wrong[:min(len(wrong), 5)]...))
	}
	return nil
}
