package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	bolt "go.etcd.io/bbolt"
)

// The layout of a database (bbolt internal/common/page.go, bucket.go and meta.go).
const (
	pageHeader, elementSize, bucketHeader = 16, 16, 16
	branchPage, leafPage, freelistPage    = 0x01, 0x02, 0x10
	metaFreelist, metaTransaction         = 48, 64
)

var native = binary.NativeEndian

// pageTree checks the pages of a database. bbolt trusts the pages: bbolt follows a cycle until
// memory runs out, and reads keys outside the file. bbolt's own check does the same, on a goroutine
// whose crash cannot be caught. In pageTree, a position outside its page causes a panic, which
// [viewUntrusted] turns into an error.
type pageTree struct {
	file     []byte
	pageSize uint64
	seen     []bool // whether a reference to the page was found, by page ID
}

// use notes a reference to a page. There must be only one.
func (t *pageTree) use(id uint64) error {
	if id < 2 || id >= uint64(len(t.seen)) || t.seen[id] { // the first two describe the file
		return fmt.Errorf("a reference to page %d is invalid", id)
	}
	t.seen[id] = true
	return nil
}

// page returns a page, with those into which it overflows.
func (t *pageTree) page(id uint64) ([]byte, error) {
	if err := t.use(id); err != nil {
		return nil, err
	}
	page := t.file[id*t.pageSize:]
	if native.Uint64(page) != id {
		return nil, fmt.Errorf("page %d is invalid", id)
	}
	overflow := uint64(native.Uint32(page[12:]))
	for i := range overflow {
		if err := t.use(id + 1 + i); err != nil {
			return nil, err
		}
	}
	return slice(page, 0, (1+overflow)*t.pageSize), nil
}

// slice returns a part that cannot be extended again.
func slice(data []byte, at, size uint64) []byte { return data[at : at+size : at+size] }

// checkBucket checks the pages of a bucket. A small one has none: it is part of the root.
func (t *pageTree) checkBucket(b *bolt.Bucket) error {
	if b.Root() == 0 {
		return nil
	}
	return t.check(uint64(b.Root()), nil, false)
}

// check visits a page and its children. first is the key under which its parent has it. etcd has
// buckets only in the root, and nothing else there.
func (t *pageTree) check(id uint64, first []byte, isRoot bool) error {
	page, err := t.page(id)
	if err != nil {
		return err
	}
	count := uint64(native.Uint16(page[10:]))
	if native.Uint16(page[8:]) != branchPage || count == 0 {
		return checkLeaf(id, page, first, isRoot)
	}
	for i := range count {
		e := page[pageHeader+i*elementSize:]
		key := slice(e, uint64(native.Uint32(e)), uint64(native.Uint32(e[4:])))
		if i == 0 && first != nil && !bytes.Equal(key, first) {
			return fmt.Errorf("page %d is invalid", id)
		}
		if err := t.check(native.Uint64(e[8:]), key, isRoot); err != nil {
			return err
		}
	}
	return nil
}

// checkLeaf checks a page of records. bbolt finds a page in its parent by its first key (node.go spill).
func checkLeaf(id uint64, page, first []byte, isRoot bool) error {
	count := uint64(native.Uint16(page[10:]))
	if native.Uint16(page[8:]) != leafPage || count == 0 && first != nil {
		return fmt.Errorf("page %d is invalid", id)
	}
	for i := range count {
		e := page[pageHeader+i*elementSize:]
		at, keySize := uint64(native.Uint32(e[4:])), uint64(native.Uint32(e[8:]))
		key, value := slice(e, at, keySize), slice(e, at+keySize, uint64(native.Uint32(e[12:])))
		switch isBucket := native.Uint32(e)&1 != 0; {
		case isBucket != isRoot, i == 0 && first != nil && !bytes.Equal(key, first):
			return fmt.Errorf("page %d is invalid", id)
		case isBucket && native.Uint64(value) == 0 && checkLeaf(id, value[bucketHeader:], nil, false) != nil:
			return errors.New("the page of a small bucket is invalid")
		}
	}
	return nil
}

// checkFreelist checks that the free pages, which old servers list, are not in use: a restore would
// overwrite them. It comes after all buckets.
func (t *pageTree) checkFreelist(tx *bolt.Tx) error {
	meta := t.file
	if native.Uint64(meta[metaTransaction:]) != uint64(tx.ID()) { //nolint:gosec // not negative
		meta = meta[t.pageSize:]
	}
	id := native.Uint64(meta[metaFreelist:])
	if id == math.MaxUint64 {
		return nil
	}
	page, err := t.page(id)
	if err != nil || native.Uint16(page[8:]) != freelistPage {
		return errors.New("the list of free pages is invalid")
	}
	count, list := uint64(native.Uint16(page[10:])), page[pageHeader:]
	if count == math.MaxUint16 {
		count, list = native.Uint64(list), list[8:]
	}
	for i := uint64(0); i < count && err == nil; i++ {
		err = t.use(native.Uint64(list[8*i:]))
	}
	return err
}
