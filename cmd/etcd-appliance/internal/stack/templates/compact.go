package templates

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// CloudFormation accepts 51,200 bytes without a bucket, and EC2 16,384 bytes of user data. So what
// only explains or lays out the files in text/ stays there.

// withoutComments keeps #! and #cloud-config.
func withoutComments(text string) string {
	return regexp.MustCompile(`(?m)^ *#( .*)?\n`).ReplaceAllString(text, "")
}

// statementPerLine joins the lines of each statement of a policy.
func statementPerLine(policy string) string {
	joined := regexp.MustCompile(`\n(?: {5,}| {4}(\}))`).ReplaceAllString(policy, " $1")
	return strings.NewReplacer("{ ", "{", " }", "}", "[ ", "[", " ]", "]", `, "`, `,"`).Replace(joined)
}

// narrow indents each level of YAML by one space, and a list only by its dashes. The lines of a block
// scalar keep their indentation within it, because that is a part of the value.
func narrow(text string) string {
	type level struct{ from, to int }
	var out strings.Builder
	levels, scalar := []level{{}}, -1 // the level whose value is a block scalar
	for line := range strings.Lines(text) {
		content := strings.TrimLeft(line, " ")
		column := len(line) - len(content)
		switch {
		case content == "\n":
		case scalar >= 0 && len(levels) > scalar+1 && column >= levels[scalar+1].from:
			first := levels[scalar+1]
			out.WriteString(strings.Repeat(" ", first.to+column-first.from))
		default:
			levels = slices.DeleteFunc(levels, func(l level) bool { return l.from > column })
			switch last := levels[len(levels)-1]; {
			case last.from == column:
				scalar = -1
			case scalar < 0 && strings.HasPrefix(content, "- "):
				levels = append(levels, level{column, last.to})
			default:
				levels = append(levels, level{column, last.to + 1})
			}
			to := levels[len(levels)-1].to
			out.WriteString(strings.Repeat(" ", to))
			if scalar >= 0 { // this is its first line
				break
			}
			// The further lines of an item of a list must be aligned with its first.
			for i := 2; strings.HasPrefix(content[i-2:], "- ") && content[i:] != "|\n"; i += 2 {
				levels = append(levels, level{column + i, to + i})
			}
			if strings.HasSuffix(content, " |\n") {
				scalar = len(levels) - 1
			}
		}
		out.WriteString(content)
	}
	return out.String()
}

// shortForm returns a JSON object as YAML, with CloudFormation's tags for its functions. Each item
// of a long list, such as a statement of a policy, has one line.
func shortForm(json string) string {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(json), &document); err != nil {
		panic(err) // it is in the binary
	}
	return block(document.Content[0])
}

func block(object *yaml.Node) (text string) {
	for pair := range slices.Chunk(object.Content, 2) {
		text += flow(pair[0]) + ":"
		switch value := pair[1]; {
		case len(flow(value)) <= 120:
			text += " " + flow(value) + "\n"
		case value.Kind == yaml.MappingNode:
			text += "\n  " + indent("  ", block(value)) + "\n"
		default:
			text += "\n"
			for _, item := range value.Content {
				text += "- " + flow(item) + "\n"
			}
		}
	}
	return text
}

// These words need no quotes, except for those that YAML 1.1 reads as booleans or null.
var (
	word     = regexp.MustCompile(`^[A-Za-z]\w*$`)
	reserved = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|true|false|null)$`)
)

func flow(n *yaml.Node) string {
	var items []string
	switch {
	case n.Kind == yaml.SequenceNode:
		if texts, variables := sharedVariables(n); len(texts) > 1 {
			return `!Split [" ", !Sub [` + strconv.Quote(strings.Join(texts, " ")) + ", " + variables + "]]"
		}
		for _, item := range n.Content {
			items = append(items, flow(item))
		}
		return "[" + strings.Join(items, ", ") + "]"
	case n.Kind == yaml.MappingNode:
		if name := n.Content[0].Value; name == "Ref" || strings.HasPrefix(name, "Fn::") {
			return "!" + strings.TrimPrefix(name, "Fn::") + " " + flow(n.Content[1])
		}
		for pair := range slices.Chunk(n.Content, 2) {
			items = append(items, flow(pair[0])+": "+flow(pair[1]))
		}
		return "{" + strings.Join(items, ", ") + "}"
	case n.Style == 0 || word.MatchString(n.Value) && !reserved.MatchString(n.Value):
		return n.Value
	}
	return strconv.Quote(n.Value)
}

// sharedVariables returns the texts of a list of ARNs, which have no spaces, if each is an Fn::Sub
// that defines the same variables.
func sharedVariables(list *yaml.Node) (texts []string, variables string) {
	for _, item := range list.Content {
		if item.Kind != yaml.MappingNode || item.Content[0].Value != "Fn::Sub" {
			return nil, ""
		}
		arguments := item.Content[1].Content
		if len(arguments) != 2 || !strings.HasPrefix(arguments[0].Value, "arn:") || variables != "" && variables != flow(arguments[1]) {
			return nil, ""
		}
		texts, variables = append(texts, arguments[0].Value), flow(arguments[1])
	}
	return texts, variables
}
