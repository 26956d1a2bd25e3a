package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// ErrNoSnapshot is returned if this machine has no member, or a young one.
var ErrNoSnapshot = errors.New("this machine has no snapshot of a member")

// V2Data looks for keys of the v2 store in the newest snapshot of a data directory, as 3.6 does when it starts
// (server/storage/util.go AssertNoV2StoreContent). It does not read the log, which may have later keys.
func V2Data(dir string) (states.Fact, error) {
	files, err := filepath.Glob(filepath.Join(dir, "member", "snap", "*.snap"))
	if err != nil || len(files) == 0 {
		return states.Unknown, ErrNoSnapshot
	}
	raw, err := os.ReadFile(slices.Max(files)) // TERM-INDEX.snap, both with leading zeros
	if err != nil {
		return states.Unknown, err
	}
	// snappb.Snapshot{crc = 1, data = 2} around raftpb.Snapshot{data = 1, metadata = 2}, whose data is the v2 store as JSON.
	_, outer := field(raw, 2)
	_, store := field(outer, 1)
	if store == nil {
		return states.Unknown, fmt.Errorf("%s is not an etcd snapshot", slices.Max(files))
	}
	var v2 struct {
		Root struct {
			Children map[string]struct{ Children map[string]json.RawMessage }
		}
	}
	if err := json.Unmarshal(store, &v2); err != nil {
		return states.Unknown, fmt.Errorf("%s: %w", slices.Max(files), err)
	}
	// "0" has etcd's own keys, for members and the version; "1" has those of clients.
	return states.Is(len(v2.Root.Children["1"].Children) > 0), nil
}
