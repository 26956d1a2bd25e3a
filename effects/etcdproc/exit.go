package etcdproc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// end is how a process ended, as far as its parent knows.
type end struct {
	known  bool // only of a child
	code   int
	signal syscall.Signal // 0 when it exited by itself
}

func endOf(state *os.ProcessState) end {
	if state == nil {
		return end{}
	}
	e := end{known: true, code: state.ExitCode()}
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		e.signal = status.Signal()
	}
	return e
}

func (e end) String() string {
	switch {
	case !e.known:
		return "ended, its exit status is not known"
	case e.signal != 0:
		return fmt.Sprintf("ended by signal %d (%s)", int(e.signal), e.signal)
	default:
		return fmt.Sprintf("exit status %d", e.code)
	}
}

// output is the part of etcd's output that may explain why it ended.
type output struct {
	fatal   string // log lines of a fatal level, and everything that is no log line: panics, stacks, usage
	removed string // the log line about the removal of this member from the cluster
	last    string // for operators: the fatal message, or else the last warning
}

// logLine is one line of etcd's log.
type logLine struct {
	Level string `json:"level"`
	Msg   string `json:"msg"`
	Error string `json:"error"`
}

func (r logLine) String() string {
	if r.Error == "" {
		return r.Msg
	}
	return r.Msg + ": " + r.Error
}

// fatal reports whether etcd ends with this line. If it cannot use its flags, it only logs a warning before it ends (etcdmain/etcd.go).
func (r logLine) fatal() bool {
	return r.Level == "fatal" || r.Level == "panic" || r.Msg == "failed to verify flags" || r.Msg == "failed to start"
}

// textLine is the format of log lines up to 3.3: "2016-05-09 11:15:23.143 C | etcdmain: ...".
var textLine = regexp.MustCompile(`^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d+ ([A-Z]) \| (.*)$`)

// consoleLine is the format of --log-format=console: time, level, perhaps the logger, caller, message
// and perhaps the fields, with tabs between them (go.uber.org/zap/zapcore consoleEncoder).
var consoleLine = oneOf(`^\d{4}-\d\d-\d\dT\S+\t([a-z]+)\t(?:(\S+)\t)??(\S+\.go:\d+)\t(.*?)(?:\t(\{.*\}))?$`)

// asJSON converts a line of the console format, and returns any other as it is.
func asJSON(line []byte) []byte {
	if !bytes.ContainsRune(line, '\t') { // JSON escapes tabs
		return line
	}
	m := consoleLine().FindSubmatch(line)
	if m == nil {
		return line
	}
	fields := map[string]any{}
	_ = json.Unmarshal(m[5], &fields) // there may be none
	for i, name := range []string{"level", "logger", "caller", "msg"} {
		if value := m[1+i]; len(value) > 0 {
			fields[name] = string(value)
		}
	}
	text, _ := json.Marshal(fields) // all of it is text, or comes from JSON
	return text
}

// parseLine parses a line of the log. It returns false if the line has no known format.
func parseLine(line string) (logLine, bool) {
	var r logLine
	if json.Unmarshal(asJSON([]byte(line)), &r) == nil || r.Msg != "" {
		return r, true
	}
	m := textLine.FindStringSubmatch(line)
	if m == nil {
		return logLine{Msg: line}, false
	}
	return logLine{Level: map[string]string{"C": "fatal", "E": "error", "W": "warn"}[m[1]], Msg: m[2]}, true
}

func parseOutput(text string) output {
	var out output
	var fatal strings.Builder
	final := false // out.last is the fatal message
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		r, isLogLine := parseLine(line)
		if out.removed == "" && removed().MatchString(r.String()) {
			out.removed = r.String()
		}
		explains := isLogLine && r.fatal() || !isLogLine && crashLine.MatchString(line)
		if !isLogLine || r.fatal() || strings.HasPrefix(r.Msg, "etcdmain: ") { // up to 3.3 it logs some causes at level info
			fatal.WriteString(r.String() + "\n")
		}
		if !final && (explains || r.Level == "warn" || r.Level == "error") {
			out.last, final = r.String(), explains
		}
	}
	out.fatal = fatal.String()
	return out
}

