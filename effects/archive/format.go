package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
)

// Version is the version of the format that this package writes. It reads all versions up to it.
const Version = 1

// An object is a skippable frame of zstd (RFC 8878, section 3.1.2) that holds its header as JSON, and then ordinary frames. So its metadata survives any copy,
// and `zstd -d` returns just the content.
const (
	skippable     = 0x184D2A50
	longestHeader = 64 << 20
)

// SnapshotHeader describes a full snapshot.
type SnapshotHeader struct {
	Format   int       `json:"format"`
	Cluster  string    `json:"cluster"`
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time"` // when the snapshot was complete; no record is newer
	// AuthRevision changes with users, roles and permissions, which events do not carry.
	AuthRevision uint64 `json:"auth_revision"`
	AuthEnabled  bool   `json:"auth_enabled,omitempty"` // older archives lack this field
	Etcd         string `json:"etcd"`                   // the server's version
	Size         int64  `json:"size"`                   // the uncompressed size of the file
	Hash         *Hash  `json:"hash"`                   // the hash of the snapshot's records
	// Present is the hash after a compaction of Revision, so the hash covers the keys without their
	// history. The cluster can compute this hash until a later revision is compacted.
	Present *Hash `json:"present,omitempty"`
	// Known lists the folders that the archive had when the snapshot's folder began, separated by
	// spaces. Only the first snapshot of a folder has this field.
	Known string `json:"known,omitempty"`
	Body  string `json:"sha256"` // the checksum of all bytes after the header
}

// Hash is the result of etcd's HashKV. The hash depends on both Revision and Compact.
type Hash struct {
	Hash     uint32 `json:"hash"`
	Revision int64  `json:"revision"`
	Compact  int64  `json:"compact_revision"`
}

// EventsHeader describes an object with the events of consecutive revisions. The next object must
// begin right after Last, so only a single writer can continue the chain, even if several try.
type EventsHeader struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	First   int64  `json:"first"`
	Last    int64  `json:"last"`
	// Gap is set if the events from First to Last are missing. Snapshots may still contain the
	// result of these events.
	Gap bool `json:"gap,omitempty"`
	// Follows is the last revision of the previous folder, if nothing showed whether the cluster
	// has the previous folder's history. Only the gap that begins a folder has this field.
	Follows int64 `json:"follows,omitempty"`
	// Since is the first revision after the last gap.
	Since int64 `json:"since"`
	// Times maps seconds to revisions. By the end of a mark's second, all revisions up to the
	// mark's revision had been written.
	Times []Mark `json:"times"`
	// Leases has the granted TTL, in seconds, of each lease that is used for the first time. The
	// TTL is 0 if the lease had ended before the writer looked the lease up.
	Leases map[string]int64 `json:"leases,omitempty"`
	// Previous is the SHA-256 of the header of the object that ends before First.
	Previous string `json:"previous,omitempty"`
	// Complete is a second in Unix time. All revisions after Last were written after the start of
	// this second. The field is omitted if the second is the last in Times, which is the case
	// unless the writer was still catching up.
	Complete int64 `json:"complete,omitempty"`
	// Tail is the SHA-256 of the events of revision Last. A writer that continues after this object
	// receives revision Last again, and compares the checksums.
	Tail string `json:"tail,omitempty"`
	Body string `json:"sha256"` // the checksum of all bytes after the header
}

// complete returns the second after whose beginning everything was written that follows Last.
func (h *EventsHeader) complete() int64 {
	return cmp.Or(h.Complete, h.Times[len(h.Times)-1].Second)
}

// end returns when Last was received.
func (h *EventsHeader) end() time.Time { return h.Times[len(h.Times)-1].Time() }

// isConsistent reports whether the revisions fit together. Only the next object has a checksum of
// the header.
func (h *EventsHeader) isConsistent() bool {
	if len(h.Times) == 0 || h.Times[len(h.Times)-1].Revision != h.Last {
		return false
	}
	return h.First > 0 && h.Last > 0 && (h.Gap || h.Since <= h.First && h.First <= h.Last)
}

// markOf returns the mark of a revision.
func (h *EventsHeader) markOf(revision int64) Mark {
	for _, m := range h.Times {
		if revision <= m.Revision {
			return m
		}
	}
	return Mark{}
}

// Mark names the last revision of a second, in [EventsHeader.Times].
type Mark struct {
	Second   int64 `json:"second"` // in Unix time
	Revision int64 `json:"revision"`
	// After is an earlier second, if the writer received these revisions while catching up. The
	// revisions were then written at an unknown time between After and Second. The field is omitted
	// if the writer received the revisions immediately.
	After int64 `json:"after,omitempty"`
}

// Time returns the end of the second.
func (m Mark) Time() time.Time { return endOf(m.Second) }

func endOf(second int64) time.Time { return time.Unix(second+1, 0).UTC() }

const timeInName = "20060102T150405Z"

