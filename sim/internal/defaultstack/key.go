package defaultstack

import (
	"crypto/sha256"
	"fmt"
	"path"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// Operator is the name of the role that has created the stack.
const Operator = "admin"

// The roles that may sign with the CA key.
const (
	InstanceRole = "arn:aws:iam::" + awsfake.AccountID + ":role/" + awsfake.Role
	OperatorRole = "arn:aws:iam::" + awsfake.AccountID + ":role/people/" + Operator
)

// RoleID returns the unique ID of the role with a name or an ARN.
func RoleID(role string) string {
	return fmt.Sprintf("AROA%.8X", sha256.Sum256([]byte(path.Base(role))))
}

// KeyPolicy is the policy of the CA key.
var KeyPolicy = `{"Version": "2012-10-17", "Statement": [
	{
		"Sid": "AdministerButNotSign", "Effect": "Allow", "Resource": "*",
		"Principal": {"AWS": "arn:aws:iam::` + awsfake.AccountID + `:root"},
		"Action": [
			"kms:Describe*", "kms:Get*", "kms:List*", "kms:*Alias", "kms:PutKeyPolicy", "kms:UpdateKeyDescription",
			"kms:TagResource", "kms:UntagResource", "kms:EnableKey", "kms:DisableKey", "kms:ScheduleKeyDeletion", "kms:CancelKeyDeletion"
		]
	},
	{
		"Sid": "VerifyInThisAccount", "Effect": "Allow", "Resource": "*", "Principal": {"AWS": "*"}, "Action": "kms:GetPublicKey",
		"Condition": {"StringEquals": {"kms:CallerAccount": "` + awsfake.AccountID + `"}}
	},
	{
		"Sid": "NoLaterRoleOfThatName", "Effect": "Deny", "Resource": "*", "Principal": {"AWS": "*"}, "Action": "kms:Sign",
		"Condition": {"StringEquals": {"aws:PrincipalArn": "` + InstanceRole + `"}, "StringNotLike": {"aws:userid": "` + RoleID(InstanceRole) + `:*"}}
	},
	{
		"Sid": "SignCertificates", "Effect": "Allow", "Resource": "*", "Principal": {"AWS": "*"}, "Action": "kms:Sign",
		"Condition": {"StringEquals": {
			"aws:PrincipalArn": ["` + OperatorRole + `", "` + InstanceRole + `"],
			"kms:SigningAlgorithm": "RSASSA_PKCS1_V1_5_SHA_256"
		}}
	}
]}`
