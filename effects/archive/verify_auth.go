package archive

import (
	"context"
	"fmt"

	bolt "go.etcd.io/bbolt"
)

// hasOtherSwitch reports whether the header of a snapshot differs from the cluster in whether
// authentication is enabled. No hash covers that. Servers before 3.5 do not tell.
func hasOtherSwitch(ctx context.Context, store Store, s Snapshot, live State) (bool, error) {
	if live.AuthRevision == 0 {
		return false, nil
	}
	var h SnapshotHeader
	_, err := header(ctx, store, s.Name, &h)
	return err == nil && h.AuthEnabled != live.AuthEnabled, err
}

// checkSwitch returns an error if a restore from a snapshot would switch authentication.
func checkSwitch(ctx context.Context, store Store, s Snapshot, live Etcd, dir string) error {
	state, err := live.State(ctx)
	if err != nil {
		return fmt.Errorf("read the state of the cluster: %w", err)
	}
	if differs, err := hasOtherSwitch(ctx, store, s, state); !differs {
		return err
	}
	return (&Plan{Store: store, Base: s}).BuildTemp(ctx, dir, nil, func(path string) error { // older headers lack the field
		return viewFile(path, func(tx *bolt.Tx) error {
			if _, enabled := authOf(tx); enabled == state.AuthEnabled {
				return nil
			}
			word := map[bool]string{true: "enabled", false: "disabled"}
			return fmt.Errorf("%w: authentication is %s in the cluster, and would be %s after a restore",
				ErrIncomplete, word[state.AuthEnabled], word[!state.AuthEnabled])
		})
	})
}

// repairSwitch writes a full snapshot if the newest one has the other switch. That is not reported
// as damage, because the writer may be about to do the same.
func (w *Writer) repairSwitch(ctx context.Context, e *end, s Snapshot, state State) error {
	differs, err := hasOtherSwitch(ctx, w.Store, s, state)
	if differs {
		_, err = w.repair(ctx, e, state.Revision, "authentication was enabled or disabled")
	}
	return err
}
