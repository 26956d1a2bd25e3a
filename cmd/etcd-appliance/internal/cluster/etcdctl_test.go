package cluster

import "testing"

func TestEtcdctlUser(t *testing.T) {
	for _, tt := range []struct{ user, password, wantUser, wantPassword string }{
		{"root:a:b", "", "root", "a:b"},
		{"root", "a", "root", "a"},
		{"a:b", "c", "a:b", "c"}, // as etcdctl 3.5 reads it
		{"", "", "", ""},
	} {
		t.Setenv("ETCDCTL_USER", tt.user)
		t.Setenv("ETCDCTL_PASSWORD", tt.password)
		if user, password := etcdctlUser(); user != tt.wantUser || password != tt.wantPassword {
			t.Errorf("%+v: %q, %q", tt, user, password)
		}
	}
}
