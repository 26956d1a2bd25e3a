package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// startWithoutWriter starts a server whose archive has one key, and which nothing archives any more.
func startWithoutWriter(t *testing.T) archivedEtcd {
	t.Helper()
	e := archivedEtcd{plainEtcd: startPlain(t, "3.7", twoPorts(t), t.TempDir()+"/data"), desk: atDeskWithS3(t)}
	e.desk.set("ETCDCTL_ENDPOINTS", e.url)
	e.put("first", "x")
	e.desk.archive(e.plainEtcd, undoArchive)
	e.put("stable", "x")
	e.desk.archive(e.plainEtcd, undoArchive)
	return e
}

func TestArchive_GapFailsVerificationUntilItIsAccepted(t *testing.T) {
	t.Parallel()
	e := startWithoutWriter(t)
	e.wantRun(cli.ExitOK, "no gap", "archive", "accept")
	for i := range 6 { // revisions 4 to 9
		e.put("key", fmt.Sprint(i))
	}
	if _, err := e.Compact(t.Context(), 6); err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * time.Second) // the catch-up gets a later second than the writes
	e.desk.archive(e.plainEtcd, undoArchive)

	const gap = "lacks the changes of revisions 4 to 6, which were written between"
	e.wantRun(cli.ExitFailure, gap+".*etcd-appliance archive accept "+undoArchive, "archive", "verify")
	e.wantRun(cli.ExitFailure, gap, "archive", "verify", "--repair")
	e.wantRun(cli.ExitOK, `revisions 4 to 6 are not archived\n[\d :-]+ to [\d :-]+ UTC  revision 7  key = 3\n`, "history", "key")
	e.wantRun(cli.ExitOK, `"earliest":"[^"]+","revision":7`, "history", "key", "--json")
	e.wantRun(cli.ExitOK, `revision 7  key written\n`, "history", "key", "--keys-only")
	e.wantRun(cli.ExitOK, `did you mean key, or --prefix`, "history", "kye")
	e.wantRun(cli.ExitOK, `"kind": "key",\s+"name": "key".*"text": "~ key"`, "revert", "--prefix=key", "--revision=7", "--keep-after=9", "--keys-only", "--json")
	e.wantRun(cli.ExitOK, gap, "archive", "accept", "--dry-run")
	e.wantRun(cli.ExitFailure, gap, "archive", "verify")
	e.wantRun(cli.ExitOK, "Accepted the gaps up to revision 6", "archive", "accept", "--yes")
	e.wantRun(cli.ExitOK, "can be restored up to revision 9", "archive", "verify")
}

func TestSnapshot_FailsWhileArchiveIsBehind(t *testing.T) {
	t.Parallel()
	e := startWithoutWriter(t)
	e.desk.set("ETCD_APPLIANCE_ARCHIVE", undoArchive)
	e.put("key", "not archived")
	for _, step := range []struct {
		args, want string
		code       int
	}{
		{"snapshot save a.db", "lacks the cluster's last writes", cli.ExitFailure},
		{"snapshot save a.db --revision 3", "wrote revision 3", cli.ExitOK}, // the failure has left no file
	} {
		if code, out := e.desk.execute(strings.Fields(step.args)...); code != step.code || !strings.Contains(out, step.want) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s", step.args, code, step.code, step.want, out)
		}
	}
}

func TestArchive_NeedsDirectoryForTemporaryFiles(t *testing.T) {
	t.Parallel()
	e := startWithoutWriter(t)
	e.desk.set("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	e.wantRun(cli.ExitFailure, "missing.*--spool-dir or TMPDIR", "archive", "run")
	e.wantRun(cli.ExitUnavailable, "missing.*--spool-dir or TMPDIR", "archive", "verify")
	e.wantRun(cli.ExitOK, "can be restored", "archive", "verify", "--spool-dir", t.TempDir())
	e.desk.set("TMPDIR", t.TempDir())
	e.wantRun(cli.ExitOK, "can be restored", "archive", "verify")
}
