// Package stack creates the resources of a CloudFormation template in the local cloud, so that a test installs the product like an operator,
// with the original template. It supports the functions and resource types of our template, and returns an error for others.
//
// The local cloud enforces only key policies, so roles and policies are accepted but not created.
package stack

import (
	"context"
	"fmt"
	"maps"

	"github.com/aws/aws-sdk-go-v2/aws"
	"go.yaml.in/yaml/v3"
)

// Stack is a created template.
type Stack struct {
	Name    string
	Outputs map[string]string

	aws        aws.Config
	template   template
	parameters map[string]string
	resources  map[string]attributes // by logical ID
	order      []string              // logical IDs in the order of creation
	creating   map[string]bool       // to detect circular references
	ctx        context.Context       // of the current Create or Update

	// These are for a [Service].
	id      string
	suffix  string                     // of generated names
	created func(id string, err error) // may be nil
	drop    func(kind, id string)      // see [Service.Drop]
	isPlan  bool                       // nothing is created

	// These are of the running update.
	versions Versions
	reused   string // the version of the launch template that it takes instead of a new one
	refresh  string // the ID of the refresh that it has started for its group
}

// attributes are the results of Fn::GetAtt for a resource. The attribute Ref is the result of Ref.
type attributes map[string]string

// Create creates the resources of a template in the region of the configuration.
func Create(ctx context.Context, config aws.Config, name, text string, parameters map[string]string) (*Stack, error) {
	s, err := load(ctx, config, name, text, parameters)
	if err != nil {
		return nil, err
	}
	if err := s.createAll(); err != nil {
		return nil, fmt.Errorf("stack %s: %w", name, err)
	}
	return s, s.output()
}

// load returns a stack without resources.
func load(ctx context.Context, config aws.Config, name, text string, parameters map[string]string) (*Stack, error) {
	s := &Stack{Name: name, aws: config, parameters: map[string]string{}, resources: map[string]attributes{}, creating: map[string]bool{}, ctx: ctx}
	if err := yaml.Unmarshal([]byte(text), &s.template); err != nil {
		return nil, fmt.Errorf("template of %s: %w", name, err)
	}
	for key, p := range s.template.Parameters {
		given, ok := parameters[key]
		switch {
		case ok:
			s.parameters[key] = given
		case p.Default != nil:
			s.parameters[key] = *p.Default
		default:
			return nil, fmt.Errorf("stack %s: parameter %s is missing", name, key)
		}
	}
	for key := range parameters {
		if _, ok := s.template.Parameters[key]; !ok {
			return nil, fmt.Errorf("stack %s: the template has no parameter %s", name, key)
		}
	}
	return s, nil
}

// Update changes parameters. This creates a new version of the launch template, and starts an instance refresh.
func (s *Stack) Update(ctx context.Context, parameters map[string]string) error {
	s.ctx = ctx
	maps.Copy(s.parameters, parameters)
	for _, id := range s.order {
		if update := kinds[s.typeOf(id)].update; update != nil {
			if err := update(s, id); err != nil {
				return fmt.Errorf("stack %s: resource %s: %w", s.Name, id, err)
			}
		}
	}
	return s.output()
}

func (s *Stack) noEcho() (names []string) {
	for name, p := range s.template.Parameters {
		if p.NoEcho {
			names = append(names, name)
		}
	}
	return names
}

func (s *Stack) typeOf(id string) string {
	if kind := field(field(&s.template.Resources, id), "Type"); kind != nil {
		return kind.Value
	}
	return ""
}

// createAll creates the resources whose condition is true.
func (s *Stack) createAll() error {
	for i := 0; i < len(s.template.Resources.Content); i += 2 {
		id := s.template.Resources.Content[i].Value
		if wanted, err := s.wants(id); err != nil {
			return err
		} else if !wanted {
			continue
		}
		if _, err := s.resource(id); err != nil {
			return fmt.Errorf("resource %s: %w", id, err)
		}
	}
	return nil
}

// wants reports whether the template has a resource, and its condition is true.
func (s *Stack) wants(id string) (bool, error) {
	body := field(&s.template.Resources, id)
	if condition := field(body, "Condition"); condition != nil {
		return s.condition(condition.Value)
	}
	return body != nil, nil
}

// nameOf returns the name that CloudFormation would generate for a resource.
func (s *Stack) nameOf(id string) string { return s.Name + "-" + id + s.suffix }

// resource returns a resource. It creates it if necessary, after the resources that it refers to.
func (s *Stack) resource(id string) (attributes, error) {
	if created, ok := s.resources[id]; ok {
		return created, nil
	}
	name := s.typeOf(id)
	if name == "" {
		return nil, fmt.Errorf("no parameter or resource %s", id)
	}
	kind, ok := kinds[name]
	if !ok {
		return nil, fmt.Errorf("type %s is not supported", name)
	}
	if s.creating[id] {
		return nil, fmt.Errorf("%s refers to itself", id)
	}
	s.creating[id] = true
	defer delete(s.creating, id)
	if s.isPlan {
		kind.create = accept
	}
	created, err := kind.create(s, id)
	if err == nil {
		s.resources[id] = created
		s.order = append(s.order, id)
	}
	if s.created != nil {
		s.created(id, err)
	}
	return created, err
}

func (s *Stack) attribute(id, name string) (string, error) {
	created, err := s.resource(id)
	if err != nil {
		return "", err
	}
	v, ok := created[name]
	if !ok && !s.isPlan {
		return "", fmt.Errorf("%s has no attribute %s", id, name)
	}
	return v, nil
}

// properties evaluates the properties of a resource.
func (s *Stack) properties(id string) (properties, error) {
	n := field(field(&s.template.Resources, id), "Properties")
	if n == nil {
		return nil, nil
	}
	v, err := s.value(n)
	if err != nil {
		return nil, err
	}
	fields, _ := v.(map[string]any)
	return fields, nil
}

func (s *Stack) output() error {
	s.Outputs = map[string]string{}
	for name, o := range s.template.Outputs {
		v, err := s.value(&o.Value)
		if err != nil {
			return fmt.Errorf("output %s: %w", name, err)
		}
		s.Outputs[name] = fmt.Sprint(v)
	}
	return nil
}

// field returns a value of a mapping; nil if there is none.
func field(n *yaml.Node, name string) *yaml.Node {
	for i := 0; n != nil && i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == name {
			return n.Content[i+1]
		}
	}
	return nil
}
