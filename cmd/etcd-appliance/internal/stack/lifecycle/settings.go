package lifecycle

import (
	"cmp"
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
)

// Setting is a parameter of a stack.
type Setting struct {
	// The parameter's name.
	Name string `json:"name"`
	// Its value in the stack.
	Value string `json:"value"`
	// Whether that is the template's default.
	IsDefault bool `json:"default"`
	// The value in effect, if `roll`, `secure` or `rekey` has overridden the parameter.
	Actual string `json:"actual,omitempty"`
	// The parameter's description.
	Description string `json:"description,omitempty"`
}

// Settings returns the parameters and the outputs of a cluster's stack, also of a deleted one.
func (s *Session) Settings(ctx context.Context, name string) (list []Setting, outputs map[string]string, err error) {
	if err := s.open(ctx); err != nil {
		return nil, nil, err
	}
	k, err := s.find(ctx, name)
	if k == nil && err == nil {
		k, err = s.predecessor(ctx, name)
	}
	if k == nil {
		return nil, nil, cmp.Or(err, s.missing(name))
	}
	g, err := s.groupOf(ctx, k)
	if err != nil {
		return nil, nil, err
	}
	actual, err := s.overridesOf(ctx, k, g)
	if err != nil {
		return nil, nil, err
	}
	t, err := parseTemplate(templates.CloudFormation())
	if err != nil {
		return nil, nil, err
	}
	for _, name := range k.parameters.names() {
		declared, value := t.Parameters[name], k.parameters[name]
		list = append(list, Setting{name, value, t.has(name) && value == declared.Default, actual[name], declared.Description})
	}
	outputs = map[string]string{}
	for _, o := range k.Outputs {
		outputs[aws.ToString(o.OutputKey)] = aws.ToString(o.OutputValue)
	}
	return list, outputs, nil
}

// CompleteParameter suggests the names of the parameters for --set, and then their values.
func CompleteParameter(_ *cobra.Command, _ []string, typed string) (list []string, _ cobra.ShellCompDirective) {
	t, err := parseTemplate(templates.CloudFormation())
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	if name, _, hasName := strings.Cut(typed, "="); hasName {
		for _, value := range t.Parameters[name].AllowedValues {
			list = append(list, name+"="+value)
		}
		return list, cobra.ShellCompDirectiveNoFileComp
	}
	for _, name := range t.defaults().names() {
		list = append(list, name+"=")
	}
	return list, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}
