package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// The lines around the table in a Markdown file.
const (
	tableBegins = "<!-- table begins: made by `make bench`, do not edit -->\n"
	tableEnds   = "<!-- table ends -->\n"
)

// benchTable has a row for each figure, in the order in which they were first measured.
type benchTable []*benchRow

type benchRow struct {
	name, unit         string
	measured, baseline []float64
}

func (t *benchTable) add(name, unit string, baseline bool, value float64) {
	at := slices.IndexFunc(*t, func(r *benchRow) bool { return r.name == name })
	if at < 0 {
		at = len(*t)
		*t = append(*t, &benchRow{name: name, unit: unit})
	}
	list := &(*t)[at].measured
	if baseline {
		list = &(*t)[at].baseline
	}
	*list = append(*list, value)
}

// String returns the table in Markdown.
func (t *benchTable) String() string {
	var out strings.Builder
	out.WriteString("| | measured | baseline | ratio |\n|---|---|---|---|\n")
	for _, r := range *t {
		ratio := ""
		if len(r.measured) > 0 && len(r.baseline) > 0 {
			ratio = fmt.Sprintf("%.2f", median(r.measured)/median(r.baseline))
		}
		fmt.Fprintf(&out, "| %s | %s | %s | %s |\n", r.name, r.cell(r.measured), r.cell(r.baseline), ratio)
	}
	return out.String()
}

const comparisonRow = "what comparing the copy adds to a replacement"

// documentedFigure is a target. It is at least as strict as the figure in the README or the manual.
type documentedFigure struct {
	row     string
	figure  float64
	isRatio bool // to the baseline
	atLeast bool
	isLarge bool // it holds for a database of several GiB, and the others for a small one
	isLimit bool // it has no tolerance
}

// tolerance returns by which part a result may be worse than the figure.
func (d *documentedFigure) tolerance() float64 {
	if d.isLimit {
		return 0
	}
	return 0.2
}

var documentedFigures = []documentedFigure{
	{row: "reads for each processor second", figure: 2, isRatio: true, atLeast: true},
	{row: "writes with 100 watches for each processor second", figure: 1.8, isRatio: true, atLeast: true},
	{row: "writes for each processor second", figure: 1.4, isRatio: true, atLeast: true},
	{row: "latency of a write, mean", figure: 1.05, isRatio: true, isLimit: true},
	{row: "writes of 100 clients", figure: 0.95, isRatio: true, atLeast: true, isLimit: true},
	{row: "memory of the leader's daemon", figure: 45},
	{row: "memory of the leader's daemon, with an archive", figure: 45},
	{row: "writes of 100 clients, with an archive", figure: 0.9, isRatio: true, atLeast: true},
	{row: "upgrade of 3 members in place: longest write gap", figure: 1},
	{row: "replacement of the leader: longest write gap", figure: 1.2, isRatio: true},
	{row: comparisonRow, figure: 20, isLarge: true},
}

// missed returns an error for each row whose median is worse than its documented figure permits.
func (t *benchTable) missed(gib float64) (err error) {
	for _, d := range documentedFigures {
		at := slices.IndexFunc(*t, func(r *benchRow) bool { return r.name == d.row })
		if at < 0 || d.isLarge != (gib > 0) {
			continue // it was not measured
		}
		got := median((*t)[at].measured)
		if d.isRatio {
			got /= median((*t)[at].baseline)
		}
		if d.atLeast && got < (1-d.tolerance())*d.figure || !d.atLeast && got > (1+d.tolerance())*d.figure {
			err = errors.Join(err, fmt.Errorf("%s: measured %s, but the target is %s", d.row, number(got), number(d.figure)))
		}
	}
	return err
}

// cell returns the median, and the range if there is one.
func (r *benchRow) cell(values []float64) string {
	if len(values) == 0 {
		return ""
	}
	cell := number(median(values)) + " " + r.unit
	if low, high := number(slices.Min(values)), number(slices.Max(values)); low != high {
		cell += fmt.Sprintf(" (%s to %s)", low, high)
	}
	return cell
}

func median(values []float64) float64 {
	values = slices.Sorted(slices.Values(values))
	half := len(values) / 2
	if len(values)%2 == 0 {
		return (values[half-1] + values[half]) / 2
	}
	return values[half]
}

// number returns three digits, or all that are before the point.
func number(x float64) string {
	if x >= 100 {
		return fmt.Sprintf("%.0f", x)
	}
	return fmt.Sprintf("%.3g", x)
}

// describe returns the conditions of the measurements.
func (b *bench) describe() string {
	var machine syscall.Sysinfo_t
	_ = syscall.Sysinfo(&machine) // cannot fail with a valid address
	memory := float64(machine.Totalram) * float64(machine.Unit) / (1 << 30)
	text := fmt.Sprintf("etcd %s on %d cores with %.1f GiB of memory", b.rig.EtcdVersion, runtime.NumCPU(), memory)
	if b.rig.Authority {
		text += ", TLS and authentication"
	}
	if b.gib > 0 {
		text += fmt.Sprintf(", %g GiB of data in each cluster", b.gib)
	}
	return text + ":\n\n"
}

// writeTable replaces the table in a file. Without a table it only checks that the file has a place
// for it.
func writeTable(path string, table *string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, begins := strings.Cut(string(text), tableBegins)
	_, after, ends := strings.Cut(rest, tableEnds)
	if !begins || !ends {
		return fmt.Errorf("%s has no place for the table: it must contain the lines\n%s%s", path, tableBegins, tableEnds)
	}
	if table == nil {
		return nil
	}
	return os.WriteFile(path, []byte(before+tableBegins+*table+tableEnds+after), 0o644)
}
