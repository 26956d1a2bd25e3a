package lifecycle

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

func TestDelete_KeepsWhatCreateNeeds(t *testing.T) {
	d := newDesk(t)
	d.running("VolumeSize=40")
	first, _ := d.session.existing(d.Context(), d.stack().retained())
	for range 2 {
		role := d.stack().resources["Role"]
		d.session.Yes, d.session.In = false, strings.NewReader(" prod \n")
		d.expect(d.delete(Deletion{}), "Keeps +the archive.*Stopping the members.*ends at revision 100.*prod is deleted")
		d.session.Yes = true
		d.expect(d.delete(Deletion{}), "already deleted.*--set ArchiveBucket="+first.bucket)
		d.expect(d.create(), "of 40 GiB.*restored from s3://"+first.bucket+"/prod.*prod is ready")
		now := d.stack().retained()
		if now.zone != first.zone || now.key != first.key || !now.owns(now.zone) || !now.owns(now.bucket) || !now.owns(now.key) {
			t.Errorf("%+v, want %+v", now, first)
		}
		out, err := kms.NewFromConfig(d.session.aws).GetKeyPolicy(t.Context(), &kms.GetKeyPolicyInput{KeyId: &now.key})
		d.must(err)
		if p := *out.Policy; strings.Contains(p, role) || !strings.Contains(p, d.stack().resources["Role"]) || !strings.Contains(p, "people/admin") || !strings.Contains(p, "AdministerButNotSign") {
			t.Errorf("the former role is %s, and the policy:\n%s", role, p)
		}
		if strings.Count(*out.Policy, `"aws:userid":"AROA`) != 1 {
			t.Errorf("the policy does not bind the new role to its unique ID:\n%s", *out.Policy)
		}
	}
}

func TestDelete_RefusesAndChangesNothing(t *testing.T) {
	for want, c := range map[string]struct {
		set     []string
		spoil   func(*desk)
		request Deletion
	}{
		"canceled":                     {spoil: func(d *desk) { d.session.Yes, d.session.In = false, strings.NewReader("y\n") }},
		"may not be archived: S3 down": {spoil: func(d *desk) { d.archiveError.Store("S3 down") }},
		"has not confirmed":            {spoil: func(d *desk) { d.archiveLag.Store(int64(time.Hour)) }},
		"cannot restore all data": {spoil: func(d *desk) {
			_, err := s3.NewFromConfig(d.session.aws, forS3).DeleteObject(d.Context(), &s3.DeleteObjectInput{Bucket: aws.String(d.stack().retained().bucket), Key: aws.String(snapshot)})
			d.must(err)
		}},
		"has no archive":        {set: []string{"ArchiveBucket=none", "Tls=off"}},
		"without CloudWatch":    {set: []string{"CloudWatch=off", "Tls=off"}},
		"DeletionProtection":    {set: []string{"CloudWatch=off", "Tls=off"}, spoil: func(d *desk) { d.must(d.update(set("DeletionProtection=on"))) }, request: Deletion{Force: true}},
		"several regions":       {set: []string{"ActiveRegions=eu-central-1,eu-west-1", "ArchiveBucket=none", "Tls=off"}, request: Deletion{Force: true}},
		"is not finished":       {spoil: func(d *desk) { d.claim("10.0.0.9") }, request: Deletion{Force: true, Purge: true}},
		"whether prod migrates": {spoil: func(d *desk) { d.failing.Store("ListResourceRecordSets", awsfake.Error("AccessDenied", "")) }, request: Deletion{Force: true}},
	} {
		t.Run(want, func(t *testing.T) {
			d := newDesk(t)
			if c.set == nil {
				c.set = []string{"Tls=off"} // a key takes a second
			}
			if d.running(c.set...); c.spoil != nil {
				c.spoil(d)
			}
			before := d.instances()
			d.expect(d.delete(c.request), "!"+want)
			if k := d.stack(); !k.isComplete() || !aws.ToBool(k.EnableTerminationProtection) || d.instances() != before {
				t.Errorf("the stack is %s, with %s", k.StackStatus, d.instances())
			}
		})
	}
}

func TestDelete_LosesWritesOnlyOnRequest(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.archiveError.Store("S3 down")
	if d.expect(d.delete(Deletion{Force: true}), "Loses +any writes that are not archived.*prod is deleted"); d.stack() != nil {
		t.Error("the stack exists")
	}
}

// roll and secure set tags of the group, which are deleted with it.
func TestDelete_KeepsWhatTagsHaveChanged(t *testing.T) {
	d := newDesk(t)
	key, err := kms.NewFromConfig(d.session.aws).CreateKey(t.Context(), &kms.CreateKeyInput{KeySpec: "RSA_2048", KeyUsage: "SIGN_VERIFY"})
	d.must(err)
	d.running("Tls=off", "EtcdVersion=3.6")
	_, err = kms.NewFromConfig(d.session.aws).CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: aws.String("alias/etcd-prod"), TargetKeyId: key.KeyMetadata.KeyId})
	d.must(err)
	d.tag(effects.VersionTag, "3.7")
	d.tag(effects.KeyTag, "alias/etcd-prod")
	d.tag(effects.PlainHTTPTag, effects.PlainHTTPAllowed)
	d.expect(d.typed("--set=ClientCidr2=10.1.0.0/16"), "etcd stays at 3.7")
	d.expect(d.delete(Deletion{}), "Keeps +EtcdVersion=3.7.*Keeps +Tls=on.*still use plain HTTP.*etcd-appliance create prod\n")
	d.expect(d.delete(Deletion{}), "already deleted.*EtcdVersion=3.7.*Tls=on")
	d.expect(d.create(), "etcd 3.7.*the existing "+*key.KeyMetadata.Arn+".*restored from.*Replaces +the KMS alias.*https://")
	// The record describes the first stack, and must not undo later changes.
	d.awaitHealthy()
	d.must(d.typed("--etcd-version=3.6 --force --set=CloudWatch=off"))
	d.must(d.delete(Deletion{Force: true}))
	d.expect(d.create(), "etcd 3.6 on")
}

