package reference

import (
	"regexp"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/docs"
)

var (
	// literal finds what a reader types or opens: a code span, a page of the manual, a URL, a flag,
	// a variable or a path. Only a code span includes the punctuation at its end.
	literal = regexp.MustCompile("`[^`]+`" + `|(?:^|[\s(])(?:` + manualPage +
		`|(?:\w+://|--[A-Za-z]|/[a-z]|[A-Z][A-Z0-9]*_[A-Z*<])(?:[^\s()]*[^\s().,;:])?)`)
	isPage = regexp.MustCompile(`^` + manualPage + `$`)

	// GitHub also reads ~ as strikethrough, and $ as the start of a formula.
	markup = regexp.MustCompile("[\\\\`<*_\\[~$]|(?m:^[#>])")
)

var manualPage = `(?:` + regexp.QuoteMeta(docs.Pages) + `|docs/)([\w/-]+\.md)(#[\w-]+)?`

// Text returns plain text as Markdown. Flags, variables, paths and URLs become code, and the path of
// a page of the manual becomes a link. Text in backticks is code already.
func Text(plain string) (markdown string) {
	escape := func(text string) string { return markup.ReplaceAllString(text, `\$0`) }
	end := 0
	for _, at := range literal.FindAllStringIndex(plain, -1) {
		word := strings.TrimLeft(plain[at[0]:at[1]], " \t\n(")
		markdown += escape(plain[end : at[1]-len(word)])
		end = at[1]
		if page := isPage.FindStringSubmatch(word); page != nil {
			markdown += "[" + escape(page[1]) + "](../" + page[1] + page[2] + ")"
		} else {
			markdown += Code(strings.Trim(word, "`"))
		}
	}
	return markdown + escape(plain[end:])
}

// Sentence is [Text] with a capital letter and a full stop, which help texts lack.
func Sentence(plain string) string {
	text := Text(strings.Join(strings.Fields(plain), " "))
	if text == "" {
		return ""
	}
	if !strings.HasPrefix(text, "etcd") && !strings.HasPrefix(text, "systemd") {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	if !strings.HasSuffix(text, ".") {
		text += "."
	}
	return text
}

// Code returns the texts that are not empty as code, separated by commas.
func Code(texts ...string) string {
	var spans []string
	for _, text := range texts {
		if text != "" {
			spans = append(spans, "`"+text+"`")
		}
	}
	return strings.Join(spans, ", ")
}

// Link returns a link to a heading of the same page.
func Link(markdown, heading string) string {
	anchor := regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(heading), "")
	return "[" + markdown + "](#" + strings.ReplaceAll(anchor, " ", "-") + ")"
}
