package lifecycle

import (
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/effects"
)

func TestPurge_DeletesAllVersionsAndWhatTheStackHasLeft(t *testing.T) {
	d := newDesk(t)
	d.running("OperatorRole=")
	left := d.stack().retained()
	const older = "prod/snapshot/0000000000000001/00000000000000000050-20251231T000000Z.db.zst"
	d.put(left.bucket, older)
	_, err := s3.NewFromConfig(d.session.aws, forS3).DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &left.bucket, Key: aws.String(older)})
	d.must(err)
	d.expect(d.delete(Deletion{}), "prod is deleted")
	if policy := d.keyPolicy(left.key); !strings.Contains(policy, `"aws:PrincipalArn":["none"]`) {
		t.Errorf("the key of a deleted cluster has signers: %s", policy)
	}
	d.expect(d.delete(Deletion{Purge: true}), "Deleted the hosted zone.*Deleted the bucket prod-bucket.*in 30 days.*Deleted the log group.*Deleted the bucket etcd-appliance-.*purged")
	if now, err := d.session.existing(d.Context(), left); err != nil || now.zone+now.bucket+now.key != "" {
		t.Errorf("%+v is left, %v", now, err)
	}
	d.expect(d.create("Tls=off"), "hosted zone: new.*S3 bucket: new.*prod is ready")
}

func TestPurge_KeepsForeignObjectsAndAReleaseInUse(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	p := d.stack().parameters
	d.put(d.stack().retained().bucket, "prod/notes.txt")
	d.must(d.session.Create(d.Context(), &Request{Name: "test", Set: []string{
		"Tls=off", "WaitForCluster=off", "Source=" + p["Source"], "SourceSha256=" + p["SourceSha256"],
	}}))
	d.expect(d.delete(Deletion{Purge: true}), "Kept the bucket prod-bucket.*Kept the bucket etcd-appliance-")
}

func TestPurge_WarnsIfTheKeyPolicyCannotBeChanged(t *testing.T) {
	purgeWithout(t, "PutKeyPolicy", "warning: remove the role prod-Role.*deleted and purged")
}

func TestPurge_WarnsIfTheKeysCannotBeListed(t *testing.T) {
	purgeWithout(t, "ListKeys", "warning: without kms:ListKeys.*deleted and purged")
}

// purgeWithout purges a cluster while KMS denies an action.
func purgeWithout(t *testing.T, action, want string) {
	t.Helper()
	d := newDesk(t)
	d.running(d.existingKey())
	cloud := d.cloud.Handler()
	d.through(func(w http.ResponseWriter, r *http.Request) {
		if nameOf(r) == "TrentService."+action {
			http.Error(w, `{"__type": "AccessDeniedException"}`, http.StatusBadRequest)
		} else {
			cloud.ServeHTTP(w, r)
		}
	})
	d.expect(d.delete(Deletion{Purge: true}), want)
}

func TestDelete_RemovesTheRoleFromFormerKeys(t *testing.T) {
	d := newDesk(t)
	d.running("OperatorRole=")
	first := d.stack().retained().key
	copyKey := func(description string) string {
		out, err := kms.NewFromConfig(d.session.aws).CreateKey(t.Context(), &kms.CreateKeyInput{
			KeySpec: "RSA_2048", KeyUsage: "SIGN_VERIFY", Policy: aws.String(d.keyPolicy(first)), Description: &description,
		})
		d.must(err)
		return *out.KeyMetadata.Arn
	}
	second, third := copyKey(cluster.RotatedKeyDescription("prod")), copyKey(cluster.RotatedKeyDescription("prod"))
	foreign := copyKey(cluster.RotatedKeyDescription("prod-2"))
	d.tag(effects.KeyTag, idOf(third))
	d.must(KeyOwner{Session: &d.session, Name: "prod"}.SetKey(d.Context(), third))
	d.expect(d.delete(Deletion{Purge: true}), "Keeps +the other CA key .*purged.\nIts volumes[^\n]*\n[^\n]*other CA keys[^\n]*\n(  aws kms [^\n]*("+idOf(first)+"|"+idOf(second)+")\n){2}$")
	for key, want := range map[string]bool{first: false, second: false, third: false, foreign: true} {
		if policy := d.keyPolicy(key); strings.Contains(policy, "prod-Role-") != want {
			t.Errorf("the policy of %s names the role: %t, want %t", key, !want, want)
		}
	}
}
