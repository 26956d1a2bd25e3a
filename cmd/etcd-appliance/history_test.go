package main

import (
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

func TestHistory_TakesStartOfBackupForNoGap(t *testing.T) {
	for name, c := range map[string]struct {
		first, last int64
		want        string
	}{
		"a new cluster":      {1, 1, ""},
		"a restored cluster": {1, 6_000_000_000_000, "the backup of this cluster starts at revision 6000000000000"},
		"lost revisions":     {5, 9, "revisions 5 to 9 are not archived"},
	} {
		if got := describeGap(&archive.EventsHeader{Gap: true, First: c.first, Last: c.last}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
