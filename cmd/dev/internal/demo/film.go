package demo

import (
	"context"
	"encoding/xml"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

// film records the demo as an SVG image that moves: `make picture` writes the one in the README. Any browser plays it, also as an <img>,
// without a script.
type film struct{ shots []shot }

// shot is what the film shows from a moment on.
type shot struct {
	at    time.Duration
	lines []line
}

const (
	filmWidth, filmHeight = 62, 21 // characters: on a phone they can still be read
	filmLength            = 30 * time.Second
	filmEnd               = 5 * time.Second // in which the film stands still, before it starts again
	filmRate              = 700 * time.Millisecond
	filmColumn            = 8.43 // pixels: the width of a character
)

// phrase is text without columns in it. Each phrase gets its own place, because the width of characters depends on the fonts of the reader.
var phrase = regexp.MustCompile(`\S+( \S+)*`)

func (f *film) run(ctx context.Context, p *play) error {
	tick := time.NewTicker(filmRate)
	defer tick.Stop()
	for {
		f.shoot(p)
		select {
		case <-ctx.Done():
			f.shoot(p)
			return nil
		case <-tick.C:
		}
	}
}

func (f *film) shoot(p *play) {
	s := p.scene()
	lines := append([]line{s.headline(filmWidth), nil}, s.acts(filmWidth)...)
	lines = append(lines, nil, s.client(filmWidth), nil)
	f.shots = append(f.shots, shot{s.since, append(lines, s.instances(filmWidth)...)})
}

// String returns the film as SVG. A line is drawn once for each time in which it does not change.
func (f *film) String() string {
	const row = 18
	width, height := filmWidth*filmColumn+2*row, (filmHeight+1)*row
	var b strings.Builder
	fmt.Fprintf(&b, filmHead, width, height, (filmLength + filmEnd).Seconds())
	for y := range filmHeight {
		for from := 0; from < len(f.shots); {
			text := f.line(from, y)
			to := from + 1
			for to < len(f.shots) && reflect.DeepEqual(text, f.line(to, y)) {
				to++
			}
			if len(text) > 0 {
				fmt.Fprintf(&b, "<text y=\"%d\"%s", (y+1)*row+5, f.shown(from, to))
				column := 0
				for _, p := range text {
					for _, at := range phrase.FindAllStringIndex(p.text, -1) {
						x := row + filmColumn*float64(column+utf8.RuneCountInString(p.text[:at[0]]))
						fmt.Fprintf(&b, `<tspan x="%.0f"%s>`, x, filmClasses[p.style])
						_ = xml.EscapeText(&b, []byte(p.text[at[0]:at[1]]))
						b.WriteString("</tspan>")
					}
					column += utf8.RuneCountInString(p.text)
				}
				b.WriteString("</text>\n")
			}
			from = to
		}
	}
	b.WriteString("</svg>\n")
	return b.String()
}

// line returns a line of a shot.
func (f *film) line(n, y int) line {
	if lines := f.shots[n].lines; y < len(lines) {
		return lines[y].cut(filmWidth)
	}
	return nil
}

// shown returns the rest of an element's start tag, and the animation that shows the element from one shot to another. What the last shot
// shows is visible without any animation, so that a program that cannot play the film shows its end.
func (f *film) shown(from, to int) string {
	begin := f.second(from)
	switch {
	case to < len(f.shots):
		return fmt.Sprintf(` display="none"><set attributeName="display" to="inline" begin="f.begin+%.1fs" dur="%.1fs"/>`, begin, f.second(to)-begin)
	case from > 0:
		return fmt.Sprintf(`><set attributeName="display" to="none" begin="f.begin" dur="%.1fs"/>`, begin)
	}
	return ">"
}

// second returns when the film shows a shot. It is rounded as it is written, or a line would end
// before its successor begins, and flicker.
func (f *film) second(n int) float64 {
	return math.Round(10*float64(f.shots[n].at)/float64(f.shots[len(f.shots)-1].at)*filmLength.Seconds()) / 10
}

var filmClasses = map[style]string{bold: ` class="b"`, dim: ` class="d"`, good: ` class="g"`, busy: ` class="y"`, bad: ` class="r"`}

// The film has a background of its own, because an image cannot know that of the page.
const filmHead = `<svg xmlns="http://www.w3.org/2000/svg" width="%.0f" viewBox="0 0 %.0[1]f %[2]d" role="img" aria-label="etcd-appliance forms, repairs, scales, upgrades and restores a cluster">
<style>
text { font: 14px ui-monospace, Menlo, Consolas, "Liberation Mono", monospace; white-space: pre; fill: #24292f }
rect { fill: #f4f6f8; stroke: #cfd6dd }
.b { font-weight: bold } .d { fill: #5c6670 } .g { fill: #116b2c } .y { fill: #8a5a00 } .r { fill: #b3202c }
@media (prefers-color-scheme: dark) {
text { fill: #e4e9ee }
rect { fill: #12171d; stroke: #353d46 }
.d { fill: #96a1ac } .g { fill: #56c271 } .y { fill: #e0ab3f } .r { fill: #ff7b72 }
}
</style>
<rect x=".5" y=".5" width="99.8%%" height="99.7%%" rx="8"><animate id="f" attributeName="x" values=".5" begin="0s;f.end" dur="%.0[3]fs"/></rect>
`
