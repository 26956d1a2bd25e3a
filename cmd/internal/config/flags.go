package config

// This file defines the accepted values of each setting. The rules are:
//   - A value is checked only by the Set method of its flag, whatever its source.
//   - A parser's error continues the sentence `"value" …`, and its hint lists the allowed values.
//   - The empty string is allowed if the absence of a value has a meaning ("no DNS").

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// setting is the pflag.Value of one field of Config.
type setting struct {
	set   func(string) error
	texts []string // the values as they were written
	many  bool     // may be given more than once
}

func (s *setting) Set(text string) error {
	if err := s.set(text); err != nil {
		return err
	}
	if !s.many {
		s.texts = nil
	}
	s.texts = append(s.texts, text)
	return nil
}

func (s *setting) String() string { return strings.Join(s.texts, " ") }

func (s *setting) Type() string { return "value" }

// TakesSeveral tells package cli whether the flag can be repeated.
func (s *setting) TakesSeveral() bool { return s.many }

// AddSetting adds a flag for a field. The parser also checks the default.
func AddSetting[T any](fs *pflag.FlagSet, name string, field *T, byDefault string, parse func(string) (T, error)) *pflag.Flag {
	s := &setting{set: func(text string) error {
		v, err := parse(text)
		if err == nil {
			*field = v
		}
		return err
	}}
	if err := s.Set(byDefault); err != nil {
		panic(fmt.Sprintf("default of --%s: %v", name, err))
	}
	return fs.VarPF(s, name, "", "")
}

// Optional returns a parser that also accepts the empty string, as the zero value.
func Optional[T any](parse func(string) (T, error)) func(string) (T, error) {
	return func(text string) (T, error) {
		if text == "" {
			var nothing T
			return nothing, nil
		}
		return parse(text)
	}
}

// OneOf returns a parser that accepts only these values.
func OneOf[T ~string](allowed ...T) func(string) (T, error) {
	return func(text string) (T, error) {
		if slices.Contains(allowed, T(text)) {
			return T(text), nil
		}
		var words []string
		for _, a := range allowed {
			words = append(words, string(a))
		}
		last := len(words) - 1
		choice := strings.Join(words[:last], ", ") + " or " + words[last]
		return "", Refuse("is not an allowed value", "use "+choice)
	}
}

// Refuse returns the error of a parser: what is wrong with the value, and a hint that lists the allowed values.
func Refuse(why, hint string) error { return cli.WithHint(errors.New(why), hint) }

func parseText(text string) (string, error) { return text, nil }

func parseBool(text string) (bool, error) {
	v, err := strconv.ParseBool(text)
	if err != nil {
		return false, Refuse("is neither true nor false", "use true or false")
	}
	return v, nil
}

// ParsePort parses a TCP port.
func ParsePort(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > 65535 {
		return 0, Refuse("is not a port", "use an integer from 1 to 65535")
	}
	return n, nil
}

// parseDelay also accepts 0s.
func parseDelay(text string) (time.Duration, error) {
	if text == "0s" {
		return 0, nil
	}
	return ParseDuration(text)
}

// parseStatusAddress returns an empty address for off. It rejects host names, because a listener uses only one of their addresses.
func parseStatusAddress(text string) (string, error) {
	if text == "off" {
		return "", nil
	}
	host, port, err := net.SplitHostPort(text)
	if err == nil && host != "" {
		_, err = netip.ParseAddr(host)
	}
	if err == nil {
		_, err = ParsePort(port)
	}
	if err != nil {
		return "", Refuse("is not an address to listen on", "use an IP address and port, such as 127.0.0.1:2381, or off")
	}
	return text, nil
}

// portOf returns the port of a status address, 0 if there is none, and reports whether the address is on loopback.
func portOf(address string) (port int, loopback bool) {
	at, err := netip.ParseAddrPort(address)
	if err != nil { // :2381, on every address
		_, text, _ := net.SplitHostPort(address)
		port, _ = strconv.Atoi(text)
		return port, false
	}
	return int(at.Port()), at.Addr().IsLoopback()
}

func ParseCount(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return 0, Refuse("is not a count", "use a positive integer")
	}
	return n, nil
}

