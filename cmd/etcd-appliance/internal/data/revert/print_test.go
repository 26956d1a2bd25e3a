package revert

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

func TestRevert_SaysWhatHappenedAndHowToContinue(t *testing.T) {
	type result = operation.RevertResult
	const samePlan = "--keep-after 9 --at '2026-12-17 10:32:00'"
	for _, c := range []struct {
		result result
		err    error
		says   string
	}{
		{result{Source: 5}, nil, "nothing to revert: the keys are as they were at revision 5"},
		{result{Skipped: 2}, nil, "nothing to revert: 2 skipped"},
		{result{Revision: 9, Restored: 2, Deleted: 1}, nil, "(2 to restore, 1 to delete, 0 skipped)\nnothing was changed: to apply this plan, run the command again with --yes " + samePlan},
		{result{Deleted: 1}, nil, "to keep them, also add --no-delete"},
		{result{Applied: true, Restored: 2, Deleted: 1}, nil, "reverted 3 keys (2 restored, 1 deleted, 0 skipped)"},
		{result{Applied: true, Already: 3}, nil, "reverted 0 keys (0 restored, 0 deleted, 0 skipped, 3 already reverted)"},
		{result{Applied: true, Restored: 2, Failed: 1}, operation.ErrRevertIncomplete, "reverted 2 of 3 keys"},
		{result{Applied: true, Revision: 9}, errors.New("timeout"), "timeout; run the command again to resume; if it has warned that its plan cannot be saved, add " + samePlan},
		{result{Restored: 1, Failed: 2}, nil, "(1 to restore, 0 to delete, 0 skipped, 2 changed again later)"},
		{result{Restored: 2, Later: 2, FirstLater: "/a"}, nil, "--yes alone is refused: this would overwrite or delete 2 values written after 2026-12-17 10:32:00 UTC (/a and 1 more)"},
		{result{Later: 1}, operation.ErrRevertNeedsEnd, "add --until '2026-12-17 10:32:00' --at '2026-12-17 10:32:00'; to undo all changes since then, add --until now"},
		{result{}, errors.Join(operation.ErrRevertEndUnknown, &archive.InexactError{Before: time.Unix(60, 0)}), "use --until '1970-01-01 00:00:59', or --keep-after"},
		{result{}, archive.ErrCompacted, "nothing was changed: the revisions are compacted; run the command again"},
		{result{}, operation.ErrRevertForeign, "check --cluster-id"},
	} {
		var out strings.Builder
		at := archive.Target{Time: time.Date(2026, 12, 17, 10, 32, 0, 5, time.UTC)}
		p := printer{out: &out, at: "90m", request: operation.RevertRequest{Target: at, Apply: c.result.Applied || c.err != nil}}
		err := p.finish(c.result, c.err)
		if err != nil {
			fmt.Fprintf(&out, "%v; %s", err, cli.HintOf(err))
		}
		if (err != nil) != (c.err != nil) || !strings.Contains(out.String(), c.says) {
			t.Errorf("want %q and the error %v, got %q", c.says, c.err, &out)
		}
	}
}

func TestRevert_WarnsOnceIfKubernetesObjectsComeBack(t *testing.T) {
	value := &mvccpb.KeyValue{}
	for _, c := range []struct {
		change   archive.Difference
		warnings int
	}{
		{archive.Difference{Key: "/registry/pods/shop/web", Then: value}, 1},
		{archive.Difference{Key: "/registry/pods/shop/web", Now: value}, 0},
		{archive.Difference{Key: "/app/registry/a", Then: value}, 0},
	} {
		var errOut strings.Builder
		p := printer{out: io.Discard, errOut: &errOut}
		p.Change(c.change)
		p.Change(c.change)
		if err := p.finish(operation.RevertResult{Restored: 2}, nil); err != nil || strings.Count(errOut.String(), "kube-controller-manager") != c.warnings {
			t.Errorf("%+v: want %d warnings, got %q, %v", c.change, c.warnings, &errOut, err)
		}
	}
}

// The manual tells operators to look for these words, because the key may be a released lock.
func TestChange_NamesALeaseAlsoWithoutValues(t *testing.T) {
	var out strings.Builder
	p := printer{out: &out, hidesValues: true}
	p.Change(archive.Difference{Key: "/lock", Then: &mvccpb.KeyValue{Value: []byte("secret"), Lease: 7}})
	if got := out.String(); got != "+ /lock (with its lease)\n" {
		t.Errorf("got %q", got)
	}
}
