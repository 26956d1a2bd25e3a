package status

import (
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// A certificate that expires soon is shown, also one of another instance. It is a problem only after it has expired.
func TestSurvey_ShowsExpiringCertificatesOfAllInstances(t *testing.T) {
	for _, c := range []struct {
		days            int // after noon
		shown, problems []string
	}{
		{-11, nil, nil},
		{0, []string{"trusted-ca-file /etc/etcd/ca.pem (CN=authority) expires in 20d0h"}, []string{"has a certificate that expires soon: CN=authority in /etc/etcd/ca.pem"}},
		{20, []string{"trusted-ca-file /etc/etcd/ca.pem (CN=authority) EXPIRED 5s ago"}, []string{"has an expired certificate: CN=authority in /etc/etcd/ca.pem"}},
	} {
		at := noon.AddDate(0, 0, c.days)
		if c.days > 0 {
			at = at.Add(5 * time.Second)
		}
		status := func(o *states.Observation) *Status {
			b := newBoard()
			b.Now = func() time.Time { return at }
			b.Certified(papers())
			o.Now, o.Cluster.At = at, at
			b.turn(o, follows)
			s := b.Status(b.Latest())
			return &s
		}
		v := &Survey{Here: *status(leading()), Others: []Agent{{Instance: "i-b", Status: status(following())}}}
		v.merge()
		v.judge()
		both := func(list []string) (all []string) {
			for _, instance := range []string{"i-a ", "i-b "} {
				for _, text := range list {
					all = append(all, instance+text)
				}
			}
			return all
		}
		if got := v.expiring(at); !slices.Equal(got, both(c.shown)) {
			t.Errorf("day %d: shown %q, want %q", c.days, got, both(c.shown))
		}
		if !slices.Equal(v.Problems, both(c.problems)) && len(v.Problems)+len(c.problems) > 0 {
			t.Errorf("day %d: problems %q, want %q", c.days, v.Problems, both(c.problems))
		}
	}
}
