package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// After a termination, nothing at AWS links a volume to its instance. So each member records its
// volumes in the archive. A copy of a volume's data is stored beside the records when an operator
// first needs it (docs/dev/archive-format.md).
const (
	memberVolumesDir = "volumes/members/"
	volumeCopiesDir  = "volumes/copies/"
	volumeCopyFormat = 1
)

// MemberVolumes records the EBS volumes on which an instance may have a cluster's data.
type MemberVolumes struct {
	Cluster  uint64
	Instance string
	Zone     string   // the availability zone
	Volumes  []string // the volume IDs, starting with the most likely to have the data
}

// RecordVolumes stores a record. The object's name has all fields, so one listing reads all records.
func RecordVolumes(ctx context.Context, store Store, m MemberVolumes) error {
	fields := append([]string{ClusterID(m.Cluster), m.Instance, m.Zone}, m.Volumes...)
	return createIfAbsent(ctx, store, memberVolumesDir+strings.Join(fields, "_"), strings.NewReader(""))
}

// RecordedVolumes returns the records of all clusters. An instance can have several.
func RecordedVolumes(ctx context.Context, store Store) (records []MemberVolumes, err error) {
	objects, err := store.List(ctx, memberVolumesDir, "", "")
	for _, o := range objects {
		fields := strings.Split(strings.TrimPrefix(o.Name, memberVolumesDir), "_")
		cluster, notHex := strconv.ParseUint(fields[0], 16, 64)
		if notHex != nil || len(fields) < 4 || slices.ContainsFunc(fields[3:], func(id string) bool { return !IsVolumeID(id) }) {
			continue
		}
		records = append(records, MemberVolumes{Cluster: cluster, Instance: fields[1], Zone: fields[2], Volumes: fields[3:]})
	}
	return records, err
}

// IsVolumeID reports whether a name is the ID of an EBS volume.
func IsVolumeID(name string) bool {
	digits, ok := strings.CutPrefix(name, "vol-")
	return ok && (len(digits) == 8 || len(digits) == 17) && strings.Trim(digits, "0123456789abcdef") == ""
}

// VolumeCopy describes the copy of a data directory from a member's volume.
type VolumeCopy struct {
	Format   int      `json:"format"`
	Cluster  string   `json:"cluster"`
	Instance string   `json:"instance"`
	Term     uint64   `json:"term"`  // the last log entry's term; 0 if the log cannot be read
	Index    uint64   `json:"index"` // the last log entry's index
	Voters   []string `json:"voters"`
	Size     int64    `json:"size"` // the files' size, in bytes
	Object   string   `json:"object"`
}

// StoreVolumeCopy stores what pack writes, and then its description, so only a verified copy is
// ever listed. With a volume, the copy is also found by that volume's ID.
func StoreVolumeCopy(ctx context.Context, c *Config, d VolumeCopy, volume string, pack func(io.Writer) error) error {
	name := volumeCopiesDir + d.Cluster + "-" + d.Instance
	d.Format = volumeCopyFormat
	d.Object = name + "-" + c.Clock.Now().UTC().Format("20060102T150405Z") + copySuffix // a bad copy cannot be overwritten
	if err := StoreCopy(ctx, c, d.Object, pack); err != nil {
		return err
	}
	if err := createJSON(ctx, c.Store, name+".json", d); err != nil || volume == "" {
		return err
	}
	return createJSON(ctx, c.Store, volumeCopiesDir+volume+".json", d)
}

// VolumeCopies returns the copies of a cluster's members, or the copy of one volume. The key is the
// ID of that cluster or volume.
func VolumeCopies(ctx context.Context, store Store, key string) (copies []VolumeCopy, err error) {
	objects, err := store.List(ctx, volumeCopiesDir+key, "", "")
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		rest := strings.TrimPrefix(o.Name, volumeCopiesDir+key)
		if rest != ".json" && (!strings.HasPrefix(rest, "-") || !strings.HasSuffix(rest, ".json")) {
			continue
		}
		text, err := readSmall(ctx, store, o.Name)
		if err != nil {
			return nil, err
		}
		var d VolumeCopy
		if json.Unmarshal(text, &d) != nil || d.Format != volumeCopyFormat {
			return nil, fmt.Errorf("%s: %w, or from a later release", o.Name, ErrDamaged)
		}
		copies = append(copies, d)
	}
	return copies, nil
}
