package e2e

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// revertsBesideClients reverts 3000 keys below two prefixes, while a client writes some of them.
func revertsBesideClients(d *desk, e *plainEtcd, location string) {
	t := d.t
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fill := func(value string) {
		for first := 0; first < 3000; first += 100 {
			var puts []clientv3.Op
			for n := first; n < first+100; n++ {
				puts = append(puts, clientv3.OpPut(fmt.Sprintf("many/%04d", n), strings.Repeat(value, 100)))
			}
			must(e.Txn(t.Context()).Then(puts...).Commit())
		}
	}
	fill("o")
	e.put("permanent", "same")
	d.archive(e, location)
	time.Sleep(time.Second) // the archive has full seconds
	where := []string{"--endpoints", e.url, "--spool-dir", t.TempDir(), location}
	_, out := d.execute(append([]string{"archive", "verify"}, where...)...)
	at := regexp.MustCompile(` up to revision \d+ of (.*?) UTC`).FindStringSubmatch(out)
	if at == nil {
		t.Fatal(out)
	}
	// The old keys must come from the archive.
	time.Sleep(time.Second)
	later, err := e.Put(t.Context(), "later", "x")
	must(nil, err)
	d.archive(e, location)
	must(e.Compact(t.Context(), later.Header.Revision))
	fill("x")
	lease, err := e.Grant(t.Context(), 3600)
	must(nil, err)
	must(e.Put(t.Context(), "permanent", "same", clientv3.WithLease(lease.ID)))

	revert := append([]string{
		"revert", "--prefix=many/", "--prefix=permanent", "--yes", "--until=now", "--at=" + at[1],
	}, where...)
	cmd := d.command(t.Context(), revert...)
	pipe, err := cmd.StdoutPipe()
	must(nil, err)
	cmd.Stderr = cmd.Stdout
	must(nil, cmd.Start())
	// The plan is ten times the size of a pipe, so the command waits early in the range until the test reads on.
	lines, head := bufio.NewReader(pipe), ""
	for !strings.Contains(head, "~ many/0000") {
		line, err := lines.ReadString('\n')
		if head += line; err != nil {
			t.Fatalf("%v\n%s", err, head)
		}
	}
	e.put("many/2990", "client")
	e.put("many/2990-new", "client")
	must(e.Delete(t.Context(), "many/2991"))
	rest, err := io.ReadAll(lines)
	must(nil, err)
	_ = cmd.Wait()

	check := func(code int, out, summary string) {
		t.Helper()
		for _, want := range []string{"many/2990: not reverted", "many/2991: not reverted", summary} {
			if code != cli.ExitFailure || !strings.Contains(out, want) {
				t.Errorf("code %d, want 1 and %q in\n%s", code, want, out[max(0, len(out)-1000):])
			}
		}
		values := e.values()
		if !strings.Contains(values, "many/2990=client many/2990-new=client many/2992=o") || strings.Count(values, "=ooo") != 2998 {
			t.Errorf("%d keys are reverted, and the last are %s", strings.Count(values, "=ooo"), values[max(0, len(values)-1200):])
		}
	}
	check(cmd.ProcessState.ExitCode(), string(rest), "reverted 2999 of 3001 keys")
	must(e.Revoke(t.Context(), lease.ID))
	if !strings.HasSuffix(e.values(), "permanent=same") {
		t.Error("the key that had gained a lease has ended with it")
	}

	code, out := d.execute(revert...)
	check(code, out, "reverted 0 of 2 keys")
}

func TestRevert_PutsKeysBackOnTheirLeasesUnderLowLimits(t *testing.T) {
	t.Parallel()
	const location = "s3://bucket/prod"
	o := newPowerCut(t, "3.7", atDeskWithS3(t), "--max-txn-ops=2", "--max-request-bytes=30000")
	e := o.old
	lives, err := e.Grant(t.Context(), 3600)
	o.check(err)
	ends, err := e.Grant(t.Context(), 3600)
	o.check(err)
	for n := range 40 {
		e.do(clientv3.OpPut(fmt.Sprint("k", n), strings.Repeat("v", 25_000), clientv3.WithLease(lives.ID)))
	}
	want := e.records()
	before := e.do(clientv3.OpPut("k/expired", "1", clientv3.WithLease(ends.ID)))
	o.archive(e, location)
	e.do(clientv3.OpDelete("k", clientv3.WithPrefix()))
	_, err = e.Revoke(t.Context(), ends.ID)
	o.check(err)

	code, out := o.execute("revert", "--yes", "--prefix=k", "--until=now", fmt.Sprint("--revision=", before), "--endpoints", e.url, "--spool-dir", t.TempDir(), location)
	if code != cli.ExitOK || !maps.Equal(e.records(), want) || !strings.Contains(out, "k/expired: ignored, because it had a lease that has ended") {
		t.Errorf("exit code %d, %d of %d keys:\n%s", code, len(e.records()), len(want), out)
	}
}
