package localcloud

import (
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// Inventory returns a sorted line for everything in the account. It reads the fakes' own state, so
// it also has what no request lists.
func (s *Server) Inventory() (lines []string) {
	s.Do(func(c *awsfake.Cloud) {
		for _, line := range c.Inventory() {
			lines = append(lines, strings.TrimSpace(line))
		}
		for _, m := range s.monitoring {
			for name := range m.groups {
				lines = append(lines, "log group "+name)
			}
			for i := range m.alarms {
				lines = append(lines, "alarm "+m.alarms[i].AlarmName)
			}
		}
	})
	for _, name := range s.stacks.Names() {
		lines = append(lines, "stack "+name)
	}
	s.kms.mu.Lock()
	defer s.kms.mu.Unlock()
	for arn, key := range s.kms.keys {
		lines = append(lines, map[bool]string{false: "key ", true: "key pending deletion "}[key.pendingDeletion]+arn)
	}
	for alias := range s.kms.aliases {
		lines = append(lines, "alias "+alias)
	}
	slices.Sort(lines)
	return lines
}

// drop deletes a resource of a stack, for which the local cloud has no request.
func (s *Server) drop(kind, id string) {
	s.Do(func(c *awsfake.Cloud) {
		switch kind {
		case "AWS::EC2::SecurityGroup":
			c.DropSecurityGroup(id)
		case "AWS::EC2::LaunchTemplate":
			c.DropLaunchTemplate(id)
		case "AWS::CloudWatch::Alarm":
			if m := s.monitoring[c.Region()]; m != nil {
				m.alarms = slices.DeleteFunc(m.alarms, func(a alarm) bool { return a.AlarmName == id })
			}
		}
	})
}
