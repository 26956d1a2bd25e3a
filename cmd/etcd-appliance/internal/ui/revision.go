package ui

import (
	"strconv"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// Revision is the value of a flag that takes a revision of etcd. The names of the archive's objects
// pad revisions with zeros.
type Revision int64

// String implements [pflag.Value].
func (r *Revision) String() string { return strconv.FormatInt(int64(*r), 10) }

// Type implements [pflag.Value].
func (r *Revision) Type() string { return "int64" }

// Set implements [pflag.Value].
func (r *Revision) Set(text string) error {
	n, err := strconv.ParseInt(cli.Unpad(text), 0, 64)
	if err != nil || n < 0 {
		return config.Refuse("is not a revision", "use a positive integer")
	}
	*r = Revision(n)
	return nil
}
