package revert

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// printer implements [operation.RevertOutput].
type printer struct {
	out, errOut io.Writer
	request     operation.RevertRequest
	at          string // as it was typed
	sourceTime  time.Time

	hasKubernetes   bool // the plan brings back one of its objects
	hasOtherBackups bool // the archive has more than one cluster, as after a restore
}

// garbageCollectorWarning also applies to an atomic revert: the collector remembers the UIDs of
// deleted owners, and does not look them up again.
const garbageCollectorWarning = "unless kube-controller-manager is stopped during the revert, its garbage collector " +
	"deletes Kubernetes objects again: " + docs.Pages + "integrations/kubernetes.md#bring-back-a-kubernetes-namespace"

func (p *printer) Warn(text string) { fmt.Fprintln(p.errOut, "warning:", text) }

func (p *printer) Compare(source *archive.Plan, revision int64) {
	p.sourceTime = source.Time
	fmt.Fprintf(p.out, "compared with revision %d of %s UTC\n", source.Revision, ui.UTC(source.Time))
	if p.request.Apply { // a process that is killed prints no hint
		fmt.Fprintf(p.errOut, "later writes are kept; to repeat exactly this plan, use %s\n", p.samePlan(revision))
	}
}

func (p *printer) Change(d archive.Difference) {
	switch key, then, now := cli.Readable([]byte(d.Key)), d.Then.GetValue(), d.Now.GetValue(); {
	case d.Now == nil:
		p.hasKubernetes = p.hasKubernetes || strings.HasPrefix(d.Key, "/registry/")
		fmt.Fprintf(p.out, "+ %s = %s\n", key, cli.Readable(then))
	case d.Then == nil:
		fmt.Fprintf(p.out, "- %s (now %s)\n", key, cli.Readable(now))
	case d.Leased():
		fmt.Fprintf(p.out, "~ %s = %s (now %s, with a lease)\n", key, cli.Readable(then), cli.Readable(now))
	default:
		fmt.Fprintf(p.out, "~ %s = %s (now %s)\n", key, cli.Readable(then), cli.Readable(now))
	}
}

func (p *printer) Skip(key, why string) {
	fmt.Fprintf(p.out, "  %s: ignored, because %s\n", cli.Readable([]byte(key)), why)
}

func (p *printer) Fail(key string, why error) {
	fmt.Fprintf(p.out, "  %s: not reverted: %v\n", cli.Readable([]byte(key)), why)
}

// samePlan returns the flags with which another run makes the same plan. A time such as 90m would
// be a later one then.
func (p *printer) samePlan(revision int64) string {
	flags := fmt.Sprintf("--keep-after %d", revision)
	if at := ui.UTC(p.request.Target.Time); at != p.at { // the archive has whole seconds
		flags += " --at '" + at + "'"
	}
	return flags
}

// finish prints the result, or returns it as an error.
func (p *printer) finish(r operation.RevertResult, err error) error {
	if p.hasKubernetes { // here, so that a long plan does not hide it
		p.Warn(garbageCollectorWarning)
	}
	all := r.Restored + r.Deleted
	keys := cli.Plural(all, "key", "keys")
	counts := fmt.Sprintf("%d restored, %d deleted, %d skipped", r.Restored, r.Deleted, r.Skipped)
	if r.Already > 0 {
		counts += fmt.Sprintf(", %d already reverted", r.Already)
	}
	switch {
	case errors.Is(err, operation.ErrRevertIncomplete):
		return cli.WithHint(fmt.Errorf("reverted %d of %d keys (%s)", all, all+r.Failed, counts),
			"run the command with --again --at '"+ui.UTC(p.request.Target.Time)+"', and without --yes, to see what is left; applying that also reverts what clients wrote meanwhile")
	case err != nil && r.Applied:
		return cli.WithHint(fmt.Errorf("stopped after %s (%s): %w", keys, counts, err),
			"run the command again to resume; if it has warned that its plan cannot be saved, add "+p.samePlan(r.Revision))
	case err != nil:
		return p.explainUnchanged(err, r.Resumed)
	case r.Applied:
		fmt.Fprintf(p.out, "reverted %s (%s)\n", keys, counts)
	case all > 0:
		fmt.Fprintf(p.out, "%s to revert to revision %d (%d to restore, %d to delete, %d skipped)\nnothing was changed: to apply this plan, run the command again with --yes %s\n",
			keys, r.Source, r.Restored, r.Deleted, r.Skipped, p.samePlan(r.Revision))
		if r.Deleted > 0 {
			fmt.Fprintln(p.out, "that deletes the newer keys, which are marked with -; to keep them, also add --no-delete")
		}
	case r.Skipped > 0:
		fmt.Fprintf(p.out, "nothing to revert: %d skipped\n", r.Skipped)
	case p.request.KeepAfter > 0:
		fmt.Fprintf(p.out, "nothing to revert: at revision %d, the keys were as at revision %d\n", r.Revision, r.Source)
	default:
		fmt.Fprintf(p.out, "nothing to revert: the keys are as they were at revision %d\n", r.Source)
	}
	return nil
}

// explainUnchanged explains an error from before the first write.
func (p *printer) explainUnchanged(err error, resumed bool) error {
	if p.request.Apply {
		err = fmt.Errorf("nothing was changed: %w", err)
	}
	switch {
	case errors.Is(err, operation.ErrRevertForeign):
		return cli.WithHint(err, "check --cluster-id, --endpoints and the URL; etcd-appliance snapshot save --at writes all old values to a file")
	case errors.Is(err, archive.ErrEarlier) && p.hasOtherBackups:
		return cli.WithHint(err, archive.Remedy(err)+"; for a time before a restore, select the earlier cluster with --cluster-id, which etcd-appliance archive list shows")
	case errors.Is(err, archive.ErrCompacted) && resumed:
		return cli.WithHint(err, "run the command with --again and without --yes, and check the new plan: it also reverts what clients wrote meanwhile")
	case errors.Is(err, archive.ErrCompacted) && p.request.KeepAfter > 0:
		return cli.WithHint(err, "run the command without --yes and --keep-after, and check the new plan: it also reverts what clients wrote meanwhile")
	case errors.Is(err, archive.ErrCompacted):
		return cli.WithHint(err, "run the command again")
	}
	return cluster.ExplainArchive(err)
}
