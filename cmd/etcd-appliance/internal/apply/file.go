// Package apply makes a cluster match a file. The plans and changes are those of create, update, roll,
// admit and dismiss.
package apply

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/relay"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/issuer"
)

// File is a cluster: its name, its settings and its applications.
type File struct {
	Stack        lifecycle.Request
	Applications []access.Declared

	path  string
	lines map[string]int // of the applications
	// hasApplications is false if the key is missing, as in a file that was cut off.
	hasApplications bool
}

// mostBytes is far above a file with as many applications as one query can compare.
const mostBytes = 256 << 10

// Read reads a file. All its errors are usage errors.
func Read(path string) (*File, error) {
	text, err := datadir.ReadFileUpTo(path, mostBytes)
	if err != nil {
		return nil, cli.UsageError(cli.WithHint(err, "name a cluster's file; etcd-appliance settings NAME --export prints that of a running cluster"))
	}
	f, err := Parse(path, text)
	if err != nil {
		return nil, cli.UsageError(err)
	}
	return f, nil
}

// Parse returns the file with a text, or the error of each wrong line.
func Parse(path string, text []byte) (*File, error) {
	const hint = "a cluster's file is one YAML mapping that starts with name: prod"
	root, err := config.ParseYAML(path, text, hint)
	if err != nil {
		return nil, err
	}
	f := &File{path: path, Stack: lifecycle.Request{IsWhole: true}, lines: map[string]int{}}
	r := &reader{path: path}
	readKeys(r, root, clusterKeys(), f)
	if len(r.errors) == 0 && f.Stack.Name == "" {
		return nil, cli.WithHint(fmt.Errorf("%s: the cluster has no name", path), hint)
	}
	if len(r.errors) == 0 && !relay.Fits((&access.Wish{Applications: f.Applications}).Query(nil).Line, nil) {
		return nil, cli.WithHint(fmt.Errorf("%s: the names, prefixes and roles of the applications exceed 20 KiB", path), "use fewer or shorter prefixes")
	}
	return f, r.errors.Err()
}

// shape is what a key takes.
type shape int

const (
	oneValue   shape = iota
	someValues       // one value, or a list
	aSwitch
	aMapping // of names to values
	ownShape // see [key.read]
)

// key is a key of a mapping that is read into a T. The parser and the schema follow from it.
type key[T any] struct {
	name, about string
	shape       shape
	values      []string // that are allowed; nil for any
	// set takes each value, and its name in a mapping.
	set  func(to T, name, value string) error
	read func(r *reader, to T, n *yaml.Node)
}

func clusterKeys() []key[*File] {
	keys := []key[*File]{{name: "name", about: "Name of the cluster", set: (*File).setName}}
	for _, k := range lifecycle.Keys() {
		if k.Flag != "" {
			keys = append(keys, parameterKey(k.Flag, k))
		}
	}
	return append(keys, []key[*File]{
		{name: "release", about: "File, https:// or s3:// URL of the release, or self. Without this key, the release stays", set: (*File).setRelease},
		{name: "image", about: "ID of the AMI. Without this key, the image stays", set: func(f *File, _, image string) error { return f.Stack.SetImage(image) }},
		{name: "etcd-arg", about: "Flags of etcd, as --NAME=VALUE", shape: someValues, set: func(f *File, _, flag string) error { return f.Stack.AddEtcdArg(flag) }},
		{name: "env", about: "Environment variables of the daemon", shape: aMapping, set: func(f *File, name, value string) error { return f.Stack.AddVariable(name, value) }},
		{name: "tag", about: "Tags of the stack", shape: aMapping, set: func(f *File, name, value string) error { return f.Stack.AddTag(name, value) }},
		{name: setKey, about: "Any other parameter of the stack", shape: ownShape, read: func(r *reader, f *File, n *yaml.Node) { readKeys(r, n, parameterKeys(), f) }},
		{name: applicationsKey, about: "The applications, by name", shape: ownShape, read: readApplications},
	}...)
}

const setKey, applicationsKey = "set", "applications"

func parameterKeys() (keys []key[*File]) {
	for _, k := range lifecycle.Keys() {
		if k.Flag == "" {
			keys = append(keys, parameterKey(k.Parameter, k))
		}
	}
	return keys
}

