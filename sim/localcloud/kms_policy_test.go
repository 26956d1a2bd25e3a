package localcloud_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

func kmsAs(s *localcloud.Server, caller string) *kms.Client {
	return kms.New(kms.Options{
		Region: "eu-central-1", BaseEndpoint: aws.String(s.URL()), Credentials: credentials.NewStaticCredentialsProvider(caller, awsfake.SecretKey, ""),
	})
}

func errorOf[T any](_ T, err error) error { return err }

// keyActions returns the actions that a caller is not denied. The policy is written back unchanged.
func keyActions(c *kms.Client, key, policy *string) string {
	var allowed []string
	for _, a := range []struct {
		name string
		err  error
	}{
		{"sign", errorOf(c.Sign(ctx, &kms.SignInput{KeyId: key, Message: []byte("a"), SigningAlgorithm: types.SigningAlgorithmSpecRsassaPkcs1V15Sha256}))},
		{"pss", errorOf(c.Sign(ctx, &kms.SignInput{KeyId: key, Message: []byte("a"), SigningAlgorithm: types.SigningAlgorithmSpecRsassaPssSha256}))},
		{"public", errorOf(c.GetPublicKey(ctx, &kms.GetPublicKeyInput{KeyId: key}))},
		{"describe", errorOf(c.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: key}))},
		{"enable", errorOf(c.EnableKey(ctx, &kms.EnableKeyInput{KeyId: key}))},
		{"alias", errorOf(c.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/" + unique("a")), TargetKeyId: key}))},
		{"policy", errorOf(c.PutKeyPolicy(ctx, &kms.PutKeyPolicyInput{KeyId: key, Policy: policy, BypassPolicyLockoutSafetyCheck: true}))},
	} {
		if outcome(a.err) != "AccessDeniedException" {
			allowed = append(allowed, a.name)
		}
	}
	return strings.Join(allowed, " ")
}

func policyOf(statements ...string) string {
	return `{"Version": "2012-10-17", "Statement": [{"Resource": "*", ` + strings.Join(statements, `}, {"Resource": "*", `) + `}]}`
}

const allowsApp = `"Effect": "Allow", "Action": "kms:*", "Principal": {"AWS": "arn:aws:iam::123456789012:role/people/app"}`

func TestKeyPolicy_DecidesEachAction(t *testing.T) {
	s := start(t, nil)
	const all = "sign pss public describe enable alias policy"
	for name, tt := range map[string]struct{ policy, operator, instance, app string }{
		"the stack's":           {defaultstack.KeyPolicy, "sign public describe enable alias policy", "sign public", "public"},
		"the default":           {"", all, "", ""},
		"without the account":   {policyOf(allowsApp), "", "", "sign pss public describe enable policy"}, // an alias also needs IAM
		"with an explicit deny": {policyOf(allowsApp, `"Effect": "Deny", "Action": ["kms:S*", "kms:*Key"], "Principal": {"AWS": "*"}`), "", "", "policy"},
	} {
		in := &kms.CreateKeyInput{KeySpec: types.KeySpecRsa2048, KeyUsage: types.KeyUsageTypeSignVerify, BypassPolicyLockoutSafetyCheck: true}
		if tt.policy != "" {
			in.Policy = &tt.policy
		}
		created, err := kmsAs(s, "admin@ada").CreateKey(ctx, in)
		must(t, err)
		key := created.KeyMetadata.KeyId
		if tt.policy == "" {
			out, err := kmsAs(s, "admin@ada").GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: key})
			must(t, err)
			in.Policy = out.Policy
		}
		for caller, want := range map[string]string{"admin@ada": tt.operator, "i-0a": tt.instance, "app@pod-1": tt.app} {
			expect(t, name+" policy, "+caller, keyActions(kmsAs(s, caller), key, in.Policy), want)
		}
	}
}

func TestKeyPolicy_IsCheckedWhenSet(t *testing.T) {
	s := start(t, nil)
	operator := kmsAs(s, "admin@ada")
	created, err := operator.CreateKey(ctx, &kms.CreateKeyInput{})
	must(t, err)
	for name, policy := range map[string]string{
		"locks the caller out": policyOf(allowsApp),
		"has no principal":     policyOf(`"Effect": "Allow", "Action": "kms:*"`),
		"is not understood":    policyOf(`"Effect": "Allow", "Action": "kms:*", "Principal": {"AWS": "*"}, "Condition": {"Bool": {"a": "true"}}`),
	} {
		const want = "MalformedPolicyDocumentException"
		expect(t, "a new key whose policy "+name, outcome(errorOf(operator.CreateKey(ctx, &kms.CreateKeyInput{Policy: &policy}))), want)
		expect(t, "a policy that "+name, outcome(errorOf(operator.PutKeyPolicy(ctx, &kms.PutKeyPolicyInput{KeyId: created.KeyMetadata.KeyId, Policy: &policy}))), want)
	}
	expect(t, "an application creates a key", outcome(errorOf(kmsAs(s, "app@pod-1").CreateKey(ctx, &kms.CreateKeyInput{}))), "AccessDeniedException")
}
