package defaultstack

import "github.com/etcd-appliance/etcd-appliance/sim/awsfake"

// Operator is the name of the role that has created the stack.
const Operator = "admin"

// The roles that may sign with the CA key.
const (
	InstanceRole = "arn:aws:iam::" + awsfake.AccountID + ":role/" + awsfake.Role
	OperatorRole = "arn:aws:iam::" + awsfake.AccountID + ":role/people/" + Operator
)

// KeyPolicy is the policy of the CA key.
const KeyPolicy = `{"Version": "2012-10-17", "Statement": [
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
		"Sid": "SignCertificates", "Effect": "Allow", "Resource": "*", "Principal": {"AWS": "*"}, "Action": "kms:Sign",
		"Condition": {"StringEquals": {
			"aws:PrincipalArn": ["` + OperatorRole + `", "` + InstanceRole + `"],
			"kms:SigningAlgorithm": "RSASSA_PKCS1_V1_5_SHA_256"
		}}
	}
]}`
