package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Archive is the state of the archive in S3, as the leader's daemon knows it.
type Archive struct {
	// The newest revision that can be restored.
	Revision int64 `json:"revision"`
	// The latest recovery point: everything that was written before this time can be restored.
	// Omitted until it is known.
	Complete *time.Time `json:"complete,omitempty"`
	// When the archive resumed after its last gap. Every revision since then can be restored.
	// Omitted if it has had no gap.
	Resumed *time.Time `json:"resumed,omitempty"`
	// Why the archive is falling behind.
	Error string `json:"error,omitempty"`
}

func (s *Snapshot) archive() *Archive {
	a := &s.Facts.Archive
	if !a.Running || s.Decision.To != states.LeadingHousekeeping {
		return nil
	}
	shown := &Archive{Revision: a.Revision, Complete: known(a.Complete), Resumed: known(a.Resumed), Error: a.Error}
	if a.IsBroken {
		shown = &Archive{Error: cmp.Or(a.Error, "the full snapshot after a gap is not written yet")}
	}
	if s.Facts.Process.Minor.Major == 2 { // it has no gRPC, so the error is about a malformed HTTP/2 frame
		shown.Error = "the archive needs etcd 3.0 or later, and holds no v2 data"
	}
	return shown
}

// archive returns the state of the archive from the leader's daemon. It is nil if that does not answer.
func (v *Survey) archive() *Archive {
	for _, s := range v.Statuses() {
		if s.Archive != nil {
			return s.Archive
		}
	}
	return nil
}

// Verification is the last time that an instance has rebuilt the cluster from S3, and compared it with the running one.
type Verification struct {
	// When the verification ran.
	Time time.Time `json:"time"`
	// The revision that it rebuilt from the archive.
	Revision int64 `json:"revision"`
	// When that revision was archived.
	Received time.Time `json:"received"`
	// The oldest recovery point. Any time from then up to `received` can be restored.
	Oldest time.Time `json:"oldest"`
	// How the archive differed from the cluster, if it did.
	Damage string `json:"damage,omitempty"`
}

func (s *Snapshot) verification() *Verification {
	v := &s.Facts.Verification
	if v.Time.IsZero() {
		return nil
	}
	return &Verification{Time: v.Time.UTC(), Revision: v.Revision, Received: v.Received.UTC(), Oldest: v.Oldest.UTC(), Damage: v.Damage}
}

// verification returns the newest verification that a daemon knows, or nil.
func (v *Survey) verification() (newest *Verification) {
	for _, s := range v.Statuses() {
		if one := s.Verification; one != nil && (newest == nil || one.Time.After(newest.Time)) {
			newest = one
		}
	}
	return newest
}

// archiveLine returns the line for a terminal. It is empty if nothing is known about an archive.
func (v *Survey) archiveLine(now time.Time) string {
	line := v.restorable(now)
	if checked := v.verified(now); checked != "" {
		line += "; " + checked
	}
	return line
}

// restorable returns what the archive can restore, and why it falls behind. It is empty if nothing is known about an archive.
func (v *Survey) restorable(now time.Time) string {
	a, last := cmp.Or(v.archive(), &Archive{}), v.verification()
	var parts []string
	switch {
	case a.Complete != nil:
		parts = append(parts, fmt.Sprintf("can be restored %sup to %s ago (revision %d)", a.from(last), now.Sub(*a.Complete).Round(time.Second), a.Revision))
	case v.lastArchive != nil:
		parts = append(parts, fmt.Sprintf("can be restored %sat least up to %s UTC (revision %d)", v.lastArchive.from(last), v.lastArchive.Complete.UTC().Format(time.DateTime), v.lastArchive.Revision))
	case last != nil: // the leader's daemon does not answer, or does not know yet
		parts = append(parts, fmt.Sprintf("can be restored %sat least up to %s UTC (revision %d)", new(Archive).from(last), last.Received.Format(time.DateTime), last.Revision))
	case v.archive() != nil && a.Error == "":
		return "starting; no recovery point is known yet"
	}
	if a.Error != "" {
		parts = append(parts, "NOT UP TO DATE: "+a.Error)
	}
	return strings.Join(parts, "; ")
}

// from returns where the unbroken range starts, or nothing. A gap can be newer than the verification.
func (a *Archive) from(last *Verification) string {
	var oldest time.Time
	if last != nil && last.Damage == "" {
		oldest = last.Oldest
	}
	if a.Resumed != nil && a.Resumed.After(oldest) {
		oldest = *a.Resumed
	}
	if oldest.IsZero() {
		return ""
	}
	return "from " + oldest.UTC().Format(time.DateTime) + " UTC "
}

// verified returns when the archive was last verified, or an empty string.
func (v *Survey) verified(now time.Time) string {
	switch last := v.verification(); {
	case last == nil:
		return ""
	case last.Damage != "":
		return "found DAMAGED " + ago(now, last.Time) + " ago"
	default:
		return "verified " + ago(now, last.Time) + " ago"
	}
}
