package main_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/docs"
)

// computed stands for a part of a text that is known only at run time.
const computed = "\x00"

// printedLink matches a page of the manual, its anchor, and what follows them.
var printedLink = regexp.MustCompile(`(` + regexp.QuoteMeta(docs.Pages) + `|\bdocs/)([\w/-]+\.md)(#[\w-]*)?([.%\x00]?)`)

// People who run the program have no checkout, and a terminal takes a full stop for part of a URL.
func TestDocs_PrintedLinksAreURLsThatResolve(t *testing.T) {
	product, links := productPackages(t), 0
	eachFile(t, func(pkg, file string, tree *ast.File) {
		if !product[pkg] || strings.HasSuffix(file, "_test.go") {
			return
		}
		ast.Inspect(tree, func(n ast.Node) bool {
			for _, m := range printedLink.FindAllStringSubmatch(textOf(n), -1) {
				links++
				link, next := m[2], m[4]
				if next == "" {
					link += m[3] // otherwise the anchor is incomplete
				}
				if m[1] != docs.Pages || next == "." {
					t.Errorf("%s: %q must start with docs.Pages, and no full stop may follow it", file, m[0])
				} else if err := follow(t, filepath.Join(root, "docs", "README.md"), link); err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
			sum, isSum := n.(*ast.BinaryExpr)
			return !isSum || !printedLink.MatchString(textOf(sum)) // its parts are no links by themselves
		})
	})
	if links < 40 {
		t.Errorf("found only %d links: the test misses some", links)
	}
}

// productPackages returns the packages that the program links.
func productPackages(t *testing.T) map[string]bool {
	t.Helper()
	imports, linked := packages(t, false), map[string]bool{}
	var add func(pkg string)
	add = func(pkg string) {
		linked[pkg] = true
		for _, i := range imports[pkg] {
			if own, isOwn := strings.CutPrefix(i, module); isOwn && !linked[own] {
				add(own)
			}
		}
	}
	add("cmd/etcd-appliance")
	return linked
}

// textOf evaluates a string literal or a concatenation.
func textOf(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			return textOf(n.X) + textOf(n.Y)
		}
	case *ast.SelectorExpr:
		switch types.ExprString(n) {
		case "docs.Pages":
			return docs.Pages
		case "docs.Reports":
			return docs.Reports
		}
	}
	return computed
}
