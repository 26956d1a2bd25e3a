package archive

import "slices"

// volume lists the uncompressed sizes of the archived events that a restore would replay.
type volume []stretch

// stretch holds the last revision and the uncompressed size of some consecutive events.
type stretch struct{ last, size int64 }

// after returns the volume that follows the snapshot of a revision.
func (v volume) after(revision int64) volume {
	return slices.DeleteFunc(v, func(s stretch) bool { return s.last <= revision })
}

func (v volume) size() (sum int64) {
	for _, s := range v {
		sum += s.size
	}
	return sum
}

// estimateVolume returns the volume of a listing, of whose last objects a new writer has read the
// sizes. It assumes that the others compress as well as those.
func estimateVolume(objects []Object, read volume) volume {
	unread := len(objects) - len(read)
	stored := int64(1)
	for _, o := range objects[unread:] {
		stored += o.Size
	}
	ratio := float64(read.size()) / float64(stored)
	var all volume
	for i, o := range objects[:unread] {
		all = append(all, stretch{firstOf(objects[i+1].Name) - 1, int64(ratio * float64(o.Size))})
	}
	return append(all, read...)
}

// moveHead continues after the next object of the folder.
func (w *Writer) moveHead(next head) {
	w.head = next
	w.mu.Lock()
	defer w.mu.Unlock()
	if next.last > w.newest.Revision {
		w.volume = append(w.volume, stretch{next.last, next.size})
	}
}

// isOutweighed reports whether the events after the newest snapshot cost a restore more than that
// snapshot does. A large database is thus not uploaded for few changes.
func (w *Writer) isOutweighed() bool {
	return w.volume.size() > max(w.SnapshotVolume, w.newest.size)
}
