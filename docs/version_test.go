package docs

import (
	"runtime/debug"
	"testing"
)

func TestVersion_IsThatOfGoInstall(t *testing.T) {
	for _, tt := range []struct{ stamped, stored, want string }{
		{"dev", "v0.1.0", "v0.1.0"}, {"dev", "(devel)", "dev"}, {"dev", "", "dev"}, {"v0.2.0", "v0.1.0", "v0.2.0"},
	} {
		if got := versionOf(tt.stamped, &debug.BuildInfo{Main: debug.Module{Version: tt.stored}}); got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

func TestRefOf_NamesTheManualOfAVersion(t *testing.T) {
	for version, want := range map[string]string{
		"v0.1.0": "v0.1.0", "0.1": "v0.1.0", "v0.2.0-rc.1": "v0.2.0-rc.1", "dev": "main", "unknown": "main",
		"0974acec": "0974acec", "0974acec-dirty": "0974acec", "v0.1.0-3-g0974acec": "0974acec",
		"v0.0.0-20270105200000-0974acec1234": "0974acec1234", "v0.1.1-0.20270105200000-0974acec1234+dirty": "0974acec1234",
	} {
		if got := refOf(version); got != want {
			t.Errorf("refOf(%q) = %q, want %q", version, got, want)
		}
	}
}
