package revert

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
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
	hidesValues bool
	changes     []plan.Change // the first ones

	hasKubernetes   bool // the plan brings back one of its objects
	hasOtherBackups bool // the archive has more than one cluster, as after a restore
}

// garbageCollectorWarning also applies to an atomic revert: the collector remembers the UIDs of
// deleted owners, and does not look them up again.
var garbageCollectorWarning = "unless kube-controller-manager is stopped during the revert, its garbage collector " +
	"deletes Kubernetes objects again: " + docs.Pages + "kubernetes.md#bring-back-a-kubernetes-namespace"

// previewAll is the last resort of a revert with an end.
const previewAll = "preview with --until now --again, and without --yes and --keep-after: that plan also undoes all later changes"

func (p *printer) Warn(text string) { fmt.Fprintln(p.errOut, "warning:", text) }

func (p *printer) Compare(source *archive.Plan, _ int64) {
	p.sourceTime = source.Time
	fmt.Fprintf(p.out, "compared with revision %d of %s UTC\n", source.Revision, ui.UTC(source.Time))
}

// note remembers what the end of the output must say about a change.
func (p *printer) note(d *archive.Difference) {
	p.hasKubernetes = p.hasKubernetes || (d.Now == nil && strings.HasPrefix(d.Key, "/registry/"))
}

// mostListed bounds the keys in the JSON of a plan, which an instance sends beside its text.
const mostListed = 1000

