package cli

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printable replaces the characters with which text from other programs could control a terminal or
// reorder a line. It keeps newlines and tabs.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			return ' '
		}
		return r
	}, text)
}

// PrintableWriter applies [Printable] to each write.
type PrintableWriter struct{ To io.Writer }

// Write implements [io.Writer].
func (w PrintableWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.To, Printable(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Escaped quotes text with control characters, which could hide other lines on a terminal.
func Escaped(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return text
	}
	return strconv.Quote(text)
}

// Readable shortens long values, and quotes text that contains spaces or control characters.
func Readable(value []byte) string {
	const longest = 100
	rest := ""
	if len(value) > longest {
		rest = fmt.Sprintf("... (%d bytes)", len(value))
		value = value[:longest]
		for len(value) > longest-utf8.UTFMax && !utf8.Valid(value) { // the last character may be incomplete
			value = value[:len(value)-1]
		}
	}
	text := strconv.Quote(string(value))
	if plain := text[1 : len(text)-1]; plain == string(value) && plain != "" && !strings.Contains(plain, " ") {
		text = plain
	}
	return text + rest
}

// Plural returns a number with its noun.
func Plural(n int, one, many string) string {
	if n == 1 {
		many = one
	}
	return fmt.Sprintf("%d %s", n, many)
}
