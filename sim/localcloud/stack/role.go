package stack

import (
	"encoding/json"
	"maps"
	"slices"
)

const rolePolicyType = "AWS::IAM::RolePolicy"

// instanceRole is what decides the permissions of a stack's instances.
type instanceRole struct {
	statements map[string][]any // by the name of their policy
	tags       map[string]any   // as condition keys
}

// note takes the properties of the role, or of a policy that is a resource of its own.
func (r *instanceRole) note(p properties) {
	if r.statements == nil {
		r.statements, r.tags = map[string][]any{}, map[string]any{}
	}
	for _, policy := range append(p.list("Policies"), p) {
		if name := policy.text("PolicyName"); name != nil {
			r.statements[*name], _ = policy.fields("PolicyDocument")["Statement"].([]any)
		}
	}
	for _, tag := range p.list("Tags") {
		r.tags["aws:PrincipalTag/"+*tag.text("Key")] = *tag.text("Value")
	}
}

func (v *Service) roleOfStack(name string) instanceRole {
	for _, d := range slices.Backward(v.stacks) {
		if *d.StackName == name {
			return d.role
		}
	}
	return instanceRole{}
}

// PolicyOf returns all policies of the instance role of the last stack with a name, as one.
func (v *Service) PolicyOf(name string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var all []any
	byPolicy := v.roleOfStack(name).statements
	for _, policy := range slices.Sorted(maps.Keys(byPolicy)) {
		all = append(all, byPolicy[policy]...)
	}
	text, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": all}) // it is from a template
	return string(text)
}

// RoleTagsOf returns the condition keys for the tags of that role.
func (v *Service) RoleTagsOf(name string) map[string]any {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.roleOfStack(name).tags)
}
