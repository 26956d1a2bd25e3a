package tlschange

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// dropsKey reports whether a member trusts a key that it will not trust afterwards. That is also so
// if a rotation starts before the last one has ended.
func dropsKey(members []states.Member, after states.Trust) bool {
	for i := range members {
		for key := range strings.FieldsSeq(string(members[i].Trust)) {
			if !after.Accepts(states.Trust(key)) {
				return true
			}
		}
	}
	return false
}

// checkLockouts shows which applications lose access when the members trust only these keys. It
// returns an error if --yes would confirm that unread.
func (r *rekeyer) checkLockouts(ctx context.Context, after states.Trust) error {
	certificates, err := cluster.Ask(ctx, r.cluster, r.certificates())
	var warnings []string
	if err != nil {
		warnings = append(warnings, fmt.Sprintf("cannot check which applications have renewed: %v", err))
	}
	for i := range certificates {
		if text := r.lockoutOf(&certificates[i], after); text != "" {
			warnings = append(warnings, text)
		}
	}
	r.Show("Unchecked", "whether each program has read the new ca.pem, and each machine has a new copy for\n"+
		"--trusted-ca-file. Of the certificates that an operator has signed, only each user's newest is checked")
	needsPerson := len(warnings) > 0 && !r.Force
	for _, text := range warnings {
		r.ShowLine(plan.Line{Label: operation.Warning, Text: text, NeedsPerson: needsPerson})
	}
	r.ShowData(plan.Data{NeedsPerson: needsPerson})
	if needsPerson && r.Yes && !r.DryRun {
		return cli.WithHint(errors.New("nothing was changed, because this can lock out applications"),
			"resolve the warnings first; to continue anyway, run the command without --yes, or add --force")
	}
	return nil
}

// lockoutOf returns why an application will not work with these keys; empty if it will.
func (r *rekeyer) lockoutOf(c *issued.Certificate, after states.Trust) string {
	origin := "issued " + ui.UTC(c.Issued) + " UTC"
	if c.Client != "" {
		origin += " to " + c.Client
	}
	switch {
	case !c.NotAfter.After(time.Now()), c.User == grants.Root: // no application has access to lose
		return ""
	case c.Key == "":
		return fmt.Sprintf("%s may lose access: the key of its certificate is not recorded (%s)", c.User, origin)
	case c.IsRejected(after):
		return fmt.Sprintf("%s loses access: its certificate is from the old key %s (%s)", c.User, c.Key, origin)
	case c.Client != "" && r.aliasProblem != nil:
		return fmt.Sprintf("%s may be unable to renew: %v", c.User, r.aliasProblem)
	}
	return ""
}
