package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// environment is the environment file of the daemon, with the meaning that it has for systemd (EnvironmentFile= in systemd.exec(5)).
type environment struct {
	path    string
	set     map[string]assignment
	remarks []string // what the author of the file has probably not meant
}

type assignment struct {
	value string
	at    string // FILE:LINE:CHARACTER of the value
	note  string // what is wrong with how it is written; empty: nothing

	exported bool // written for a shell
}

// given returns the value of a setting.
func (a assignment) given(name string) given {
	return given{texts: []string{a.value}, Source: cli.Source{Where: a.at + ": " + name, Drop: "delete the line"}, note: a.note}
}

// source returns the settings of the file, whatever the variables of this process are.
func (e environment) source(f *pflag.Flag) (given, bool) {
	name, _ := variable(f, func(name string) (string, bool) { a, ok := e.set[name]; return a.value, ok })
	return e.set[name].given(name), name != ""
}

// readEnvironment reads an environment file. A missing file is empty.
func readEnvironment(path string) (environment, error) {
	text, err := readSettings(path)
	if errors.Is(err, datadir.ErrTooLarge) {
		return environment{path: path}, cli.WithHint(err, "--environment-file must name a file with NAME=VALUE lines")
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return environment{path: path}, cli.WithHint(fmt.Errorf("read the settings of the daemon: %w", err), "run this as root, or name another file with --environment-file")
	}
	return parseEnvironment(path, string(text))
}

const (
	byteOrderMark = "\ufeff"
	spaces        = " \t\n\r"
	newlines      = "\n\r"
)

var (
	variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	exportedName = regexp.MustCompile(`^export[ \t]+[A-Za-z_][A-Za-z0-9_]*$`)
)

// allSettings is only for looking up names, once for each line of a file.
var allSettings = sync.OnceValue(func() *pflag.FlagSet { return Flags(&Config{}) })

func parseEnvironment(path, text string) (environment, error) {
	e := environment{path: path, set: map[string]assignment{}}
	r := environmentReader{text: text}
	notText := func(at int) error {
		return cli.WithHint(fmt.Errorf("%s:%s: this is not UTF-8, so systemd does not start the daemon", path, r.position(at)), "save the file as UTF-8")
	}
	if zero := strings.IndexByte(text, 0); zero >= 0 {
		return e, notText(zero)
	}
	remark := func(at int, format string, args ...any) string {
		said := fmt.Sprintf(format, args...)
		e.remarks = append(e.remarks, fmt.Sprintf("%s:%s: %s", path, r.position(at), said))
		return said
	}
	for r.skip(spaces); r.at < len(text); r.skip(spaces) {
		start := r.at
		if strings.ContainsRune("#;", rune(text[start])) {
			if hidden := r.comment(); hidden > 0 {
				remark(hidden-1, "some releases of systemd take the next line for a part of this comment: delete the backslash")
			}
			continue
		}
		name, isSet := r.name()
		switch plain := strings.TrimPrefix(name, byteOrderMark); {
		case !isSet && (plain == "" || strings.HasPrefix(plain, "#")):
			continue // only the mark is in front of it
		case !isSet:
			remark(start, "%.80q sets nothing: %s", name, rightSpelling(name))
			continue
		}
		a := assignment{at: path + ":" + r.position(r.at)}
		value := r.value()
		a.value = value.text
		if !utf8.ValidString(name) || !utf8.ValidString(a.value) {
			return e, notText(start)
		}
		switch plain := strings.TrimPrefix(name, byteOrderMark); {
		case strings.HasPrefix(plain, "#"):
			continue
		case plain != name:
			remark(start, "systemd ignores %s, because the file begins with a byte order mark: save it as UTF-8 without one", plain)
			continue
		case exportedName.MatchString(name) && filepath.Clean(path) != environmentFile:
			// Not in the file of the unit: a command would get a setting that the daemon lacks.
			name, a.exported = strings.Fields(name)[1], true
			remark(start, "only commands accept export, and systemd ignores this line: write %s=VALUE", name)
			if earlier, found := e.set[name]; found && !earlier.exported {
				continue
			}
		case !variableName.MatchString(name):
			remark(start, "systemd ignores this line, because %.80q is not the name of a variable: %s", name, rightSpelling(name))
			continue
		case value.open > 0:
			a.note = remark(value.open-1, "the quote does not end, so %s has all lines that follow: add a quote", name)
		case value.comment > 0:
			comment, _, _ := strings.Cut(text[value.comment-1:], "\n")
			a.note = remark(value.comment-1, "%q is a part of %s: move it to a line of its own", strings.TrimSpace(comment), name)
		case !isSetting(name) && len(e.remarks) >= maxRemarks:
			remark(start, "unknown setting") // only counted: the search for a similar name is slow
		case !isSetting(name):
			remark(start, "%s", noSetting(name))
		}
		if earlier := e.set[name]; earlier.value != "" && earlier.value != a.value && !slices.Contains(templateDefaults, name) {
			line, _, _ := strings.Cut(strings.TrimPrefix(earlier.at, path+":"), ":")
			remark(start, "%s is set again, so line %s has no effect: %s", name, line, adviceForRepeated(name))
		}
		e.set[name] = a
	}
	if more := len(e.remarks) - maxRemarks; more > 0 {
		e.remarks = append(e.remarks[:maxRemarks], fmt.Sprintf("%s: %d more warnings are not shown", path, more))
	}
	return e, nil
}

