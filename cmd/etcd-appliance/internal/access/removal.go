package access

import (
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// Removal lists the IAM roles and credentials that a change takes from an application, and the
// affected clients. Its JSON passes between releases.
type Removal struct {
	IAMRoles    []string
	Disconnects bool
	// Retired is the main user that a removed IAM role has shared, and Successor replaces it.
	Retired, Successor string
	Stranded           []string // the holders of certificates for the retired user
	HasPassword        bool     // the application may have one
}

func removalIn(plan *grants.Plan, name string, certificates []issued.Certificate) Removal {
	before, after := plan.Before.Application(name), plan.After.Application(name)
	r := Removal{Disconnects: plan.Before.IsEnforced && plan.Disconnects()}
	r.IAMRoles = slices.DeleteFunc(before.IAMRoles, func(role string) bool { return slices.Contains(after.IAMRoles, role) })
	if !plan.Retires(name) {
		return r
	}
	r.Retired, r.Successor = before.User, after.User
	for _, c := range certificates {
		if c.User == name && !c.NoUser && (c.EtcdUser == "" || c.EtcdUser == r.Retired) {
			r.Stranded = append(r.Stranded, c.Holder())
		}
	}
	return r
}

func (r *Removal) show(t *ui.Terminal) {
	for _, role := range r.IAMRoles {
		t.Show("Removes", "%s, whose certificates then never work again", cli.Escaped(role))
	}
	if r.Retired != "" {
		t.Show("Replaces", "the user %s with %s, because that role has had certificates for it", r.Retired, r.Successor)
		for _, holder := range r.Stranded {
			t.Show("Locks out", "%s, until it gets a new certificate", holder)
		}
		t.Show("Locks out", "any other certificate for %s, until it is renewed", r.Retired)
	}
	switch {
	case r.HasPassword && r.Retired != "":
		t.Show("Locks out", "the password of %s, until you run admit with --password", r.Retired)
	case r.HasPassword && len(r.IAMRoles) > 0:
		t.Show("Keeps", "the password; if that role's hosts know it, also run admit with --new-password")
	}
	if r.Disconnects {
		t.Show("Closes", "all client connections once; the other applications reconnect")
	}
}
