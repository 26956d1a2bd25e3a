package world

import (
	"cmp"
	"context"
	"encoding/json"
	"io"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// AsideChecks are [Checks] that look at the deletion of data too.
type AsideChecks interface {
	// Aside returns the port with checks around its commands.
	Aside(d *Daemon, port archiver.AsideData) archiver.AsideData
}

// asideData implements [archiver.AsideData].
type asideData struct {
	*etcdfake.Node
	beside *beside
}

func (b *beside) asideData() archiver.AsideData {
	n := b.daemon.Node
	if checks, ok := n.World.Checks.(AsideChecks); ok {
		return checks.Aside(b.daemon, asideData{n.Etcd, b})
	}
	return asideData{n.Etcd, b}
}

func (a asideData) Compare(ctx context.Context, d states.AsideData, endpoint string) (archive.Finding, error) {
	a.beside.wait(restoreTime + a.beside.daemon.Node.World.Etcd.Large/8)
	contents, unknown, err := a.ReadAside(d.Name)
	if contents == nil {
		return archive.Finding{Unknown: unknown}, err
	}
	f, err := contents.Compare(ctx, archivedEtcd{a.beside, a.Archive([]string{endpoint})}, func(archive.Missing) {})
	f.Unknown = cmp.Or(unknown, f.Unknown)
	return f, err
}

func (a asideData) IsAlone(d states.AsideData) bool {
	contents, _, _ := a.ReadAside(d.Name) // nil if it cannot be read
	return contents != nil && contents.Members == 1
}

// Pack writes an [etcdfake.Content] as JSON.
func (a asideData) Pack(d states.AsideData, to io.Writer) error {
	content, err := a.ContentAside(d.Name)
	if err != nil {
		return err
	}
	return json.NewEncoder(to).Encode(content)
}

// Range implements [archive.Past].
func (e archivedEtcd) Range(_ context.Context, revision int64, each func(*mvccpb.KeyValue) bool) error {
	var list []*mvccpb.KeyValue
	err := e.request(etcdTimeout, func() (err error) { list, err = e.client.Range(revision); return err })
	for i := 0; err == nil && i < len(list) && each(list[i]); i++ {
	}
	return err
}
