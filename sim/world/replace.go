package world

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	r53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// RunUntilApplied begins a command, and returns when it has changed the claim, or has ended.
func (w *World) RunUntilApplied(n *Node, o *Order) error {
	e := w.Begin(n, o, nil)
	for end := w.Now + time.Hour; !e.Done && !e.Applied && w.Result.Violation == nil && w.RunNext(end); {
	}
	return e.Err
}

// StartEmpty follows docs/recovery.md#start-an-empty-cluster.
func (w *World) StartEmpty() {
	w.Trace.Say("", "the operator deletes the claim and the address record")
	w.startOver(states.RestoreNothing, "A", "TXT")
}

// replica stands for a copy of the archive that lacks nothing.
const replica = "s3://" + ArchiveBucket

// FailOver follows docs/off-site.md#fail-over: new instances find nothing of the cluster but its archive.
func (w *World) FailOver() {
	w.Trace.Say("", "the operator creates the stack again, with RestoreFrom")
	w.startOver(replica, "A", "TXT", "SRV")
}

// startOver deletes the claim and some types of records, and sets --restore-from.
func (w *World) startOver(restoreFrom string, types ...string) {
	w.History.StartedOver = w.Ledger.Next()
	for _, c := range w.Etcd.Clusters() {
		w.History.Replaced[c.ID()], w.History.Confirmed[c.ID()] = true, true
	}
	if w.Plan.Archive > 0 {
		w.restoreFrom = restoreFrom
		for _, n := range w.Running() {
			n.Daemon.Kill() // the next one has the setting
		}
	}
	w.deleteRecords(types...)
}

// DeleteClaim deletes only the claim.
func (w *World) DeleteClaim() { w.deleteRecords("TXT") }

// DeleteClaimAndAddresses deletes the claim and the address record.
func (w *World) DeleteClaimAndAddresses() { w.deleteRecords("A", "TXT") }

// deleteRecords deletes the claim in S3, and some types of records.
func (w *World) deleteRecords(types ...string) {
	ctx := context.Background()
	if w.Plan.Claim == "s3" {
		_, err := w.Cloud.S3(Operator).DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String(bucket), Key: aws.String(effects.ClaimKey(GroupName))})
		must(err)
	}
	for _, r := range w.Cloud.Records(w.ZoneID) {
		if !slices.Contains(types, r.Type) {
			continue
		}
		set := &r53types.ResourceRecordSet{Name: aws.String(r.Name), Type: r53types.RRType(r.Type), TTL: aws.Int64(r.TTL)}
		for _, v := range r.Values {
			set.ResourceRecords = append(set.ResourceRecords, r53types.ResourceRecord{Value: aws.String(v)})
		}
		// Another fault can make Route53 refuse it.
		_, _ = w.Cloud.Route53(Operator).ChangeResourceRecordSets(ctx, &route53.ChangeResourceRecordSetsInput{
			HostedZoneId: aws.String(w.ZoneID),
			ChangeBatch:  &r53types.ChangeBatch{Changes: []r53types.Change{{Action: r53types.ChangeActionDelete, ResourceRecordSet: set}}},
		})
	}
}

// AwaitsApproval reports whether the claim is that of a restore whose data no operator has approved.
func (w *World) AwaitsApproval() bool { return strings.Contains(w.claimText(), " review=yes") }

// NoteUnapproved adds the claim to [History.Approvals] if it awaits approval.
func (w *World) NoteUnapproved() {
	if !w.AwaitsApproval() {
		return
	}
	_, rest, _ := strings.Cut(w.claimText(), " token=")
	token, _, _ := strings.Cut(rest, " ")
	w.askApproval(token)
}

func (w *World) askApproval(token string) {
	if _, isAsked := w.History.Approvals[token]; !isAsked {
		w.History.Approvals[token] = false
	}
}

// ClaimsRestoreOfOther reports whether the claim names another cluster than this one to restore the data from.
func (w *World) ClaimsRestoreOfOther(cluster uint64) bool {
	text := w.claimText()
	return strings.Contains(text, " restore=") && !strings.Contains(text, fmt.Sprintf(" restore=%x", cluster))
}

// HasClaim reports whether a claim exists.
func (w *World) HasClaim() bool { return w.claimText() != "" }

// Claims reports whether the claim lists an instance.
func (w *World) Claims(n *Node) bool {
	_, members, _ := strings.Cut(w.claimText(), " members=")
	return strings.Contains(members, n.ID)
}

func (w *World) claimText() string {
	text := string(w.Cloud.Object(bucket, effects.ClaimKey(GroupName)))
	for _, r := range w.Cloud.Records(w.ZoneID) {
		if r.Type == "TXT" {
			parts, _ := awsfake.Unquote(r.Values[0])
			text += strings.Join(parts, "")
		}
	}
	return text
}
