package cloudwatch

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const redacted = "[redacted]"

// safeFields are the fields of etcd's log whose text is sent. Others contain requests, with their
// keys (etcdserver/txn/util.go warnOfExpensiveGenericRequest), and a new release can add more.
var safeFields = []string{
	"level", "time", "component", "message", "caller", "logger", "error", "reason",
	"took", "duration", "expected-duration", "exceeded-duration", "heartbeat-interval", "timeout", "size",
	"cluster-id", "local-member-id", "remote-peer-id", "added-peer-id", "removed-remote-peer-id", "remote-addr",
	"etcd-version", "cluster-version", "alarm",
}

// labelled matches what etcd, bbolt and protobuf print after the name of a field with user data.
var labelled = regexp.MustCompile(`(?is)\b(key|value|val|range_end|password|token)(:\S|=|\[).*`)

// redact returns a JSON object without keys, values and secrets.
func redact(text []byte) string {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&fields) != nil {
		return redacted
	}
	if fields["component"] == "etcd" {
		maps.DeleteFunc(fields, func(name string, v any) bool {
			_, isNumber := v.(json.Number)
			return !isNumber && !slices.Contains(safeFields, name)
		})
	}
	text, _ = json.Marshal(redactValue(fields)) // it was JSON
	return string(text)
}

func redactValue(v any) any {
	switch v := v.(type) {
	case string:
		return redactText(v)
	case []any:
		for i := range v {
			v[i] = redactValue(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = redactValue(v[name])
		}
	}
	return v
}

// redactText removes everything between the outermost quotes, because the daemon and etcd print
// user data with %q. If a text was shortened, so that a quote has no end, it removes the rest.
func redactText(text string) string {
	text = labelled.ReplaceAllString(text, "$1 "+redacted)
	before, rest, found := strings.Cut(text, `"`)
	if !found {
		return text
	}
	if quotes := strings.Count(rest, `"`); quotes%2 == 0 || strings.Contains(rest, `\"`) {
		return before + redacted
	}
	return before + redacted + rest[strings.LastIndexByte(rest, '"')+1:]
}
