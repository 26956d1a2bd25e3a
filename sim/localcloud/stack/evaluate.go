package stack

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// template is the supported part of a CloudFormation template. Its values are YAML nodes until they are needed, so a resource with a false
// condition is never evaluated.
type template struct {
	Parameters map[string]struct {
		Type    string  `yaml:"Type"`
		Default *string `yaml:"Default"`
		NoEcho  bool    `yaml:"NoEcho"`
	} `yaml:"Parameters"`
	Mappings   map[string]map[string]map[string]string `yaml:"Mappings"`
	Conditions map[string]yaml.Node                    `yaml:"Conditions"`
	Resources  yaml.Node                               `yaml:"Resources"` // in the order of the file
	Outputs    map[string]struct {
		Value yaml.Node `yaml:"Value"`
	} `yaml:"Outputs"`
}

// absent is the value of AWS::NoValue. Lists and mappings omit it.
type absent struct{}

// value evaluates a node and returns a string, an absent, a []any or a map[string]any. Numbers and booleans are strings, as in
// CloudFormation.
func (s *Stack) value(n *yaml.Node) (any, error) {
	if n == nil {
		return absent{}, nil
	}
	if function, argument := call(n); function != "" {
		v, err := s.call(function, argument)
		if err != nil {
			return nil, fmt.Errorf("line %d: %s: %w", n.Line, function, err)
		}
		return v, nil
	}
	switch n.Kind {
	case yaml.ScalarNode:
		return n.Value, nil
	case yaml.SequenceNode:
		list := []any{}
		for _, item := range n.Content {
			v, err := s.value(item)
			if err != nil {
				return nil, err
			}
			if _, omit := v.(absent); !omit {
				list = append(list, v)
			}
		}
		return list, nil
	case yaml.MappingNode:
		fields := map[string]any{}
		for i := 0; i < len(n.Content); i += 2 {
			v, err := s.value(n.Content[i+1])
			if err != nil {
				return nil, err
			}
			if _, omit := v.(absent); !omit {
				fields[n.Content[i].Value] = v
			}
		}
		return fields, nil
	default:
		return nil, fmt.Errorf("line %d: aliases are not supported", n.Line)
	}
}

// call parses a function in both of its forms, !Sub x and {"Fn::Sub": x}. It returns the argument without its tag.
func call(n *yaml.Node) (function string, argument *yaml.Node) {
	if strings.HasPrefix(n.Tag, "!") && !strings.HasPrefix(n.Tag, "!!") {
		plain := *n
		plain.Tag = ""
		return n.Tag[1:], &plain
	}
	if n.Kind == yaml.MappingNode && len(n.Content) == 2 {
		if name := n.Content[0].Value; name == "Ref" || name == "Condition" || strings.HasPrefix(name, "Fn::") {
			return strings.TrimPrefix(name, "Fn::"), n.Content[1]
		}
	}
	return "", nil
}

