package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access/apps"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/preflight"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/snapshot"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/diagnose/slow"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/lifecycle"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/trend"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/reference"
)

// jsonOutputs are the sections of the page. Each value has the type of one table.
var jsonOutputs = []struct {
	title, about string
	values       []any
}{
	{"status --json", "One object, or with `--watch` one for each refresh.", []any{status.Survey{}}},
	{"GET /status", "The status of one daemon, on port 2381 by default.", []any{status.Status{}}},
	{
		"GET /copies", "The data directories on one instance, on the same port. The newest data of a cluster is the copy with the\n" +
			"highest `term`, and then the highest `index`. The response is cached for 2 s, or for four times as long as it\ntook to read the logs.",
		[]any{status.CopyList{}},
	},
	{"events --json", "One object per line.", []any{events.Event{}}},
	{
		"Plans and results", "A command that changes something prints one object: its plan, or with `--yes` its result.",
		[]any{plan.Plan{}},
	},
	{"Errors", "One object, from a command that has failed before it has printed anything else.", []any{cli.FailedResult{}}},
	{"list --json", "An array with one object for each cluster.", []any{lifecycle.Cluster{}}},
	{"settings --json", "One object.", []any{settings{}}},
	{"logs --json", "One object per line, with the fields of the log line, such as `time`, `level` and `message`, and its `instance`.", nil},
	{"history --json", "One object per line, for each change of a key.", []any{archivedChange{}}},
	{"archive list --json", "An array with one object for the backup of each cluster ID.", []any{archivedCluster{}}},
	{"kept list --json", "An array with one object for each copy of kept data.", []any{listedData{}}},
	{
		"kept diff --json", "One object per line. The three tables describe a write that the cluster lacks, a key that differs for\n" +
			"another reason, and the last line.",
		[]any{keptChange{}, keptDifference{}, keptSummary{}},
	},
	{"archive verify --json", "One object.", []any{verified{}}},
	{"snapshot save --json", "One object, also from `restore --out`.", []any{snapshot.Saved{}}},
	{"slow --json", "One object.", []any{slow.Report{}}},
	{"slow --since --json", "An array with one object for each minute that has a sample, the oldest first.", []any{trend.Minute{}}},
	{"cert --json", "One object.", []any{access.Written{}}},
	{"ca --json", "One object.", []any{caCertificate{}}},
	{"version --json", "One object.", []any{build{}}},
	{"preflight --json", "An array with one object for each check.", []any{preflight.Check{}}},
	{"apps --json", "One object. A key or prefix that is not printable text is quoted, with backslash escapes.", []any{apps.Report{}}},
	{"allow --json", "Without a role as its argument, an array with one object for each allowed role.", []any{allowedRole{}}},
}

func TestGoldenJSONReference(t *testing.T) {
	p := reference.New(t, "json.md", "JSON output", "the comments on the fields of the Go types that it lists",
		"This page lists the fields that commands print with `--json`, and that the daemon serves over HTTP. New fields\n"+
			"can appear in any release, and an optional field is omitted if it is unknown, empty, zero or false. Times are\n"+
			"RFC 3339 strings, sizes are in bytes, and the IDs of clusters and members are hexadecimal.")
	described := map[reflect.Type]jsonPlace{}
	var contents []string
	for _, o := range jsonOutputs {
		contents = append(contents, "- "+reference.Link(o.title, o.title))
		for _, v := range o.values {
			described[reflect.TypeOf(v)] = jsonPlace{section: o.title}
		}
	}
	p.Add(strings.Join(contents, "\n"))
	for _, o := range jsonOutputs {
		p.Heading(2, o.title)
		p.Add(o.about)
		for _, v := range o.values {
			p.Table([]string{"Field", "Type", "Meaning"}, jsonRows(t, reflect.TypeOf(v), jsonPlace{section: o.title}, described))
		}
	}
	for _, c := range visibleCommands(newRootCommand()) {
		title := commandName(c) + " --json"
		isListing := c.Flag("json") != nil && c.Flag("dry-run") == nil
		if isListing && !slices.Contains(contents, "- "+reference.Link(title, title)) {
			t.Errorf("jsonOutputs lacks %s", title)
		}
	}
	p.Check(*rewrite)
}

// jsonPlace is where the page describes a type. The path is empty for that of a whole table.
type jsonPlace struct{ section, path string }

// jsonRows describes each nested type once, and refers to that place afterwards.
func jsonRows(t *testing.T, of reflect.Type, at jsonPlace, described map[reflect.Type]jsonPlace) (rows [][]string) {
	for _, f := range reference.Fields(t, of) {
		here := jsonPlace{at.section, strings.TrimPrefix(at.path+"."+f.Path, ".")}
		meaning := reference.Sentence(f.Meaning)
		if f.Optional {
			f.Type += ", optional"
		}
		var nested [][]string
		if first, isDescribed := described[f.Nested]; isDescribed {
			meaning += " Same fields as " + first.from(at) + "."
		} else if f.Nested != nil {
			described[f.Nested] = here
			nested = jsonRows(t, f.Nested, here, described)
		}
		rows = append(append(rows, []string{reference.Code(here.path), f.Type, meaning}), nested...)
	}
	return rows
}

// from names the place for a reader who is at another.
func (p jsonPlace) from(reader jsonPlace) string {
	switch link := reference.Link(p.section, p.section); {
	case p.path == "":
		return link
	case p.section != reader.section:
		return reference.Code(p.path) + " of " + link
	}
	return reference.Code(p.path)
}
