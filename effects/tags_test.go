package effects

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/states"
)

func TestVersionTag_IsReadWithGroup(t *testing.T) {
	r := newRig(t, nil)
	want := states.MinorVersion{Major: 3, Minor: 6}
	r.Install([]states.MinorVersion{want}, nil)
	_, err := r.cloud.AutoScaling("test").CreateOrUpdateTags(t.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: []asgtypes.Tag{
		{ResourceId: aws.String("etcd"), ResourceType: aws.String("auto-scaling-group"), Key: aws.String(VersionTag), Value: aws.String("3.6")},
	}})
	must(t, err)
	if r.know(); r.Observe().Wanted != want {
		t.Errorf("wants %s", r.Observe().Wanted)
	}
}

func TestVersionTag_OverridesConfiguration(t *testing.T) {
	minor := func(n int) states.MinorVersion { return states.MinorVersion{Major: 3, Minor: n} }
	r := newRig(t, nil)
	r.TagEvery = 5 * time.Minute
	r.Install([]states.MinorVersion{minor(5), minor(6), minor(7)}, nil)
	r.Want(minor(5), states.Version{})
	tag := func(value string) []asgtypes.TagDescription {
		return []asgtypes.TagDescription{{Key: aws.String("Name"), Value: aws.String("3.5")}, {Key: aws.String(VersionTag), Value: aws.String(value)}}
	}
	for _, c := range []struct {
		what  string
		do    func()
		minor states.MinorVersion
		exact states.Version
		late  time.Duration // after which the others have looked too
	}{
		{"no tag", func() { r.applyVersionTag(tag("")[:1]) }, minor(5), states.Version{}, 0},
		{"one that makes no sense", func() { r.applyVersionTag(tag("newest")) }, minor(5), states.Version{}, 0},
		{"one of a server that is not there", func() { r.applyVersionTag(tag("3.8")) }, minor(5), states.Version{}, 0},
		{"one", func() { r.applyVersionTag(tag("3.6")) }, minor(6), states.Version{}, r.TagEvery},
		{"the configuration changes", func() { r.Want(minor(7), states.Version{}) }, minor(6), states.Version{}, r.TagEvery},
		{"a slip in the middle of a roll", func() { r.applyVersionTag(tag("3,6")) }, minor(6), states.Version{}, r.TagEvery},
		{"a very version", func() { r.applyVersionTag(tag("3.6.16")) }, minor(6), states.Version{Major: 3, Minor: 6, Patch: 16}, r.TagEvery},
		{"taken off", func() { r.applyVersionTag(nil) }, minor(7), states.Version{}, r.TagEvery},
		{"the configuration decides", func() { r.Want(minor(6), states.Version{}) }, minor(6), states.Version{}, 0},
		{"a server is installed", func() { r.applyVersionTag(tag("3.5")); r.Install([]states.MinorVersion{minor(5)}, nil) }, minor(5), states.Version{}, 0},
	} {
		r.pass(1)
		before := r.facts.Wanted
		c.do()
		o := r.Observe()
		if o.Wanted != c.minor || o.Exact != c.exact || (before != o.Wanted) && !o.WantedSince.Equal(r.Now()) || o.WantedWithin != c.late {
			t.Errorf("%s: wants %s %s since %s, all within %s", c.what, o.Wanted, o.Exact, o.WantedSince, o.WantedWithin)
		}
	}
}

// Other instances rely on that (see states.Observation.WantedWithin).
func TestVersionTag_IsReadAtIntervals(t *testing.T) {
	for _, c := range []struct{ needs, every, want time.Duration }{
		{0, 0, 0}, {time.Minute, 0, time.Minute}, {0, time.Minute, time.Minute}, {time.Minute, time.Second, time.Second}, {time.Second, time.Minute, time.Second},
	} {
		if got := soonest(c.needs, c.every); got != c.want {
			t.Errorf("the rules want %s, the tag %s: asks every %s", c.needs, c.every, got)
		}
	}
	r := newRig(t, func(_ *rig, o *Options) { o.TagEvery = 2 * time.Second })
	r.know()
	if n := r.asked("DescribeAutoScalingGroups", func() {
		for range 20 {
			r.pass(time.Second)
			r.turn(states.Needs{Group: time.Minute})
		}
	}); n != 10 {
		t.Errorf("asked %d times in 20 s", n)
	}
}

