package effects

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// stubAuthority has certificates of all keys.
type stubAuthority struct{ inUse states.Trust }

func (s stubAuthority) InUse() states.Trust                     { return s.inUse }
func (stubAuthority) Valid() bool                               { return true }
func (stubAuthority) Prepare(keys string) (states.Trust, error) { return states.Trust(keys), nil }
func (stubAuthority) Use(states.Trust) error                    { return nil }

// A member changes its certificates only with a restart of its server. After that the daemon starts again too.
func TestApplyKey_MemberChangesKeyByRestart(t *testing.T) {
	for _, tt := range []struct {
		inUse, trust states.Trust
		newKey       string
	}{{"old", "old new", ""}, {"old new", "old new", "old new"}} {
		r := newRig(t, func(r *rig, o *Options) {
			o.Key, o.Authority = "old", stubAuthority{tt.inUse}
			r.disk.state = states.Disk{State: states.DiskMember}
		})
		r.Observe()
		r.applyEncryptionTags([]asgtypes.TagDescription{{Key: aws.String(KeyTag), Value: aws.String("old new")}})
		if o := r.Observe(); o.Trust != tt.trust || o.NewKey != tt.newKey || o.Disk.Trust != tt.inUse {
			t.Errorf("%q in use: trust %q, new key %q", tt.inUse, o.Trust, o.NewKey)
		}
	}
}

func TestApplyKey_DaemonThatMissedStepRestarts(t *testing.T) {
	files := &stubAuthority{"old"}
	r := newRig(t, func(r *rig, o *Options) {
		o.Key, o.Authority = "old", files
		r.disk.state = states.Disk{State: states.DiskMember}
	})
	r.Observe()
	files.inUse = "old new"
	r.applyEncryptionTags([]asgtypes.TagDescription{{Key: aws.String(KeyTag), Value: aws.String("new old")}})
	if key := r.Observe().NewKey; key != "old" {
		t.Errorf("it restarts with the keys %q, want its own", key)
	}
}

// While a server accepts HTTP, the daemon uses it: it is the first URL in the member list, and needs no certificate.
func TestClientURL_FollowsEncryption(t *testing.T) {
	r := newRig(t, func(_ *rig, o *Options) { o.ClientTLS, o.PeerTLS = true, true })
	for e, want := range map[states.Encryption]string{
		states.AsConfigured: "https", states.Unencrypted: "http", states.Certified: "http", states.PeersEncrypted: "http", states.Encrypted: "https",
	} {
		r.facts.Disk.Encryption = e
		if got := r.clientURL("10.0.0.1"); got != want+"://10.0.0.1:2379" {
			t.Errorf("%q: %s", e, got)
		}
	}
	r.know()
	calls := r.do(states.UpdateMember{ID: 0xabc, Address: "10.0.0.4"}, states.UpdateMember{ID: 0xabc, Address: "10.0.0.4", Plain: true})
	if got := strings.Join(calls, "; "); got != "update abc to https://10.0.0.4:2380; update abc to http://10.0.0.4:2380" {
		t.Error(got)
	}
}

// Without a quorum, the member with the newest data replaces the cluster only if all others answer it. Those that are behind it have no TLS on their peer port.
func TestPermitHTTP_UntilClusterIsEncrypted(t *testing.T) {
	var permitted bool
	r := newRig(t, func(_ *rig, o *Options) {
		o.Key, o.Authority, o.Peers = "alias/a", stubAuthority{}, permittingPeers{o.Peers, &permitted}
	})
	for e, want := range map[states.Encryption]bool{
		states.AsConfigured: false, states.Unencrypted: true, states.Certified: true, states.PeersEncrypted: true, states.Encrypted: false,
	} {
		r.facts.Disk = states.Disk{State: states.DiskMember, Encryption: e}
		if r.observeEncryption(); permitted != want {
			t.Errorf("%q: permitted %v, want %v", e, permitted, want)
		}
	}
}

// The stack of a cluster without TLS gets an authority key by an update. Its new instances must find that cluster, but a
// cluster with TLS must not be looked for without.
func TestPermitHTTP_NewInstanceFindsClusterWithoutTLS(t *testing.T) {
	var permitted bool
	r := newRig(t, func(_ *rig, o *Options) {
		o.Key, o.Authority, o.Peers = "alias/a", stubAuthority{}, permittingPeers{o.Peers, &permitted}
	})
	r.facts.Disk = states.Disk{State: states.DiskEmpty}
	address, plain, encrypted := states.Record{Name: "a.b."}, states.Record{Name: "_etcd-client._tcp.a.b."}, states.Record{Name: "_etcd-client-ssl._tcp.a.b."}
	for _, tt := range []struct {
		name    string
		records []states.Record
		tag     states.Fact
		want    bool
	}{
		{"no cluster yet, or a zone that was not read", nil, states.Unknown, false},
		{"without TLS", []states.Record{address, plain}, states.Unknown, true},
		{"in a VPC without DNS names", []states.Record{address}, states.Unknown, true},
		{"with TLS", []states.Record{address, encrypted}, states.Unknown, false},
		{"being encrypted", []states.Record{address, encrypted}, states.Yes, true},
		{"encrypted by an operator", []states.Record{address, plain}, states.No, false},
	} {
		r.facts.DNS.Records, r.facts.PlainHTTP = tt.records, tt.tag
		if r.observeEncryption(); permitted != tt.want {
			t.Errorf("%s: permitted %v, want %v", tt.name, permitted, tt.want)
		}
	}
}

// permittingPeers records whether HTTP is permitted.
type permittingPeers struct {
	Peers
	isPermitted *bool
}

func (p permittingPeers) PermitHTTP(isPermitted bool) { *p.isPermitted = isPermitted }
