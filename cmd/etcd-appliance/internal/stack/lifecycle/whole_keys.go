package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Key is a parameter as a cluster's file names it.
type Key struct {
	Flag        string // empty if it is only below set
	Parameter   string
	Description string
	Values      []string // that are allowed; nil for any
	IsList      bool     // its value is a list with commas
}

// notInFile are the parameters that other keys of a file set.
var notInFile = []string{paramStackVersion, paramSettings, paramAMI}

// Keys returns the parameters that a file can set, those with a flag first.
func Keys() (keys []Key) {
	t := ownTemplate()
	add := func(flag, name string) {
		keys = append(keys, Key{
			Flag: flag, Parameter: name, Description: t.Parameters[name].Description, Values: t.Parameters[name].AllowedValues,
			IsList: slices.Contains([]string{paramSubnets, paramJoin, paramActiveRegions, paramManagedPolicies}, name),
		})
	}
	for _, p := range parameterFlags {
		add(p.flag, p.parameter)
	}
	for _, name := range t.defaults().names() {
		if !slices.Contains(notInFile, name) && !slices.ContainsFunc(keys, func(k Key) bool { return k.Parameter == name }) {
			add("", name)
		}
	}
	return keys
}

// SetParameter adds a parameter of a file.
func (r *Request) SetParameter(name, value string) error {
	value = tidy(name, value)
	if name == paramRestoreFrom && value == states.RestoreNothing {
		return refuse("run etcd-appliance create with it once", "each cluster from this file would start empty, although its archive has data")
	}
	r.Set = append(r.Set, name+"="+value)
	return ownTemplate().check(name, value)
}

// SetImage sets the image of a file.
func (r *Request) SetImage(image string) error {
	if image == "latest" {
		return refuse("name an AMI, or leave the line out and run etcd-appliance update --image latest", "with the latest image, the same file would mean another cluster each month")
	}
	r.Image = image
	return ownTemplate().check(paramAMI, image)
}

// AddVariable adds a variable of the daemon.
func (r *Request) AddVariable(name, value string) error {
	if name == etcdArgs {
		return refuse("use etcd-arg instead", "a file cannot set %s", name)
	}
	r.Env = append(r.Env, name+"="+value)
	_, err := (&Request{Env: r.Env[len(r.Env)-1:]}).asked(ownTemplate(), nil)
	return err
}

// AddEtcdArg adds a flag of etcd.
func (r *Request) AddEtcdArg(text string) error {
	nameOf := func(flag string) string {
		name, _, _ := strings.Cut(strings.TrimLeft(flag, "- "), "=")
		return name
	}
	if slices.ContainsFunc(r.EtcdArgs, func(other string) bool { return nameOf(other) == nameOf(text) }) {
		return refuse("delete one of the two lines", "--%s is set twice", nameOf(text))
	}
	r.EtcdArgs = append(r.EtcdArgs, text)
	_, err := (&Request{EtcdArgs: []string{text}}).asked(ownTemplate(), nil)
	return err
}

// AddTag adds a tag of the stack.
func (r *Request) AddTag(key, value string) error {
	r.Tags = append(r.Tags, key+"="+value)
	if _, err := withTags(nil, r.Tags); err != nil || strings.Contains(key, "=") {
		return refuse("choose another key", "the tag %q cannot be set", key)
	}
	return nil
}

// Export returns the request that leaves a stack as it is, and that creates its like. It omits what
// a new stack of that name inherits: the release, the image, the CA key, and the stack's own resources.
func (s *Session) Export(ctx context.Context, name string) (*Request, error) {
	r := &Request{Name: name, IsWhole: true}
	if err := s.open(ctx); err != nil {
		return nil, err
	}
	k, err := s.find(ctx, name)
	if errors.Is(err, ErrNoStack) || errors.Is(err, errOtherTemplate) {
		return r, nil
	} else if k == nil {
		return nil, cmp.Or(err, s.missing(name))
	}
	p, err := s.exported(ctx, k)
	if err != nil {
		return nil, err
	}
	for _, name := range p.names() {
		r.Set = append(r.Set, name+"="+p[name])
	}
	r.Env, r.EtcdArgs = splitSettings(k.parameters[paramSettings])
	tags := operatorsTags(k.Tags)
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		r.Tags = append(r.Tags, key+"="+tags[key])
	}
	return r, nil
}

// exported returns the parameters that a file must name.
func (s *Session) exported(ctx context.Context, k *stack) (parameters, error) {
	g, err := s.groupOf(ctx, k)
	if err != nil {
		return nil, err
	}
	actual, err := s.overridesOf(ctx, k, g)
	if err != nil {
		return nil, err
	}
	u := &update{Session: s, request: &Request{}, stack: k}
	if err := u.planTemplate(ctx); err != nil {
		return nil, err
	}
	p := maps.Clone(k.parameters)
	maps.Copy(p, actual)
	defaults, err := s.defaultsOf(ctx, u.template, p, parameters{paramClientSecurityGroup: p[paramClientSecurityGroup]})
	if err != nil {
		return nil, err
	}
	own := ownTemplate().defaultsFor(k.cluster())
	left := k.retained()
	maps.DeleteFunc(p, func(name, value string) bool {
		if byDefault, resets := defaults[name]; resets {
			return value == byDefault || name == paramSettings
		}
		isChosen := slices.Contains([]string{paramHostedZone, paramHostedZoneID, paramArchiveBucket, paramVpcID, paramSubnets, paramOperatorRole, paramActiveRegions}, name)
		return name != paramEtcdVersion && (!isChosen || value == own[name] || left.owns(value))
	})
	return p, nil
}
