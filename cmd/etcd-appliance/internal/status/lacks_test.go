package status

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestSurvey_NotesWhatTheClusterLacks(t *testing.T) {
	for _, c := range []struct {
		name                   string
		schemes                string // of the members
		archived               bool
		lacksTLS, lacksArchive bool
	}{
		{"nothing", "https https https", true, false, false},
		{"TLS", "http http http", true, true, false},
		{"an archive", "https https https", false, false, true},
		{"both", "http http http", false, true, true},
		{"during secure", "http https http", true, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := leading()
			for i, scheme := range strings.Fields(c.schemes) {
				m := &o.Cluster.Members[i]
				m.ClientURL = scheme + "://" + m.Address + ":2379"
			}
			o.Archive.Configured = c.archived
			b := boardOf(o, keepsHouse)
			v := b.Others.around(t.Context(), b.Status(b.Latest()), "")
			if !v.Healthy || v.Verdict.Grade != Good || len(v.Problems) > 0 {
				t.Errorf("problems %q, verdict %q, want a healthy cluster", v.Problems, v.Verdict.Title)
			}
			fields, _ := json.Marshal(v)
			page, _ := json.Marshal(b.View(t.Context(), b.Latest(), "localhost"))
			for output, text := range map[string]string{"text": v.Screen(noon), "JSON": string(fields), "page": string(page)} {
				for note, want := range map[string]bool{"cluster has no TLS": c.lacksTLS, "cluster has no archive": c.lacksArchive} {
					if got := strings.Contains(text, note); got != want {
						t.Errorf("the %s has %q: %t, want %t", output, note, got, want)
					}
				}
			}
		})
	}
}

func TestSurvey_NotesOnlyTheMissingArchiveDuringAProblem(t *testing.T) {
	o := leading()
	o.Archive.Configured = false
	o.Cluster.Members[2].Health = states.No
	b := boardOf(o, keepsHouse)
	v := surveyOf(b.Status(b.Latest()))
	if v.Healthy || len(v.Notices) != 1 || !strings.Contains(v.Notices[0], "no archive") {
		t.Errorf("healthy = %t, notices = %q, want a problem and a note on the archive", v.Healthy, v.Notices)
	}
}

// A daemon that knows no cluster cannot tell what that lacks.
func TestSurvey_NotesNothingWithoutMembers(t *testing.T) {
	b := boardOf(&states.Observation{Now: noon}, follows)
	if v := surveyOf(b.Status(b.Latest())); len(v.Notices) > 0 {
		t.Errorf("notices = %q, want none", v.Notices)
	}
}
