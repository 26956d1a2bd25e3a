package lifecycle

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// Request is what the flags of create or update ask for.
type Request struct {
	Name     string
	Set      []string // parameters, as NAME=VALUE
	Env      []string // variables of the daemon, as NAME=VALUE
	EtcdArgs []string // --NAME=VALUE
	Tags     []string // KEY=VALUE
	Release  string   // a file, a URL or [OwnRelease]
	Image    string   // an AMI, or latest
	Force    bool     // the objections of checks are only warnings
	Cancel   bool     // roll the update back that is in progress
	// IsWhole says that the request is a cluster's file: what it does not name returns to its default.
	IsWhole bool

	From string    // the cluster of which create makes a copy
	At   time.Time // of the copy's data; zero for the newest

	isConfirmed bool // as a part of another command's plan
}

// OwnRelease is the release that is built from the source of this program.
const OwnRelease = "self"

// parameters are the values of a template's parameters.
type parameters map[string]string

func (p parameters) names() []string { return slices.Sorted(maps.Keys(p)) }

// hidden is how CloudFormation shows a parameter with NoEcho, which an edited template can have.
const hidden = "****"

func (p parameters) forAWS() (list []types.Parameter) {
	for _, name := range p.names() {
		if p[name] == hidden {
			list = append(list, types.Parameter{ParameterKey: &name, UsePreviousValue: aws.Bool(true)})
		} else {
			list = append(list, types.Parameter{ParameterKey: &name, ParameterValue: aws.String(p[name])})
		}
	}
	return list
}

// with returns a copy with another value, if the template has that parameter.
func (p parameters) with(name, value string) parameters {
	changed := maps.Clone(p)
	if _, has := p[name]; has {
		changed[name] = value
	}
	return changed
}

func (p parameters) size() int {
	n, _ := strconv.Atoi(p[paramInstanceCount]) // the template allows only numbers
	return n
}

// template is a CloudFormation template, in YAML or JSON.
type template struct {
	text       string
	isStored   bool // it is the stack's current one
	Parameters map[string]struct {
		Default        string   `yaml:"Default"`
		Description    string   `yaml:"Description"`
		AllowedPattern string   `yaml:"AllowedPattern"`
		AllowedValues  []string `yaml:"AllowedValues"`
		MinValue       int      `yaml:"MinValue"`
		MaxValue       int      `yaml:"MaxValue"`
	} `yaml:"Parameters"`
}

func parseTemplate(text string) (*template, error) {
	t := &template{text: text}
	if err := yaml.Unmarshal([]byte(text), t); err != nil {
		return nil, fmt.Errorf("read the template: %w", err)
	}
	return t, nil
}

// ownTemplate returns the template of this program. Its callers must not change it.
var ownTemplate = sync.OnceValue(func() *template {
	t, _ := parseTemplate(templates.CloudFormation()) // every test of create parses it
	return t
})

func (t *template) has(name string) bool {
	_, ok := t.Parameters[name]
	return ok
}

func (t *template) defaults() parameters {
	p := parameters{}
	for name, declared := range t.Parameters {
		p[name] = declared.Default
	}
	return p
}

// defaultsFor returns the parameters that create starts with.
func (t *template) defaultsFor(name string) parameters {
	p := t.defaults()
	p[paramStackVersion], p[paramHostedZone], p[paramOnQuorumLoss] = name, "etcd-"+name+".internal", "recover"
	return p
}

// check refuses what CloudFormation would refuse only after the release is built.
func (t *template) check(name, value string) error {
	declared := t.Parameters[name]
	pattern, err := regexp.Compile("^(?:" + cmp.Or(declared.AllowedPattern, ".*") + ")$")
	number, notNumber := strconv.Atoi(value)
	switch {
	case !t.has(name):
		hint := "etcd-appliance settings --all lists them; an older stack gets the new ones with --release " + OwnRelease
		if near := cli.Nearest(name, t.defaults().names()); near != "" {
			hint = "did you mean " + near + "?"
		}
		return refuse(hint, "the template has no parameter %q", name)
	case len(declared.AllowedValues) > 0 && !slices.Contains(declared.AllowedValues, value):
		return refuse("use one of "+list(declared.AllowedValues), "%s cannot be %q", name, value)
	case declared.MaxValue > 0 && (notNumber != nil || number < declared.MinValue || number > declared.MaxValue):
		return refuse(fmt.Sprintf("use a number from %d to %d", declared.MinValue, declared.MaxValue), "%s cannot be %q", name, value)
	case err == nil && !pattern.MatchString(value): // a pattern that only Java reads is left to CloudFormation
		return refuse(cmp.Or(declared.Description, "it must match "+declared.AllowedPattern), "%s cannot be %q", name, value)
	}
	return nil
}

