package archiver

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// noteUnrestored stores a notice for the changes of a cluster without an intact
// snapshot. The restore continues with the data that this cluster had started from.
func (r *restorer) noteUnrestored(ctx context.Context, from archive.Store, cluster string) error {
	folders, err := from.Folders(ctx)
	if err != nil {
		return fmt.Errorf("read the archive: %w", err)
	}
	for _, folder := range folders {
		if !strings.HasPrefix(folder, cluster) {
			continue
		}
		why := fmt.Errorf("cluster %s has no intact snapshot, so its changes are not restored", folder)
		r.ports.Log.Error().Str("cluster", folder).Msg(why.Error())
		if err := archive.NoteFolder(ctx, r.ports.Store, folder, why); err != nil {
			return fmt.Errorf("note in the archive what is missing: %w", err)
		}
	}
	return nil
}

// noteDamage stores a notice for a damaged archive that a member's data has superseded. The lost
// members may have archived more than that one has received.
func (r *restorer) noteDamage(ctx context.Context, cluster uint64, revision int64, damage error) error {
	good := archive.LastGood(damage)
	if good == nil {
		return r.noteUnrestored(ctx, r.ports.Store, archive.ClusterID(cluster))
	}
	why := fmt.Errorf("a member's data was restored up to revision %d, and the archive may have had later writes: %w", revision, damage)
	r.ports.Log.Error().Str("cluster", good.Folder).Msg(why.Error())
	if err := archive.NoteFolder(ctx, r.ports.Store, good.Folder, why); err != nil {
		return fmt.Errorf("note in the archive what is missing: %w", err)
	}
	return nil
}