func (p *printer) Change(d archive.Difference) {
	p.note(&d)
	action, mark := plan.Modify, "~"
	if d.Now == nil {
		action, mark = plan.Add, "+"
	} else if d.Then == nil {
		action, mark = plan.Remove, "-"
	}
	if len(p.changes) < mostListed {
		p.changes = append(p.changes, plan.Change{Action: action, Kind: "key", Name: cli.Escaped(d.Key)})
	}
	switch key, then, now := cli.Readable([]byte(d.Key)), d.Then.GetValue(), d.Now.GetValue(); {
	case p.hidesValues && d.Now == nil && d.Leased():
		fmt.Fprintln(p.out, mark, key, "(with its lease)")
	case p.hidesValues:
		fmt.Fprintln(p.out, mark, key)
	case d.Now == nil && d.Leased():
		fmt.Fprintf(p.out, "+ %s = %s (with its lease)\n", key, cli.Readable(then))
	case d.Now == nil:
		fmt.Fprintf(p.out, "+ %s = %s\n", key, cli.Readable(then))
	case d.Then == nil:
		fmt.Fprintf(p.out, "- %s (now %s)\n", key, cli.Readable(now))
	case d.Now.GetLease() != 0:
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
	if at := ui.UTC(p.request.Target.Time); at != p.at && !p.request.Target.Time.IsZero() { // the archive has whole seconds
		flags += " --at '" + at + "'"
	}
	return flags
}

// applying returns the flags that turn a preview into exactly that revert.
func (p *printer) applying(revision int64) string {
	if p.request.Target.Time.IsZero() && p.request.KeepAfter == revision {
		return "--yes"
	}
	return "--yes " + p.samePlan(revision)
}

// laterValues describes the values that a revert without an end must not overwrite.
func (p *printer) laterValues(r operation.RevertResult) string {
	after := ui.UTC(p.request.Target.Time) + " UTC"
	if p.request.Target.Time.IsZero() {
		after = fmt.Sprintf("revision %d", r.Source+1)
	}
	keys := cli.Readable([]byte(r.FirstLater))
	if r.Later > 1 {
		keys += fmt.Sprintf(" and %d more", r.Later-1)
	}
	return fmt.Sprintf("this would overwrite or delete %s written after %s (%s)", cli.Plural(r.Later, "value", "values"), after, keys)
}

// bothEnds names the two ways to continue after [printer.laterValues].
func (p *printer) bothEnds(r operation.RevertResult) string {
	at := ui.UTC(p.request.Target.Time)
	only := "the changes of that second, add --until '" + at + "'"
	if p.request.Target.Time.IsZero() {
		only = fmt.Sprintf("that revision, add --keep-after %d", r.Source+1)
	} else if at != p.at { // a time such as 90m moves on
		only += " --at '" + at + "'"
	}
	return "to undo only " + only + "; to undo all changes since then, add --until now"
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
	skipped := fmt.Sprintf("%d skipped", r.Skipped)
	if r.Failed > 0 {
		skipped += fmt.Sprintf(", %d changed again later", r.Failed)
	}
	summary := fmt.Sprintf("%s to revert to revision %d (%d to restore, %d to delete, %s)", keys, r.Source, r.Restored, r.Deleted, skipped)
	switch {
	case errors.Is(err, operation.ErrRevertIncomplete):
		return cli.WithHint(fmt.Errorf("reverted %d of %d keys (%s)", all, all+r.Failed, counts),
			"the others keep their values; to overwrite one anyway, select only that key, and "+previewAll)
	case errors.Is(err, operation.ErrRevertNeedsEnd):
		return cli.WithHint(errors.New("nothing was changed: "+p.laterValues(r)), p.bothEnds(r))
	case err != nil && r.Applied:
		return cli.WithHint(fmt.Errorf("stopped after %s (%s): %w", keys, counts, err),
			"run the command again to resume; if it has warned that its plan cannot be saved, add "+p.samePlan(r.Revision))
	case err != nil:
		return p.explainUnchanged(err)
	case r.Applied:
		fmt.Fprintf(p.out, "reverted %s (%s)\n", keys, counts)
	case r.Later > 0:
		fmt.Fprintf(p.out, "%s\nnothing was changed, and --yes alone is refused: %s\n%s\n", summary, p.laterValues(r), p.bothEnds(r))
	case all > 0:
		fmt.Fprintf(p.out, "%s\nnothing was changed: to apply this plan, run the command again with %s\n", summary, p.applying(r.Revision))
		if r.Deleted > 0 {
			fmt.Fprintln(p.out, "that deletes the newer keys, which are marked with -; to keep them, also add --no-delete")
		}
	case r.Skipped+r.Failed > 0:
		fmt.Fprintf(p.out, "nothing to revert: %s\n", skipped)
	case p.request.KeepAfter > 0 || !p.request.Until.IsZero() || r.Resumed:
		fmt.Fprintf(p.out, "nothing to revert: the keys are as they were at revision %d, except for changes after revision %d\n", r.Source, r.Revision)
	default:
		fmt.Fprintf(p.out, "nothing to revert: the keys are as they were at revision %d\n", r.Source)
	}
	return nil
}

// explainUnchanged explains an error from before the first write.
func (p *printer) explainUnchanged(err error) error {
	if p.request.Apply {
		err = fmt.Errorf("nothing was changed: %w", err)
	}
	inexact, isInexact := errors.AsType[*archive.InexactError](err)
	switch {
	case isInexact && errors.Is(err, operation.ErrRevertEndUnknown):
		return cli.WithHint(err, exactEnds(inexact))
	case errors.Is(err, operation.ErrRevertBackwards):
		return cli.WithHint(err, "--at or --revision is the start, and --until or --keep-after the end; history shows times and revisions")
	case errors.Is(err, operation.ErrRevertWindowLost):
		return cli.WithHint(err, "choose an earlier end, or "+previewAll)
	case errors.Is(err, operation.ErrRevertForeign):
		return cli.WithHint(err, "check --cluster-id, --endpoints and the URL; etcd-appliance snapshot save --at writes all old values to a file")
	case errors.Is(err, archive.ErrEarlier) && p.hasOtherBackups:
		return cli.WithHint(err, archive.Remedy(err)+"; for a revision before a restore, select the earlier cluster with --cluster-id, which etcd-appliance archive list shows")
	case errors.Is(err, archive.ErrCompacted):
		return cli.WithHint(err, "run the command again")
	}
	return cluster.ExplainArchive(err)
}

// exactEnds names the nearest ends that the archive knows. --until includes its second.
func exactEnds(e *archive.InexactError) string {
	text := "use --until '" + ui.UTC(e.Before.Add(-time.Second)) + "'"
	if !e.After.IsZero() {
		text += " or --until '" + ui.UTC(e.After.Add(-time.Second)) + "'"
	}
	return text + ", or --keep-after with a revision that history shows"
}
