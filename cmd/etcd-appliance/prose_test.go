package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// sources has the string literals of the product, divided by their use.
type sources struct {
	files    token.FileSet
	written  []string
	searched map[*ast.BasicLit]bool
	compared []ast.Expr // fields with text for people, compared with something else
}

var (
	searches = regexp.MustCompile(`^(strings|bytes)\.(Contains|Has|Cut|Index|LastIndex|Trim(Pre|Suf)fix|EqualFold|Replace)|^regexp\.`)
	decides  = regexp.MustCompile(`^(Contains|Has(Pre|Suf)fix|Cut|Index|MatchString|FindString)`)
	phrases  = regexp.MustCompile(`[A-Za-z]{2,}( [A-Za-z]+)+`)
	// A command line is syntax, which a rewording does not change.
	commandLines = regexp.MustCompile(`etcd-appliance|aws ssm|^snapshot (restore|status)$`)
	textFields   = []string{"NotReady", "Text", "Title", "What", "Why"}
)

func (s *sources) search(needle ast.Expr) {
	ast.Inspect(needle, func(n ast.Node) bool {
		if literal, is := n.(*ast.BasicLit); is && literal.Kind == token.STRING {
			s.searched[literal] = true
		}
		_, isCall := n.(*ast.CallExpr)
		return !isCall
	})
}

func fieldOf(e ast.Expr) string {
	if selector, is := e.(*ast.SelectorExpr); is {
		return selector.Sel.Name
	}
	return ""
}

func (s *sources) compare(a, b ast.Expr, hasTextFields bool) {
	s.search(b)
	literal, isLiteral := b.(*ast.BasicLit)
	isRepetition, isEmpty := fieldOf(a) == fieldOf(b), isLiteral && literal.Value == `""`
	if hasTextFields && slices.Contains(textFields, fieldOf(a)) && !isRepetition && !isEmpty {
		s.compared = append(s.compared, a)
	}
}

func (s *sources) add(file *ast.File, hasTextFields bool) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if n.Op == token.EQL || n.Op == token.NEQ {
				s.compare(n.X, n.Y, hasTextFields)
				s.compare(n.Y, n.X, hasTextFields)
			}
		case *ast.CaseClause:
			for _, e := range n.List {
				if _, isLiteral := e.(*ast.BasicLit); isLiteral {
					s.search(e)
				}
			}
		case *ast.CallExpr:
			if f, is := n.Fun.(*ast.SelectorExpr); is && len(n.Args) > 0 {
				if x, is := f.X.(*ast.Ident); is && searches.MatchString(x.Name+"."+f.Sel.Name) {
					s.search(n.Args[min(1, len(n.Args)-1)])
				}
				if hasTextFields && decides.MatchString(f.Sel.Name) && slices.Contains(textFields, fieldOf(n.Args[0])) {
					s.compared = append(s.compared, n.Args[0])
				}
			}
		case *ast.BasicLit: // its parent has been visited
			if text, err := strconv.Unquote(n.Value); err == nil && !s.searched[n] {
				s.written = append(s.written, text)
			}
		}
		return true
	})
}

// matches returns the places that search for words which the product also writes. The messages of etcd
// and AWS have no codes, and may be searched.
func (s *sources) matches() (places []string) {
	for literal := range s.searched {
		needle, _ := strconv.Unquote(literal.Value)
		for _, phrase := range phrases.FindAllString(needle, -1) {
			isOurs := slices.ContainsFunc(s.written, func(text string) bool { return strings.Contains(text, phrase) })
			if isOurs && !commandLines.MatchString(needle) && !slices.Contains(foreignPhrases, phrase) {
				places = append(places, s.files.Position(literal.Pos()).String()+" searches for "+strconv.Quote(phrase))
			}
		}
	}
	for _, field := range s.compared {
		places = append(places, s.files.Position(field.Pos()).String()+" compares the field "+fieldOf(field))
	}
	slices.Sort(places)
	return places
}

// foreignPhrases are searched in the messages of etcd and AWS, and are also in some of ours.
var foreignPhrases = []string{"failed to start", "failed to verify flags", "fatal error", "permission denied"}

func TestDecisions_MatchNoOwnProse(t *testing.T) {
	s := &sources{searched: map[*ast.BasicLit]bool{}}
	for _, root := range []string{".", "../internal/cli", "../internal/config", "../../agent", "../../effects", "../../states"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(&s.files, path, nil, parser.SkipObjectResolution)
			if err == nil {
				s.add(file, root == ".")
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, place := range s.matches() {
		t.Error(place + ": decide by a code, so that a rewording changes no behavior")
	}
}

func TestProseCheck_FindsEachKindOfMatch(t *testing.T) {
	for code, want := range map[string]int{
		`strings.HasPrefix(e.Line, "total loss")`:     1,
		`regexp.MustCompile("^total loss: (.*)")`:     1,
		`line == "total loss: restoring"`:             1,
		`recovers.MatchString(r.Text)`:                1,
		`v.Title == c.title()`:                        1,
		`strings.Contains(e.Line, "larger than max")`: 0,
		`v.Title == "" || old.What == e.What`:         0,
	} {
		s := &sources{searched: map[*ast.BasicLit]bool{}}
		file, err := parser.ParseFile(&s.files, "", "package p; const text = \"total loss: restoring\"; var _ = "+code, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if s.add(file, true); len(s.matches()) != want {
			t.Errorf("%s: found %q, want %d", code, s.matches(), want)
		}
	}
}
