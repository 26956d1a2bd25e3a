package config

import (
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config/configtest"
)

func TestHTTPPort_YieldsToAnotherSetting(t *testing.T) {
	for flags, want := range map[string]int{
		"--authority-key=alias/etcd":                                                           2383,
		"--authority-key=alias/etcd --client-port=12379":                                       12383,
		"--authority-key=alias/etcd --health-address=0.0.0.0:2383":                             0,
		"--authority-key=alias/etcd --client-port=65533":                                       0,
		"--authority-key=alias/etcd --etcd-arg=--listen-metrics-urls=http://0.0.0.0:2383":      0,
		"--authority-key=alias/etcd --etcd-arg=--listen-client-http-urls=https://0.0.0.0:9999": 0,
		"": 0,
	} {
		args := append(strings.Fields(flags), "--etcd-dir", configtest.Servers(t, "3.7"))
		c, err := loadConfig(t, args, nil, "")
		if err != nil || c.HTTPPort() != want {
			t.Errorf("%q: port %d, want %d: %v", flags, c.HTTPPort(), want, err)
		}
		if _, err := loadConfig(t, append(args, "--separate-ports=on"), nil, ""); flags != "" && (err == nil) != (want != 0) {
			t.Errorf("%q with separate ports: %v", flags, err)
		}
	}
}
