package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/instancetest"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

func TestKept_DeletesStagedDataUnlessRestoreUsesIt(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cloud, root := instancetest.AtDesk(t), t.TempDir()
	t.Setenv("ETCD_APPLIANCE_CLUSTER_NAME", "main")
	t.Setenv("ETCD_APPLIANCE_BUCKET", "claims")
	dir := datadir.Peek(root)
	staged, err := dir.BeginStage("t")
	must(nil, err)
	name := "staged/" + filepath.Base(staged)
	kept := func(want string, stays bool, args ...string) {
		t.Helper()
		var out bytes.Buffer
		run(t.Context(), append([]string{"kept", "--data-dir", root}, args...), &out, &out)
		if _, err := os.Stat(staged); !strings.Contains(out.String(), want) || (err == nil) != stays {
			t.Fatalf("kept %s, want %q: %v\n%s", args, want, err, &out)
		}
	}
	claim := func(state string) {
		text := "v=1 state=" + state + " token=t cluster=1f members=i-a=10.0.0.1"
		must(new(awsclient.Clients).PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: aws.String("claims"), Key: aws.String(effects.ClaimKey("main")), Body: strings.NewReader(text),
		}))
	}
	kept(name, true, "list")
	kept("nothing to compare", true, "diff", name)
	kept("cannot tell whether a restore", true, "delete", "--yes", name) // the bucket does not exist
	cloud.Do(func(c *awsfake.Cloud) {
		location := &types.CreateBucketConfiguration{LocationConstraint: types.BucketLocationConstraint(c.Region())}
		must(c.S3("test").CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String("claims"), CreateBucketConfiguration: location}))
	})
	claim("pending")
	kept("a confirmed restore", true, "delete", "--yes", name)
	claim("formed")
	unlock, err := dir.LockStage()
	must(nil, err)
	kept("is being prepared", true, "delete", "--yes", name)
	must(nil, unlock())
	kept("Deleted "+staged, false, "delete", "--yes", name)
	kept("No data is kept.", false, "list")
}
