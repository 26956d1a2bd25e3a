package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// Events carry no users and roles, so the archive has two more kinds of objects for them. No
// lifecycle rule deletes these objects (docs/dev/archive-format.md).
const (
	accessCopiesDir = "access/copies/"  // a second copy of what a snapshot has
	removalsDir     = "access/removed/" // empty objects, so damage cannot undo a removal
)

// accessCopy is the stored form of an [Access]. The records are a list, because the key of a JSON
// object cannot hold arbitrary bytes.
type accessCopy struct {
	Format  int           `json:"format"`
	Records []accessEntry `json:"records"`
}

// accessEntry is a record in a bucket of etcd's database.
type accessEntry struct {
	Bucket string `json:"bucket"`
	Key    []byte `json:"key"`
	Value  []byte `json:"value"`
}

const (
	accessCopyFormat = 1
	accessCopySuffix = ".json.zst"
)

func accessCopiesOf(cluster uint64) string { return accessCopiesDir + ClusterID(cluster) + "/" }

// storeAccess stores nothing without authentication, which has no access to lose.
func storeAccess(ctx context.Context, store Store, cluster uint64, a *Access) error {
	if a == nil || !a.enabled {
		return nil
	}
	content := accessCopy{Format: accessCopyFormat}
	for _, name := range accessBuckets {
		for _, key := range slices.Sorted(maps.Keys(a.buckets[name])) {
			content.Records = append(content.Records, accessEntry{name, []byte(key), a.buckets[name][key]})
		}
	}
	text, err := json.Marshal(content)
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	encoder, err := newEncoder(&packed) // the encoder adds a checksum
	if err != nil {
		return err
	}
	_, err = encoder.Write(text)
	if err = errors.Join(err, encoder.Close()); err != nil {
		return fmt.Errorf("compress the users and roles: %w", err)
	}
	name := fmt.Sprintf("%s%020d%s", accessCopiesOf(cluster), a.revision, accessCopySuffix)
	return createIfAbsent(ctx, store, name, bytes.NewReader(packed.Bytes()))
}

// CopiedAccess returns the newest intact copy of a cluster's access; nil if there is none.
func CopiedAccess(ctx context.Context, store Store, cluster uint64) (*Access, error) {
	objects, err := store.List(ctx, accessCopiesOf(cluster), "", "")
	if err != nil {
		return nil, err
	}
	for _, o := range slices.Backward(objects) {
		in, err := store.Get(ctx, o.Name)
		if err != nil {
			return nil, err
		}
		packed, err := io.ReadAll(in)
		_ = in.Close()
		if err != nil {
			return nil, err
		}
		digits := strings.TrimSuffix(strings.TrimPrefix(o.Name, accessCopiesOf(cluster)), accessCopySuffix)
		if a := decodeAccess(packed, digits); a != nil {
			return a, nil
		}
	}
	return nil, nil //nolint:nilnil // a snapshot may have it
}

// decodeAccess returns nil for a damaged copy.
func decodeAccess(packed []byte, revision string) *Access {
	decoder, err := newDecoder(bytes.NewReader(packed))
	if err != nil {
		return nil
	}
	defer decoder.Close()
	var content accessCopy
	text, err := io.ReadAll(decoder)
	if err != nil || json.Unmarshal(text, &content) != nil || content.Format != accessCopyFormat {
		return nil
	}
	a := newAccess()
	for _, r := range content.Records {
		if bucket := a.buckets[r.Bucket]; bucket != nil {
			bucket[string(r.Key)] = r.Value
		}
	}
	a.revision, _ = strconv.ParseUint(revision, 10, 64)
	a.enabled = true
	return a
}

// RecordRemovals stores the records of removed access.
func RecordRemovals(ctx context.Context, store Store, removals grants.Records) error {
	for _, r := range removals {
		if err := createIfAbsent(ctx, store, removalsDir+r.Name(), strings.NewReader("")); err != nil {
			return fmt.Errorf("record a removal of access in the archive: %w", err)
		}
	}
	return nil
}

// Removals returns the records of the access that any cluster of the archive has removed.
func Removals(ctx context.Context, store Store) (removals grants.Records, err error) {
	objects, err := store.List(ctx, removalsDir, "", "")
	if err != nil {
		return nil, fmt.Errorf("read the removals of access from the archive: %w", err)
	}
	for _, o := range objects {
		removals = append(removals, grants.RecordNamed(strings.TrimPrefix(o.Name, removalsDir)))
	}
	return removals, nil
}
