package effects

import (
	"context"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// askMark reads the newest mark of the archive. After a failure, the fact keeps the last result.
func (e *Effects) askMark() task {
	began := e.Now()
	return func(ctx context.Context) (func(), error) {
		cluster, at, err := e.Archive.NewestMark(ctx, began)
		if err != nil {
			return func() { e.facts.Mark.Error = err.Error() }, err
		}
		return func() { e.facts.Mark = states.Mark{ReadAt: began, Cluster: cluster, Time: at} }, nil
	}
}
