package issued

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

const day = 24 * time.Hour

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// store is the keys of an etcd.
type store struct {
	keys     map[string]Stored
	revision int64
}

func newStore() *store { return &store{keys: map[string]Stored{}} }

func (s *store) all() []Stored { return slices.Collect(maps.Values(s.keys)) }

func (s *store) write(keys ...Stored) {
	for _, key := range keys {
		s.revision++
		key.Revision = s.revision
		s.keys[key.Key] = key
		if key.Value == "" {
			delete(s.keys, key.Key)
		}
	}
}

func (s *store) add(c Certificate) { s.write(c.Replacing(s.keys[c.RecordKey()])) }

func holders(list []Certificate) (names []string) {
	for _, c := range list {
		names = append(names, c.Holder())
	}
	return names
}

func TestCertificate_IsDueWeeksBeforeItExpiresUnlessItIsRenewedMoreOften(t *testing.T) {
	for name, c := range map[string]struct {
		client     string
		life, left time.Duration
		before     []time.Duration // when earlier ones were issued
	}{
		"copied by hand":            {life: 90 * day, left: 30 * day},
		"short, and never renewed":  {life: day, left: 30 * day},
		"renewed by a weekly job":   {life: 20 * day, left: 10 * day, before: []time.Duration{7 * day}},
		"the one before had ended":  {life: 20 * day, left: 30 * day, before: []time.Duration{21 * day}},
		"the request was repeated":  {life: 20 * day, left: 30 * day, before: []time.Duration{0}},
		"of a role":                 {client: "10.0.1.5", life: 30 * day, left: 15 * day},
		"of a role that allow maps": {client: "10.0.1.5", life: day, left: day / 2},
	} {
		etcd := newStore()
		for _, ago := range append(c.before, 0) {
			etcd.add(Certificate{User: "app", Client: c.client, Issued: noon.Add(-ago), NotAfter: noon.Add(c.life - ago)})
		}
		list := In(etcd.all(), noon)
		if due := noon.Add(c.life - c.left); len(list) != 1 || !list[0].IsDue(due) || list[0].IsDue(due.Add(-time.Second)) {
			t.Errorf("%s: got %+v, want one that is due at %v", name, list, due)
		}
	}
}

// The values are as the first release that has them writes them.
func TestIn_ReadsStoredKeysAndSkipsForgedOnes(t *testing.T) {
	const times = `"issued":"2026-01-01T12:00:00Z","notAfter":"2026-01-31T12:00:00Z"`
	list := In([]Stored{
		{Key: "_etcd-appliance/issued/app", Value: `{"user":"app","noUser":true,` + times + `,"client":"10.0.1.5","renewal":true}`},
		{Key: "_etcd-appliance/issued/text", Value: "hello"},
		{Key: "_etcd-appliance/issued/other", Value: `{"user":"app",` + times + `}`},
		{Key: "_etcd-appliance/issued/a;b", Value: `{"user":"a;b",` + times + `}`},
		{Key: "_etcd-appliance/issued/advice", Value: `{"user":"advice",` + times + `,"client":"it, run rm"}`},
		{Key: "_etcd-appliance/issued/key", Value: `{"user":"key",` + times + `,"key":"run rm"}`},
		{Key: "_etcd-appliance/issued/host/rm", Value: `{"user":"host",` + times + `,"host":"rm"}`},
	}, noon)
	want := Certificate{User: "app", NoUser: true, Issued: noon, NotAfter: noon.Add(30 * day), Client: "10.0.1.5", IsRenewal: true}
	if len(list) != 1 || list[0] != want {
		t.Errorf("got %+v, want %+v", list, want)
	}
}

func TestKeeper_WritesAgainWhatARestoreHasLost(t *testing.T) {
	etcd, keeper := newStore(), Keeper{}
	etcd.add(Certificate{User: "silenced", Issued: noon, NotAfter: noon.Add(day)})
	etcd.add(Certificate{User: "renewed", Issued: noon, NotAfter: noon.Add(2 * day)})
	etcd.add(Certificate{User: "dismissed", EtcdUser: "dismissed", Issued: noon, NotAfter: noon.Add(day)})
	backup := maps.Clone(etcd.keys)
	etcd.write(Stored{Key: Prefix + "silenced", Value: Forgotten})
	etcd.add(Certificate{User: "renewed", Issued: noon, NotAfter: noon.Add(40 * day)})
	etcd.add(Certificate{User: "later", Issued: noon, NotAfter: noon.Add(50 * day)})
	state := &grants.State{Roles: map[string][]grants.Permission{"_etcd-appliance/dismissed/dismissed": nil}}
	keeper.Read(etcd.all(), state, noon)

	etcd.keys = backup
	keeper.Read(etcd.all(), state, noon)
	etcd.write(keeper.Repairs()...)
	keeper.Read(etcd.all(), state, noon)
	got := In(etcd.all(), noon)
	if len(got) != 2 || got[0].User != "later" || got[1].NotAfter != noon.Add(40*day) || len(keeper.Repairs()) > 0 {
		t.Errorf("records = %+v and repairs = %v, want the renewed and the later certificate", got, keeper.Repairs())
	}
}

// Of three hosts, one renews, one only stays connected, and one is gone.
func TestKeeper_ForgetsOnlyHostsThatAreGone(t *testing.T) {
	etcd, keeper := newStore(), Keeper{}
	issue := func(host, address string, at time.Time) {
		keeper.Add(Certificate{User: "app", EtcdUser: "app", Host: host, Client: address, Issued: at, NotAfter: at.Add(30 * day)})
	}
	issue("b", "10.0.0.2", noon)
	issue("c", "10.0.0.3", noon)
	now := noon
	for ; now.Before(noon.Add(16 * day)); now = now.Add(time.Hour) {
		if now.Hour()%8 == 4 {
			issue("a", "10.0.0.1", now)
		}
		keeper.Read(etcd.all(), &grants.State{}, now)
		keeper.See([]string{"10.0.0.2"}, now)
		etcd.write(append(keeper.Unsaved(), keeper.Repairs()...)...)
	}
	list := In(etcd.all(), now)
	if got := holders(list); !slices.Equal(got, []string{"app at 10.0.0.2", "app at 10.0.0.1"}) || !list[0].IsDue(now) || len(etcd.keys) != 2 {
		t.Errorf("%d records of %q, want the connected host, which is due, and the one that renews", len(etcd.keys), got)
	}
	if etcd.revision > 100 {
		t.Errorf("%d writes in 16 days, want three renewals and two sightings a day", etcd.revision)
	}
	if got := holders(In(etcd.all(), now.Add(20*day))); !slices.Equal(got, []string{"app at 10.0.0.1"}) {
		t.Errorf("after all hosts have fallen silent, the records are of %q, want the last that has renewed", got)
	}
}
