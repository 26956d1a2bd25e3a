package stack

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// roleTags gives an instance of a [Service] the named role of its stack. Elsewhere it has the
// cloud's default role, which [createKey] trusts.
func (s *Stack) roleTags() ([]astypes.Tag, error) {
	role, err := s.properties("Role")
	if role.text("RoleName") == nil || s.suffix == "" {
		return nil, err
	}
	return []astypes.Tag{{Key: aws.String(awsfake.RoleTag), Value: role.text("RoleName"), PropagateAtLaunch: aws.Bool(true)}}, nil
}

// removeInstance deletes what [createInstance] has created.
func (s *Stack) removeInstance(id string) error {
	err := s.removeGroup(aws.String(s.nameOf(id)))
	if err == nil && s.drop != nil {
		s.drop("AWS::EC2::LaunchTemplate", s.resources[id]["template"])
	}
	return err
}
