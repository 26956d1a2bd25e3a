package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Resolved returns the node that an alias stands for, and any other unchanged.
func Resolved(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

// strangeInYAML matches what editors and web pages put in the place of spaces and quotes.
var strangeInYAML = regexp.MustCompile(`(?m)^ *\t|[\x{a0}\x{2000}-\x{200b}\x{202f}“”„‘’]`)

// ParseYAML returns the mapping of a file with one document. An empty file is an empty mapping. The
// hint says what the file should be.
func ParseYAML(path string, text []byte, hint string) (*yaml.Node, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), text)
	if err != nil {
		return nil, cli.WithHint(fmt.Errorf("%s: %w", path, err), hint)
	}
	var document, second yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	switch err := decoder.Decode(&document); {
	case errors.Is(err, io.EOF):
		return &document, nil
	case err != nil:
		return nil, explainSyntax(path, text, err, hint)
	}
	root := document.Content[0]
	if root.Kind != yaml.MappingNode && root.Tag != "!!null" {
		return nil, cli.WithHint(fmt.Errorf("%s:%d: not a mapping of keys to values", path, root.Line), hint)
	}
	if err := decoder.Decode(&second); !errors.Is(err, io.EOF) {
		return nil, cli.WithHint(fmt.Errorf("%s: more than one YAML document", path), hint)
	}
	return root, checkSwallowed(path, lineBreak.Split(string(text), -1), root)
}

func explainSyntax(path string, text []byte, err error, hint string) error {
	if bytes.Contains(text, []byte("```")) {
		return cli.WithHint(fmt.Errorf("%s: %w", path, err), "delete the Markdown fence: the lines with ```")
	}
	if at := strangeInYAML.FindIndex(text); at != nil {
		r := environmentReader{text: string(text)}
		strange, _ := utf8.DecodeLastRune(text[:at[1]])
		return cli.WithHint(fmt.Errorf("%s:%s: %w", path, r.position(at[1]-utf8.RuneLen(strange)), err), fmt.Sprintf("write a plain space or quote instead of %+q", strange))
	}
	return cli.WithHint(fmt.Errorf("%s: %w", path, err), "check the colon and the indentation of that line, and of the line before it; "+hint)
}

// lineBreak matches what the parser counts as the end of a line.
var lineBreak = regexp.MustCompile(`\r\n|[\n\r\x{85}\x{2028}\x{2029}]`)

// checkSwallowed refuses a value without quotes that continues in another line, because that is how
// YAML reads an indented line that lacks its colon. Further flags of etcd may follow a flag.
func checkSwallowed(path string, lines []string, n *yaml.Node) error {
	for _, child := range n.Content {
		if err := checkSwallowed(path, lines, child); err != nil {
			return err
		}
	}
	if n.Kind != yaml.ScalarNode || n.Style != 0 || !strings.ContainsAny(n.Value, " \n") || strings.Contains(lines[n.Line-1], n.Value) {
		return nil
	}
	for i := n.Line; i < len(lines); i++ {
		line, _, _ := strings.Cut(strings.TrimSpace(lines[i]), " #")
		switch {
		case line == "" || (strings.HasPrefix(n.Value, "-") && strings.HasPrefix(line, "--")):
		case !strings.Contains(n.Value, line):
			return nil
		default:
			return cli.WithHint(fmt.Errorf("%s:%d: this line would continue the value in line %d", path, i+1, n.Line),
				"add the colon after its key, or correct its indentation; to continue a value, put it in quotes")
		}
	}
	return nil
}
