package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseYAML_RefusesALineThatAValueSwallows(t *testing.T) {
	for text, wantLine := range map[string]string{
		"archive: s3://b/prod\n  dns-ttl 30s\n":               ":2:",
		"archive: s3://b/prod\r\n\r\n  dns-ttl 30s # why\r\n": ":3:",
		"etcd-arg:\n  - --a=1\n    dns-ttl 30s\n":             ":3:",
		"etcd-arg: --a=1\n  --b=2\ndns-ttl: 30s\n":            "",
		"archive:\n  s3://b/prod\ndns-ttl: 30s\n":             "",
		"archive: &url\n  s3://b/prod\nrestore-from: *url\n":  "",
		"join: \"a,\n  b\"\n":                                 "",
	} {
		if _, err := ParseYAML("file", []byte(text), ""); (err != nil) != (wantLine != "") || !strings.Contains(fmt.Sprint(err), wantLine) {
			t.Errorf("%q: %v, want the line %q", text, err, wantLine)
		}
	}
}