// A name begins with the kind of the object, because lifecycle rules of S3 select objects by the beginning of their name.
const (
	keptDir   = "snapshot/" // full snapshots without which some revision could not be restored: they must never expire
	hourlyDir = "hourly/"   // full snapshots that only save time: the events lead to them from a kept one
	eventsDir = "events/"
)

func snapshotName(dir, folder string, revision int64, at time.Time) string {
	return fmt.Sprintf("%s%s/%020d-%s.db.zst", dir, folder, revision, at.UTC().Format(timeInName))
}

func eventsName(folder string, first int64) string {
	return fmt.Sprintf("%s%s/%020d.zst", eventsDir, folder, first)
}

// Snapshot describes a full snapshot, as far as a listing of the store shows.
type Snapshot struct {
	Name     string
	Kept     bool // the snapshot never expires
	Revision int64
	Time     time.Time
	Size     int64 // the compressed size
}

func parseSnapshot(o Object) (Snapshot, bool) {
	name, ok := strings.CutSuffix(path.Base(o.Name), ".db.zst")
	number, at, _ := strings.Cut(name, "-")
	revision, err := strconv.ParseInt(number, 10, 64)
	moment, err2 := time.Parse(timeInName, at)
	kept := strings.HasPrefix(o.Name, keptDir)
	return Snapshot{Name: o.Name, Kept: kept, Revision: revision, Time: moment, Size: o.Size}, ok && err == nil && err2 == nil
}

// body holds the compressed content of an object that is being written. The writer can close a zstd
// frame, upload the body, and then append more frames.
type body struct {
	file File
	size int64
	sum  hash.Hash
	zstd *zstd.Encoder // the encoder of the open frame; nil if no frame is open
}

func newBody(temp func() (File, error)) (*body, error) {
	file, err := temp()
	if err != nil {
		return nil, err
	}
	return &body{file: file, sum: sha256.New()}, nil
}

// encoders are idle. A new one allocates 400 KiB, and most objects are smaller than one KiB.
var encoders sync.Pool

// Write compresses.
func (b *body) Write(p []byte) (n int, err error) {
	if b.zstd == nil {
		if b.zstd, err = newEncoder(compressed{b}); err != nil {
			return 0, err
		}
	}
	return b.zstd.Write(p)
}

func newEncoder(to io.Writer) (*zstd.Encoder, error) {
	if idle, ok := encoders.Get().(*zstd.Encoder); ok {
		idle.Reset(to)
		return idle, nil
	}
	// One goroutine and a small window: the daemon shares its instance with etcd.
	return zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
}

// compressed writes the output of a body's encoder to the body's file and checksum.
type compressed struct{ *body }

func (c compressed) Write(p []byte) (int, error) {
	n, err := c.file.Write(p)
	c.size += int64(n)
	c.sum.Write(p[:n])
	return n, err
}

// finish closes the frame, and returns the checksum of everything so far.
func (b *body) finish() (string, error) {
	if encoder := b.zstd; encoder != nil {
		b.zstd = nil
		if err := encoder.Close(); err != nil {
			return "", err
		}
		encoders.Put(encoder)
	}
	return hex.EncodeToString(b.sum.Sum(nil)), nil
}

// Close removes the content.
func (b *body) Close() error { return b.file.Close() }

// sum returns the checksum of the header, by which the next object refers to this one.
func (o *object) sum() string { return checksum(o.head[8:]) }

// object joins a header and a body for the upload.
type object struct {
	head []byte
	body io.ReaderAt
	size int64
}

func (b *body) object(header any) (*object, error) {
	text, err := json.Marshal(header)
	if err != nil {
		return nil, err
	}
	head := binary.LittleEndian.AppendUint32(nil, skippable)
	head = binary.LittleEndian.AppendUint32(head, uint32(len(text))) //nolint:gosec // far below 4 GiB
	head = append(head, text...)
	return &object{head: head, body: b.file, size: int64(len(head)) + b.size}, nil
}

// Size returns the size of the whole object.
func (o *object) Size() int64 { return o.size }

// ReadAt implements [io.ReaderAt].
func (o *object) ReadAt(p []byte, at int64) (n int, err error) {
	if at >= o.size {
		return 0, io.EOF
	}
	if at < int64(len(o.head)) {
		n = copy(p, o.head[at:])
	}
	if n < len(p) {
		rest := p[n:min(int64(len(p)), o.size-at)]
		var more int
		more, err = o.body.ReadAt(rest, at+int64(n)-int64(len(o.head)))
		n += more
		if err == nil && n < len(p) {
			err = io.EOF
		}
	}
	return n, err
}

// ErrDamaged means that the archive does not contain what the cluster had.
var ErrDamaged = errors.New("the archive is damaged")

var (
	errFormat   = fmt.Errorf("%w: not an object of an archive", ErrDamaged)
	errChecksum = fmt.Errorf("%w: the checksum differs", ErrDamaged)
	errNewer    = errors.New("use a newer etcd-appliance")
)

