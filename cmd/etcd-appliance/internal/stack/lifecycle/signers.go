package lifecycle

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

// takeOverKey lets a new stack sign with its key, in place of the deleted stack of its name.
func (s *Session) takeOverKey(ctx context.Context, k *stack) error {
	if k.parameters[paramAuthorityKeyArn] == "" {
		return nil
	}
	before, err := s.predecessor(ctx, k.name)
	if err != nil {
		return err
	}
	formerOperator := ""
	if before != nil && idOf(before.retained().key) == idOf(k.retained().key) {
		formerOperator = before.parameters[paramOperatorRole]
	}
	return s.allowSigners(ctx, k, k.parameters, formerOperator)
}

// allowSigners lets the stack's instance role and the operator in p sign with an existing key, whose
// policy CloudFormation cannot set. It removes the former operator and the roles of earlier stacks.
func (s *Session) allowSigners(ctx context.Context, k *stack, p parameters, formerOperator string) error {
	key := p[paramAuthorityKeyArn]
	if key == "" || k.resources["Role"] == "" {
		return nil
	}
	found, err := iam.NewFromConfig(s.aws).GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String(k.resources["Role"])})
	if err != nil {
		return fmt.Errorf("read the instance role: %w", err)
	}
	role := fmt.Sprintf("arn:%s:iam::%s:role/%s", s.caller.Partition, s.caller.AccountID, k.resources["Role"])
	isOfStack := s.rolesOf(k).MatchString
	isOurs, err := s.changeSigners(ctx, key, signers{
		isStale: func(signer string) bool { return signer == formerOperator || isOfStack(signer) },
		added:   []string{role, p[paramOperatorRole]},
		guard:   templates.RoleGuard(role, aws.ToString(found.Role.RoleId)),
	})
	if err == nil && !isOurs {
		s.say("The CA key has a custom policy. Make sure that it lets %s sign: "+docs.Pages+"security.md#use-an-existing-key", role)
	}
	return err
}

// distrust removes the role of a deleted or failed stack from the signers of a key. If the policy lacks
// the role's unique ID, anyone who creates a role of that name could sign certificates for the next cluster.
func (s *Session) distrust(ctx context.Context, k *stack, key string) error {
	if key == "" || s.DryRun {
		return nil
	}
	_, err := s.changeSigners(ctx, key, signers{isStale: s.rolesOf(k).MatchString})
	return err
}

// rolesOf matches the instance roles of all stacks of a name. CloudFormation names a role after its
// stack and its logical ID.
func (s *Session) rolesOf(k *stack) *regexp.Regexp {
	return regexp.MustCompile(":" + s.caller.AccountID + ":role/" + regexp.QuoteMeta(k.name) + "-Role-[A-Za-z0-9]+$")
}

// signers is a change of the roles that may sign.
type signers struct {
	isStale func(arn string) bool
	added   []string
	guard   string // statement that binds an added role to its unique ID; empty: none
}

// changeSigners is [withSigners] for the policy of a key.
func (s *Session) changeSigners(ctx context.Context, key string, change signers) (isOurs bool, err error) {
	out, err := kms.NewFromConfig(s.aws).GetKeyPolicy(ctx, &kms.GetKeyPolicyInput{KeyId: &key, PolicyName: aws.String("default")})
	if err != nil {
		return false, fmt.Errorf("read the policy of the CA key: %w", err)
	}
	policy, isOurs := withSigners(aws.ToString(out.Policy), change)
	if same, _ := withSigners(aws.ToString(out.Policy), signers{isStale: func(string) bool { return false }}); policy == same {
		return isOurs, nil
	}
	if _, err := kms.NewFromConfig(s.aws).PutKeyPolicy(ctx, &kms.PutKeyPolicyInput{KeyId: &key, PolicyName: aws.String("default"), Policy: &policy}); err != nil {
		return true, fmt.Errorf("change who may sign with the CA key: %w", err)
	}
	return true, nil
}

// noSigner is the signer of a key that has none. No principal has this ARN, and IAM refuses an empty list.
const noSigner = "none"

// withSigners changes the roles in the statements that our templates write, and nothing else.
func withSigners(text string, change signers) (changed string, isOurs bool) {
	var policy map[string]any
	if json.Unmarshal([]byte(text), &policy) != nil {
		return "", false
	}
	var statements []any
	all, _ := policy["Statement"].([]any)
	for _, one := range all {
		statement, _ := one.(map[string]any)
		condition, _ := statement["Condition"].(map[string]any)
		equals, _ := condition["StringEquals"].(map[string]any)
		switch named := equals["aws:PrincipalArn"]; {
		case named == nil:
		case statement["Sid"] == "SignCertificates":
			equals["aws:PrincipalArn"], isOurs = change.apply(named), true
		case statement["Sid"] == "NoLaterRoleOfThatName" && (change.guard != "" || change.isStale(fmt.Sprint(named))):
			continue
		}
		statements = append(statements, one)
	}
	var guard any
	if json.Unmarshal([]byte(change.guard), &guard) == nil {
		statements = append(statements, guard)
	}
	policy["Statement"] = statements
	encoded, err := json.Marshal(policy)
	if !isOurs || err != nil {
		return "", false
	}
	return string(encoded), true
}

// apply returns the signers after the change.
func (c signers) apply(before any) []string {
	old, isList := before.([]any)
	if !isList { // a policy may have a string for a list of one
		old = []any{before}
	}
	after := slices.DeleteFunc(slices.Clone(c.added), func(signer string) bool { return signer == "" })
	for _, signer := range old {
		if name := fmt.Sprint(signer); name != noSigner && !c.isStale(name) && !slices.Contains(after, name) {
			after = append(after, name)
		}
	}
	if len(after) == 0 {
		return []string{noSigner}
	}
	return after
}
