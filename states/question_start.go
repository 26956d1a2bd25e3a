package states

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"time"
)

// newerThanRecorded returns the version of the data if it is newer than the server in the record,
// and that server has rejected the data. The record may be restored from a backup, or written by a
// daemon that was rolled back. The version is that of the cluster. If no member answers, it is the
// next minor. In all other cases the result is unknown. 2.3 takes the log of 3.0 for corrupt if the
// database, by which it rejects such data, was set aside.
func (t *turn) newerThanRecorded() MinorVersion {
	if t.Process.Minor != t.Disk.Minor {
		return MinorVersion{}
	}
	if t.Process.Reason == ExitCorrupt && t.Disk.Minor.Less(firstPaddedLog) && t.isInstalled(firstPaddedLog) {
		return firstPaddedLog
	}
	if t.Process.Reason != ExitNewer {
		return MinorVersion{}
	}
	version := t.Cluster.Version
	if clusters := t.runningClusters(); !version.Known() && len(clusters) == 1 {
		version = clusters[0].ClusterVersion
	}
	if !t.Disk.Minor.Less(version) {
		return t.nextServer()
	}
	return version
}

// nextServer returns the minor after the one in the record. Data that 2.3 rejects was used by 3.0
// or any later server, so for it the next installed minor is returned.
func (t *turn) nextServer() MinorVersion {
	next := t.Disk.Minor.Next()
	installed := slices.IndexFunc(t.Servers, func(m MinorVersion) bool { return !m.Less(next) })
	if t.Disk.Minor.Less(firstPaddedLog) && installed >= 0 {
		return t.Servers[installed]
	}
	return next
}

// oldestServer returns the oldest installed minor that can read the data and is not newer than the
// wanted one. A server that is too old need not reject the data: 3.0 panics on data of 3.7.
// Data without a version comes from 2.3, or has received nothing yet. The latter gets the claim's or the
// wanted minor, because a 3.7 leader crashes at every start once a 3.5 member has written to its log.
func (t *turn) oldestServer() MinorVersion {
	least := cmp.Or(t.shownVersion(), t.Process.Minor) // the last server may have been adopted
	if !least.Known() && t.Disk.Snapshot == 0 && !slices.ContainsFunc(placeholderVersions, t.isInstalled) {
		if first := cmp.Or(t.Claim.Record.Minor, t.Wanted); t.isInstalled(first) {
			return first
		}
	}
	for _, minor := range t.Servers {
		if !minor.Less(least) && minor.Less(t.Wanted) {
			return minor
		}
	}
	return t.Wanted
}

// shownVersion returns the version of the cluster of this data, as a peer or the data itself shows it.
func (t *turn) shownVersion() MinorVersion {
	version := t.Disk.Version
	for _, p := range t.runningClusters() {
		if p.ClusterID == t.Disk.Cluster && version.Less(p.ClusterVersion) {
			version = p.ClusterVersion
		}
	}
	if slices.Contains(placeholderVersions, version) && !t.isInstalled(version) {
		return MinorVersion{}
	}
	return version
}

// lacksVersion reports whether nothing says which server to start: no record, no data and no peer.
func (t *turn) lacksVersion() bool { return !cmp.Or(t.Disk.Minor, t.shownVersion()).Known() }

// isInstalled reports whether the server of a minor is installed.
func (t *turn) isInstalled(minor MinorVersion) bool { return slices.Contains(t.Servers, minor) }

// The delay between restarts of a server that keeps exiting. The first restart is immediate. Later
// delays double up to maxDelay.
const (
	firstDelay = 250 * time.Millisecond
	maxDelay   = 30 * time.Second
	// unreadableDelay is the shortest of the later delays if the data cannot be read: only a person can change that.
	unreadableDelay = 5 * time.Second
)

// restartDelay returns the time between an exit and the next start. The jitter of up to a quarter
// is derived from the instance ID and the number of exits, not from a random number. So the
// decision stays pure, and instances still do not restart at the same time.
func restartDelay(id string, exits int) time.Duration {
	if exits <= 1 {
		return 0
	}
	delay := min(maxDelay, firstDelay<<min(exits-2, 10)) // avoids an overflow, and exceeds maxDelay already
	h := fnv.New32a()
	_, _ = h.Write([]byte(id))
	_, _ = h.Write([]byte{byte(exits), byte(exits >> 8)}) //nolint:gosec // the low bits are what jitter is made of
	return delay - delay/4*time.Duration(h.Sum32()%1000)/1000
}

// notInstalled returns that the server of the cluster version is missing on this instance; empty if
// it is installed, or if that version is not known.
func (t *turn) notInstalled(minor MinorVersion) string {
	if !minor.Known() || t.Cluster.isPlaceholder(minor) || t.isInstalled(minor) {
		return ""
	}
	return fmt.Sprintf("the cluster runs etcd %s, and no %s server is installed on this instance", minor, minor)
}

// mayHaveVoted reports whether the last start got so far that the server may have voted or
// acknowledged entries.
func (t *turn) mayHaveVoted() bool {
	early := []ExitReason{ExitStale, ExitUnstarted, ExitRefused, ExitNewer, ExitBootstrapped}
	return !slices.Contains(early, t.Process.Reason)
}