func TestUpdate_TakesOverWhatTagsHaveChanged(t *testing.T) {
	d := newDesk(t)
	key, err := kms.NewFromConfig(d.session.aws).CreateKey(t.Context(), &kms.CreateKeyInput{KeySpec: "RSA_2048", KeyUsage: "SIGN_VERIFY"})
	d.must(err)
	d.running("Tls=off", "EtcdVersion=3.6", "CloudWatch=off")
	d.tag(effects.VersionTag, "3.7")
	d.tag(effects.KeyTag, *key.KeyMetadata.KeyId)
	d.expect(d.update(set("EtcdVersion=3.7", "Tls=on", "AuthorityKeyArn="+*key.KeyMetadata.Arn)), "The stack is updated")
	d.expect(d.delete(Deletion{Force: true}), "etcd-appliance create prod\n")
	d.expect(d.create(), "etcd 3.7.*the existing "+*key.KeyMetadata.Arn+".*https://")
}

// The members have stopped by then, so only the exit code shows that the data cannot come back.
func TestDelete_FailsIfArchiveIsIncompleteAfterMembersStop(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	bucket := d.stack().retained().bucket
	d.session.Out = actAt{&d.out, "Stopping the members", func() {
		_, err := s3.NewFromConfig(d.session.aws, forS3).DeleteObject(d.Context(), &s3.DeleteObjectInput{Bucket: &bucket, Key: aws.String(snapshot)})
		d.must(err)
	}}
	d.expect(d.delete(Deletion{}), "!the stack is not deleted: the archive cannot restore all data.*archive list")
	d.expect(d.delete(Deletion{}), "!^the archive cannot restore all data.*--force")
	d.put(bucket, snapshot)
	d.expect(d.delete(Deletion{}), "prod is deleted")
}

func TestDelete_RefusesWhatHasBecomeUnsafeDuringThePrompt(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	before := d.instances()
	d.session.Out = actAt{&d.out, "the hosted zone", func() { d.claim("10.0.0.9") }}
	d.expect(d.delete(Deletion{}), "!Keeps +the hosted zone.*migration of prod is not finished")
	if d.instances() != before {
		t.Errorf("the instances were %s, and are %s", before, d.instances())
	}
}

func TestCreate_ReusesTheReleaseOfADeletedCluster(t *testing.T) {
	for name, c := range map[string]struct {
		then   func(d *desk, bucket, key string)
		set    []string
		reuses bool
	}{
		"as it was": {reuses: true},
		"purged":    {then: func(d *desk, _, _ string) { d.must(d.delete(Deletion{Purge: true})) }},
		"replaced":  {then: func(d *desk, bucket, key string) { d.putFile(bucket, key, rigtest.Release(d.T, "2")) }},
		"for arm64": {set: []string{"InstanceType=m6g.large", "ImageId=/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-arm64"}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.running("Tls=off")
			before := d.stack().parameters
			d.must(d.delete(Deletion{}))
			if c.then != nil {
				bucket, key := archive.SplitURL(before["Source"])
				c.then(d, bucket, strings.TrimSuffix(key, "/"))
			}
			d.out.Reset()
			d.release, d.session.DryRun = "", !c.reuses
			err := d.create(c.set...)
			if text := fmt.Sprint(&d.out, err, cli.HintOf(err)); !c.reuses {
				if strings.Contains(text, "of the deleted stack") || !regexp.MustCompile("built on this machine|--release").MatchString(text) {
					t.Errorf("want a new build:\n%s", text)
				}
				return
			}
			if text := d.out.String(); strings.Contains(text, "Building") || strings.Contains(text, "Uploading") {
				t.Errorf("the release is in the bucket:\n%s", text)
			}
			d.expect(err, "Release +the deleted stack's.*prod is ready")
			if now := d.stack().parameters; now["Source"] != before["Source"] || now["SourceSha256"] != before["SourceSha256"] {
				t.Errorf("the release is %s, want %s", now["Source"], before["Source"])
			}
		})
	}
}

func (d *desk) putFile(bucket, key, path string) {
	data, err := os.ReadFile(path)
	d.must(err)
	_, err = s3.NewFromConfig(d.session.aws, forS3).PutObject(d.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(data)})
	d.must(err)
}

func TestPurge_EndsTheOfferToBringItBack(t *testing.T) {
	for name, other := range map[string]string{"the bucket is deleted": "", "the bucket has other content": "prod/notes.txt"} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.running("Tls=off")
			if other != "" {
				d.put(d.stack().retained().bucket, other)
			}
			for _, purge := range []bool{false, true} {
				d.must(d.delete(Deletion{Purge: purge}))
				d.out.Reset()
				d.must(d.delete(Deletion{}))
				listed, err := d.session.List(d.Context())
				d.must(err)
				k := cluster.Stack{Name: "prod", Variables: map[string]string{}}
				Directory{}.AddDeleted(d.Context(), &k)
				for what, offers := range map[string]bool{
					"delete": strings.Contains(d.out.String(), "create prod"), "list": len(listed) > 0, "status": strings.Contains(cli.HintOf(k.Missing()), "create prod"),
				} {
					if offers == purge {
						t.Errorf("purged: %t, and %s offers create: %t", purge, what, offers)
					}
				}
			}
		})
	}
}
