package config

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// copySuffix follows the URL in --restore-from of a cluster that is a copy: it starts with one
// revision, and without the users and roles.
var copySuffix = regexp.MustCompile(`/\?copy=([0-9a-f]{16}):([1-9][0-9]{0,17})$`)

// CopyURL returns the value of --restore-from for a copy.
func CopyURL(archive string, point states.Restore) string {
	return fmt.Sprintf("%s/?copy=%016x:%d", archive, point.Cluster, point.Revision)
}

// SplitCopy is the reverse of [CopyURL]. For any other value, the point is zero.
func SplitCopy(restoreFrom string) (archive string, point states.Restore) {
	m := copySuffix.FindStringSubmatch(restoreFrom)
	if m == nil {
		return restoreFrom, point
	}
	point.Cluster, _ = strconv.ParseUint(m[1], 16, 64) // the pattern allows only numbers that fit
	point.Revision, _ = strconv.ParseInt(m[2], 10, 64)
	return restoreFrom[:len(restoreFrom)-len(m[0])], point
}

// RestoreSource returns the archive of --restore-from, and the point of a copy.
func (c *Config) RestoreSource() (archive string, point states.Restore) {
	return SplitCopy(c.RestoreFrom)
}
