package stack

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

const ingressType = "AWS::EC2::SecurityGroupIngress"

func createSecurityGroup(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	out, err := ec2.NewFromConfig(s.aws).CreateSecurityGroup(s.ctx, &ec2.CreateSecurityGroupInput{
		GroupName: aws.String(s.nameOf(id)), Description: p.text("GroupDescription"), VpcId: p.text("VpcId"),
	})
	if err != nil {
		return nil, err
	}
	group := attributes{"Ref": *out.GroupId, "GroupId": *out.GroupId, "description": *p.text("GroupDescription")}
	return group, s.setRules(group, p.list("SecurityGroupIngress"))
}

// updateSecurityGroup refuses what CloudFormation refuses: a new description needs a new group, whose name is taken.
func updateSecurityGroup(s *Stack, id string) error {
	p, err := s.properties(id)
	if err != nil {
		return err
	}
	if p.text("GroupName") != nil && *p.text("GroupDescription") != s.resources[id]["description"] {
		return errors.New("a custom-named resource requires replacing")
	}
	return s.setRules(s.resources[id], p.list("SecurityGroupIngress"))
}

func createIngress(s *Stack, id string) (attributes, error) {
	p, err := s.properties(id)
	if err != nil {
		return nil, err
	}
	rule := attributes{"Ref": id, "GroupId": *p.text("GroupId")}
	return rule, s.setRules(rule, []properties{p})
}

func updateIngress(s *Stack, id string) error {
	p, err := s.properties(id)
	if err != nil {
		return err
	}
	return s.setRules(s.resources[id], []properties{p})
}

// setRules adds the new rules of a resource, and then removes its former ones.
func (s *Stack) setRules(resource attributes, rules []properties) (err error) {
	var current []properties
	_ = json.Unmarshal([]byte(resource["rules"]), &current) // a new resource has none
	defer func() {
		text, failed := json.Marshal(current)
		resource["rules"], err = string(text), errors.Join(err, failed)
	}()
	client, group := ec2.NewFromConfig(s.aws), aws.String(resource["GroupId"])
	for _, rule := range rules {
		if slices.ContainsFunc(current, rule.equals) {
			continue
		}
		if _, err := client.AuthorizeSecurityGroupIngress(s.ctx, &ec2.AuthorizeSecurityGroupIngressInput{GroupId: group, IpPermissions: rule.permissions()}); err != nil {
			return err
		}
		current = append(current, rule)
	}
	for _, rule := range slices.Clone(current) {
		if slices.ContainsFunc(rules, rule.equals) {
			continue
		}
		if _, err := client.RevokeSecurityGroupIngress(s.ctx, &ec2.RevokeSecurityGroupIngressInput{GroupId: group, IpPermissions: rule.permissions()}); err != nil {
			return err
		}
		current = slices.DeleteFunc(current, rule.equals)
	}
	return nil
}

func (p properties) equals(other properties) bool { return reflect.DeepEqual(p, other) }

func (p properties) permissions() []ec2types.IpPermission {
	permission := ec2types.IpPermission{IpProtocol: p.text("IpProtocol"), FromPort: p.number("FromPort"), ToPort: p.number("ToPort")}
	if source := p.text("SourceSecurityGroupId"); source != nil {
		permission.UserIdGroupPairs = []ec2types.UserIdGroupPair{{GroupId: source, Description: p.text("Description")}}
	} else {
		permission.IpRanges = []ec2types.IpRange{{CidrIp: p.text("CidrIp"), Description: p.text("Description")}}
	}
	return []ec2types.IpPermission{permission}
}
