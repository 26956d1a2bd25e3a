package status

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestSurvey_NamesApplicationWhoseCertificateIsDue(t *testing.T) {
	for name, c := range map[string]struct {
		certificate issued.Certificate
		want        string
	}{
		"far":      {issued.Certificate{User: "app", NotAfter: noon.AddDate(0, 0, 31)}, ""},
		"copied":   {issued.Certificate{User: "app", NotAfter: noon.AddDate(0, 0, 29)}, "run etcd-appliance cert releaseetcd --user app in"},
		"password": {issued.Certificate{User: "app", NoUser: true, NotAfter: noon}, "run etcd-appliance admit releaseetcd app --no-user --dir . in"},
		"expired":  {issued.Certificate{User: "app", NotAfter: noon}, "user app has expired"},
		"nameless": {issued.Certificate{User: "patroni", NoUser: true, Client: "10.0.1.5", Issued: noon.AddDate(0, 0, -16), NotAfter: noon.AddDate(0, 0, 14)}, "on 10.0.1.5, run systemctl restart etcd-certificate-client, or read the log of its sidecar; if that host has several, systemctl list-timers --all 'etcd-certificate-client*'"},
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

func TestSurvey_FollowsApplicationsThroughKeyRotation(t *testing.T) {
	var list []issued.Certificate
	for i := range MostIssued { // they are due before the others, and must not hide them
		list = append(list, issued.Certificate{User: fmt.Sprint("renewed", i), Key: "new", NotAfter: noon.AddDate(0, 0, 40)})
	}
	list = append(list,
		issued.Certificate{User: "batch", Key: "old", Issued: noon.Add(-time.Hour), NotAfter: noon.AddDate(0, 0, 90)},
		issued.Certificate{User: "early", NotAfter: noon.AddDate(0, 0, 90)})
	for trust, c := range map[states.Trust]struct {
		want, not string
		rejected  int
	}{
		"":        {want: "renewed0 has a certificate", not: "rotation|locked out|not recorded"},
		"new old": {want: "in progress: new signs, and old is also trusted; not renewed with new yet: batch, early;", not: "locked out"},
		"old new": {want: "in progress: old signs.*renewed7, renewed8, renewed9, and perhaps more;", not: "locked out"},
		"new": {
			want: `user batch is from a CA key that the cluster does not trust.*batch is locked out, early has a certificate until \S+ \(CA key not recorded\)`,
			not:  "rotation|batch has a certificate", rejected: 1,
		},
	} {
		b, o := newBoard(), leading()
		o.Disk.Trust = trust
		b.Issued(list)
		b.turn(o, &states.Decision{From: states.LeadingHousekeeping, To: states.LeadingHousekeeping})
		v := surveyOf(b.Status(b.Latest()))
		screen := strings.Join(strings.Fields(v.Screen(noon)), " ")
		if !regexp.MustCompile(c.want).MatchString(screen) || regexp.MustCompile(c.not).MatchString(screen) {
			t.Errorf("%q: want %s, and not %s in: %s", trust, c.want, c.not, screen)
		}
		if expiring := b.Vitals(b.Latest()).Expiring; !v.IsWhole() || v.Healthy != (c.rejected == 0) || expiring != c.rejected {
			t.Errorf("%q: whole = %t, healthy = %t, expiring = %d", trust, v.IsWhole(), v.Healthy, expiring)
		}
		if isDue := list[MostIssued].DueUnder(trust).Before(noon); isDue != (c.rejected == 1) {
			t.Errorf("%q: the metric of batch is due: %t", trust, isDue)
		}
	}
}
