package archive_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// Two locations that people tell apart must never be one folder.
func TestParseURL_TakesPrefixLiterally(t *testing.T) {
	for location, want := range map[string]string{
		"s3://backups":               "",
		"s3://backups/":              "",
		"s3://backups/prod":          "prod/",
		"s3://backups/prod/":         "prod/",
		"S3://backups/prod//eu//":    "prod//eu/",
		"s3://backups/team#1":        "team#1/",
		"s3://backups/a?b=c&d":       "a?b=c&d/",
		"s3://backups/50%20%":        "50%20%/",
		"s3://backups/a b+c:d@\\'ü*": "a b+c:d@\\'ü*/",
	} {
		if bucket, prefix, err := archive.ParseURL(location); bucket != "backups" || prefix != want || err != nil {
			t.Errorf("%s: %q in %q, %v; want %q", location, prefix, bucket, err, want)
		}
	}
	for location, want := range map[string]string{
		"backups/prod":                             "such as s3://bucket/prefix",
		"https://backups.s3.example.org/a":         "such as s3://bucket/prefix",
		"arn:aws:s3:::backups/prod":                "such as s3://bucket/prefix",
		"s3://":                                    "bucket",
		"s3:///prod":                               "bucket",
		"s3://back ups/prod":                       `the bucket "back ups"`,
		"s3://user:secret@backups/prod":            `"user:secret@backups"`,
		"s3://backups#1/prod":                      `the bucket "backups#1"`,
		"s3://backups/prod\n":                      `'\n'`,
		"s3://backups/prod\x00":                    `'\x00'`,
		"s3://backups/\xff":                        "UTF-8",
		"s3://backups/" + strings.Repeat("a", 901): "900 bytes",
	} {
		if bucket, prefix, err := archive.ParseURL(location); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %q in %q, %v; want an error about %s", location, prefix, bucket, err, want)
		}
	}
}

func TestBucket_OnRealServer(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: a real server")
	}
	_, client := startS3(t)
	b := &archive.Bucket{S3: client, Name: "backups", Prefix: "prod/", Part: 5 << 20}
	large := make([]byte, 12<<20)
	for i := range large {
		large[i] = byte(rand.Uint32())
	}
	for name, content := range map[string][]byte{"events/c1/1": []byte("small"), "events/c1/2": large} { // in any order: they are independent
		if err := b.Create(t.Context(), name, bytes.NewReader(content)); err != nil {
			t.Fatal(name, err)
		}
		if err := b.Create(t.Context(), name, bytes.NewReader(large[:6<<20])); !errors.Is(err, archive.ErrExists) {
			t.Errorf("%s is created twice: %v", name, err)
		}
		r, err := b.Get(t.Context(), name)
		if err != nil {
			t.Fatal(name, err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s has %d bytes instead of %d: %v", name, len(got), len(content), err)
		}
		r.Close()
	}
	if _, err := b.Get(t.Context(), "events/c1/3"); !errors.Is(err, archive.ErrNotFound) {
		t.Errorf("an object that is not there: %v", err)
	}
	for range 2 { // it creates an object, and then finds it
		if fix, err := archive.Check(t.Context(), b); err != nil {
			t.Errorf("check: %v; fix: %s", err, fix)
		}
	}
	for i := range 1100 { // more than one page
		if err := b.Create(t.Context(), fmt.Sprintf("snapshot/c2/%04d", i), bytes.NewReader(nil)); err != nil {
			t.Fatal(err)
		}
	}
	list, err := b.List(t.Context(), "snapshot/c2/", "snapshot/c2/0009", "snapshot/c2/1050")
	if err != nil || len(list) != 1040 || list[0].Name != "snapshot/c2/0010" || list[1039].Name != "snapshot/c2/1049" {
		t.Errorf("%d objects: %v", len(list), err)
	}
	for _, team := range []string{"#1", "#2", " %20+?a=b&c", "'ü*\\"} {
		_, prefix, err := archive.ParseURL("s3://backups/team" + team)
		of := &archive.Bucket{S3: client, Name: "backups", Prefix: prefix}
		if err := errors.Join(err, of.Create(t.Context(), "events/c1/1", strings.NewReader(team))); err != nil {
			t.Errorf("%s: %v", prefix, err)
			continue
		}
		if list, err := of.List(t.Context(), "events/", "", ""); err != nil || len(list) != 1 || list[0].Name != "events/c1/1" {
			t.Errorf("%s has %v, %v", prefix, list, err)
		}
		if folders, err := of.Folders(t.Context()); err != nil || fmt.Sprint(folders) != "[c1]" {
			t.Errorf("%s: %q, %v", prefix, folders, err)
		}
	}
	for _, name := range []string{"20261217T103100Z-00000000000000c2", "20261217T103200Z-00000000000000c1"} {
		if err := b.Create(t.Context(), "hourly/0-current/"+name, strings.NewReader("")); err != nil {
			t.Fatal(err)
		}
	}
	newest := archive.Current{Cluster: 0xc1, Time: time.Date(2026, 12, 17, 10, 32, 0, 0, time.UTC)}
	for age, want := range map[time.Duration]archive.Current{time.Minute: newest, 20 * time.Hour: newest, 25 * time.Hour: {}} {
		if got, err := archive.NewestMark(t.Context(), b, newest.Time.Add(age)); got.Current != want || err != nil {
			t.Errorf("the newest mark after %s is %+v: %v", age, got, err)
		}
	}
	if folders, err := b.Folders(t.Context()); err != nil || fmt.Sprint(folders) != "[c1 c2]" {
		t.Errorf("%q, %v", folders, err)
	}
}
