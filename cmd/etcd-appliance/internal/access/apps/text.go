package apps

import (
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/access"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
)

// Write prints the report as a table. An application has a line for each grant and IAM role.
func (r *Report) Write(out io.Writer, now time.Time) error {
	var text strings.Builder
	heading := "ACCESS"
	if !r.IsEnforced {
		heading = "GRANT (NOT ENFORCED)"
		text.WriteString(access.Unenforced + "\n")
	}
	rows := [][]string{{"APPLICATION", "KEYS", "SIZE", "WRITES/S", heading, "CERTIFICATE EXPIRES", "CA KEY", "IAM ROLES"}}
	for i := range r.Applications {
		rows = append(rows, r.Applications[i].rows(now)...)
	}
	rows = append(rows,
		r.Unowned.row("(none)", "outside all prefixes"),
		r.Daemons.row("(daemons)", effects.KeyPrefix),
		r.Total.row("(total)", ""))
	text.WriteString(table(rows))
	if notes := r.notes(now); len(notes) > 0 {
		text.WriteString("\n" + strings.Join(notes, "\n") + "\n")
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func table(rows [][]string) string {
	var padded, text strings.Builder
	aligned := tabwriter.NewWriter(&padded, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(aligned, strings.Join(row, "\t"))
	}
	_ = aligned.Flush() // a builder takes everything
	for line := range strings.Lines(padded.String()) {
		text.WriteString(strings.TrimRight(line, " \n") + "\n")
	}
	return text.String()
}

// The columns that only applications fill.
const (
	accessColumn = iota + 4
	expiryColumn
	keyColumn
	roleColumn
	columns
)

func (u Usage) row(name, about string) []string {
	row := make([]string, columns)
	copy(row, []string{name, strconv.FormatUint(u.Keys, 10), status.Size(u.Bytes), "", about})
	return row
}

func (a *Application) rows(now time.Time) [][]string {
	first := a.Usage.row(cli.Escaped(a.Name), "")
	first[expiryColumn], first[keyColumn], first[roleColumn] = "-", "-", "-"
	first[accessColumn-1] = "0"
	if a.Writes.Keys > 0 {
		first[accessColumn-1] = fmt.Sprintf("%.0f (%s)", math.Ceil(a.Writes.Keys), status.Size(uint64(a.Writes.Bytes)))
	}
	if a.MaxSize > 0 {
		first[accessColumn-2] += " of " + status.Size(uint64(a.MaxSize))
	}
	if c := a.Certificate; c != nil {
		first[expiryColumn] = c.NotAfter.UTC().Format("2006-01-02 15:04 UTC")
		if !now.Before(c.NotAfter) {
			first[expiryColumn] += " (EXPIRED)"
		}
		if c.Key != "" {
			first[keyColumn] = string(c.Key)
		}
		if a.IsRejected {
			first[keyColumn] += " (NOT TRUSTED)"
		}
	}
	rows := [][]string{first}
	fill := func(column int, cells []string) {
		for i, cell := range cells {
			if i == len(rows) {
				rows = append(rows, make([]string, columns))
			}
			rows[i][column] = cli.Escaped(cell)
		}
	}
	fill(accessColumn, a.access())
	fill(roleColumn, a.IAMRoles)
	return rows
}

func (a *Application) access() []string {
	switch {
	case a.User == "":
		return []string{"no etcd user"}
	case a.IsRoot:
		return []string{"everything (role root)"}
	case len(a.permissions) == 0:
		return []string{"no grant"}
	}
	var list []string
	for _, p := range a.permissions {
		list = append(list, grants.Describe([]grants.Permission{p}, cli.Readable))
	}
	return list
}

func (r *Report) notes(now time.Time) (notes []string) {
	var largest []string
	for _, d := range r.UnownedPrefixes {
		largest = append(largest, fmt.Sprintf("%s (%s)", d.Prefix, status.Size(d.Usage.Bytes)))
	}
	if len(largest) > 0 {
		notes = append(notes, "Largest outside all prefixes: "+strings.Join(largest, ", ")+".")
	}
	for i := range r.Applications {
		notes = append(notes, r.Applications[i].notes(now)...)
	}
	if r.DeniesReads {
		notes = append(notes, r.deniedReads())
	}
	return notes
}

func (r *Report) deniedReads() string {
	var names []string
	for i := range r.Applications {
		if app := &r.Applications[i]; app.Denied == deniedReads {
			names = append(names, cli.Escaped(app.Name))
		}
	}
	text := "etcd has denied reads in the last 5 minutes, and does not say whose."
	if len(names) > 0 {
		text += " Connected then: " + strings.Join(names, ", ") + "."
	}
	return text + " A client that lists /app needs that prefix, and not only /app/."
}

func (a *Application) notes(now time.Time) (notes []string) {
	name := cli.Escaped(a.Name)
	var later []string // each pair is named once
	for _, other := range a.Overlaps {
		if other > a.Name {
			later = append(later, cli.Escaped(other))
		}
	}
	if len(later) > 0 {
		notes = append(notes, fmt.Sprintf("%s overlaps %s. Shared keys count for each.", name, strings.Join(later, ", ")))
	}
	switch {
	case a.IsStopped:
		notes = append(notes, name+" has exceeded its size limit, and cannot write. Delete some of its keys, or raise the limit with admit --max-size.")
	case a.Denied == deniedWrites:
		notes = append(notes, name+" has been denied writes in the last 5 minutes.")
	}
	if a.IsDismissed {
		notes = append(notes, name+" was dismissed, and the leader is about to delete its user.")
	}
	if c := a.Certificate; c != nil && (a.IsRejected || c.IsDue(now)) {
		notes = append(notes, name+" needs a new certificate. To see how to renew it, run: etcd-appliance status")
	}
	return notes
}
