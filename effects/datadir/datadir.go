// Package datadir manages etcd's data directory, and beside it the record of the member that last ran on it.
//
//	<root>/etcd/                     etcd's --data-dir
//	<root>/appliance.json            the record
//	<root>/unapproved                exists while restored data waits for its approval
//	<root>/set-aside/<time>-<why>/   data that was moved away, each with its record
//	<root>/kept/<time>-<why>/        the same, of other instances and replaced clusters: never deleted
//	<root>/restore/                  data that is being restored
//	<root>/daemon.lock               held by the daemon of this directory
//
// Only data that was set aside is ever deleted, and only on request. If the root itself is the data directory of an etcd that another supervisor
// started (member/wal directly in it), it is used as it is.
package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Dir is the directory of one member. Its methods may be called from any goroutine.
type Dir struct {
	caching atomic.Bool // see CacheDatabase

	root string
	etcd string // etcd's --data-dir: root/etcd, or root itself if another supervisor created it
	now  func() time.Time
	host host
	tls  bool // see UseTLS
	// authority is set if the certificates come from the cluster's key in KMS; see UseAuthority.
	authority bool

	mu      sync.Mutex // guards the record, and moves of data and record together
	dropped dropped
}

// New opens root, and creates it, readable by its owner only, if it does not exist. A root that is not writable is no error: see
// [Dir.Writable].
func New(root string) (*Dir, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, fmt.Errorf("data directory %q: %w", root, err)
	}
	// 0700 because etcd warns about anything wider (3.4.10, fileutil.CheckDirPermission), and keys are in there.
	if err := os.MkdirAll(root, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the data directory: %w", explain(err))
	}
	if _, err := readDir(root); err != nil {
		return nil, fmt.Errorf("cannot read the data directory: %w", err)
	}
	d := newDir(root)
	_ = os.RemoveAll(filepath.Join(d.volume(), trashName)) // a deletion that a crash has interrupted
	return d, nil
}

// Writable returns the reason why root cannot be written to. The daemon runs all the same: it can still report, leave the cluster and complete
// lifecycle hooks.
func (d *Dir) Writable() error {
	if err := tryWrite(d.root); err != nil {
		return fmt.Errorf("cannot write to the data directory %s: %w", d.root, explain(err))
	}
	return nil
}

// Peek opens root for inspection only: it neither creates it nor tests whether it is writable.
func Peek(root string) *Dir { return newDir(root) }

func newDir(root string) *Dir {
	d := &Dir{root: root, etcd: filepath.Join(root, "etcd"), now: time.Now, host: thisHost()}
	if exists(filepath.Join(root, "member")) && !exists(filepath.Join(d.etcd, "member")) {
		d.etcd = root
	}
	return d
}

// EtcdDir returns etcd's --data-dir. It stays the same for the life of the Dir.
func (d *Dir) EtcdDir() string { return d.etcd }

// UseTLS sets whether peers reach the servers that are started here over TLS. It returns an error if the member on this disk was created with the
// other setting: the others would still connect to the URL in their member list, and lose it.
func (d *Dir) UseTLS(peers bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tls = peers
	rec, err := d.readRecord()
	if err != nil {
		return nil //nolint:nilerr // RecordStart compares again before each start
	}
	if state, _ := look(d.etcd, d.shared(), rec.Fresh); state == states.DiskMember {
		return d.checkScheme(rec)
	}
	return nil
}

// UseAuthority is like UseTLS(true), with certificates from the cluster's key in KMS. A member that was created without TLS stays unencrypted until its
// cluster moves. It returns an error if the member was created with certificates of another authority, which the other members trust. For the same reason,
// UseTLS returns an error for a member that has certificates from the key.
func (d *Dir) UseAuthority() error {
	d.authority = true
	return d.UseTLS(true)
}

// ErrOtherAuthority means that the other members of the cluster do not trust certificates of the configured kind.
var ErrOtherAuthority = errors.New("--authority-key cannot be added or removed for a member that exists")

