package world

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// revertTime is how long the command takes to get the old keys. Clients write meanwhile.
const revertTime = 5 * time.Second

// revert reverts the keys that clients overwrite all the time. The ledger's key is none of them.
func (e *Errand) revert(ctx context.Context) error {
	n, b := e.Node, e.process.beside
	r := &errandRevert{archivedEtcd: archivedEtcd{b, n.Etcd.Archive([]string{n.clientURL(n.Address)})}, errand: e}
	changes := func(ctx context.Context, folder string, after int64, each func(archive.Revision) error) error {
		return archive.ChangesAfter(ctx, b.store(), folder, after, each)
	}
	ports := operation.RevertPorts{Cluster: r, Store: b.store(), Temp: r.temp, OldKeys: r.oldKeys, Changes: changes, Parallel: oneByOne, Output: r}
	_, err := operation.Revert(ctx, ports, operation.RevertRequest{
		Target: e.Request.Target, At: e.Request.At, UntilNow: true, Prefixes: []string{"key/"}, Apply: true,
	})
	return err
}

// errandRevert implements [operation.RevertCluster] and [operation.RevertOutput].
type errandRevert struct {
	archivedEtcd
	errand *Errand
	began  int64 // the revision that it has announced
}

func (*errandRevert) Warn(string)                               {}
func (*errandRevert) Change(archive.Difference)                 {}
func (*errandRevert) Skip(string, string)                       {}
func (*errandRevert) Fail(string, error)                        {}
func (r *errandRevert) Compare(_ *archive.Plan, revision int64) { r.began = revision }

func (r *errandRevert) RangePrefix(ctx context.Context, prefix string, revision int64, each func(*mvccpb.KeyValue) bool) error {
	return r.Range(ctx, revision, func(kv *mvccpb.KeyValue) bool { return !strings.HasPrefix(string(kv.GetKey()), prefix) || each(kv) })
}

func (r *errandRevert) Revert(_ context.Context, list []archive.Difference) (done bool, err error) {
	err = r.request(etcdTimeout, func() error {
		done, err = r.client.Revert(list, func(now []*mvccpb.KeyValue) {
			if checks, ok := r.errand.Node.World.Checks.(OperatorChecks); ok {
				checks.Reverting(r.errand, r.began, now)
			}
		})
		return err
	})
	return done, err
}

// temp precedes the old keys, wherever they come from.
func (r *errandRevert) temp() (archive.File, error) {
	r.wait(revertTime)
	return temp()
}

func (r *errandRevert) oldKeys(ctx context.Context, p *archive.Plan, selected func(string) bool, use func(operation.RevertKeys) error) error {
	data, err := rebuild(ctx, p)
	if err != nil {
		return err
	}
	var old oldKeys
	for _, key := range slices.Sorted(maps.Keys(data.Keys)) {
		if v := data.Keys[key]; selected(key) {
			old = append(old, &mvccpb.KeyValue{Key: []byte(key), Value: []byte(v.Text), Lease: v.Lease})
		}
	}
	return use(old)
}

// oldKeys implements [operation.RevertKeys].
type oldKeys []*mvccpb.KeyValue

func (k oldKeys) Len() int                           { return len(k) }
func (k oldKeys) At(i int) (*mvccpb.KeyValue, error) { return k[i], nil }

// Inherited is asked only for another cluster's keys, which no simulated operator names.
func (oldKeys) Inherited(context.Context, archive.Etcd) error { return errors.ErrUnsupported }
