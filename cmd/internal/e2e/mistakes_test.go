package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

func TestRevert_UndoesSecondAccidentWithSameWords(t *testing.T) {
	t.Parallel()
	d := atDeskWithS3(t)
	e := startPlain(t, "3.7", twoPorts(t), t.TempDir()+"/data")
	const ago = 20 * time.Second // longer than it takes to archive the deletion
	for _, keys := range [][]string{{"k1"}, {"k1", "k2"}} {
		for _, key := range keys {
			e.put(key, strings.Join(keys, "+"))
		}
		want := e.values()
		d.archive(e, "s3://bucket/x")
		writer := d.command(t.Context(), "archive", "run", "--interval=200ms", "--endpoints", e.url, "--spool-dir", t.TempDir(), "s3://bucket/x")
		if err := writer.Start(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(ago + 5*time.Second)
		for _, key := range keys {
			if _, err := e.Delete(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}
		code, out := d.execute("revert", "--prefix=k", "--at="+ago.String(), "--yes",
			"--spool-dir", t.TempDir(), "--endpoints", e.url, "s3://bucket/x")
		_, _ = writer.Process.Kill(), writer.Wait()
		if got := e.values(); code != cli.ExitOK || got != want {
			t.Fatalf("got %s, want %s; code %d: %s", got, want, code, out)
		}
	}
}

func TestArchive_ReportsNoFalseSuccessOrDamage(t *testing.T) {
	t.Parallel()
	d, port := atDeskWithS3(t), twoPorts(t)
	expect := func(code int, want string, args ...string) string {
		t.Helper()
		got, out := d.execute(args...)
		if got != code || !strings.Contains(out, want) {
			t.Errorf("%s: got code %d, want %d and %q: %s", args, got, code, want, out)
		}
		return out
	}
	e := startPlain(t, "3.7", port, d.dir+"/first")
	for _, key := range []string{"/a/1", "/b/1", "/c/1"} {
		e.put(key, "v")
		d.archive(e, "s3://bucket/x")
	}
	d.archive(e, "s3://bucket/x/events")
	expect(cli.ExitOK, "up to revision 4", "archive", "verify", "--endpoints", e.url, "--spool-dir", d.dir, "s3://bucket/x")
	expect(cli.ExitUsage, `did you mean "verify"`, "archive", "verfy", "s3://bucket/x")
	if out := expect(cli.ExitOK, "/b/1", "history", "--prefix=/b/", "--prefix=/c/", "s3://bucket/x"); !strings.Contains(out, "/c/1") {
		t.Errorf("the second prefix is missing: %s", out)
	}

	e.stop()
	e = startPlain(t, "3.7", port, d.dir+"/empty")
	d.archive(e, "s3://bucket/x")
	out := expect(cli.ExitOK, "may have started empty", "restore", "s3://bucket/x", "--out", d.dir+"/newest.db")
	_, hint, _ := strings.Cut(out, "To restore that, add ")
	hint, _, _ = strings.Cut(hint, "\n")
	expect(cli.ExitOK, "wrote revision 4", append([]string{"restore", "s3://bucket/x", "--out", d.dir + "/earlier.db"}, strings.Fields(hint)...)...)

	ctx, must := t.Context(), func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(e.UserAdd(ctx, "root", "secret"))
	must(e.UserGrantRole(ctx, "root", "root"))
	must(e.UserAdd(ctx, "app", "secret"))
	must(e.RoleAdd(ctx, "all"))
	must(e.RoleGrantPermission(ctx, "all", "\x00", "\x00", 2))
	must(e.UserGrantRole(ctx, "app", "all"))
	must(e.AuthEnable(ctx))
	expect(cli.ExitFailure, "root", "archive", "run", "--endpoints", e.url, "--user=app:secret", "--spool-dir", d.dir, "s3://bucket/y")
}

// A frozen member blocks each change, until an operator takes it back.
func TestSecure_IsTakenBackBeforeItBegins(t *testing.T) {
	t.Parallel()
	ctx, r, _ := upgradeRigFrom(t, 3, rig.Options{
		EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Args: []string{"--tag-interval=1s"}, Without: rig.Without{TLS: "the command secure turns it on"},
	})
	if err := r.CreateAuthority(ctx); err != nil {
		t.Fatal(err)
	}
	takeBack(ctx, t, r, "secure")
	secure(ctx, t, r)
	if out, err := tryChange(ctx, t, r, "secure", "--cancel"); err == nil || !strings.Contains(out, "cannot be canceled") {
		t.Errorf("got %v, want a refusal after the change", err)
	}
	if out, err := tryChange(ctx, t, r, "rekey", newKeyFlag(ctx, t, r)); err == nil || !strings.Contains(out, "secure --close-http first") {
		t.Errorf("got %v, want a refusal while clients can use plain HTTP", err)
	}
}

func TestRekey_IsTakenBackBeforeItBegins(t *testing.T) {
	t.Parallel()
	ctx, r, _ := upgradeRigFrom(t, 3, rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Args: []string{"--tag-interval=1s"}})
	takeBack(ctx, t, r, "rekey", newKeyFlag(ctx, t, r))

	migrating := filepath.Join(t.TempDir(), "environment")
	if err := os.WriteFile(migrating, []byte("ETCD_APPLIANCE_JOIN=127.0.0.9\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := tryChange(ctx, t, r, "rekey", newKeyFlag(ctx, t, r), "--environment-file="+migrating); err == nil || !strings.Contains(out, "while Join is set") {
		t.Errorf("got %v, want a refusal during a migration", err)
	}
}

func newKeyFlag(ctx context.Context, t *testing.T, r *rig.Rig) string {
	t.Helper()
	key, err := rig.CreateKey(ctx, r.AWS("operator"))
	if err != nil {
		t.Fatal(err)
	}
	return "--new-key=" + *key.KeyId
}

// takeBack cancels a change that a frozen follower blocks.
func takeBack(ctx context.Context, t *testing.T, r *rig.Rig, command string, args ...string) {
	t.Helper()
	frozen, _ := r.Latest().Follower()
	if err := r.Freeze(frozen.ID); err != nil {
		t.Fatal(err)
	}
	cancelChanges := func(want string) {
		t.Helper()
		if out, err := tryChange(ctx, t, r, command, append(args, "--cancel", "--json")...); err != nil || !strings.Contains(out, `"changes": `+want) {
			t.Errorf("%s --cancel --json: got %v, want changes to be %s", command, err, want)
		}
	}
	cancelChanges("false")
	if out, err := tryChange(ctx, t, r, command, append(args, "--step-timeout=10s")...); err == nil || !strings.Contains(out, "cancel it with --cancel") {
		t.Fatalf("%s: got %v, want no progress", command, err)
	}
	cancelChanges("true")
	runChange(ctx, t, r, command, append(args, "--cancel")...)
	if err := r.Thaw(frozen.ID); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Wait(ctx, func(v *clusterview.View) error { return v.Settled(3) }); err != nil {
		t.Fatal(err)
	}
	cancelChanges("false")
	runChange(ctx, t, r, command, append(args, "--cancel")...) // it fails if a member changes meanwhile
}
