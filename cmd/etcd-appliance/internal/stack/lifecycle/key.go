package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// KeyOwner is the stack of a cluster, as rekey sees it.
type KeyOwner struct {
	Session *Session
	Name    string
}

// Key returns the ID of the key to which the stack points its alias. It is empty if no stack does that.
func (o KeyOwner) Key(ctx context.Context) (string, error) {
	if err := o.Session.open(ctx); err != nil {
		return "", err
	}
	k, err := o.Session.find(ctx, o.Name)
	if errors.Is(err, ErrNoStack) || (err == nil && (k == nil || k.parameters[paramTLS] != "on")) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return idOf(k.retained().key), nil
}

// SetKey updates the stack, without a prompt.
func (o KeyOwner) SetKey(ctx context.Context, arn string) error {
	return o.Session.Update(ctx, &Request{Name: o.Name, Set: []string{paramAuthorityKeyArn + "=" + arn}, isConfirmed: true})
}

// findOtherKeys returns the ARNs of the CA keys that were created for a cluster, besides its current one,
// and of those that its last rotation has used. It skips the keys that the caller may not describe.
func (s *Session) findOtherKeys(ctx context.Context, r retained) (arns []string, err error) {
	g, err := s.group(ctx, r.cluster)
	if err != nil {
		return nil, err
	}
	rotated := strings.Fields(g.tag(cluster.RotationTag))
	descriptions := []string{cluster.KeyDescription(r.cluster), cluster.RotatedKeyDescription(r.cluster)}
	in := &kms.ListKeysInput{}
	err = pages(&in.Marker, func() (*string, error) {
		out, err := kms.NewFromConfig(s.aws).ListKeys(ctx, in)
		if hasCode(err, "AccessDeniedException") {
			s.say("warning: without kms:ListKeys, the role stays in the policy of any former CA key: %ssecurity.md#the-key-of-a-deleted-cluster", docs.Pages)
			return nil, nil
		} else if err != nil {
			return nil, fmt.Errorf("list the keys: %w", err)
		}
		keys, errs := make([]*kmstypes.KeyMetadata, len(out.Keys)), make([]error, len(out.Keys))
		clusterview.Parallel(len(keys), func(i int) { keys[i], errs[i] = s.key(ctx, aws.ToString(out.Keys[i].KeyArn)) })
		for _, key := range keys {
			isKept := key != nil && key.KeyState != kmstypes.KeyStatePendingDeletion
			if isKept && aws.ToString(key.Arn) != r.key && (slices.Contains(descriptions, aws.ToString(key.Description)) || slices.Contains(rotated, aws.ToString(key.KeyId))) {
				arns = append(arns, aws.ToString(key.Arn))
			}
		}
		return out.NextMarker, errors.Join(slices.DeleteFunc(errs, cluster.IsDenied)...)
	})
	return arns, err
}
