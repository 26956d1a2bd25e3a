package etcdproc

import (
	"cmp"
	"slices"
	"strings"
)

// The daemon learns from a server's output why it has ended, for example that its log is damaged.
// So no setting of the operator may keep that from the output.

// levels are etcd's log levels from 3.4 on, the lowest first (go.uber.org/zap/zapcore Level).
var levels = []string{"debug", "info", "warn", "error", "dpanic", "panic", "fatal"}

// rank returns the position of a level in levels, or -1.
func rank(level string) int { return slices.Index(levels, strings.ToLower(level)) }

// discard among the outputs turns all of them off (client/pkg/logutil/zap.go MergeOutputPaths).
const discard = "/dev/null"

// audible returns an argument or a variable with the nearest value at which the daemon still sees
// why the server ends. It leaves invalid values to etcd, which refuses them.
func audible(setting string) string {
	name, value, _ := strings.Cut(setting, "=")
	if value == "" {
		return setting
	}
	is := func(flag string) bool { return strings.TrimLeft(name, "-") == flag || name == variable(flag) }
	switch {
	case is("log-outputs"): // the older log-output takes no file up to 3.3, and 3.4 ignores it
		value = withStderr(value)
	case is("log-level") && rank(value) > rank("warn"):
		value = "warn" // the level of wrong flags and of the member's removal
	case is("log-package-levels"):
		value = withCauses(value)
	case name == "GOTRACEBACK" && (value == "none" || value == "0" || value == "crash"):
		// Only the stack shows that a panic comes from a damaged database. With crash, a panic ends
		// in a signal, like a server that was killed.
		value = "single"
	}
	return name + "=" + value
}

// withStderr returns outputs that include the one that the daemon reads. etcd cannot combine the
// journal with another output (embed/config_logging.go setupLogging), but under systemd the daemon's
// copy goes there.
func withStderr(outputs string) string {
	list := strings.Split(outputs, ",")
	hasAny := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(list, name) })
	}
	switch {
	case hasAny(discard), outputs == "systemd/journal":
		return "stderr"
	case hasAny("default", "stderr", "stdout", "/dev/stderr", "/dev/stdout"):
		return outputs
	}
	return outputs + ",stderr"
}

// withCauses adjusts the levels that packages have up to 3.4, such as "*=CRITICAL,raft=E". etcdmain
// logs some causes at level info, and etcdserver logs the member's removal as an error. The names
// of the levels are from capnslog ParseLevel.
func withCauses(packages string) string {
	var list []string
	for entry := range strings.SplitSeq(packages, ",") {
		name, level, _ := strings.Cut(entry, "=")
		isCritical := level == "CRITICAL" || level == "C"
		hidesInfo := isCritical || slices.Contains(strings.Fields("ERROR E 0 WARNING W 1 NOTICE N 2"), level)
		switch {
		case hidesInfo && name == "etcdmain":
			entry = "etcdmain=INFO"
		case isCritical:
			entry = name + "=ERROR"
		}
		if hidesInfo && name == "*" {
			list = slices.Insert(list, 0, "etcdmain=INFO") // a later entry for it wins
		}
		list = append(list, entry)
	}
	return strings.Join(list, ",")
}

// leastCopied returns the rank below which the operator does not want etcd's lines in the daemon's
// log, although audible has the server write them.
func (o *Options) leastCopied() int {
	value := func(flag string) string { // an argument replaces its variable
		return cmp.Or(valueOf(flag, o.ExtraArgs), valueOf(flag, Settings(nil, o.PassEnv)))
	}
	if slices.Contains(strings.Split(value("log-outputs"), ","), discard) {
		return len(levels)
	}
	return rank(value("log-level"))
}
