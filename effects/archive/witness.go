package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// ErrMembersDiffer is wrapped by the error of [Members.Agree] if two members have different data.
var ErrMembersDiffer = errors.New("the members have different data")

// Testify returns the one of the members' hashes that the archive has at its newest revision. It
// starts from the last snapshot but one, because the last may be from a member that was damaged already.
func Testify(ctx context.Context, store Store, cluster uint64, compare Comparer, ask func(revision int64) ([]Hash, error)) (Hash, error) {
	v, err := planReplay(ctx, store, Target{Cluster: ClusterID(cluster)}, 0)
	if err != nil {
		return Hash{}, err
	}
	hashes, err := ask(v.Revision)
	if err != nil {
		return Hash{}, fmt.Errorf("read the members' hashes of revision %d: %w", v.Revision, err)
	}
	var archived []Hash
	for i, h := range hashes {
		if slices.Contains(hashes[:i], h) {
			continue
		}
		switch same, err := compare(ctx, v.Plan, []Hash{h}, nil); {
		case errors.Is(err, ErrDamaged):
		case err != nil:
			return Hash{}, err
		case same[0]:
			archived = append(archived, h)
		}
	}
	if len(archived) != 1 {
		return Hash{}, fmt.Errorf("%d of the members' hashes match revision %d", len(archived), v.Revision)
	}
	return archived[0], nil
}

// confirmHistory returns an error unless the other members have the data of the one that contradicts
// the archive. If it alone is damaged, a new folder would begin with the damage.
func (w *Writer) confirmHistory(ctx context.Context) error {
	state, err := w.Etcd.State(ctx)
	if err == nil {
		err = w.Etcd.Agree(ctx, state.Revision)
	}
	if err != nil {
		return fmt.Errorf("the archive's history differs from this member's: %w", err)
	}
	return nil
}
