package trend

import (
	"fmt"
	"math"
	"strings"
)

// TextColumns is the width of a plot that fits a terminal of 80 characters with its labels.
const TextColumns = 60

const (
	textRows   = 4
	labelWidth = 9
	noSample   = '·'
)

// eighths are the heights that a character can have.
var eighths = []rune(" ▁▂▃▄▅▆▇█")

// Text draws the plots of a cluster with block characters.
func (s Span) Text(minutes []Minute) string {
	var b strings.Builder
	width := max(1, TextColumns/s.Columns) // of a column
	for _, p := range s.Plots(minutes) {
		fmt.Fprintf(&b, "%s: %s\n", p.Title, p.Summary)
		for row := textRows - 1; row >= 0; row-- {
			line := fmt.Sprintf("%*s │", labelWidth, map[int]string{textRows - 1: p.Top, 0: "0"}[row])
			for _, height := range p.Heights {
				line += strings.Repeat(string(cell(height, row)), width)
			}
			b.WriteString(strings.TrimRight(line, " ") + "\n")
		}
		from, until := s.Label(s.From()), s.Label(s.Until)
		middle := s.Label(s.From().Add(s.Until.Sub(s.From()) / 2))
		half := (s.Columns*width + len(middle)) / 2
		fmt.Fprintf(&b, "%*s  %s%*s%*s\n\n", labelWidth, "", from, half-len(from), middle, s.Columns*width-half, until)
	}
	fmt.Fprintf(&b, "Times are UTC. A column has %d min, and shows its highest minute. %c means no data.\n", int(s.Step.Minutes()), noSample)
	return b.String()
}

// cell returns the character of a column in a row, counted from the bottom. Every sample is visible.
func cell(height *float64, row int) rune {
	switch {
	case height == nil && row == 0:
		return noSample
	case height == nil:
		return ' '
	}
	filled := max(1, int(math.Round(*height*8*textRows)))
	return eighths[min(max(filled-8*row, 0), 8)]
}