// checkScheme compares the setting with the record, if there is one.
func (d *Dir) checkScheme(rec record) error {
	with := rec.Authority || rec.Name == "" && exists(filepath.Join(d.root, "tls", "peers-ca.pem")) // the record is lost, and the certificates show it
	with = with && d.encryption().HasCertificates()
	switch {
	case with && !d.authority:
		return fmt.Errorf("%w: the member in %s has certificates from it", ErrOtherAuthority, d.etcd)
	case d.authority && !with && rec.PeerTLS:
		return fmt.Errorf("%w: the member in %s has certificates of another CA", ErrOtherAuthority, d.etcd)
	case d.authority && !with:
		return d.setEncryption(states.Unencrypted)
	case d.authority:
		return nil
	}
	if rec.Name != "" && rec.PeerTLS != d.tls {
		return fmt.Errorf("%w: the member in %s is known to the others by an %s URL", errOtherScheme, d.etcd, scheme(rec.PeerTLS))
	}
	return nil
}

var errOtherScheme = errors.New("TLS of the peer traffic cannot be turned on or off for a member that exists")

func scheme(tls bool) string {
	if tls {
		return "https"
	}
	return "http"
}

// Inspect returns the state of the directory. It reads a few directories and one small file, which is cheap enough for every turn.
func (d *Dir) Inspect() states.Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	rec, recErr := d.readRecord()
	disk := states.Disk{Minor: rec.minor(), Name: rec.Name, Address: rec.Address, Joined: rec.Joined, Restored: rec.Restored, Replaced: rec.Replaced, Ended: rec.Ended, Own: d.host.wrote(rec), Encryption: d.encryption()}
	disk.SeparatesPorts = rec.SeparatePorts
	if rec.Restored {
		disk.Token = rec.Token
	}
	why := d.mounted()
	if why != nil {
		disk.Error = why.Error()
		return disk
	}
	disk.State, why = look(d.etcd, d.shared(), rec.Fresh)
	kept, keptErr := readDir(filepath.Join(d.volume(), setAsideName))
	disk.SetAside = len(kept) > 0
	found := readSnapshots(d.etcd)
	disk.Snapshot, disk.RestoredWithPeers = found.newest, found.restoredMembers > 1
	if disk.State == states.DiskMember {
		disk.Member, disk.Cluster = identityOf(d.etcd)
		disk.Swapped, disk.MarkedBy = d.swapped(rec, disk.Member), d.markedBy(rec)
		disk.Voters, disk.KnownVoters = rec.Voters, cmp.Or(rec.VoterIDs, rec.Voters)
		disk.Unapproved = d.isUnapproved()
	}
	disk.Kept = d.newestUnproven(disk.Cluster)
	if disk.State == states.DiskMember && !disk.Minor.Known() {
		disk.Version = dataVersion(d.etcd)
	}
	if disk.State == states.DiskEmpty {
		if err := d.roomForMember(); err != nil {
			disk.State, why = states.DiskUnknown, err
		}
	}
	if err := errors.Join(why, recErr, keptErr); err != nil {
		disk.Error = err.Error()
	}
	return disk
}

// RecordStart records which server is about to run, and as which member. It refuses to start a new member if there is data, since etcd would restart
// the old member instead; to restart a member if there is no data, since etcd would form a new cluster; and to restart the data of another instance.
// Before the start of a new member it deletes what an earlier failed start has left (see [leftover]), so that no server uses that.
func (d *Dir) RecordStart(start states.StartEtcd) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	old, err := d.readRecord()
	if err != nil && !errors.Is(err, errDamaged) {
		return err
	}
	if err := d.checkStart(start, old.Fresh); err != nil {
		return err
	}
	if start.State == states.ClusterRestart && states.IsInstanceID(old.Name) && old.Name != start.Name {
		return fmt.Errorf("the data in %s belongs to %s, and this is %s: a server on it would be a second copy of that member", d.etcd, old.Name, start.Name)
	}
	if member, _ := identityOf(d.etcd); start.State == states.ClusterRestart && d.swapped(old, member) {
		return fmt.Errorf("the data in %s is not what the server of this instance has written: it was restored or copied by hand", d.etcd)
	}
	if start.State == states.ClusterRestart && err == nil {
		if err := d.checkScheme(old); err != nil { // the disk may not have been readable when the daemon started
			return err
		}
	}
	if err := d.setEncryption(start.Encryption); err != nil {
		return err
	}
	if err := d.setUnapproved(start.Unapproved); err != nil {
		return err
	}
	rec := old
	rec.Fresh, rec.Replaced, rec.Ended = start.State != states.ClusterRestart, false, false
	if rec.Fresh {
		if err := d.clearLeftover(); err != nil {
			return err
		}
		d.clearAutoStage() // another instance has replaced the cluster
		d.clearRestoreDir()
		rec.Joined, rec.Restored, rec.Token, rec.Member = false, false, start.Token, ""
		rec.Voters, rec.VoterIDs = "", ""
	}
	if start.Minor.Less(v3) && !rec.minor().Less(v3) {
		if err := d.setDatabaseAside(); err != nil {
			return err
		}
	}
	rec.Name = start.Name
	rec.Address = start.Address
	rec.Minor = start.Minor.String()
	rec.PeerTLS = d.tls && !start.Encryption.PlainPeers()
	rec.Authority = d.authority && start.Encryption.HasCertificates()
	same := rec == old
	rec.SeparatePorts = start.SeparatesPorts
	rec.Boot = d.host.boot
	if rec == old {
		return nil
	}
	if err := d.writeRecord(rec); !same {
		return err
	}
	return nil // a full disk does not stop a restart
}