// asked returns the parameters that a request sets. Its variables are merged into the current ones.
func (r *Request) asked(t *template, current parameters) (p parameters, err error) {
	defer func() {
		if err != nil {
			err = cli.UsageError(err)
		}
	}()
	p, assignments := parameters{}, r.Set
	if r.Image != "" && r.Image != "latest" {
		assignments = append(slices.Clone(assignments), paramAMI+"="+r.Image)
	}
	for _, assignment := range assignments {
		name, value, ok := strings.Cut(assignment, "=")
		if before, twice := p[name]; twice && before != value {
			return nil, refuse("give it once", "%s is set to both %q and %q", name, before, value)
		} else if !ok {
			return nil, refuse("use NAME=VALUE, such as LoadBalancer=on", "flag --set: %q has no value", assignment)
		}
		p[name] = value
	}
	if _, hasSource := p[paramSource]; hasSource && (r.Release != "" || p[paramSourceSha256] == "") {
		return nil, refuse("use either --release, or both Source and SourceSha256", "the release is specified twice, or only in part")
	}
	if len(r.Env)+len(r.EtcdArgs) > 0 {
		settings, isSet := p[paramSettings]
		if !isSet {
			settings = current[paramSettings]
		}
		if p[paramSettings], err = mergeSettings(settings, r.Env, r.EtcdArgs); err != nil {
			return nil, err
		}
	}
	for _, name := range p.names() {
		if err := t.check(name, p[name]); err != nil {
			return nil, err
		}
	}
	return p, checkSettings(p[paramSettings], current[paramSettings])
}

const etcdArgs = "ETCD_APPLIANCE_ETCD_ARG"

// mergeSettings changes variables and etcd's flags in the parameter Settings, and keeps the others.
func mergeSettings(settings string, variables, flags []string) (string, error) {
	lines := strings.FieldsFunc(settings, func(r rune) bool { return r == ';' })
	given := map[string]string{}
	for _, variable := range variables {
		name, value, hasValue := strings.Cut(variable, "=")
		if before, twice := given[name]; twice && before != value {
			return "", refuse("give it once; for several flags of etcd, repeat --etcd-arg", "%s is set to both %q and %q", name, before, value)
		} else if !hasValue {
			return "", refuse("use NAME=VALUE; NAME= removes it", "flag --env: %q has no value", variable)
		}
		line, err := settingsLine(name, value)
		if err != nil {
			return "", err
		}
		given[name], lines = value, assign(lines, line)
	}
	if len(flags) > 0 {
		args := config.SplitEtcdArgs(plain(variablesOf(strings.Join(lines, ";"))[etcdArgs]))
		for _, text := range flags {
			for _, flag := range config.SplitEtcdArgs("--" + strings.TrimLeft(text, "- ")) {
				args = assign(args, "--"+strings.TrimLeft(flag, "-"))
			}
		}
		line, err := settingsLine(etcdArgs, strings.Join(args, " "))
		if err != nil {
			return "", err
		}
		lines = assign(lines, line)
	}
	return strings.Join(lines, ";"), nil
}

// settingsLine returns the line of the environment file that systemd reads as this value. It keeps
// quotes that follow other text, and removes one of two backslashes (systemd.exec(5)).
func settingsLine(name, value string) (string, error) {
	// The template splits the parameter at semicolons, and its pattern allows only printable ASCII.
	if i := strings.IndexFunc(value, func(r rune) bool { return r == ';' || r < ' ' || r > '~' }); i >= 0 {
		r, _ := utf8.DecodeRuneInString(value[i:])
		return "", refuse("use one line of ASCII characters without semicolons", "%s cannot be %q: a stack's settings cannot contain %q", name, value, r)
	}
	if strings.IndexAny(strings.TrimSpace(value), `"'`) == 0 {
		return "", refuse("leave out the quotes around the value", "%s cannot be %q: systemd would remove its quotes", name, value)
	}
	return name + "=" + strings.ReplaceAll(value, `\`, `\\`), nil
}

// assign sets NAME=VALUE or a boolean flag in a list, and NAME= removes it. It keeps the order,
// because any change of the text replaces the instances.
func assign(list []string, assignment string) (changed []string) {
	name, value, hasValue := strings.Cut(assignment, "=")
	isDone := hasValue && value == ""
	for _, item := range list {
		if other, _, _ := strings.Cut(item, "="); other != name {
			changed = append(changed, item)
		} else if !isDone {
			changed, isDone = append(changed, assignment), true
		}
	}
	if !isDone {
		changed = append(changed, assignment)
	}
	return changed
}

// checkSettings refuses the new variables that the daemon would reject.
func checkSettings(settings, current string) error {
	for line := range strings.SplitSeq(settings, ";") {
		if slices.Contains(strings.Split(current, ";"), line) {
			continue
		}
		name, text, _ := strings.Cut(line, "=")
		value, ends := config.ValueInFile(text)
		switch {
		case !ends:
			return refuse("close the quote, or double the backslash", "%s would continue in the next variable", line)
		case name != "" && strings.Count(";"+settings, ";"+name+"=") > 1:
			return refuse("give it once; separate the flags of etcd with spaces", "Settings has %s twice, and only the last one would count", name)
		}
		if err := config.CheckVariable(name, value); err != nil {
			return err
		}
	}
	return nil
}

// differences describes how parameters change, one in each line.
func differences(from, to parameters) (lines []string) {
	shown := func(value string) string { return cmp.Or(value, `""`) }
	for _, name := range to.names() {
		if from[name] != to[name] {
			lines = append(lines, fmt.Sprintf("%s from %s to %s", name, shown(from[name]), shown(to[name])))
		}
	}
	return lines
}

// flags returns the flags that set the parameters with a value, each after a separator.
func (p parameters) flags(separator string) (text string) {
	for _, name := range p.names() {
		if p[name] != "" {
			text += separator + "--set " + name + "=" + p[name]
		}
	}
	return text
}
