package datadir

import (
	"path/filepath"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func (d *Dir) epochPath() string { return filepath.Join(d.root, "access") }

// RecordEpoch implements [effects.Disk].
func (d *Dir) RecordEpoch(epoch states.Epoch) error {
	return WriteFile(d.epochPath(), []byte(epoch.String()+"\n"))
}

// HandledEpoch implements [effects.Disk].
func (d *Dir) HandledEpoch() states.Epoch {
	text, _ := ReadFile(d.epochPath()) // an unknown epoch costs at most one reset
	return states.ParseEpoch(string(text))
}
