package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// blueprint is what the template of a stack asks for, with the stack's parameters. It knows the
// functions that rules, hooks and sizes use. Any other is an error, so nothing is repaired on a guess.
type blueprint struct {
	Conditions map[string]yaml.Node                    `yaml:"Conditions"`
	Mappings   map[string]map[string]map[string]string `yaml:"Mappings"`
	Resources  map[string]struct {
		Type       string               `yaml:"Type"`
		Condition  string               `yaml:"Condition"`
		Properties map[string]yaml.Node `yaml:"Properties"`
	} `yaml:"Resources"`

	stack *stack
	err   error // the first one
}

func (s *Session) blueprintOf(ctx context.Context, k *stack) (*blueprint, error) {
	text, err := s.templateOf(ctx, k)
	if err != nil {
		return nil, err
	}
	b := &blueprint{stack: k}
	if err := yaml.Unmarshal([]byte(text), b); err != nil {
		return nil, fmt.Errorf("read the template of %s: %w", k.name, err)
	}
	return b, nil
}

// ofType returns the logical IDs of the resources whose condition holds.
func (b *blueprint) ofType(kind string) (ids []string) {
	for _, id := range slices.Sorted(maps.Keys(b.Resources)) {
		if r := b.Resources[id]; r.Type == kind && (r.Condition == "" || b.holds(r.Condition)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// decode fills a struct from the named properties of a resource.
func (b *blueprint) decode(id string, to any, names ...string) {
	properties := &yaml.Node{Kind: yaml.MappingNode}
	for _, name := range names {
		if value, has := b.Resources[id].Properties[name]; has {
			properties.Content = append(properties.Content, scalar(name), &value)
		}
	}
	if err := b.resolve(properties).Decode(to); b.err == nil {
		b.err = err
	}
}

func scalar(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

func (b *blueprint) holds(condition string) bool {
	n := b.Conditions[condition]
	return b.resolve(&n).Value == "true"
}

// noValue is the result of AWS::NoValue, which decodes as nothing.
var noValue = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}

// resolve returns a value without functions.
func (b *blueprint) resolve(n *yaml.Node) *yaml.Node {
	if name, argument := functionOf(n); name != "" {
		return b.call(name, argument)
	}
	resolved := *n
	resolved.Content = nil
	for _, child := range n.Content {
		if child = b.resolve(child); child != noValue || n.Kind == yaml.MappingNode {
			resolved.Content = append(resolved.Content, child)
		}
	}
	return &resolved
}

// functionOf reads both the short form of a function and the long one.
func functionOf(n *yaml.Node) (name string, argument *yaml.Node) {
	if strings.HasPrefix(n.Tag, "!") && !strings.HasPrefix(n.Tag, "!!") {
		return n.Tag[1:], n
	}
	if n.Kind != yaml.MappingNode || len(n.Content) != 2 {
		return "", nil
	}
	if name, isFunction := strings.CutPrefix(n.Content[0].Value, "Fn::"); isFunction || name == "Ref" || name == "Condition" {
		return name, n.Content[1]
	}
	return "", nil
}

func (b *blueprint) call(name string, n *yaml.Node) *yaml.Node {
	if name == "If" && len(n.Content) == 3 {
		if b.holds(n.Content[0].Value) {
			return b.resolve(n.Content[1])
		}
		return b.resolve(n.Content[2])
	}
	var words []string
	for _, child := range n.Content {
		words = append(words, b.resolve(child).Value)
	}
	parameter, isParameter := b.stack.parameters[n.Value]
	group, isGroupID := strings.CutSuffix(cmp.Or(n.Value, strings.Join(words, ".")), ".GroupId")
	switch truth := func(is bool) *yaml.Node { return scalar(strconv.FormatBool(is)) }; {
	case name == "Ref" && n.Value == "AWS::NoValue":
		return noValue
	case name == "Ref" && isParameter && parameter != hidden:
		return scalar(parameter)
	case name == "Ref" && b.stack.resources[n.Value] != "":
		return scalar(b.stack.resources[n.Value])
	case name == "GetAtt" && isGroupID && b.stack.resources[group] != "":
		return scalar(b.stack.resources[group])
	case name == "FindInMap" && len(words) == 3:
		return scalar(b.Mappings[words[0]][words[1]][words[2]])
	case name == "Condition":
		return truth(b.holds(n.Value))
	case name == "Equals" && len(words) == 2:
		return truth(words[0] == words[1])
	case name == "And":
		return truth(!slices.Contains(words, "false"))
	case name == "Or":
		return truth(slices.Contains(words, "true"))
	case name == "Not":
		return truth(slices.Contains(words, "false"))
	}
	b.err = cmp.Or(b.err, fmt.Errorf("the template was edited, and this program cannot evaluate the function %s in line %d", name, n.Line))
	return noValue
}