// flagError are the errors of Go's package flag, after which etcd ends with status 2.
const flagError = `flag provided but not defined: |invalid (boolean )?value ".*" for |flag needs an argument: |bad flag syntax: `

// crashLine is the first line of a panic, of a runtime error, or of an error about flags.
var crashLine = regexp.MustCompile(`^(panic: |fatal error: |unexpected fault address|` + flagError + `)`)

// The texts with which etcd explains why it ends. They are the same from 2.3 to 3.7 unless noted.
var (
	// rafthttp/util.go errMemberRemoved, etcdserver/server.go run and applyConfChange; from 3.5 on also the panic of a server that gets a
	// status request in the second between its removal and its end (v3rpc/maintenance.go Status, membership/cluster.go IsLocalMemberLearner).
	removed = oneOf(
		`failed to find local ID in cluster members`,
		`the member has been permanently removed from the cluster`,
		`data-dir used by this member must be removed`)

	// etcdserver/bootstrap.go bootstrapNewClusterNoWAL.
	bootstrapped = oneOf(`has already been bootstrapped`)

	// etcdserver/bootstrap.go bootstrapExistingClusterNoWAL, membership/cluster.go ValidateClusterAndAssignIDs,
	// server/config VerifyBootstrap.
	stale = oneOf(
		`member count is unequal`,
		`no match found for existing member`,
		`unmatched member while checking PeerURLs`, // up to 3.3
		`couldn't find local name`,
		`cannot fetch cluster info from peer urls`)

	refused = oneOf(
		flagError,
		`failed to verify flags`,
		`error verifying flags`, // in the text format
		`failed to start: `,     // --initial-cluster does not include this member
		`is shadowed by corresponding command-line flag`,
		`--initial-cluster has .* but missing from --initial-advertise-peer-urls`,
		`initial cluster .* has duplicate url`,
		`expected IP in URL for binding`,
		`address already in use`,
		`cannot assign requested address`,
		// The version does not fit the data or the cluster. None of these is damage: the right server reads the data.
		`incomp(at|t)ible with current running cluster`, // 2.3 misspells it
		`detected disallowed (custom content|v2 WAL)`,   // leftover v2 data, 3.6 and later
		`too many learner members in cluster`,           // membership/cluster.go ValidateMaxLearnerConfig
		`unmarshal should never fail`,                   // entries of an older minor; the checksum of the log was right
		// etcdserver/corrupt.go InitialCheck, if an operator has turned it on. It does not show which member has the wrong data: a member with the right
		// data fails too, and its data may be the last good copy.
		`found data inconsistency with peers`,
	)

	// The data is of a newer cluster version than this server.
	newer = oneOf(
		`experimental-v3demo cannot be disabled`,    // 2.3, which has no database, on data of 3.0 or later (2.3.8 etcdserver/server.go NewServer)
		`invalid downgrade`, `cannot be downgraded`, // version/downgrade.go
		`version "[^"]*" is not supported`) // storage/schema/schema.go, 3.6 and later

	// Errors of the operating system. They pass, and say nothing about the data.
	system = oneOf(
		`no space left on device`, `disk quota exceeded`, `read-only file system`, `permission denied`,
		`operation not permitted`, `input/output error`, `too many open files`, `cannot allocate memory`, `file already locked`)

	corrupt = oneOf(
		// The log: storage/wal (3.5: wal). Seen on logs with bytes changed.
		`crc mismatch`,
		`wal: (conflicting metadata found|file not found|snapshot mismatch|snapshot not found|slice bounds out of range|file sequence numbers)`,
		`failed to read WAL, cannot be repaired`, `failed to repair WAL`, `unexpected block type`, `max entry size limit exceeded`,
		`(?m)^discovery failed: proto:`, // a record that cannot be decoded (a no-break space may follow: protobuf internal/errors)
		`cannot use none as id`,         // 3.5: a log without the member's identity
		// The database: etcdserver/bootstrap.go recoverSnapshot, storage/backend newBackend over bbolt/db.go Open.
		`failed to recover v3 backend from snapshot`, `failed to find database snapshot file`, `database snapshot file path error`,
		`database file .* does not match with snapshot`, `database file .* of the backend is missing`,
		`failed to open database: (invalid database|checksum error|version mismatch|file size too small|unexpected EOF)`,
		`failed to recover store from backend`, `range failed to find revision pair`, `failed to unmarshal mvccpb.KeyValue`,
		`invalid revision length`, `invalid separator in bucket key`,
		// The replicated log does not fit together: raft/log.go, raft/raft.go loadState.
		`tocommit\(\d+\) is out of range`, `state\.commit \d+ is out of range`, `applied\(\d+\) is out of range`,
		`conflict with committed entry`, `unexpected committed entry index`)

	// Panics of bbolt, and faults on pages that a truncated file no longer has, are recognized by the goroutine that crashed: its first frame outside
	// the runtime is in bbolt.
	diedInBolt = oneOf(`(?m)^goroutine \d+ [^\n]*\[running[^\n]*\]:\n(?:(?:runtime\.|panic\()[^\n]*\n\t[^\n]*\n)*(?:go\.etcd\.io/bbolt|github\.com/(?:coreos/bbolt|boltdb/bolt))`)
	// A frame of the log with an invalid length. 3.0 writes frames that are invalid for 2.3 (wal/decoder.go; seen on 2.3.8).
	badFrame = oneOf(`(?m)^panic: runtime error: makeslice: len out of range\n\ngoroutine [^\n]*\n\S*/wal\.\(\*decoder\)`)
	// Reading a transaction after its end is a bug of the program, not damage of the file (bbolt cursor.go).
	txClosed = oneOf(`assertion failed: tx closed`)
)