// readHeader reads the header from the beginning of an object. It returns the checksum of the header too.
func readHeader(r io.Reader, header any) (sum string, err error) {
	var frame [8]byte
	if _, err := io.ReadFull(r, frame[:]); err != nil {
		return "", tooShort(err)
	}
	size := binary.LittleEndian.Uint32(frame[4:])
	if binary.LittleEndian.Uint32(frame[:]) != skippable || size > longestHeader {
		return "", errFormat
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(r, text); err != nil {
		return "", tooShort(err)
	}
	var version struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(text, &version); err != nil {
		return "", fmt.Errorf("%w: %w", errFormat, err)
	}
	if version.Format > Version {
		return "", fmt.Errorf("format %d is newer than this program, which reads up to %d: %w", version.Format, Version, errNewer)
	}
	if err := json.Unmarshal(text, header); err != nil {
		return "", fmt.Errorf("%w: %w", errFormat, err)
	}
	if h, ok := header.(*EventsHeader); ok && !h.isConsistent() {
		return "", fmt.Errorf("%w: the revisions in the header contradict each other", ErrDamaged)
	}
	return checksum(text), nil
}

// tooShort maps the end of an object within its header. A [Store] returns another error if a download ends early.
func tooShort(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errFormat
	}
	return err
}

// content decompresses the body of an object, and verifies the checksum at the end.
type content struct {
	raw      io.ReadCloser
	failed   error // the error of the download, which is no sign of damage
	zstd     *zstd.Decoder
	borrowed bool // the decoder is shared, so Close leaves the decoder open
	sum      hash.Hash
	want     *string // the checksum in the header; nil if the content has its own checksum
}

// open returns the content of an object, after it has read the header, of which want is the checksum of the content.
func open(ctx context.Context, store Store, name string, header any, want *string) (*content, string, error) {
	raw, err := store.Get(ctx, name)
	if err != nil {
		return nil, "", err
	}
	return contentOf(raw, name, header, want)
}

// contentOf is [open] for a response, which it closes after an error.
func contentOf(raw io.ReadCloser, name string, header any, want *string) (*content, string, error) {
	sum, err := readHeader(raw, header)
	if err != nil {
		raw.Close()
		return nil, "", fmt.Errorf("%s: %w", name, err)
	}
	return &content{raw: raw, sum: sha256.New(), want: want}, sum, nil
}

// downloaded passes the compressed bytes of a content to the decoder, and adds the bytes to the
// checksum.
type downloaded struct{ *content }

func (d downloaded) Read(p []byte) (int, error) {
	n, err := d.raw.Read(p)
	if d.want != nil {
		d.sum.Write(p[:n])
	}
	if err != nil && !errors.Is(err, io.EOF) {
		d.failed = err
	}
	return n, err
}

// explain returns why the content cannot be decoded: its download has failed, or it is damaged.
func (c *content) explain(err error) error {
	if c.failed != nil || errors.Is(err, ErrDamaged) {
		return cmp.Or(c.failed, err)
	}
	return fmt.Errorf("%w: %s", ErrDamaged, err.Error()) // not wrapped: callers take io.EOF for the end
}

// largestWindow bounds the memory of a decoder. Every writer has used 1 MiB.
const largestWindow = 8 << 20

func newDecoder(from io.Reader) (*zstd.Decoder, error) {
	return zstd.NewReader(from, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(largestWindow))
}

// borrow lets the content use a decoder until it is closed. A day has 17,000 objects. The decoder
// reads nothing before the content is read.
func (c *content) borrow(decoder *zstd.Decoder) error {
	c.zstd, c.borrowed = decoder, true
	return decoder.Reset(downloaded{c})
}

// Read implements [io.Reader]. It returns an error instead of [io.EOF] if the checksum differs.
func (c *content) Read(p []byte) (n int, err error) {
	if c.zstd == nil { // not before, because it needs 2 MiB, and many objects are opened ahead
		if c.zstd, err = newDecoder(downloaded{c}); err != nil {
			return 0, err
		}
	}
	n, err = c.zstd.Read(p)
	if errors.Is(err, io.EOF) {
		if _, err := io.Copy(io.Discard, downloaded{c}); err != nil {
			return n, err
		}
		if c.want != nil && hex.EncodeToString(c.sum.Sum(nil)) != *c.want {
			return n, errChecksum
		}
	} else if err != nil {
		err = c.explain(err)
	}
	return n, err
}

// Close ends the download.
func (c *content) Close() error {
	if c.zstd != nil && !c.borrowed {
		c.zstd.Close()
	}
	return c.raw.Close()
}

// header reads only the header of an object.
func header(ctx context.Context, store Store, name string, into any) (sum string, err error) {
	raw, err := store.Get(ctx, name)
	if err != nil {
		return "", err
	}
	defer raw.Close()
	sum, err = readHeader(raw, into)
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return sum, err
}
