package effects

import (
	"context"
)

// askMark reads the newest mark of the archive. After a failure, the fact keeps the last result.
func (e *Effects) askMark() task {
	began := e.Now()
	return func(ctx context.Context) (func(), error) {
		mark, rebooted, err := e.Archive.NewestMark(ctx, began)
		if err != nil {
			return func() { e.facts.Mark.Error = err.Error() }, err
		}
		return func() {
			e.facts.Mark = mark
			e.noteService(mark.Time)
			for id, at := range rebooted { // in any order: each has its own key
				e.noteReboot(id, at)
			}
		}, nil
	}
}