func ParseDuration(text string) (time.Duration, error) {
	d, err := parseDuration(text)
	if err != nil || d <= 0 {
		return 0, Refuse("is not a positive duration", "use a positive number with a unit, such as 250ms, 40s or 2m")
	}
	return d, nil
}

// parseAge parses a duration, or off, which is 0.
func parseAge(text string) (time.Duration, error) {
	if text == "off" {
		return 0, nil
	}
	if d, err := ParseDuration(text); err == nil {
		return d, nil
	}
	return 0, Refuse("is neither off nor a positive duration", "use off, or a positive number with a unit, such as 1h")
}

// ParseWait parses a waiting time of at least a minute. Zero or off means that it never ends.
func ParseWait(text string) (time.Duration, error) {
	if text == "off" {
		return 0, nil
	}
	d, err := parseDuration(text)
	if err != nil || d != 0 && d < time.Minute {
		return 0, Refuse("is neither off nor a duration of a minute or more", "use off, or a duration such as 10m or 1h")
	}
	return d, nil
}

// hookPattern matches the names that Auto Scaling permits (API_PutLifecycleHook).
const hookPattern = `^[A-Za-z0-9\-_/]*$`

func parseHook(text string) (string, error) {
	if !matches(hookPattern, text) || len(text) > 255 { // {0,255} is slow to compile, and every command parses the defaults
		return "", Refuse("is not the name of a lifecycle hook", "use up to 255 letters, digits, hyphens, underscores and slashes")
	}
	return text, nil
}

// ParseLogGroup parses the name of a log group (API_CreateLogGroup).
func ParseLogGroup(text string) (string, error) {
	if !matches(`^[.\-_/#A-Za-z0-9]+$`, text) || len(text) > 512 {
		return "", Refuse("is not the name of a log group", "use the name instead of the ARN, such as /etcd-appliance/prod")
	}
	return text, nil
}

// ParseVersion parses a minor, which stands for any installed patch, or an exact version. The empty string is no version.
func ParseVersion(text string) (minor states.MinorVersion, exact states.Version, err error) {
	if text == "" {
		return minor, exact, nil
	}
	if _, err = ParseMinor(text); err == nil {
		minor, exact, err = states.ParseWanted(text)
	}
	return minor, exact, err
}

// ParseMinor parses a version, and ignores its patch.
func ParseMinor(text string) (states.MinorVersion, error) {
	v, err := states.ParseVersion(text)
	if err != nil || !v.MinorOf().Known() {
		return states.MinorVersion{}, Refuse("is not a version", "use MAJOR.MINOR, such as 3.7")
	}
	return v.MinorOf(), nil
}

// ParsePath makes a path absolute, because etcd may run in another working directory than the daemon.
func ParsePath(text string) (string, error) {
	if text == "" {
		return "", Refuse("is not a path", "specify a file or directory")
	}
	return filepath.Abs(text)
}

const (
	labelPattern  = `^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`
	zonePattern   = `^(/hostedzone/[A-Z0-9]{1,32}|[A-Za-z0-9_-]{1,63}(\.[A-Za-z0-9_-]{1,63})*\.?)$`
	bucketPattern = `^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`
)

// matches compiles the pattern for this one use. A setting is read once, and patterns that count take up to 100 KB each for as long as they are kept.
func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }

// ParseClusterName also checks the name that is derived from the group. It rejects upper case, because Route53 returns names in lower
// case.
func ParseClusterName(text string) (string, error) {
	if !matches(labelPattern, text) {
		return "", Refuse("is not a DNS label", "use up to 63 lowercase letters, digits and inner hyphens, such as prod")
	}
	return text, nil
}

// ParseGroup parses the name of an auto-scaling group, in which AWS accepts every character but a colon.
func ParseGroup(text string) (string, error) {
	wrong := strings.IndexFunc(text, func(r rune) bool { return r == ':' || unicode.IsControl(r) })
	switch {
	case wrong >= 0:
		return "", Refuse(fmt.Sprintf("contains %q, which is not allowed in an auto-scaling group name", text[wrong]), "use the name instead of the ARN")
	case text == "" || utf8.RuneCountInString(text) > 255:
		return "", Refuse("is not the name of an auto-scaling group", "use at most 255 characters")
	}
	return text, nil
}

