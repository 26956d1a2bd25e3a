package main_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// TestDocs_LinksResolve checks that every relative link leads to a file, and its anchor to a heading of that file.
func TestDocs_LinksResolve(t *testing.T) {
	pages, links := markdownFiles(t), 0
	for _, page := range pages {
		for _, link := range linksOf(t, page) {
			links++
			if err := follow(t, page, link); err != nil {
				t.Errorf("%s: %s: %v", page, link, err)
			}
		}
	}
	if len(pages) < 10 || links < 100 {
		t.Errorf("found only %d links in %d pages: the test misses some", links, len(pages))
	}
}

func TestAnchor_MatchesGitHub(t *testing.T) {
	for heading, want := range map[string]string{
		"What is not in yet":       "what-is-not-in-yet",
		"Troubleshooting by `why`": "troubleshooting-by-why",
		"Reports, and what to do":  "reports-and-what-to-do",
		"The [claim](x.md)":        "the-claim",
		"quorum_lost":              "quorum_lost",
		"`etcd-appliance-launching`, _or_ two  spaces, 3.7?": "etcd-appliance-launching-or-two--spaces-37",
	} {
		if got := anchor(heading); got != want {
			t.Errorf("%q: %q, want %q", heading, got, want)
		}
	}
	if err := follow(t, filepath.Join(root, "README.md"), "docs/dev/states.md"+"#no-such-heading"); err == nil {
		t.Error("no error for a link to a missing heading")
	}
	if err := follow(t, filepath.Join(root, "README.md"), "docs/no-such-page.md"); err == nil {
		t.Error("no error for a link to a missing page")
	}
}

func markdownFiles(t *testing.T) (pages []string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules" || d.Name() == "bin"):
			return fs.SkipDir
		case strings.HasSuffix(path, ".md"):
			pages = append(pages, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

var (
	fenced   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	linked   = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	headings = regexp.MustCompile(`(?m)^#+ +(.+?) *$`)
	inLink   = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	emphasis = regexp.MustCompile(`(^|\s)_(\S+)_(\s|$)`)
)

// text returns a page without its code blocks.
func text(t *testing.T, page string) string {
	t.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return fenced.ReplaceAllString(string(data), "")
}

func linksOf(t *testing.T, page string) (links []string) {
	t.Helper()
	for _, m := range linked.FindAllStringSubmatch(text(t, page), -1) {
		if !strings.Contains(m[1], "://") {
			links = append(links, m[1])
		}
	}
	return links
}

func follow(t *testing.T, page, link string) error {
	t.Helper()
	file, fragment, _ := strings.Cut(link, "#")
	target := page
	if file != "" {
		target = filepath.Join(filepath.Dir(page), filepath.FromSlash(file))
	}
	if _, err := os.Stat(target); err != nil {
		return err
	}
	if fragment == "" {
		return nil
	}
	var anchors []string
	for _, m := range headings.FindAllStringSubmatch(text(t, target), -1) {
		anchors = append(anchors, anchor(m[1]))
	}
	if !slices.Contains(anchors, fragment) {
		return fmt.Errorf("%s has no heading %q", target, fragment)
	}
	return nil
}

// anchor returns the anchor that GitHub creates for a heading: the letters, digits, hyphens and underscores of its text, in lower case,
// with hyphens for spaces.
func anchor(heading string) string {
	heading = emphasis.ReplaceAllString(inLink.ReplaceAllString(heading, "$1"), "$1$2$3")
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsLetter(r), unicode.IsDigit(r), r == '-', r == '_':
			return unicode.ToLower(r)
		case r == ' ':
			return '-'
		}
		return -1
	}, heading)
}
