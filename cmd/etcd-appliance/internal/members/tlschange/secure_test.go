package tlschange

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// oldCluster is the client of a cluster without TLS.
type oldCluster struct {
	effects.Etcd
	version states.Version
}

func (c oldCluster) Members(context.Context, []string) (effects.EtcdMembers, error) {
	return effects.EtcdMembers{Members: []states.Member{{ID: 1, Name: "i-a", Encryption: states.Unencrypted}}}, nil
}

func (c oldCluster) Status(context.Context, string) (effects.EtcdStatus, error) {
	return effects.EtcdStatus{MemberID: 1, Version: c.version}, nil
}

// The daemons would wait for an upgrade, and the command with them.
func TestSecure_RefusesOldVersions(t *testing.T) {
	for version, want := range map[states.Version]string{
		{Major: 3, Minor: 4, Patch: 16}: "roll --to 3.5",
		{Major: 3, Minor: 5, Patch: 3}:  ui.ErrCanceled.Error(), // it asks, and there is no answer
	} {
		s := securer{target: states.PeersEncrypted}
		s.use(oldCluster{version: version})
		s.Terminal, s.shown = &ui.Terminal{In: strings.NewReader(""), Out: io.Discard}, map[string]string{}
		s.groups, s.inspect = make(cluster.Groups, 1), encryptionOf
		err := s.run(t.Context())
		if err == nil || !strings.Contains(err.Error()+cli.HintOf(err), want) {
			t.Errorf("%s: %v, want %q", version, err, want)
		}
	}
}

// closedCluster is what a client without TLS sees of a cluster that accepts only TLS.
type closedCluster struct{ effects.Etcd }

func (closedCluster) Members(context.Context, []string) (effects.EtcdMembers, error) {
	return effects.EtcdMembers{}, io.EOF
}

func TestSecure_CancelExplainsAClusterWithoutPlainHTTP(t *testing.T) {
	s := securer{target: states.PeersEncrypted}
	s.use(closedCluster{})
	s.Terminal = &ui.Terminal{Out: io.Discard}
	if hint := cli.HintOf(s.cancel(t.Context())); !strings.Contains(hint, "only TLS is already secured, which cannot be undone") {
		t.Errorf("the hint is %q", hint)
	}
}
