package grants

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestPrefixEnd_MatchesEtcd(t *testing.T) {
	for _, prefix := range []string{"", "/app/", "a\xff", "\xff\xff", "\x00", "a\xffb", "é"} {
		if got, want := prefixEnd(prefix), clientv3.GetPrefixRangeEnd(prefix); got != want {
			t.Errorf("prefixEnd(%q) = %q, want %q", prefix, got, want)
		}
	}
}