// checkStart returns an error unless the data directory is as the start needs it.
func (d *Dir) checkStart(start states.StartEtcd, fresh bool) error {
	state, why := look(d.etcd, d.shared(), fresh)
	switch {
	case start.State == states.ClusterRestart && state != states.DiskMember:
		return errors.Join(fmt.Errorf("no member to restart in %s", d.etcd), why)
	case start.State != states.ClusterRestart && state != states.DiskEmpty:
		return errors.Join(fmt.Errorf("%s is not empty, and a new member needs an empty directory", d.etcd), why)
	}
	return nil
}

// RecordJoined records that the member on this disk is a voter, and which instances are voters.
func (d *Dir) RecordJoined(voters string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	rec, err := d.readRecord()
	if err != nil && !errors.Is(err, errDamaged) {
		return err
	}
	old := rec
	rec.Joined, rec.Restored, rec.Fresh = true, false, false
	rec.Voters, rec.VoterIDs = states.ParseVoters(voters).Instances(), voters
	if rec.Member, err = d.mark(rec.Name); err != nil || rec == old {
		return err
	}
	return d.writeRecord(rec)
}

// RecordStop sets [states.Disk.Replaced] and [states.Disk.Ended] until the next start.
func (d *Dir) RecordStop(isReplaced, hasEnded bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	rec, err := d.readRecord()
	if err != nil && !errors.Is(err, errDamaged) {
		return err
	}
	rec.Replaced, rec.Ended = isReplaced, hasEnded
	return d.writeRecord(rec)
}

// explain adds a remedy to errors that an operator can fix.
func explain(err error) error {
	hints := []struct {
		is   error
		hint string
	}{
		{syscall.ENOSPC, "free space on that disk or give it more"},
		{syscall.EDQUOT, "raise the quota of the daemon's user"},
		{syscall.EROFS, "mount that filesystem writable, or choose another directory"},
		{os.ErrPermission, "make the daemon's user its owner: chown --recursive"},
		{syscall.ENOTDIR, "a file is in the way; move it, or choose another directory"},
		{syscall.EBUSY, "a filesystem is mounted there; mount it on the parent directory instead"},
	}
	for _, h := range hints {
		if errors.Is(err, h.is) {
			return fmt.Errorf("%w (%s)", err, h.hint)
		}
	}
	return err
}

// newMember is the space that a new member needs: etcd allocates two files of 64 MB for its log (storage/wal/wal.go SegmentSizeBytes, and
// file_pipeline.go, which prepares the next one).
const newMember = 128 << 20

// roomForMember returns the reason why no new member could start on this disk. It writes nothing. Without this check the instance would be added
// as a learner that never starts, and no other instance could join.
func (d *Dir) roomForMember() error {
	if err := unix.Access(d.root, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("cannot write to the data directory %s: %w", d.root, explain(err))
	}
	if free, size := d.Space(); size > 0 && free < newMember { // if it is not known, the start of the server shows it
		return fmt.Errorf("%s has %d MiB of free space, and a new member needs %d: %w", d.root, free>>20, newMember>>20, explain(syscall.ENOSPC))
	}
	return nil
}

func tryWrite(dir string) error {
	f, err := os.CreateTemp(dir, ".writable-*")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
