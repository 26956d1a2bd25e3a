package issuer

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// Role is the ARN of an IAM role without its path. STS does not return the path, and IAM gives a name only once in an account, whatever the path
// (https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html).
type Role string

// name is the role without its account: the certificate names the owner in a field that holds 64 characters.
func (r Role) name() string { return string(r[strings.LastIndexByte(string(r), '/')+1:]) }

var (
	rolePattern    = regexp.MustCompile(`^arn:(aws[a-z-]*):iam::([0-9]{12}):role/(?:[!-~]+/)?([\w+=,.@-]{1,64})$`)
	sessionPattern = regexp.MustCompile(`^arn:(aws[a-z-]*):sts::([0-9]{12}):assumed-role/([\w+=,.@-]{1,64})/[\w+=,.@-]{1,64}$`)
)

// ParseRole accepts the ARN of a role, and that of a session, which `aws sts get-caller-identity` prints.
func ParseRole(arn string) (Role, error) {
	if found := rolePattern.FindStringSubmatch(arn); found != nil {
		return roleOf(found), nil
	}
	return sessionRole(arn)
}

// sessionRole returns the role of a session. A user or the root of an account has no session: their keys never expire, which makes them secrets.
func sessionRole(arn string) (Role, error) {
	found := sessionPattern.FindStringSubmatch(arn)
	if found == nil {
		return "", fmt.Errorf("%q is not an IAM role", arn)
	}
	return roleOf(found), nil
}

func roleOf(parts []string) Role {
	return Role("arn:" + parts[1] + ":iam::" + parts[2] + ":role/" + parts[3])
}

// CheckUser returns an error unless applications may get certificates for a user of etcd.
func CheckUser(name string) error {
	switch {
	case name == grants.Root:
		return errors.New("the user root is for operators: get its certificate with etcd-appliance cert and the permission kms:Sign")
	case !grants.UserName.MatchString(name):
		return fmt.Errorf("%q is not a name of 1 to 64 letters, digits, dots, hyphens, underscores and @", name)
	}
	return nil
}
