package reference

import (
	"cmp"
	"encoding"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

const module = "github.com/etcd-appliance/etcd-appliance/"

// Field is a field of a JSON object.
type Field struct {
	Name     string
	Type     string // in the terms of JSON
	Optional bool
	Meaning  string // its comment, as plain text

	// Nested is the struct that the field contains, or nil. Path is the name with [] for an array.
	Nested reflect.Type
	Path   string
}

// Fields returns the fields of a struct as package json writes them. A field without a comment fails
// the test.
func Fields(t *testing.T, of reflect.Type) (list []Field) {
	t.Helper()
	comments := commentsOf(t, of)
	for f := range of.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "":
			list = append(list, Fields(t, f.Type)...)
		case f.IsExported() && name != "-":
			if comments[f.Name] == "" {
				t.Errorf("%s.%s needs a comment, which docs/reference shows to users", of, f.Name)
			}
			field := Field{Name: cmp.Or(name, f.Name), Optional: strings.Contains(options, "omit"), Meaning: comments[f.Name]}
			field.Type, field.Nested = typeOf(t, f.Type)
			field.Path = field.Name + strings.Repeat("[]", strings.Count(field.Type, "array"))
			list = append(list, field)
		}
	}
	return list
}

func typeOf(t *testing.T, of reflect.Type) (name string, nested reflect.Type) {
	t.Helper()
	switch kind, zero := of.Kind(), reflect.Zero(of); {
	case kind == reflect.Pointer:
		return typeOf(t, of.Elem())
	case of == reflect.TypeFor[time.Time]():
		return "time", nil
	case of == reflect.TypeFor[[]byte]():
		return "base64 string", nil
	case kind == reflect.String || of.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return "string", nil
	case kind == reflect.Bool:
		return "boolean", nil
	case zero.CanInt() || zero.CanUint():
		return "integer", nil
	case zero.CanFloat():
		return "number", nil
	case kind == reflect.Struct:
		return "object", of
	case kind == reflect.Slice:
		name, nested = typeOf(t, of.Elem())
		return "array of " + name + "s", nested
	case kind == reflect.Map:
		name, _ = typeOf(t, of.Elem())
		return "map of " + name + "s", nil
	}
	t.Fatalf("the reference has no name for the type %s", of)
	return "", nil
}

// commentsOf reads the comments of a struct's fields from its source, by their names in Go.
func commentsOf(t *testing.T, of reflect.Type) map[string]string {
	t.Helper()
	dir := "." // package main has no other path
	if below, ok := strings.CutPrefix(of.PkgPath(), module); ok {
		dir = filepath.Join(checkout(t), below)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.go")) // without any, every comment is missing
	comments := map[string]string{}
	for _, file := range files {
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(tree) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok || spec.Name.Name != of.Name() {
				continue
			}
			if declared, ok := spec.Type.(*ast.StructType); ok {
				for _, f := range declared.Fields.List {
					for _, name := range f.Names {
						comments[name.Name] = cmp.Or(f.Doc.Text(), f.Comment.Text())
					}
				}
				return comments
			}
		}
	}
	return comments
}