func TestEncryptionTags(t *testing.T) {
	for _, tt := range []struct {
		what      string
		has       func(*Options)
		key, http string
		newKey    string
		plain     states.Fact
		report    string // part of it; empty: none
	}{
		{"no tags", func(*Options) {}, "", "", "", states.Unknown, ""},
		{"a key", func(*Options) {}, "alias/a", PlainHTTPAllowed, "alias/a", states.Yes, ""},
		{"the key that it has", func(o *Options) { o.Key = "alias/a" }, "alias/a", PlainHTTPClosed, "", states.No, ""},
		{"another key, before there is a member", func(o *Options) { o.Key = "alias/b" }, "alias/a", "", "alias/a", states.Unknown, ""},
		{"certificate files", func(o *Options) { o.ClientTLS = true }, "alias/a", "", "", states.Unknown, "certificate files"},
		{"no key in KMS", func(o *Options) { o.KeyFits = func(string) error { return errors.New("is not a key") } }, "etcd", "", "", states.Unknown, "is not a key"},
		{"a slip", func(*Options) {}, "", "close", "", states.Unknown, "neither allowed nor closed"},
	} {
		t.Run(tt.what, func(t *testing.T) {
			r := newRig(t, func(_ *rig, o *Options) { tt.has(o); o.Authority = stubAuthority{} })
			r.Observe()
			r.applyEncryptionTags([]asgtypes.TagDescription{{Key: aws.String(KeyTag), Value: &tt.key}, {Key: aws.String(PlainHTTPTag), Value: &tt.http}})
			o := r.Observe()
			if o.NewKey != tt.newKey || o.PlainHTTP != tt.plain {
				t.Errorf("new key %q, plain HTTP %v", o.NewKey, o.PlainHTTP)
			}
			text := ""
			for _, f := range o.Failures {
				text += f.Error
			}
			if !strings.Contains(text, tt.report) || tt.report == "" && text != "" {
				t.Errorf("reports %q", text)
			}
		})
	}
}

func TestTags_AreReadOftenWhileAnnounced(t *testing.T) {
	r := newRig(t, nil)
	r.TagEvery = 5 * time.Minute
	r.know()
	r.process.state.Running = states.Yes
	r.etcd.status[r.clientURL(r.facts.Self.Address)] = EtcdStatus{MemberID: 1, Leader: 2}
	minute := func() {
		for range 60 {
			r.turn(states.Needs{Cluster: time.Second})
			r.pass(time.Second)
		}
	}
	for _, c := range []struct {
		keys      []EtcdKey
		low, high int
	}{{nil, 0, 0}, {[]EtcdKey{{Key: RetaggedKey}}, 5, 6}, {nil, 0, 2}, {nil, 0, 0}} {
		r.etcd.keys = c.keys
		if n := r.asked(groupCall, minute); n < c.low || n > c.high {
			t.Errorf("with the keys %v the group is read %d times in a minute, want %d to %d", c.keys, n, c.low, c.high)
		}
	}
}

// The leader counts its wait for the followers from that time.
func TestKeyTag_StartsTheWaitForOthers(t *testing.T) {
	r := newRig(t, func(_ *rig, o *Options) { o.Key, o.Authority, o.TagEvery = "old", stubAuthority{"old"}, time.Minute })
	tags := []asgtypes.TagDescription{{Key: aws.String(KeyTag), Value: aws.String("old new")}}
	r.pass(time.Hour)
	changed := r.Now()
	for range 2 {
		r.applyEncryptionTags(tags)
		if !r.facts.WantedSince.Equal(changed) || r.facts.WantedWithin != time.Minute {
			t.Errorf("wanted since %s, all within %s; want %s and a minute", r.facts.WantedSince, r.facts.WantedWithin, changed)
		}
		r.pass(time.Second)
	}
}
