package connect

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instancetest"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// createBucket starts a local cloud with a bucket.
func createBucket(t *testing.T, name string) {
	t.Helper()
	instancetest.AtDesk(t).Do(func(aws *awsfake.Cloud) {
		if _, err := aws.S3("test").CreateBucket(t.Context(), &s3.CreateBucketInput{
			Bucket: &name, CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: types.BucketLocationConstraint(aws.Region())},
		}); err != nil {
			t.Error(err)
		}
	})
}

// readTwice stores the claim of a cluster, and returns it as two commands have read it.
func readTwice(t *testing.T) [2]*Claim {
	t.Helper()
	c := config.Config{Bucket: "claims", PeerPort: 2380}
	createBucket(t, c.Bucket)
	if _, err := OpenClaim(t.Context(), &c, "main"); err == nil || !strings.Contains(err.Error(), "no cluster has been formed") {
		t.Errorf("without a claim: %v", err)
	}
	formed := "v=1 state=formed token=t cluster=1f members=i-a=10.0.0.1,i-b=10.0.0.2"
	if _, err := new(awsclient.Clients).PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: &c.Bucket, Key: aws.String(effects.ClaimKey("main")), Body: strings.NewReader(formed),
	}); err != nil {
		t.Fatal(err)
	}
	var claims [2]*Claim
	for i := range claims {
		var err error
		if claims[i], err = OpenClaim(t.Context(), &c, "main"); err != nil {
			t.Fatal(err)
		}
	}
	return claims
}

func TestRestoreAs_ConflictsOnlyWithAnotherRestore(t *testing.T) {
	claims := readTwice(t)
	to, from, shrunk := claims[0].Record.Members[0], states.Restore{Cluster: 0x1f}, claims[0].Record
	shrunk.Members = shrunk.Members[:1]
	if err := claims[0].Replace(t.Context(), shrunk); err != nil {
		t.Fatal(err)
	}
	if err := claims[1].RestoreAs(t.Context(), "first", to, from, 0x1f); err != nil || claims[1].Record.Token != "first" {
		t.Fatalf("after the leader has removed a member: %v, claim %s", err, claims[1].Record)
	}
	if err := claims[0].RestoreAs(t.Context(), "second", to, from, 0x1f); err == nil || claims[0].Record.Token != "first" {
		t.Errorf("after another restore: %v, claim %s", err, claims[0].Record)
	}
}

// Two operators may restore a cluster at the same time. Only one of them may succeed.
func TestClaim_IsReplacedOnlyAsItWasRead(t *testing.T) {
	claims := readTwice(t)
	to := claims[0].Record.Members[1]
	old := claims[0].Cluster()
	if err := claims[0].RestoreAs(t.Context(), claims[0].NewToken(to.ID), to, states.Restore{Cluster: 0x1f}, 0x2f); err != nil {
		t.Fatal(err)
	}
	now := &claims[0].Record
	if !slices.Equal(now.Replaced, []uint64{old, 0x2f}) {
		t.Errorf("cluster 2f runs, and the claim was that of cluster %x: it replaces %x", old, now.Replaced)
	}
	if of := claims[0].Of(0x2f); of != claims[0].Cluster() {
		t.Errorf("a command on a member that has not stopped yet would replace cluster %x once more", of)
	}
	if of := claims[0].Of(0x3f); of != 0x3f {
		t.Errorf("with an old claim, a command would replace cluster %x instead of 3f, which runs", of)
	}
	if len(now.Members) != 1 || !now.Has("i-b") || now.Restore.Cluster != 0x1f || claims[0].Cluster() == 0x1f {
		t.Errorf("the claim is %s", now)
	}
	if err := claims[1].RestoreAs(t.Context(), "second", to, states.Restore{Cluster: 0x1f}, old); err == nil || cli.HintOf(err) != "run the command again" {
		t.Errorf("replaced another claim than it has read: %v", err)
	}
}

func TestOpenClaim_NeedsZoneOrBucket(t *testing.T) {
	if _, err := OpenClaim(t.Context(), &config.Config{}, "main"); err == nil || !strings.Contains(cli.HintOf(err), "--hosted-zone or --bucket") {
		t.Errorf("%v (%s)", err, cli.HintOf(err))
	}
}
