// Package etcdflags checks flags as the etcd servers of this release parse them. A laptop has no
// server to ask, so a test records their responses in flags.txt.
package etcdflags

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// table has a line for each server: its version, and NAME=KIND for each of its flags.
//
//go:embed flags.txt
var table string

// Server is an etcd server of this release.
type Server struct {
	Version states.Version
	kinds   map[string]string // by flag
}

// Servers returns the servers of this release, the oldest first.
func Servers() (list []Server) {
	for line := range strings.Lines(table) {
		words := strings.Fields(line)
		s := Server{kinds: map[string]string{}}
		s.Version, _ = states.ParseVersion(words[0]) // a test writes the table
		for _, word := range words[1:] {
			name, kind, _ := strings.Cut(word, "=")
			s.kinds[name] = kind
		}
		list = append(list, s)
	}
	return list
}

// Of returns the server of a minor version, or nil.
func Of(minor states.MinorVersion) *Server {
	for _, s := range Servers() {
		if s.Version.MinorOf() == minor {
			return &s
		}
	}
	return nil
}

// kinds parse values like Go's package flag, which etcd uses. Any other flag takes a text.
var kinds = map[string]struct {
	want  string
	parse func(string) error
}{
	"bool":     {"true or false", func(v string) error { _, err := strconv.ParseBool(v); return err }},
	"duration": {"a duration with a unit, such as 5s", func(v string) error { _, err := time.ParseDuration(v); return err }},
	"int":      {"a number", func(v string) error { _, err := strconv.ParseInt(v, 0, 64); return err }},
	"uint":     {"a number, 0 or greater", func(v string) error { _, err := strconv.ParseUint(v, 0, 64); return err }},
}

// Check returns why the server would not start with an argument.
func (s *Server) Check(arg string) error {
	name, value, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	kind, isKnown := s.kinds[name]
	if !isKnown {
		hint := "remove it with --etcd-arg=--" + name + "="
		if near := cli.Nearest(name, slices.Sorted(maps.Keys(s.kinds))); near != "" {
			hint = "use --" + near
		}
		return cli.WithHint(fmt.Errorf("etcd %s has no flag --%s", s.Version, name), hint)
	}
	switch k, isTyped := kinds[kind]; {
	case !hasValue && kind != "bool":
		return cli.WithHint(fmt.Errorf("etcd's flag --%s needs a value", name), "use --"+name+"=VALUE")
	case hasValue && isTyped && k.parse(value) != nil:
		want := k.want
		if strings.HasSuffix(name, "-bytes") {
			want = "a size, such as 8G"
		}
		return cli.WithHint(fmt.Errorf("etcd's flag --%s cannot be %q", name, value), "use "+want)
	}
	return nil
}
