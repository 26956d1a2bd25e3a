package status

import (
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestSurvey_NamesApplicationWhoseCertificateIsDue(t *testing.T) {
	for name, c := range map[string]struct {
		certificate issued.Certificate
		want        string
	}{
		"far":      {issued.Certificate{User: "app", NotAfter: noon.AddDate(0, 0, 31)}, ""},
		"copied":   {issued.Certificate{User: "app", NotAfter: noon.AddDate(0, 0, 29)}, "run etcd-appliance cert releaseetcd --user app in"},
		"expired":  {issued.Certificate{User: "app", NotAfter: noon}, "user app has expired"},
		"nameless": {issued.Certificate{User: "patroni", NoUser: true, Client: "10.0.1.5", Issued: noon.AddDate(0, 0, -16), NotAfter: noon.AddDate(0, 0, 14)}, "on 10.0.1.5, run systemctl start etcd-certificate-client,"},
	} {
		b := newBoard()
		b.Issued([]issued.Certificate{c.certificate})
		b.turn(leading(), &states.Decision{From: states.LeadingHousekeeping, To: states.LeadingHousekeeping})
		v, vitals := surveyOf(b.Status(b.Latest())), b.Vitals(b.Latest())
		isDue := c.want != ""
		if got := strings.Join(v.Problems, "\n"); !strings.Contains(got, c.want) || v.Healthy == isDue || (v.Verdict.Grade == Warn) != isDue {
			t.Errorf("%s: the verdict is %+v with the problems %q, want %q", name, v.Verdict, got, c.want)
		}
		summary := b.Summary(b.Latest())
		b.Issued(nil)
		if (summary != b.Summary(b.Latest())) != isDue {
			t.Errorf("%s: the status must be sent at once if, and only if, a warning ends", name)
		}
		// A standing report would hide every other problem for weeks.
		if !v.IsWhole() || vitals.Problems != 0 || vitals.Expiring != countTrue(isDue) {
			t.Errorf("%s: the cluster is whole: %t, with %+v", name, v.IsWhole(), vitals)
		}
	}
}

func TestSurvey_PutsTroubleBeforeCertificates(t *testing.T) {
	b, o := newBoard(), leading()
	b.Issued([]issued.Certificate{{User: "app", NotAfter: noon.Add(time.Hour)}})
	o.Cluster.Members[1].Health = states.No
	b.turn(o, &states.Decision{From: states.LeadingHousekeeping, To: states.LeadingHousekeeping})
	if v := surveyOf(b.Status(b.Latest())); v.Verdict.Title != "Degraded" || v.IsWhole() || !strings.Contains(strings.Join(v.Problems, ""), "user app") {
		t.Errorf("the verdict is %+v with the problems %q", v.Verdict, v.Problems)
	}
}