// oneOf compiles the texts when a server has ended, which is rare: kept from the start, they would take 150 KB of each daemon.
func oneOf(texts ...string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(strings.Join(texts, "|")) })
}

// classify returns the reason why etcd ended. stopped means that the daemon stopped it. An unknown reason counts as a crash, after which etcd is
// restarted: data is never given up for a reason that is not understood.
func classify(e end, stopped bool, out output) (states.ExitReason, string) {
	detail := e.String()
	if out.last != "" && e.signal == 0 {
		detail += ": " + shorten(out.last)
	}
	switch exitedByItself := e.known && e.signal == 0; {
	case out.removed != "":
		return states.ExitRemoved, e.String() + ": " + shorten(out.removed)
	case stopped:
		return states.ExitStopped, "stopped as asked, " + e.String()
	case exitedByItself && e.code == 0:
		return states.ExitRemoved, detail // etcd exits with 0 for no other reason (etcdmain/etcd.go)
	case e.known && !exitedByItself:
		return states.ExitCrash, detail
	case bootstrapped().MatchString(out.fatal):
		return states.ExitBootstrapped, detail
	case stale().MatchString(out.fatal):
		return states.ExitStale, detail
	case newer().MatchString(out.fatal):
		return states.ExitNewer, detail
	case refused().MatchString(out.fatal):
		return states.ExitRefused, detail
	case system().MatchString(out.fatal):
		return states.ExitCrash, detail
	case corrupt().MatchString(out.fatal), badFrame().MatchString(out.fatal), diedInBolt().MatchString(out.fatal) && !txClosed().MatchString(out.fatal):
		return states.ExitCorrupt, detail
	default:
		return states.ExitCrash, detail
	}
}

const detailMax = 300 // bytes

// shorten cuts out the middle: etcd's errors begin with the operation, and end with the cause.
func shorten(s string) string {
	if len(s) <= detailMax {
		return s
	}
	return strings.ToValidUTF8(s[:detailMax/2]+" … "+s[len(s)-detailMax/2:], "")
}
