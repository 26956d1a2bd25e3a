package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	recordName   = "appliance.json"
	recordFormat = 1
)

// errDamaged means that the record was read, but is invalid. It may be replaced.
var errDamaged = errors.New("appliance.json in the data directory is damaged")

// record is the content of appliance.json, the file beside the data.
type record struct {
	Format  int    `json:"format"`
	Name    string `json:"name"`
	Address string `json:"address"`
	Minor   string `json:"minor"` // of the server that last ran
	Joined  bool   `json:"joined"`
	// Restored says that the data was restored for a new cluster, and was not yet seen as that of a voter.
	Restored bool `json:"restored,omitempty"`
	// Replaced says that the claim named the cluster as replaced when its server was last stopped.
	Replaced bool `json:"replaced,omitempty"`
	// Ended says that the server was last stopped because its cluster ends with the group.
	Ended bool `json:"ended,omitempty"`
	// Member is the ID of the member on this disk, and Voters are the instances of its cluster's voters, once it is one.
	Member string `json:"member,omitempty"`
	Voters string `json:"voters,omitempty"` // with spaces between them
	// VoterIDs are the voters with their member IDs. A daemon that does not know the field drops it.
	VoterIDs string `json:"voter_ids,omitempty"`
	Fresh    bool   `json:"fresh,omitempty"`    // the last start was on an empty directory
	Token    string `json:"token,omitempty"`    // --initial-cluster-token
	PeerTLS  bool   `json:"peer_tls,omitempty"` // its peer URL is https
	// Authority says that its certificates come from the cluster's key in KMS.
	Authority bool `json:"authority,omitempty"`
	// SeparatePorts says that its client port serves only gRPC.
	SeparatePorts bool   `json:"separate_ports,omitempty"`
	Boot          string `json:"boot,omitempty"` // boot ID of the machine when it was last started
}

func (r record) minor() states.MinorVersion {
	v, err := states.ParseVersion(r.Minor)
	if err != nil {
		return states.MinorVersion{}
	}
	return v.MinorOf()
}

// readRecord returns the zero record if there is none, or if it cannot be read, which is an error.
func (d *Dir) readRecord() (record, error) { return readRecordOf(d.root) }

func readRecordOf(dir string) (record, error) {
	path := filepath.Join(dir, recordName)
	data, err := ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, nil
	}
	if errors.Is(err, ErrTooLarge) {
		return record{}, fmt.Errorf("%w: %w", errDamaged, err)
	}
	if err != nil {
		return record{}, fmt.Errorf("appliance.json in the data directory cannot be read: %w", explain(err))
	}
	var rec record
	if err := json.Unmarshal(data, &rec); err != nil {
		return record{}, fmt.Errorf("%w: %s: %w", errDamaged, path, err)
	}
	if rec.Format != recordFormat {
		return record{}, fmt.Errorf("%w: %s has format %d; this daemon knows format %d", errDamaged, path, rec.Format, recordFormat)
	}
	return rec, nil
}

func (d *Dir) writeRecord(rec record) error {
	rec.Format = recordFormat
	data, err := json.MarshalIndent(rec, "", "  ")
	if err != nil {
		return err
	}
	return WriteFile(filepath.Join(d.root, recordName), append(data, '\n'))
}

func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
