package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

func TestCheckEtcdutl(t *testing.T) {
	for what, c := range map[string]struct {
		script string // empty: there is none
		mode   os.FileMode
		want   string // part of the error
	}{
		"3.5.10":         {"echo '--bump-revision uint --mark-compacted'", 0o700, ""},
		"3.5.9":          {"echo '--skip-hash-check'", 0o700, "does not support the flag --bump-revision"},
		"missing":        {"", 0, "no such file"},
		"not executable": {"true", 0o600, "permission denied"},
		"broken":         {"exit 3", 0o700, "exit status 3"},
	} {
		dir := t.TempDir()
		if c.script != "" {
			if err := errors.Join(os.Mkdir(dir+"/bin", 0o700), os.WriteFile(filepath.Join(dir, "bin", "etcdutl"), []byte("#!/bin/sh\n"+c.script+"\n"), c.mode)); err != nil {
				t.Fatal(err)
			}
		}
		err := CheckEtcdutl(t.Context(), dir)
		if (err == nil) != (c.want == "") || err != nil && (!strings.Contains(err.Error(), c.want) || !strings.Contains(cli.HintOf(err), "3.5.10")) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
