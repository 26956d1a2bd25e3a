package lifecycle

import (
	"cmp"
	"regexp"
	"strings"
	"testing"
	"time"
)

func (d *desk) copy(r Request) error {
	r.Name = "staging"
	r.From = cmp.Or(r.From, "prod")
	return d.session.Create(d.Context(), &r)
}

func TestCopy_HasTheSettingsAndNoneOfTheAccess(t *testing.T) {
	d := newDesk(t)
	d.running("VolumeSize=30", "AlarmEmail=ana@example.org", "OperatorRole=arn:aws:iam::123456789012:role/on-call", "Settings=ETCD_APPLIANCE_DNS_TTL=2s")
	original := d.stack()
	d.expect(d.copy(Request{Set: []string{"InstanceCount=1"}}), "none of the original's users.*the keys of prod at revision 100.*staging is ready")
	k, err := d.session.describe(d.Context(), "staging")
	d.must(err)
	for name, want := range map[string]string{
		"VolumeSize": "30", "Settings": "ETCD_APPLIANCE_DNS_TTL=2s", "InstanceCount": "1", "SourceSha256": original.parameters["SourceSha256"],
		"RestoreFrom": original.archiveURL() + "/?copy=0000000000000001:100", "HostedZone": "etcd-staging.internal",
		"AlarmEmail": "", "AuthorityKeyArn": "", "ArchiveBucket": "", "OperatorRole": "arn:aws:iam::123456789012:role/people/admin",
	} {
		if got := k.parameters[name]; got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
	if k.resources["Restored"] == "" || original.resources["Restored"] != "" {
		t.Errorf("only the copy should lose access to a source: it has %v, and the original %v", k.resources, original.resources)
	}
	d.expect(d.copy(Request{}), "!staging exists, and keeps its data")

	d.put(k.retained().bucket, strings.Replace(snapshot, "prod", "staging", 1))
	d.must(d.session.Delete(d.Context(), Deletion{Name: "staging", Force: true}))
	d.expect(d.copy(Request{}), "!named staging has left its data.*delete staging --purge")
}

func TestCopy_RefusesMistakes(t *testing.T) {
	d := newDesk(t)
	d.running()
	for want, r := range map[string]Request{
		`no stack or cluster is named "prdo"`:      {From: "prdo"},
		"cannot be a copy of itself":               {From: "staging"},
		"prod cannot be copied: the oldest backup": {At: time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)},
		"a copy cannot set RestoreFrom":            {Set: []string{"RestoreFrom=none"}},
	} {
		d.expect(d.copy(r), "!"+want)
	}
	d.expect(d.session.Create(d.Context(), &Request{Name: "staging", At: time.Now()}), "!--at needs a cluster to copy")
	typo := Request{Name: "staging", Release: d.release, Set: []string{"RestoreFrom=s3://" + d.stack().retained().bucket + "/prdo"}}
	d.expect(d.session.Create(d.Context(), &typo), "!/prdo has no backup")
}

// IAM limits the inline policies of a role to 10,240 characters together, without white space. A copy
// has the most statements.
func TestCopy_FitsIntoTheInlinePoliciesOfItsRole(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.must(d.copy(Request{}))
	policy := regexp.MustCompile(`(prod|staging)-bucket-\w+`).ReplaceAllString(d.cloud.Stacks().PolicyOf("staging"), strings.Repeat("b", 63))
	policy = regexp.MustCompile(`prod|staging`).ReplaceAllString(policy, strings.Repeat("n", 40))
	if t.Logf("%d characters", len(policy)); len(policy) > 10240 || !strings.Contains(policy, "bbb/nnn") {
		t.Errorf("with the longest names, the policies have %d characters: %s", len(policy), policy)
	}
}
