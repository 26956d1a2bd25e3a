package localcloud

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
)

// This file decides who may use a key (https://docs.aws.amazon.com/kms/latest/developerguide/key-policies.html).

const accountRoot = "arn:aws:iam::" + awsfake.AccountID + ":root"

// defaultKeyPolicy is what CreateKey sets if the request has no policy.
const defaultKeyPolicy = `{"Version": "2012-10-17", "Id": "key-default-1", "Statement": [{"Sid": "Enable IAM User Permissions",
"Effect": "Allow", "Principal": {"AWS": "` + accountRoot + `"}, "Action": "kms:*", "Resource": "*"}]}`

// keyStatement has the elements of a statement that the local cloud can evaluate.
type keyStatement struct {
	Sid, Effect      string
	Principal        struct{ AWS oneOrMore }
	Action, Resource oneOrMore
	Condition        map[string]map[string]oneOrMore // by operator and key
}

// oneOrMore is a string or a list of strings.
type oneOrMore []string

func (o *oneOrMore) UnmarshalJSON(text []byte) error {
	if !bytes.HasPrefix(text, []byte("[")) {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	return json.Unmarshal(text, (*[]string)(o))
}

// parseKeyPolicy refuses an element that it does not know: ignoring it could allow too much.
func parseKeyPolicy(text string) ([]keyStatement, error) {
	var policy struct {
		Version, Id string
		Statement   []keyStatement
	}
	malformed := func(why any) error {
		return awsfake.Error("MalformedPolicyDocumentException", fmt.Sprint("The local cloud cannot evaluate the policy: ", why))
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&policy); err != nil {
		return nil, malformed(err)
	}
	for _, s := range policy.Statement {
		if s.Effect != "Allow" && s.Effect != "Deny" || len(s.Principal.AWS) == 0 {
			return nil, malformed("a statement lacks its effect or its principal")
		}
		for operator := range s.Condition {
			if operator != "StringEquals" && operator != "StringNotLike" {
				return nil, malformed("it has the operator " + operator)
			}
		}
	}
	return policy.Statement, nil
}

// checkNewPolicy is the lockout safety check: the caller must be able to replace the policy again.
func checkNewPolicy(in *kmsRequest) error {
	if _, err := parseKeyPolicy(in.Policy); err != nil {
		return err
	}
	if !in.BypassPolicyLockoutSafetyCheck && in.permittedBy(in.Policy, "", "PutKeyPolicy") != nil {
		return awsfake.Error("MalformedPolicyDocumentException", "The new key policy will not allow you to update the key policy in the future.")
	}
	return nil
}

// authorize checks a request against the policy of each key that it concerns, and against IAM for
// what has no policy (https://docs.aws.amazon.com/kms/latest/developerguide/alias-access.html).
func (m *keyManagement) authorize(region, action string, in *kmsRequest) error {
	if action == "CreateKey" || action == "ListKeys" || strings.Contains(action, "Alias") {
		if !in.hasIAMPermission() {
			return in.denied(action, "*", "because no identity-based policy allows the kms:"+action+" action")
		}
		if strings.HasPrefix(action, "List") {
			return nil
		}
	}
	for _, name := range []string{in.KeyId, in.TargetKeyId, in.AliasName} {
		arn, key, err := m.find(region, name)
		if err != nil || name == in.AliasName && action == "CreateAlias" {
			continue // the action reports that
		}
		if err := in.permittedBy(key.policy, arn, action); err != nil {
			return err
		}
	}
	return nil
}

// hasIAMPermission stands for the caller's IAM policies. The operator's allow all of KMS, and those
// of instances and applications allow none of it.
func (in *kmsRequest) hasIAMPermission() bool { return in.principal == defaultstack.OperatorRole }

// permittedBy evaluates the policy of a key. A statement for the account's root principal grants
// nothing itself: it only lets IAM policies do so.
func (in *kmsRequest) permittedBy(policy, key, action string) error {
	statements, err := parseKeyPolicy(policy)
	if err != nil {
		return err
	}
	var isAllowed, isDelegated bool
	for _, s := range statements {
		namesCaller := slices.Contains(s.Principal.AWS, "*") || slices.Contains(s.Principal.AWS, in.principal)
		namesAccount := slices.Contains(s.Principal.AWS, accountRoot) || slices.Contains(s.Principal.AWS, awsfake.AccountID)
		if !namesCaller && !namesAccount || !s.Action.match("kms:"+action) || !s.Resource.match(key) || !in.meets(s.Condition) {
			continue
		}
		if s.Effect == "Deny" {
			return in.denied(action, key, "with an explicit deny in a resource-based policy")
		}
		isAllowed, isDelegated = isAllowed || namesCaller, isDelegated || namesAccount
	}
	switch {
	case isAllowed, isDelegated && in.hasIAMPermission():
		return nil
	case isDelegated:
		return in.denied(action, key, "because no identity-based policy allows the kms:"+action+" action")
	}
	return in.denied(action, key, "because no resource-based policy allows the kms:"+action+" action")
}

// meets reports whether the request fulfils every condition of a statement.
func (in *kmsRequest) meets(conditions map[string]map[string]oneOrMore) bool {
	has := map[string]string{
		"aws:principalarn": in.principal, "aws:userid": defaultstack.RoleID(in.principal) + ":session",
		"kms:calleraccount": awsfake.AccountID, "kms:signingalgorithm": in.SigningAlgorithm,
	}
	for key, values := range conditions["StringEquals"] {
		if value := has[strings.ToLower(key)]; value == "" || !slices.Contains(values, value) {
			return false
		}
	}
	for key, patterns := range conditions["StringNotLike"] {
		if patterns.match(has[strings.ToLower(key)]) {
			return false
		}
	}
	return true
}

// match reports whether a name fits one of these patterns.
func (o oneOrMore) match(name string) bool {
	wildcards := strings.NewReplacer(`\*`, ".*", `\?`, ".")
	return slices.ContainsFunc(o, func(pattern string) bool {
		return regexp.MustCompile("(?i)^" + wildcards.Replace(regexp.QuoteMeta(pattern)) + "$").MatchString(name)
	})
}

// denied has the words of https://docs.aws.amazon.com/IAM/latest/UserGuide/troubleshoot_access-denied.html.
func (in *kmsRequest) denied(action, resource, why string) error {
	return awsfake.Error("AccessDeniedException",
		fmt.Sprintf("User: %s is not authorized to perform: kms:%s on resource: %s %s", in.principal, action, resource, why))
}