// templateDefaults are the variables whose value in the templates an operator's later line replaces.
var templateDefaults = []string{ownPrefix + "DNS_TTL", ownPrefix + "RECOVER_AFTER"}

func adviceForRepeated(variable string) string {
	if f := SettingOf(variable); f != nil && (f.Name == "etcd-arg" || slices.Contains(lists, f.Name)) {
		return "write all values in one line, with spaces between them"
	}
	return "delete one of the two"
}

// ValueInFile returns the value that systemd reads after the equals sign of a line, and reports
// whether it ends in that line.
func ValueInFile(text string) (value string, ends bool) {
	r := environmentReader{text: text + "\n"}
	v := r.value()
	return strings.TrimSuffix(v.text, "\n"), v.open == 0 && r.at <= len(text)
}

// rightSpelling says how to write a line that systemd ignores, from what stands before its first equals sign.
func rightSpelling(text string) string {
	text = strings.TrimSpace(strings.TrimPrefix(text, "export "))
	if variableName.MatchString(text) {
		return fmt.Sprintf("write %s=VALUE", text)
	}
	name, _, _ := strings.Cut(strings.TrimLeft(text, "-"), ":")
	if f := allSettings().Lookup(name); f != nil { // as on a command line or in YAML
		return fmt.Sprintf("write %s=VALUE", variableOf(name))
	}
	return "write NAME=VALUE, with a name of letters, digits and _, or begin a comment with #"
}

// Inherit gives a command the other variables of the daemon, such as AWS_REGION and HTTPS_PROXY: a shell does not have them. Those of the
// shell have precedence. It returns what is wrong with the environment file.
func Inherit(flags *pflag.FlagSet) (remarks []string) {
	file, err := readEnvironment(fileOf(flags))
	if err != nil {
		return nil // a command that needs the settings returns the error
	}
	if _, err := os.Stat(file.path); err != nil && flags.Changed("environment-file") {
		return []string{file.path + " does not exist, so --environment-file has no effect"}
	}
	given := map[string]bool{}
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		given[choiceOf(name)] = true
	}
	for name, a := range file.set {
		own := strings.HasPrefix(name, ownPrefix) || slices.Contains(slices.Collect(maps.Values(predecessors)), name)
		if !own && !given[choiceOf(name)] && (!given["AWS_PROFILE"] || !strings.HasPrefix(name, "AWS_")) {
			_ = os.Setenv(name, a.value)
		}
	}
	return file.remarks
}

var credentials = regexp.MustCompile(`^AWS_(ACCESS_KEY|SECRET_|SESSION_TOKEN|ROLE_|WEB_IDENTITY_|CONTAINER_)`)

// choiceOf returns the same text for variables that decide the same. They must not come from two places: the key of the one with the secret
// of the other is none.
func choiceOf(variable string) string {
	switch {
	case credentials.MatchString(variable):
		return "AWS_ACCESS_KEY_ID"
	case strings.HasPrefix(variable, "AWS_ENDPOINT_URL"):
		return "AWS_ENDPOINT_URL"
	case strings.HasSuffix(strings.ToUpper(variable), "_PROXY"):
		return strings.ToUpper(variable)
	}
	return strings.Replace(variable, "AWS_DEFAULT_", "AWS_", 1) // region and profile
}

// ownPrefix begins the variables of all settings.
const ownPrefix = "ETCD_APPLIANCE_"

// isSetting reports whether the daemon has a setting for a variable, unless it is for another program.
func isSetting(variable string) bool {
	name, own := strings.CutPrefix(variable, ownPrefix)
	if !own {
		return withOwnPrefix(variable) == ""
	}
	return variable == StackVariable || allSettings().Lookup(strings.ToLower(strings.ReplaceAll(name, "_", "-"))) != nil
}

// withOwnPrefix returns the setting that a variable would be without a typo in its prefix; empty if none.
func withOwnPrefix(variable string) string {
	words := strings.SplitN(strings.ToUpper(variable), "_", 3)
	if len(words) < 3 || cli.Nearest(words[0]+words[1], []string{ownPrefix}) == "" || !isSetting(ownPrefix+words[2]) {
		return ""
	}
	return ownPrefix + words[2]
}

