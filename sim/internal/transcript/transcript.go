// Package transcript reads the console blocks of the manual, which show commands with their output,
// and compares that output with what a command really prints.
package transcript

import (
	"regexp"
	"slices"
	"strings"
)

// Block is a fenced block with the language console.
type Block struct {
	// Directions follow the language, separated by commas. They tell the test what a reader learns from
	// the text around the block.
	Directions []string
	Steps      []Step
	start, end int // of its content in the page
}

// Step is a command and the lines below it.
type Step struct {
	Prompt  string // "$" on the operator's machine, or the name of a host and "#"
	Command string
	Output  []string // a line with only three dots stands for any lines
}

var (
	fence  = regexp.MustCompile("(?ms)^```console ?([^\n]*)\n(.*?)^```$")
	prompt = regexp.MustCompile(`^(\$|[a-z]+#) (.*)$`)
	// question matches a prompt of the program, and the answer that the page shows behind it.
	question = regexp.MustCompile(`^(.*(?:\[y/N\]|type its name:)) (\S+)$`)
)

// Parse returns the console blocks of a page.
func Parse(page string) (blocks []Block) {
	for _, at := range fence.FindAllStringSubmatchIndex(page, -1) {
		b := Block{start: at[4], end: at[5]}
		if directions := page[at[2]:at[3]]; directions != "" {
			b.Directions = strings.Split(directions, ", ")
		}
		for _, line := range lines(page[b.start:b.end]) {
			if m := prompt.FindStringSubmatch(line); m != nil {
				b.Steps = append(b.Steps, Step{Prompt: m[1], Command: m[2]})
			} else if n := len(b.Steps); n > 0 {
				b.Steps[n-1].Output = append(b.Steps[n-1].Output, line)
			}
		}
		blocks = append(blocks, b)
	}
	return blocks
}

// Render returns the page with the steps that its blocks have now.
func Render(page string, blocks []Block) string {
	for _, b := range slices.Backward(blocks) {
		var text strings.Builder
		for _, s := range b.Steps {
			text.WriteString(strings.Join(append([]string{s.Prompt + " " + s.Command}, s.Output...), "\n") + "\n")
		}
		page = page[:b.start] + text.String() + page[b.end:]
	}
	return page
}

// Input returns what the reader types at the prompts of a step.
func (s Step) Input() (typed string) {
	for _, line := range s.Output {
		if m := question.FindStringSubmatch(line); m != nil {
			typed += m[2] + "\n"
		}
	}
	return typed
}

var (
	asked = regexp.MustCompile(`(?:\[y/N\]|type its name:) `)
	// signOfLife is what any command prints after ten silent seconds, so it depends on the machine's load.
	signOfLife = regexp.MustCompile(`(?m)^waiting for .* \(\w+\)\n`)
)

// Screen returns the lines that a terminal would show, which echoes the input at the prompts.
func (s Step) Screen(output string) []string {
	typed := lines(s.Input())
	return lines(asked.ReplaceAllStringFunc(signOfLife.ReplaceAllString(output, ""), func(prompt string) string {
		if len(typed) > 0 {
			prompt, typed = prompt+typed[0]+"\n", typed[1:]
		}
		return prompt
	}))
}

func lines(text string) (list []string) {
	for line := range strings.Lines(text) {
		list = append(list, strings.TrimRight(line, " \n"))
	}
	return list
}
