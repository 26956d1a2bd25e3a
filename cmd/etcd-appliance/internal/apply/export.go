package apply

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Export prints the file of a running cluster.
func Export(ctx context.Context, c *command.Call, s *lifecycle.Session) error {
	stack, err := s.Export(ctx, c.Name)
	if err != nil {
		return err
	}
	found, err := compare(ctx, c, &access.Wish{})
	if err != nil {
		return err
	}
	text, err := render(stack, found.Others)
	if err == nil {
		_, err = c.Out.Write(text)
	}
	return err
}

// mapping is a YAML mapping that keeps its order.
type mapping struct{ yaml.Node }

func newMapping() *mapping { return &mapping{yaml.Node{Kind: yaml.MappingNode}} }

// text is a value that any parser of YAML reads as written.
func text(value string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
	if number, err := strconv.Atoi(value); err == nil && strconv.Itoa(number) == value {
		n.Tag = "!!int"
	}
	if _, isSwitch := switches[strings.ToLower(value)]; isSwitch || lookalike.MatchString(value) || strings.Contains(value, "\n") {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

func (m *mapping) add(name string, value *yaml.Node) {
	if value.Kind == yaml.ScalarNode || len(value.Content) > 0 {
		m.Content = append(m.Content, text(name), value)
	}
}

// values returns a single value as it is, and any other number as a list.
func values[T ~string](all []T) *yaml.Node {
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, value := range all {
		list.Content = append(list.Content, text(string(value)))
	}
	if len(all) == 1 {
		return list.Content[0]
	}
	return list
}

// assignments returns the mapping of a list of NAME=VALUE.
func assignments(list []string) *yaml.Node {
	m := newMapping()
	for _, assignment := range list {
		name, value, _ := strings.Cut(assignment, "=")
		m.add(name, text(value))
	}
	return &m.Node
}

func render(stack *lifecycle.Request, applications []access.Other) ([]byte, error) {
	root, parameters := newMapping(), newMapping()
	root.add("name", text(stack.Name))
	for _, k := range lifecycle.Keys() {
		for _, assignment := range stack.Set {
			value, isSet := strings.CutPrefix(assignment, k.Parameter+"=")
			node := text(value)
			if k.IsList && value != "" {
				node = values(strings.Split(value, ","))
			}
			if isSet && k.Flag != "" {
				root.add(k.Flag, node)
			} else if isSet {
				parameters.add(k.Parameter, node)
			}
		}
	}
	root.add("etcd-arg", values(stack.EtcdArgs))
	root.add("env", assignments(stack.Env))
	root.add("tag", assignments(stack.Tags))
	root.add(setKey, &parameters.Node)
	all, name := newMapping(), text(applicationsKey)
	for i := range applications {
		if app := &applications[i]; app.Obstacle == "" {
			all.add(app.Name, renderApplication(&app.Declared))
		} else {
			name.HeadComment += fmt.Sprintf("A file cannot describe the user %s: %s\n", cli.Escaped(app.Name), cli.Escaped(app.Obstacle))
		}
	}
	name.HeadComment = strings.TrimSpace(name.HeadComment)
	root.Content = append(root.Content, name, &all.Node)
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(&root.Node), encoder.Close())
	return out.Bytes(), err
}

func renderApplication(d *access.Declared) *yaml.Node {
	m := newMapping()
	m.add("prefix", values(d.Prefixes))
	m.add("read-prefix", values(d.ReadPrefixes))
	m.add("role", values(d.Roles))
	if d.MaxSize > 0 {
		m.add("max-size", text(exactly(d.MaxSize, []unit{{"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"B", 1}})))
	}
	if d.Life > 0 {
		m.add("valid-for", text(exactly(int64(d.Life), []unit{{"d", 86400e9}, {"h", 3600e9}, {"m", 60e9}, {"s", 1e9}, {"ns", 1}})))
	}
	if d.HasPassword {
		m.add("password", &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
	}
	return &m.Node
}

type unit struct {
	name string
	size int64
}

// exactly uses the first unit that needs no rounding, because a rounded value would be a change.
func exactly(n int64, units []unit) string {
	u := units[slices.IndexFunc(units, func(u unit) bool { return n%u.size == 0 })]
	return fmt.Sprint(n/u.size, u.name)
}