// CheckVariable returns an error if the daemon would reject a variable, or has no setting for it.
func CheckVariable(name, value string) error {
	if !isSetting(name) {
		return errors.New(noSetting(name))
	}
	only := fromEnv(func(asked string) (string, bool) { return map[string]string{name: value}[asked], true }, environment{})
	var err error
	Flags(&Config{}).VisitAll(func(f *pflag.Flag) {
		if _, wrong := takeSetting(f, []source{only}); wrong != nil {
			err = wrong
		}
	})
	return err
}

func noSetting(variable string) string {
	var known []string
	Flags(&Config{}).VisitAll(func(f *pflag.Flag) { known = append(known, strings.TrimPrefix(variableOf(f.Name), ownPrefix)) })
	said := "there is no setting " + variable
	if near := cli.Nearest(strings.TrimPrefix(cmp.Or(withOwnPrefix(variable), variable), ownPrefix), known); near != "" {
		said += ": did you mean " + ownPrefix + near + "?"
	}
	return said
}

// environmentReader reads a file like parse_env_file_internal of systemd (src/basic/env-file.c).
type environmentReader struct {
	text string
	at   int

	lines []int // the index at which each line begins
}

// position returns LINE:CHARACTER. Both begin with 1.
func (r *environmentReader) position(at int) string {
	if r.lines == nil {
		r.lines = []int{0}
		for i, c := range r.text {
			if c == '\n' || c == '\r' && !strings.HasPrefix(r.text[i:], "\r\n") {
				r.lines = append(r.lines, i+1)
			}
		}
	}
	line, _ := slices.BinarySearch(r.lines, at+1)
	return fmt.Sprintf("%d:%d", line, 1+utf8.RuneCountInString(strings.TrimPrefix(r.text[r.lines[line-1]:at], byteOrderMark)))
}

func (r *environmentReader) skip(these string) {
	for r.at < len(r.text) && strings.IndexByte(these, r.text[r.at]) >= 0 {
		r.at++
	}
}

// comment skips a comment. If its line ends with a backslash, it can include the next one: then hidden is the index after the backslash.
func (r *environmentReader) comment() (hidden int) {
	for ; r.at < len(r.text) && strings.IndexByte(newlines, r.text[r.at]) < 0; r.at++ {
		if r.text[r.at] != '\\' {
			continue
		}
		r.at++
		if next := r.text[min(r.at+1, len(r.text)):]; r.at < len(r.text) && r.text[r.at] == '\n' && next != "" && strings.IndexByte("#;"+spaces, next[0]) < 0 {
			hidden = r.at
		}
	}
	return hidden
}

// name returns what stands before the equals sign, and skips that. Without one, it returns the whole line.
func (r *environmentReader) name() (name string, isSet bool) {
	start := r.at
	for r.at < len(r.text) && strings.IndexByte("="+newlines, r.text[r.at]) < 0 {
		r.at++
	}
	name = strings.TrimRight(r.text[start:r.at], spaces)
	if r.at == len(r.text) || r.text[r.at] != '=' {
		return name, false
	}
	r.at++
	return name, true
}

type environmentValue struct {
	text          string
	open, comment int // index after the beginning of a quote without an end, and of what looks like a comment; 0: none
}

// value reads a value. Quotes count only before unquoted text.
func (r *environmentReader) value() (v environmentValue) {
	var value []byte
	length := 0 // without unquoted spaces at the end
	quotes := true
	for ; r.at < len(r.text) && strings.IndexByte(newlines, r.text[r.at]) < 0; r.at++ {
		switch c := r.text[r.at]; {
		case quotes && (c == '"' || c == '\''):
			start := r.at + 1
			value = append(value, r.quoted(c)...)
			if length = len(value); r.at == len(r.text) {
				return environmentValue{text: string(value), open: start}
			}
		case c == '\\':
			quotes = false
			if r.at++; r.at < len(r.text) && strings.IndexByte(newlines, r.text[r.at]) < 0 {
				value = append(value, r.text[r.at])
			}
			length = len(value)
		case strings.IndexByte(spaces, c) >= 0:
			if !quotes {
				value = append(value, c)
			}
		default:
			if c == '#' && v.comment == 0 && strings.IndexByte(spaces, r.text[r.at-1]) >= 0 {
				v.comment = r.at + 1
			}
			quotes = false
			value = append(value, c)
			length = len(value)
		}
	}
	v.text = string(value[:length])
	return v
}

// quoted returns the text in quotes, and stops at the last one.
func (r *environmentReader) quoted(quote byte) (text []byte) {
	for r.at++; r.at < len(r.text) && r.text[r.at] != quote; r.at++ {
		c := r.text[r.at]
		if quote == '"' && c == '\\' && r.at+1 < len(r.text) {
			r.at++
			if c = r.text[r.at]; c == '\n' {
				continue
			}
			if strings.IndexByte("\"\\`$", c) < 0 {
				text = append(text, '\\')
			}
		}
		text = append(text, c)
	}
	return text
}
