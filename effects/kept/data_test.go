package kept

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// A damaged database can crash the command. The daemon must get a result then, and never a proof.
func TestCompare_TakesCrashForUnknown(t *testing.T) {
	for script, crashes := range map[string]bool{"exit 2": true, "kill -SEGV $$": true, "exit 1": false, "echo {}": false} {
		program := filepath.Join(t.TempDir(), "program")
		if err := os.WriteFile(program, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
		data := Data{Dir: datadir.Peek(t.TempDir()), Program: program, Flags: func(string) []string { return nil }}
		finding, err := data.Compare(t.Context(), states.AsideData{Name: "data"}, "")
		if crashes != (err == nil) || crashes != strings.Contains(finding.Unknown, "crashed") {
			t.Errorf("%s: it %v, error %v", script, finding, err)
		}
	}
}
