package etcdproc

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// logSettings are settings of an operator, and the first and last minor version of etcd 3 that has
// them. FILE stands for a file.
var logSettings = []struct {
	args         string
	since, until int
}{
	{"--log-outputs=FILE", 4, 99},
	{"-log-outputs=stdout --log-outputs=FILE", 4, 99},
	{"--log-outputs=FILE --enable-log-rotation", 5, 99},
	{"--log-outputs=stderr,/dev/null", 4, 99},
	{"--log-outputs=systemd/journal", 4, 99},
	{"--log-level=error", 4, 99},
	{"--log-level=FATAL", 5, 99},
	{"--log-format=console", 6, 99},
	{"--log-format=console --log-level=panic --log-outputs=FILE", 6, 99},
	{"--log-output=/dev/null", 4, 4},
	{"--logger=capnslog --log-package-levels=*=CRITICAL", 4, 4},
}

const damagedLog = "log, the last entry changed"

// etcd logs a damaged log as fatal, and wrong flags only as a warning.
func TestLogSettings_DoNotHideWhyServerEnds(t *testing.T) {
	t.Parallel()
	for _, minor := range minors(v34, v35, v36, v37) {
		t.Run(minor.String(), func(t *testing.T) {
			t.Parallel()
			seed := stoppedMember(t, minor)
			for _, s := range logSettings {
				if minor.Minor < s.since || minor.Minor > s.until {
					continue
				}
				t.Run(s.args, func(t *testing.T) {
					t.Parallel()
					file := filepath.Join(t.TempDir(), "own.log")
					args := strings.Fields(strings.ReplaceAll(s.args, "FILE", file))
					m := newMember(t, func(o *Options) { o.ExtraArgs = args })
					if why := m.endsOnDamage(minor, seed, damagedLog); !strings.Contains(why, "crc mismatch") {
						t.Errorf("the cause is missing: %s", why)
					}
					if text, err := os.ReadFile(file); strings.Contains(s.args, "FILE") && !strings.Contains(string(text), "crc mismatch") {
						t.Errorf("the operator's file lacks the cause: %v\n%s", err, text)
					}

					m = newMember(t, func(o *Options) { o.ExtraArgs = append(args, "--heartbeat-interval=900") })
					m.start(startOf(minor, states.ClusterNew, m, m))
					if p := m.ended(states.ExitRefused); !strings.Contains(p.Refused, "--election-timeout") {
						t.Errorf("refused: %q", p.Refused)
					}
				})
			}
		})
	}
}

func TestLogVariables_DoNotHideWhyServerEnds(t *testing.T) {
	seed, file := stoppedMember(t, v37), filepath.Join(t.TempDir(), "own.log")
	for setting, damage := range map[string]string{
		"ETCD_LOG_OUTPUTS=" + file: damagedLog,
		"GOTRACEBACK=none":         "database, pages zeroed",
		"GOTRACEBACK=crash":        "database, pages zeroed",
	} {
		t.Run(strings.Replace(setting, file, "FILE", 1), func(t *testing.T) {
			name, value, _ := strings.Cut(setting, "=")
			t.Setenv(name, value)
			newMember(t, func(o *Options) { o.PassEnv = true }).endsOnDamage(v37, seed, damage)
		})
	}
	if text, err := os.ReadFile(file); !strings.Contains(string(text), "crc mismatch") {
		t.Errorf("the operator's file lacks the cause: %v\n%s", err, text)
	}
}

// etcd logs more than the operator wants, but the daemon's log does not show it.
func TestLogSettings_LimitWhatIsCopied(t *testing.T) {
	t.Parallel()
	const info, warning, fatal = "Running: ", "single port", "failed to list data directory"
	for args, want := range map[string][3]bool{
		"--log-level=info":                       {true, true, true},
		"--log-format=console":                   {true, true, true},
		"--log-level=error":                      {false, false, true},
		"--log-level=error --log-format=console": {false, false, true},
		"--log-outputs=/dev/null":                {false, false, false},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			var log safeBuffer
			m := newMember(t, func(o *Options) { o.ExtraArgs, o.Log = strings.Fields(args), zerolog.New(&log) })
			must(t, os.WriteFile(m.o.DataDir, nil, 0o600))
			m.restart(v37)
			if p := m.ended(states.ExitCrash); !strings.Contains(p.Detail, fatal) {
				t.Errorf("the cause is missing: %s", p.Detail)
			}
			for i, message := range []string{info, warning, fatal} {
				level := []string{"info", "info", "error"}[i] // this warning of etcd is copied as info
				line := regexp.MustCompile(`"level":"` + level + `".*"message":"[^"]*` + message)
				if line.MatchString(log.String()) != want[i] {
					t.Errorf("want %s copied: %t\n%s", level, want[i], log.String())
				}
			}
		})
	}
}

// A warning of a server that has crashed for another reason is no proof of damage.
func TestClassify_IgnoresWarningsInConsoleFormat(t *testing.T) {
	text := "2026-01-04T18:02:12.705061Z\twarn\tsnap/snapshotter.go:1\tfailed to read a snap file\t{\"error\": \"snap: crc mismatch\"}\n" +
		"2026-01-04T19:02:12.705061+0100\tinfo\traft\tv3@v3.6.0/raft.go:1\tfound conflict with committed entry\n" +
		"panic: something else\n"
	if reason, detail := classify(end{known: true, code: 2}, false, parseOutput(text)); reason != states.ExitCrash {
		t.Errorf("reason %d: %s", reason, detail)
	}
}

func TestAudible(t *testing.T) {
	for setting, want := range map[string]string{
		"--log-outputs=default":                  "", // unchanged
		"--log-outputs=a.log,stdout":             "",
		"--log-outputs=":                         "",
		"--log-level=debug":                      "",
		"--log-level=loud":                       "",
		"--log-package-levels=*=DEBUG,raft=W":    "",
		"--metrics=error":                        "",
		"GOTRACEBACK=all":                        "",
		"--log-outputs=a.log,b.log":              "--log-outputs=a.log,b.log,stderr",
		"ETCD_LOG_LEVEL=error":                   "ETCD_LOG_LEVEL=warn",
		"--log-package-levels=etcdmain=W,raft=C": "--log-package-levels=etcdmain=INFO,raft=ERROR",
		"ETCD_LOG_PACKAGE_LEVELS=etcdmain=D,*=C": "ETCD_LOG_PACKAGE_LEVELS=etcdmain=INFO,etcdmain=D,*=ERROR",
	} {
		if got := audible(setting); got != cmp.Or(want, setting) {
			t.Errorf("%s becomes %s, want %s", setting, got, cmp.Or(want, setting))
		}
	}
}