func parameterKey(name string, k lifecycle.Key) key[*File] {
	set := func(f *File, _, value string) error { return f.Stack.SetParameter(k.Parameter, value) }
	if slices.Contains(k.Values, "on") {
		set = func(f *File, _, value string) error { // formatters rewrite on and off, which are booleans in YAML 1.1
			if isOn, isSwitch := switches[strings.ToLower(value)]; isSwitch {
				value = map[bool]string{true: "on", false: "off"}[isOn]
			}
			return f.Stack.SetParameter(k.Parameter, value)
		}
	}
	if k.IsList {
		return key[*File]{name: name, about: k.Description, shape: ownShape, read: func(r *reader, f *File, n *yaml.Node) {
			var all []string
			r.eachValue(name, n, func(value string) error {
				all = append(all, value)
				return nil
			})
			r.check(n, name, set(f, "", strings.Join(all, ",")))
		}}
	}
	return key[*File]{name: name, about: k.Description, values: k.Values, set: set}
}

func (f *File) setName(_, name string) (err error) {
	if _, err := config.ParseGroup(name); err != nil || strings.TrimSpace(name) == "" {
		return cli.WithHint(fmt.Errorf("%q is not the name of a cluster", name), "use a name such as prod")
	}
	f.Stack.Name = strings.TrimSpace(name)
	return nil
}

// setRelease finds a relative path beside the file, so the file means the same in any directory.
func (f *File) setRelease(_, release string) error {
	if release == "" {
		return cli.WithHint(errors.New("it is empty"), "to keep the release, delete the line")
	}
	if release != lifecycle.OwnRelease && !strings.Contains(release, "://") && !filepath.IsAbs(release) {
		release = filepath.Dir(f.path) + string(filepath.Separator) + release
	}
	f.Stack.Release = release
	return nil
}

// application is an application while it is read.
type application = *access.Application

var applicationKeys = []key[application]{
	{name: "prefix", about: "Prefixes of the keys that it may read and write", shape: someValues, set: func(a application, _, prefix string) error {
		return addPrefix(&a.Prefixes, prefix)
	}},
	{name: "read-prefix", about: "Prefixes of the keys that it may only read", shape: someValues, set: func(a application, _, prefix string) error {
		return addPrefix(&a.ReadPrefixes, prefix)
	}},
	{name: "role", about: "ARNs of the IAM roles that get its certificates", shape: someValues, set: func(a application, _, arn string) error {
		return a.AddRole(arn)
	}},
	{name: "max-size", about: "Size of its keys and values, such as 500MiB, above which its writes are stopped", set: func(a application, _, size string) error {
		return a.SetMaxSize(size)
	}},
	{name: "valid-for", about: "How long a certificate is valid, such as 7d", set: func(a application, _, text string) (err error) {
		if a.Life, err = config.ParseDuration(text); err != nil {
			return fmt.Errorf("%q %w", text, err)
		}
		return nil
	}},
	{name: "password", about: "Whether it logs in with a password, which apply generates", shape: aSwitch, set: func(a application, _, is string) error {
		a.GetsPassword = is == "true"
		return nil
	}},
	{name: "no-user", about: "Whether its certificate omits the user", shape: aSwitch, set: func(a application, _, is string) error {
		a.NoUser = is == "true"
		return nil
	}},
}

// addPrefix also refuses what a list becomes without its brackets.
func addPrefix(to *[]string, prefix string) error {
	if strings.Contains(prefix, " /") {
		return cli.WithHint(fmt.Errorf("%q is one prefix, and not a list", prefix), "write a list as [/a/, /b/]")
	}
	if !slices.Contains(*to, prefix) {
		*to = append(*to, prefix)
	}
	return nil
}

func readApplications(r *reader, f *File, all *yaml.Node) {
	f.hasApplications = true
	owners := map[issuer.Role]string{}
	r.eachEntry(all, func(name, n *yaml.Node) {
		a, earlier := &access.Application{MaxSize: new(int64)}, len(r.errors)
		readKeys(r, n, applicationKeys, a)
		d := access.Declared{
			Name: name.Value, Prefixes: a.Prefixes, ReadPrefixes: a.ReadPrefixes, Roles: a.Roles,
			MaxSize: *a.MaxSize, Life: a.Life, HasPassword: a.GetsPassword, NoUser: a.NoUser,
		}
		if len(r.errors) == earlier {
			r.check(name, name.Value, d.Application().Check())
		}
		for _, role := range d.Roles {
			if other := owners[role]; other != "" {
				r.fail(name, "give each application its own role", "%s has the role %s too, and a role has one user", other, role)
			}
			owners[role] = d.Name
		}
		f.Applications, f.lines[d.Name] = append(f.Applications, d), name.Line
	})
}
