package templates

import (
	"strings"
	"testing"
)

// TestStacks_UseExistingKey covers a rotated key, and one that a deleted stack has retained.
func TestStacks_UseExistingKey(t *testing.T) {
	t.Parallel()
	const operator = "arn:aws:iam::123456789012:role/operator"
	for name, create := range map[string]func(*testing.T, moto, map[string]string){
		"cloudformation": func(t *testing.T, m moto, parameters map[string]string) {
			m.deploy(t, "etcd", CloudFormation(), parameters)
		},
		"terraform": func(t *testing.T, m moto, parameters map[string]string) {
			parameters["OperatorRole"] = operator
			newTerraform(t, m.url, variablesOf(t, parameters)).apply(t)
			m.checkKey(t, "alias/etcd-releaseetcd", operator)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMoto(t)
			var key string
			m.call(t, &key, "kms", "create-key", "--key-spec", "RSA_2048", "--key-usage", "SIGN_VERIFY", "--query", "KeyMetadata.Arn")
			parameters := map[string]string{
				"StackVersion": "releaseetcd", "HostedZone": "elephant.example.org", "HostedZoneId": "Z0EXISTING", "ArchiveBucket": "none",
				"Source": fullValues.Source, "SourceSha256": fullValues.SHA256, "ClientCidr": "10.0.0.0/16", "AuthorityKeyArn": key,
			}
			m.addNetwork(t, parameters)
			create(t, m, parameters)

			var keys []string
			m.call(t, &keys, "kms", "list-keys", "--query", "Keys[?KeyArn!='"+key+"'].KeyArn") // such as that of EBS
			for _, id := range append(keys, "alias/etcd-releaseetcd") {
				var found struct{ Arn, KeyUsage string }
				m.call(t, &found, "kms", "describe-key", "--key-id", id, "--query", "KeyMetadata")
				if isAlias := strings.HasPrefix(id, "alias/"); isAlias != (found.Arn == key) || isAlias != (found.KeyUsage == "SIGN_VERIFY") {
					t.Errorf("%s is %+v: only %s should sign, and have the alias", id, found, key)
				}
			}
		})
	}
}
