package states

import (
	"testing"
	"time"
)

// The ID is one that a server of etcd 3.7.3 gave itself for this list and token.
func TestForms_MatchesClusterIDOfEtcd(t *testing.T) {
	const seen = 0x5e891f0357c5d3a8
	claim := ClaimRecord{Token: "main-i-a-1", Members: []ClaimMember{{"i-a", "127.9.9.1"}, {"i-b", "127.9.9.2"}}}
	swapped := ClaimRecord{Token: "main-i-a-1", Members: []ClaimMember{{"i-b", "127.9.9.2"}, {"i-a", "127.9.9.1"}}}
	other := ClaimRecord{Token: "main-i-a-2", Members: claim.Members}
	less := ClaimRecord{Token: "main-i-a-1", Members: claim.Members[:1]}
	for _, c := range []struct {
		what  string
		claim ClaimRecord
		port  int
		want  bool
	}{
		{"same list and token", claim, 2380, true},
		{"other order", swapped, 2380, true},
		{"other port", claim, 2381, false},
		{"other token", other, 2380, false},
		{"fewer members", less, 2380, false},
		{"no members", ClaimRecord{Token: "main-i-a-1"}, 2380, false},
	} {
		if got := c.claim.forms(seen, c.port); got != c.want {
			t.Errorf("%s: forms the cluster: %v", c.what, got)
		}
	}
}

func TestClaimRecordEqual_ComparesEveryField(t *testing.T) {
	r := ClaimRecord{ClaimFormed, "releaseetcd-1", 7, minor37, []ClaimMember{{"i-a", "10.0.0.1"}}, Restore{5, false, 100, 0, true}, []uint64{5}}
	for _, change := range []func(*ClaimRecord){
		func(o *ClaimRecord) { o.State = ClaimPending },
		func(o *ClaimRecord) { o.Token = "releaseetcd-2" },
		func(o *ClaimRecord) { o.ClusterID = 8 },
		func(o *ClaimRecord) { o.Minor = minor36 },
		func(o *ClaimRecord) { o.Members = nil },
		func(o *ClaimRecord) { o.Members = []ClaimMember{{"i-a", "10.0.0.2"}} },
		func(o *ClaimRecord) { o.Restore.Review = false },
		func(o *ClaimRecord) { o.Replaced = nil },
	} {
		o := r
		change(&o)
		if r.Equal(&o) || !o.Equal(&o) {
			t.Errorf("%+v equals %+v, or does not equal itself", r, o)
		}
	}
}

func TestRestoredOn_ListsTheClusterThatServedAfterManyFailedRestores(t *testing.T) {
	const served, attempts = 1000, 3 * maxReplaced
	var claim ClaimRecord
	claim = claim.RestoredOn(ClaimMember{}, "token", Restore{Cluster: served}, served)
	for failed := uint64(1); failed <= attempts; failed++ {
		claim = claim.RestoredOn(ClaimMember{}, "token", Restore{Cluster: served}, failed)
	}
	if !claim.replaces(served) || !claim.replaces(attempts) || len(claim.Replaced) != maxReplaced {
		t.Errorf("the claim replaces %v", claim.Replaced)
	}
}

func TestNewClaim_NamesTheStackOfItsFounders(t *testing.T) {
	const ours, earlier = "arn:aws:cloudformation:eu-central-1:1:stack/prod/b", "arn:aws:cloudformation:eu-central-1:1:stack/prod/a"
	d := newCase(t, "daemon i-a of releaseetcd wants 3.7 has 3.7", "group desired 1: i-a running")
	founder := turn{Observation: &d.o, Config: &Config{}}
	if r := founder.newClaim(); r.IsFoundedBy(ours) || r.IsFoundedBy("") {
		t.Errorf("without a stack, the token is %s", r.Token)
	}
	d.o.Group.Stack = ours
	for _, r := range []ClaimRecord{founder.newClaim(), founder.claimAfterLoss()} {
		if !r.IsFoundedBy(ours) || r.IsFoundedBy(earlier) {
			t.Errorf("the token is %s", r.Token)
		}
		if !isEarlierToken(r.Token, founder.tokenAt(d.o.Now.Add(time.Second))) || !isEarlierToken(founder.tokenAt(d.o.Now.Add(-time.Second)), r.Token) {
			t.Errorf("the token %s hides its time", r.Token)
		}
	}
}

// The claim stays restored until a leader has checked for losses, which a slow S3 can delay beyond
// the next loss of the quorum.
func TestRestoredOn_InheritsTheChecksThatAreStillDue(t *testing.T) {
	recovered := func(old ClaimRecord, lost uint64) ClaimRecord {
		token := old.NextToken("prod", "i-a", time.Unix(1767225600, 0), 1) + automatic
		return old.RestoredOn(ClaimMember{ID: "i-a"}, token, Restore{Cluster: lost, Kept: true}, lost)
	}
	claim := ClaimRecord{Replaced: []uint64{9}}
	for lost := range uint64(3) {
		claim = recovered(claim, lost+1)
		if got := claim.continued(); got != int(lost)+1 {
			t.Errorf("%s is to check %d clusters", claim, got)
		}
	}
	if !claim.IsAutomatic() || !isEarlierToken(claim.Token, "prod-i-a-1767225601") {
		t.Errorf("the token %s hides its origin or time", claim.Token)
	}
	claim.Restore = Restore{} // the leader has checked
	if claim = recovered(claim, 4); claim.continued() != 1 {
		t.Errorf("%s is to check %d clusters", claim, claim.continued())
	}
}

func TestNextToken_KeepsTheMarkOfSeparatePorts(t *testing.T) {
	for token, want := range map[string]string{
		"prod-i-a-1-ports_2-s0a0a0a0a-auto": "prod-i-b-2-ports_2-tolerates_1",
		"prod-i-a-1-s0a0a0a0a":              "prod-i-b-2-tolerates_1",
	} {
		old := ClaimRecord{Token: token}
		if got := old.NextToken("prod", "i-b", time.Unix(2, 0), 1); got != want || !isEarlierToken(token, got) {
			t.Errorf("%s is followed by %s, want %s and a later time", token, got, want)
		}
	}
}
