package apply

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

// reader walks the nodes of a file, and collects an error for each wrong line. It uses the text of
// each value, so etcd-version: 3.10 is not 3.1.
type reader struct {
	path   string
	errors cli.Obstacles
}

// mostErrors ends the list for a file that is something else.
const mostErrors = 10

func (r *reader) fail(at *yaml.Node, hint, format string, args ...any) {
	if len(r.errors) < mostErrors {
		r.errors = append(r.errors, cli.WithHint(fmt.Errorf("%s:%d: %s", r.path, at.Line, fmt.Sprintf(format, args...)), hint))
	}
}

// check adds the error of a key's value, unless it is nil.
func (r *reader) check(at *yaml.Node, name string, err error) {
	if err != nil {
		r.fail(at, cli.HintOf(err), "%s: %v", name, err)
	}
}

// isNull reports a key without a value. That is what a template makes of an unset variable, and the
// default could take access away.
func (r *reader) isNull(n *yaml.Node, example string) bool {
	if n.Tag == "!!null" {
		r.fail(n, "add a value"+example+", or delete the line", "the key has no value")
	}
	return n.Tag == "!!null"
}

// eachEntry calls visit for the entries of a mapping. It follows merge keys, which the mapping's own keys override.
func (r *reader) eachEntry(n *yaml.Node, visit func(name, value *yaml.Node)) {
	r.eachEntryBut(n, map[string]bool{}, 0, visit)
}

func (r *reader) eachEntryBut(n *yaml.Node, seen map[string]bool, depth int, visit func(name, value *yaml.Node)) {
	switch n = config.Resolved(n); {
	case n.Kind == 0 || r.isNull(n, " below it, write {} for none"):
		return
	case n.Kind != yaml.MappingNode || depth > 1:
		r.fail(n, "write each entry in its own line, as NAME: VALUE, with a space after the colon and no hyphen", "expected keys with values")
		return
	}
	lines := map[string]int{}
	var merged *yaml.Node
	for pair := range slices.Chunk(n.Content, 2) {
		switch name := config.Resolved(pair[0]); {
		case name.Kind != yaml.ScalarNode:
			r.fail(name, "write it as NAME: VALUE", "a key must be a name")
		case lines[name.Value] > 0:
			r.fail(name, "delete one of the two, or join their values in a list", "%s is also in line %d", name.Value, lines[name.Value])
		case name.Tag == "!!merge":
			lines[name.Value], merged = name.Line, pair[1]
		default:
			if lines[name.Value] = name.Line; !seen[name.Value] {
				seen[name.Value] = true
				visit(name, config.Resolved(pair[1]))
			}
		}
	}
	if merged != nil {
		r.eachEntryBut(merged, seen, depth+1, visit)
	}
}

// lookalike matches what editors and web pages put in the place of spaces and quotes. YAML would keep it in the value.
var lookalike = regexp.MustCompile(`[\x{a0}\x{2000}-\x{200b}\x{202f}\x{feff}“”„‘’]`)

// one passes the text of a single value on.
func (r *reader) one(name string, n *yaml.Node, set func(string) error) {
	switch n = config.Resolved(n); {
	case r.isNull(n, ""):
	case n.Kind != yaml.ScalarNode:
		r.fail(n, "write it as "+name+": VALUE, and put a value with a colon or a bracket in quotes", "%s takes one value", name)
	case !strings.HasPrefix(n.Tag, "!!") || n.Tag == "!!binary":
		r.fail(n, "write the value itself, in quotes if it starts with !", "%s: the tag %s is not supported", name, n.Tag)
	case n.Style == 0 && lookalike.MatchString(n.Value):
		r.fail(n, "write a plain space or quote instead; if the character is meant, put the value in quotes", "%s has the character %+q", name, lookalike.FindString(n.Value))
	case n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 && strings.Contains(n.Value, "\n"):
		r.fail(n, "write the value after the colon, or a list with a hyphen before each value", "%s has a line break", name)
	default:
		r.check(n, name, set(n.Value))
	}
}

// eachValue is [reader.one] for a value or a list of values.
func (r *reader) eachValue(name string, n *yaml.Node, set func(string) error) {
	if n.Kind != yaml.SequenceNode {
		r.one(name, n, set)
		return
	}
	for _, element := range n.Content {
		r.one(name, element, set)
	}
}

var switches = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

func readKeys[T any](r *reader, mapping *yaml.Node, keys []key[T], to T) {
	r.eachEntry(mapping, func(name, n *yaml.Node) {
		i := slices.IndexFunc(keys, func(k key[T]) bool { return k.name == name.Value })
		if i < 0 {
			r.fail(name, suggest(name.Value, namesOf(keys)), "unknown key %q", name.Value)
			return
		}
		k := &keys[i]
		set := func(value string) error { return k.set(to, "", value) }
		switch k.shape {
		case oneValue:
			r.one(k.name, n, set)
		case someValues:
			r.eachValue(k.name, n, set)
		case aSwitch:
			r.one(k.name, n, func(value string) error {
				is, isSwitch := switches[strings.ToLower(value)]
				if !isSwitch { // the value may be a password
					return cli.WithHint(errors.New("the value is neither true nor false"), "write "+k.name+": true; a file contains no secret")
				}
				return set(strconv.FormatBool(is))
			})
		case aMapping:
			r.eachEntry(n, func(name, value *yaml.Node) {
				r.one(name.Value, value, func(text string) error { return k.set(to, name.Value, text) })
			})
		case ownShape:
			k.read(r, to, n)
		}
	})
}

func namesOf[T any](keys []key[T]) (names []string) {
	for i := range keys {
		names = append(names, keys[i].name)
	}
	return names
}

// suggest returns the hint for an unknown key, which may be misspelled, or at the wrong level.
func suggest(wrong string, known []string) string {
	for _, k := range lifecycle.Keys() {
		if k.Parameter == wrong && k.Flag != "" {
			return "write it as " + k.Flag + ", without indentation"
		}
	}
	switch near := cli.Nearest(strings.TrimLeft(wrong, "-"), known); {
	case slices.Contains(namesOf(parameterKeys()), wrong):
		return "indent it below " + setKey + ":"
	case slices.Contains(namesOf(applicationKeys), wrong):
		return "indent it below the name of an application"
	case slices.Contains(namesOf(clusterKeys()), wrong):
		return "write it without indentation"
	case near != "":
		return "did you mean " + near + "?"
	case len(known) > 20:
		return "see " + docs.Pages + "reference/parameters.md"
	}
	return "the keys here are " + strings.Join(known, ", ")
}
