package lifecycle

import (
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

func TestUpdate_NamesTheApplicationsThatItLocksOut(t *testing.T) {
	d := newDesk(t)
	valid := time.Now().Add(time.Hour)
	certificates := []issued.Certificate{
		{User: "web", Client: "10.0.1.5", NotAfter: valid}, {User: "peered", Client: "10.9.0.5", NotAfter: valid},
		{User: "copied", NotAfter: valid}, {User: "retired", Client: "10.9.0.6"},
	}
	d.certificates.Store(&certificates)
	d.expect(d.create("ClientCidr2=10.9.0.0/16"), "is ready")
	d.awaitStatus(false) // some of them are due
	d.session.DryRun = true
	d.expect(d.update(set("RoleCertificates=off")), "!certificates expire: web at 10.0.1.5, peered at 10.9.0.5\n.*--force")
	d.expect(d.update(set("ClientCidr2=")), "Warning +these applications lose access: peered at 10.9.0.5\n")

	many := make([]issued.Certificate, status.MostIssued)
	d.certificates.Store(&many)
	d.awaitStatus(false)
	d.expect(d.update(set("RoleCertificates=off")), "Unchecked +which applications cannot renew their certificates, beyond the 10")
}
