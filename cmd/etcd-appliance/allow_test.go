package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// allowed is a fake etcd with allowed roles.
type allowed struct {
	issuer.Etcd
	*records
}

func (a allowed) Keys(ctx context.Context, endpoints []string, prefix string) ([]effects.EtcdKey, error) {
	return a.records.Keys(ctx, endpoints, prefix)
}

// Whoever can write a key could otherwise hide the other roles from the operator.
func TestAllow_EscapesWhatEtcdContains(t *testing.T) {
	long := "arn:aws:iam::123456789012:role/" + strings.Repeat("path/", 20) + "app"
	var out bytes.Buffer
	a := &access.Roles{Etcd: allowed{records: &records{keys: []effects.EtcdKey{
		{Key: issuer.AllowedKeys + long, Value: "app"},
		{Key: issuer.AllowedKeys + "evil\x1b[1A\x1b[2K", Value: "root\r\n"},
	}}}, Out: &out}
	if err := listRoles(t.Context(), a, false); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); strings.ContainsAny(text, "\x1b\r") || !strings.Contains(text, `"evil\x1b[1A\x1b[2K"`) || !strings.Contains(text, long+"\n") || strings.Count(text, "\n") != 3 {
		t.Errorf("%q", text)
	}
}
