package clusterview

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
)

// Claim is the published bootstrap claim.
type Claim struct {
	State     string // pending or formed; empty if there is none
	ClusterID uint64
	Members   []string // instance IDs, sorted
}

// ClaimRight returns an error unless the claim is formed, and has the ID and the members of the running cluster.
func (v *View) ClaimRight() error {
	var members []string
	for _, i := range v.InService() {
		members = append(members, i.ID)
	}
	switch ids := v.ClusterIDs(); {
	case v.Claim.State != "formed":
		return fmt.Errorf("the claim is %q, and not yet \"formed\"", v.Claim.State)
	case !slices.Equal(ids, []uint64{v.Claim.ClusterID}):
		return fmt.Errorf("the claim names cluster %x, but the members are in %x", v.Claim.ClusterID, ids)
	case !sameSet(v.Claim.Members, members):
		return fmt.Errorf("the claim lists %v, but the members are %v", v.Claim.Members, members)
	}
	return nil
}

// askClaim reads the bootstrap claim from the zone or the bucket.
func (w *Watcher) askClaim(ctx context.Context) (Claim, error) {
	texts, err := w.claimTexts(ctx)
	if err != nil {
		return Claim{}, fmt.Errorf("read the claim: %w", err)
	}
	var c Claim
	for field := range strings.FieldsSeq(strings.Join(texts, " ")) {
		key, value, _ := strings.Cut(field, "=")
		switch key {
		case "state":
			c.State = value
		case "cluster":
			if c.ClusterID, err = strconv.ParseUint(value, 16, 64); err != nil {
				return Claim{}, fmt.Errorf("read the claim: %w", err)
			}
		case "members":
			for member := range strings.SplitSeq(value, ",") {
				id, _, _ := strings.Cut(member, "=")
				c.Members = append(c.Members, id)
			}
		}
	}
	slices.Sort(c.Members)
	return c, nil
}

// claimTexts returns the values of the record, or the object in the bucket; none if there is no claim.
func (w *Watcher) claimTexts(ctx context.Context) ([]string, error) {
	if w.target.Bucket == "" {
		return w.dns.text(ctx, "_etcd-bootstrap."+w.target.Cluster+"."+w.target.Zone)
	}
	out, err := w.target.S3.GetObject(ctx, &s3.GetObjectInput{
		Bucket: aws.String(w.target.Bucket), Key: aws.String("etcd-appliance/" + w.target.Cluster + "/claim"),
	})
	if _, missing := errors.AsType[*s3types.NoSuchKey](err); missing {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = out.Body.Close() }()
	text, err := effects.ReadAtMost(out.Body, 64<<10)
	return []string{string(text)}, err
}