// call evaluates a function
// (https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/intrinsic-function-reference.html).
func (s *Stack) call(function string, n *yaml.Node) (any, error) {
	switch function {
	case "If": // evaluates only the selected branch
		if len(n.Content) != 3 {
			return nil, errors.New("takes three arguments")
		}
		holds, err := s.condition(n.Content[0].Value)
		if err != nil {
			return nil, err
		}
		if holds {
			return s.value(n.Content[1])
		}
		return s.value(n.Content[2])
	case "Sub":
		return s.substitute(n)
	case "GetAtt":
		if n.Kind == yaml.ScalarNode {
			resource, attribute, _ := strings.Cut(n.Value, ".")
			return s.attribute(resource, attribute)
		}
	}
	v, err := s.value(n)
	if err != nil {
		return nil, err
	}
	switch arguments, _ := v.([]any); {
	case function == "Ref":
		return s.ref(fmt.Sprint(v))
	case function == "Condition":
		holds, err := s.condition(fmt.Sprint(v))
		return strconv.FormatBool(holds), err
	case function == "Base64":
		return base64.StdEncoding.EncodeToString(fmt.Append(nil, v)), nil
	case function == "Not" && len(arguments) == 1:
		return strconv.FormatBool(arguments[0] != "true"), nil
	case function == "And" && len(arguments) > 1:
		return strconv.FormatBool(!slices.ContainsFunc(arguments, func(a any) bool { return a != "true" })), nil
	case function == "Or" && len(arguments) > 1:
		return strconv.FormatBool(slices.Contains(arguments, any("true"))), nil
	case function == "Equals" && len(arguments) == 2:
		return strconv.FormatBool(arguments[0] == arguments[1]), nil
	case function == "Split" && len(arguments) == 2:
		parts := []any{}
		for part := range strings.SplitSeq(fmt.Sprint(arguments[1]), fmt.Sprint(arguments[0])) {
			parts = append(parts, part)
		}
		return parts, nil
	case function == "Join" && len(arguments) == 2:
		return strings.Join(properties{"list": arguments[1]}.texts("list"), fmt.Sprint(arguments[0])), nil
	case function == "Select" && len(arguments) == 2:
		list, _ := arguments[1].([]any)
		if i, err := strconv.Atoi(fmt.Sprint(arguments[0])); err == nil && i >= 0 && i < len(list) {
			return list[i], nil
		}
	case function == "FindInMap" && len(arguments) == 3:
		found, ok := s.template.Mappings[fmt.Sprint(arguments[0])][fmt.Sprint(arguments[1])][fmt.Sprint(arguments[2])]
		if !ok {
			return nil, fmt.Errorf("no mapping for %v", arguments)
		}
		return found, nil
	}
	return nil, fmt.Errorf("not supported with %v", v)
}

func (s *Stack) condition(name string) (bool, error) {
	n, ok := s.template.Conditions[name]
	if !ok {
		return false, fmt.Errorf("no condition %s", name)
	}
	v, err := s.value(&n)
	return v == "true", err
}

// variable matches ${Name} in the text of Fn::Sub. ${!Name} is a literal ${Name}.
var variable = regexp.MustCompile(`\$\{[^}]+\}`)

// substitute evaluates Fn::Sub, whose argument is a text, or a list of a text and its variables.
func (s *Stack) substitute(n *yaml.Node) (string, error) {
	text, own := n.Value, map[string]any{}
	if n.Kind == yaml.SequenceNode && len(n.Content) == 2 {
		text = n.Content[0].Value
		v, err := s.value(n.Content[1])
		if err != nil {
			return "", err
		}
		own, _ = v.(map[string]any)
	}
	var failed error
	out := variable.ReplaceAllStringFunc(text, func(match string) string {
		name := match[2 : len(match)-1]
		if literal, ok := strings.CutPrefix(name, "!"); ok {
			return "${" + literal + "}"
		}
		if v, ok := own[name]; ok {
			return fmt.Sprint(v)
		}
		var v any
		var err error
		if resource, attribute, dotted := strings.Cut(name, "."); dotted {
			v, err = s.attribute(resource, attribute)
		} else {
			v, err = s.ref(name)
		}
		failed = errors.Join(failed, err)
		return fmt.Sprint(v)
	})
	return out, failed
}

// ref evaluates Ref: a parameter, a pseudo parameter, or the ID of a resource.
func (s *Stack) ref(name string) (any, error) {
	if v, ok := s.parameters[name]; ok {
		return v, nil
	}
	switch name {
	case "AWS::NoValue":
		return absent{}, nil
	case "AWS::Region":
		return s.aws.Region, nil
	case "AWS::AccountId":
		return awsfake.AccountID, nil
	case "AWS::Partition":
		return "aws", nil
	case "AWS::URLSuffix":
		return "amazonaws.com", nil
	case "AWS::StackName":
		return s.Name, nil
	}
	return s.attribute(name, "Ref")
}
