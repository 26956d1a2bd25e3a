package lifecycle

import (
	"testing"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

func TestLockout_IsRefusedByCreateAndByUpdateOfRelease(t *testing.T) {
	d := newDesk(t)
	r := Request{Name: "prod", Release: d.release, EtcdArgs: []string{"--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}}
	d.expect(d.session.Create(d.Context(), &r), "!reject clients that use TLS 1.2")

	r.Force, r.Set = true, []string{"Tls=off"} // as an earlier release would have created it
	d.expect(d.session.Create(d.Context(), &r), "is ready")
	d.awaitHealthy()
	d.session.DryRun = true
	next := Request{Name: "prod", Release: rigtest.Release(t, "2")}
	d.expect(d.session.Update(d.Context(), &next), "!reject clients that use TLS 1.2")
	next.EtcdArgs = []string{"--cipher-suites=", "--enable-grpc-gateway=false"}
	d.expect(d.session.Update(d.Context(), &next), "Warning +with --enable-grpc-gateway=false")
}
