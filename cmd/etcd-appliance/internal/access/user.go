package access

import (
	"context"
	"fmt"
	"io"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Admission is what a cluster knows of the application for which an operator signs a certificate. It
// passes between releases.
type Admission struct {
	User       string // in etcd
	Exists     bool
	IsEnforced bool
}

// AdmissionOf returns the query for the application with a name.
func AdmissionOf(name string, c *cluster.Cluster) relay.Query[Admission] {
	return relay.Query[Admission]{Name: "user", Line: []string{cluster.Observe, "--user=" + name}, Run: func(ctx context.Context) (Admission, error) {
		etcd, err := c.Etcd(ctx)
		if err != nil {
			return Admission{}, err
		}
		state, err := ReadGrants(ctx, etcd)
		if err != nil {
			return Admission{}, err
		}
		app := state.Application(name)
		return Admission{User: app.User, Exists: app.Exists, IsEnforced: state.IsEnforced}, nil
	}}
}

// UseAdmission selects the user of the certificate, or refuses one that would open nothing. A failure
// of the query is no error, because the certificate may be needed while the cluster is down.
func (f *Certificate) UseAdmission(out io.Writer, a Admission, failure error) error {
	switch {
	case failure != nil:
		remark(out, fmt.Sprintf("warning: not checked whether %s is admitted. If an earlier %[1]s was dismissed, this certificate is refused.", f.User))
	case a.IsEnforced && !a.Exists:
		return cli.WithHint(fmt.Errorf("the cluster has no application %s, so no certificate was written", f.User),
			"etcd-appliance apps lists them, and etcd-appliance admit adds one")
	default:
		f.etcdUser = a.User
	}
	return nil
}
