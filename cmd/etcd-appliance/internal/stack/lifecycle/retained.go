package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
)

// inheritedTag lists the resources that earlier stacks of the same name have created. A stack gets
// them as parameters, so only this tag distinguishes them from resources that an operator supplies.
const inheritedTag = "etcd-appliance:inherited"

// retained are the resources that outlive a stack. Each can be empty.
type retained struct {
	cluster           string
	zone, bucket, key string   // ID, name, and ID or ARN
	own               []string // the IDs of those that a stack of this name, or its rekey, has created
}

func (k *stack) retained() retained {
	p, made := k.parameters, k.resources
	zone := idOf(made["Zone"])
	r := retained{
		cluster: k.cluster(),
		zone:    cmp.Or(p[paramHostedZoneID], zone), bucket: cmp.Or(p[paramArchiveBucket], made["Bucket"]), key: cmp.Or(p[paramAuthorityKeyArn], made["Authority"]),
		own: []string{zone, made["Bucket"], made["Authority"]},
	}
	if r.bucket == "none" {
		r.bucket = ""
	}
	for _, tag := range k.Tags {
		if aws.ToString(tag.Key) == inheritedTag {
			r.own = append(r.own, strings.Fields(aws.ToString(tag.Value))...)
		}
	}
	return r
}

// idOf returns the last part of an ARN or a path.
func idOf(resource string) string { return resource[strings.LastIndexByte(resource, '/')+1:] }

func (r *retained) owns(resource string) bool {
	return resource != "" && slices.Contains(r.own, idOf(resource))
}

// existing returns what is left: a rollback or an operator can have deleted any of it. The key
// becomes an ARN. What cannot be read is an error, so that no empty cluster takes the place of the data.
func (s *Session) existing(ctx context.Context, r retained) (retained, error) {
	if r.zone != "" {
		if _, err := route53.NewFromConfig(s.aws).GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &r.zone}); hasCode(err, "NoSuchHostedZone") {
			r.zone = ""
		} else if err != nil {
			return r, fmt.Errorf("read the hosted zone %s: %w", r.zone, err)
		}
	}
	if r.bucket != "" {
		client, err := awsclient.ForBucket(ctx, r.bucket)
		if err == nil {
			in := &s3.ListObjectsV2Input{Bucket: &r.bucket, MaxKeys: aws.Int32(1)}
			if r.owns(r.bucket) { // any account can take the name of a deleted bucket
				in.ExpectedBucketOwner = &s.caller.AccountID
			}
			_, err = client.ListObjectsV2(ctx, in)
		}
		if hasCode(err, "NoSuchBucket") {
			r.bucket = ""
		} else if err != nil {
			return r, fmt.Errorf("read the bucket %s: %w", r.bucket, err)
		}
	}
	key, err := s.key(ctx, r.key)
	r.key = ""
	if key != nil && key.KeyState != kmstypes.KeyStatePendingDeletion {
		r.key = aws.ToString(key.Arn)
		if aws.ToString(key.Description) == cluster.RotatedKeyDescription(r.cluster) {
			r.own = append(slices.Clone(r.own), idOf(r.key))
		}
	}
	return r, err
}

// isArchived reports whether a stack has left an archive. Its bucket can outlast a purge, with other content.
func (s *Session) isArchived(ctx context.Context, k *stack) (is bool, err error) {
	bucket, folder := k.retained().bucket, k.cluster()+"/"
	if bucket == "" {
		return false, nil
	}
	client, err := awsclient.ForBucket(ctx, bucket)
	if err == nil {
		in := &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &folder}
		err = pages(&in.ContinuationToken, func() (*string, error) {
			out, err := client.ListObjectsV2(ctx, in)
			if err != nil {
				return nil, err
			}
			is = slices.ContainsFunc(out.Contents, func(o s3types.Object) bool { return archive.IsObject(strings.TrimPrefix(aws.ToString(o.Key), folder)) })
			if is {
				return nil, nil
			}
			return out.NextContinuationToken, nil
		})
	}
	if err != nil && !hasCode(err, "NoSuchBucket") {
		return false, fmt.Errorf("read the bucket %s: %w", bucket, err)
	}
	return is, nil
}

// key returns nil if no key has the alias, ID or ARN.
func (s *Session) key(ctx context.Context, name string) (*kmstypes.KeyMetadata, error) {
	if name == "" {
		return nil, nil
	}
	out, err := kms.NewFromConfig(s.aws).DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &name})
	if hasCode(err, "NotFoundException") {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the key %s: %w", name, err)
	}
	return out.KeyMetadata, nil
}

// zoneIn returns the ID of the private hosted zone that has a name in a VPC, or an empty string.
// A VPC can have only one.
func (s *Session) zoneIn(ctx context.Context, vpc, name string) (string, error) {
	out, err := route53.NewFromConfig(s.aws).ListHostedZonesByName(ctx, &route53.ListHostedZonesByNameInput{DNSName: &name})
	if err != nil {
		return "", fmt.Errorf("list the hosted zones: %w", err)
	}
	for _, z := range out.HostedZones {
		if aws.ToString(z.Name) != name+"." {
			continue
		}
		zone, err := route53.NewFromConfig(s.aws).GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: z.Id})
		if err != nil {
			return "", fmt.Errorf("read the hosted zone %s: %w", name, err)
		}
		if slices.ContainsFunc(zone.VPCs, func(v route53types.VPC) bool { return aws.ToString(v.VPCId) == vpc }) {
			return idOf(aws.ToString(z.Id)), nil
		}
	}
	return "", nil
}
