package cluster

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// Outside of the cluster it signs one that only exists in memory.
func TestClientTLS_IsUserRootOnAndOffInstance(t *testing.T) {
	instancetest.OnInstance(t)
	instancetest.CreateKey(t, "alias/etcd")
	c := instancetest.WithAuthority(t)
	url, users := instancetest.Member(t, &c)
	away := instancetest.WithAuthority(t)
	if _, err := ClientTLS(t.Context(), &away); err == nil || !strings.Contains(cli.HintOf(err), "--cluster-name") {
		t.Errorf("without a cluster: %v", err)
	}
	away.ClusterName = "releaseetcd"
	var seen []string
	for _, from := range []*config.Config{&c, &away} {
		settings, err := ClientTLS(t.Context(), from)
		if err != nil {
			t.Fatal(err)
		}
		connection, err := (&tls.Dialer{Config: settings}).DialContext(t.Context(), "tcp", strings.TrimPrefix(url, "https://"))
		if err != nil {
			t.Fatal(err)
		}
		_ = connection.Close()
		seen = append(seen, <-users)
	}
	if !slices.Equal(seen, []string{"root", "root"}) {
		t.Errorf("the member sees %q", seen)
	}
	if _, err := os.Stat(filepath.Join(away.DataDir, "tls")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("wrote files: %v", err)
	}
}
