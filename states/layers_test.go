package states

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// layers lists the layers of this package, the lowest first. The name of a file starts with its
// layer. docs/dev/rules.md says what belongs in each.
var layers = []string{"quorum", "fact", "memory", "question", "action", "state", "duty", "machine"}

// layerOf returns the layer of a file, which is the first word of its name.
func layerOf(file string) string {
	layer, _, _ := strings.Cut(strings.TrimSuffix(file, ".go"), "_")
	return layer
}

func isRule(file string) bool { return layerOf(file) == "state" || layerOf(file) == "duty" }

// forbiddenReference returns why a file must not use what another declares; empty if it may.
func forbiddenReference(from, to string) string {
	switch {
	case from != to && isRule(from) && isRule(to):
		return "what rules share belongs in a question or an action"
	case slices.Index(layers, layerOf(to)) > slices.Index(layers, layerOf(from)):
		return "a file uses only its own layer and lower ones"
	}
	return ""
}

func TestLayers_NoReferenceRunsUpwardsOrBetweenRules(t *testing.T) {
	s := sourceOf(t)
	for _, file := range s.files {
		from := s.set.Position(file.Pos()).Filename
		if len(file.Decls) > 0 && !slices.Contains(layers, layerOf(from)) {
			t.Errorf("%s has no layer: start its name with one of %q", from, layers)
			continue
		}
		ast.Inspect(file, func(n ast.Node) bool {
			name, _ := n.(*ast.Ident)
			if used := s.info.Uses[name]; used != nil && used.Pkg() == s.pkg {
				to := s.set.Position(used.Pos()).Filename
				if why := forbiddenReference(from, to); why != "" {
					t.Errorf("%s: uses %s of %s: %s", s.set.Position(name.Pos()), name, to, why)
				}
			}
			return true
		})
	}
}

func TestLayers_EachStateHasItsFile(t *testing.T) {
	files, _ := filepath.Glob("state_*.go")
	files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
	for _, state := range States() {
		isOwn := func(name string) bool {
			return strings.EqualFold(strings.ReplaceAll(name, "_", ""), "state"+string(state)+".go")
		}
		if !slices.ContainsFunc(files, isOwn) {
			t.Errorf("%s has no file among %q", state, files)
		}
	}
	if len(files) != len(States()) {
		t.Errorf("got %q for %d states", files, len(States()))
	}
}

// A reworded sentence must not change a decision.
func TestRules_CompareNoSentence(t *testing.T) {
	s := sourceOf(t)
	isEmpty := func(e ast.Expr) bool {
		value := s.info.Types[e].Value
		return value != nil && value.Kind() == constant.String && constant.StringVal(value) == ""
	}
	isSentence := func(e ast.Expr) bool {
		if s.info.Types[e].Type != types.Typ[types.String] {
			return false
		}
		if value := s.info.Types[e].Value; value != nil {
			return strings.Count(constant.StringVal(value), " ") > 1
		}
		name := strings.ToLower(types.ExprString(e))
		return strings.HasSuffix(name, "why") || strings.HasSuffix(name, ".text")
	}
	for _, file := range s.files {
		ast.Inspect(file, func(n ast.Node) bool {
			b, isBinary := n.(*ast.BinaryExpr)
			if !isBinary || b.Op != token.EQL && b.Op != token.NEQ || isEmpty(b.X) || isEmpty(b.Y) {
				return true
			}
			if isSentence(b.X) || isSentence(b.Y) {
				t.Errorf("%s: %s compares a sentence: add a field or a cause", s.set.Position(b.Pos()), types.ExprString(b))
			}
			return true
		})
	}
}
