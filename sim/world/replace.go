package world

import (
	"context"
	"fmt"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// ReplaceCluster changes the claim as an operator does on an instance, who approves the data at once: with `etcd-appliance restore --cluster`, or
// with `recover` if the new cluster begins with the data that the instance has.
func (w *World) ReplaceCluster(n *Node, kept bool) error {
	o := effects.Options{
		Route53: w.Cloud.Route53(Operator), HostedZone: zoneName, ClusterName: GroupName, PeerPort: peerPort, Now: w.Time, Log: zerolog.Nop(),
	}
	if w.Plan.Claim == "s3" {
		o.S3, o.Bucket = w.Cloud.S3(Operator), bucket
	}
	operator := effects.New(o)
	claim, err := operator.ReadClaim(context.Background())
	if err != nil || claim.Exists != states.Yes {
		return fmt.Errorf("there is no claim: %w", err)
	}
	replaced, _ := n.Etcd.MemberID() // the claim can be an old one
	w.History.Replaced[replaced], w.History.Confirmed[replaced] = true, true
	token := fmt.Sprintf("%s-%s-%d", GroupName, n.ID, w.Time().Unix())
	return operator.ReplaceClaim(context.Background(), claim.Record.RestoredOn(
		states.ClaimMember{ID: n.ID, Address: n.Address}, token, states.Restore{Cluster: replaced, Kept: kept}, claim.Record.Cluster(false, peerPort), replaced))
}