// ClusterNameOf returns the name of the cluster of a group if none is configured.
func ClusterNameOf(group string) (string, error) {
	name, err := ParseClusterName(group)
	if err != nil {
		return "", fmt.Errorf("the name of the auto-scaling group cannot be the cluster name: %w: set --cluster-name", err)
	}
	return name, nil
}

func ParseZone(text string) (string, error) {
	if !matches(zonePattern, text) || len(text) > 255 {
		return "", Refuse("is neither the name nor the ID of a hosted zone", "use a value such as etcd.internal or Z3M3LMPEXAMPLE")
	}
	return text, nil
}

func ParseBucket(text string) (string, error) {
	if !matches(bucketPattern, text) {
		return "", Refuse("is not the name of a bucket", "use the bucket name without s3://, such as my-etcd-claims")
	}
	return text, nil
}

// ParseArchive checks the location of an archive, and returns it as it was written.
func ParseArchive(text string) (string, error) {
	if _, _, err := archive.ParseURL(text); err != nil {
		return "", cli.WithHint(err, "specify a bucket and prefix, such as s3://my-backups/prod")
	}
	return text, nil
}

// unmeant matches what gets into a prefix by mistake: a variable that nothing has expanded, or a
// character from a web page that looks like a space, or like nothing.
var unmeant = regexp.MustCompile(`\$\{[^}]*\}?|\$[A-Z_]+|\{\{[^}]*\}*| $| /|/ |[^\P{Zs} ]|\p{Cf}`)

// ParseArchiveToWrite is [ParseArchive], and also refuses a folder in which nobody would look for the
// backup. Commands that read accept any.
func ParseArchiveToWrite(text string) (string, error) {
	if _, err := ParseArchive(text); err != nil {
		return "", err
	}
	switch found := unmeant.FindString(text); {
	case found == "":
		return text, nil
	case strings.ContainsAny(found, "${"):
		return "", Refuse(fmt.Sprintf("contains the variable %s, which nothing has expanded", found), "write its value instead")
	default:
		return "", Refuse(fmt.Sprintf("contains %+q, which is hard to see", found), "type the URL again without it")
	}
}

// ParseRestoreFrom is [ParseArchive], and also accepts none.
func ParseRestoreFrom(text string) (string, error) {
	if strings.EqualFold(text, states.RestoreNothing) {
		return states.RestoreNothing, nil
	}
	return ParseArchive(text)
}

var (
	nextArg   = regexp.MustCompile(`\s+(--?[a-z])`)
	spacedArg = regexp.MustCompile(`^(--?[a-z0-9-]+)\s+`)
)

// SplitEtcdArgs separates arguments with spaces between them, as people write them for a shell. A
// value can contain spaces, as JSON does.
func SplitEtcdArgs(text string) (args []string) {
	text = strings.ReplaceAll(text, "\u00a0", " ") // no-break spaces, as they are copied from web pages
	for part := range strings.SplitSeq(nextArg.ReplaceAllString(strings.TrimSpace(text), "\x00$1"), "\x00") {
		if part != "" {
			args = append(args, spacedArg.ReplaceAllString(part, "$1="))
		}
	}
	return args
}

// parseEtcdArgs parses one argument, or several.
func parseEtcdArgs(text string) ([]string, error) {
	var args []string
	parts := SplitEtcdArgs(text)
	if len(parts) == 0 {
		parts = []string{""} // which is refused
	}
	for _, part := range parts {
		arg, err := parseEtcdArg(part)
		if err != nil {
			return nil, err
		}
		args = append(args, arg)
	}
	return args, nil
}

// parseEtcdArg checks one argument, and converts its unit.
func parseEtcdArg(text string) (string, error) {
	text = withoutUnit(text)
	name, _, _ := strings.Cut(strings.TrimLeft(text, "-"), "=")
	switch {
	case !strings.HasPrefix(text, "-") || name == "":
		return "", Refuse("is not an etcd flag", "write the flag and its value as one argument, such as --quota-backend-bytes=8589934592")
	case etcdproc.Decides(name):
		return "", Refuse("is a flag that the daemon manages", "see etcd-appliance run --help-all for the settings of the daemon")
	}
	return text, nil
}
