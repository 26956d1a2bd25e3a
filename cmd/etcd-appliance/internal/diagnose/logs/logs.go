// Package logs shows the logs of instances on another machine.
package logs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/events"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
)

// Request says which lines to show.
type Request struct {
	Instances []string
	Since     time.Time
	Lines     int // of each instance
	Level     zerolog.Level
	JSON      bool
}

// Reader reads a log group.
type Reader struct {
	Request
	Group *cloudwatch.Group
	Out   io.Writer
	// Omitted is called for an instance that has older lines than those that are shown.
	Omitted func(instance string, shown int)

	last map[string][]cloudwatch.Line // by instance: those that it has shown with the newest time
}

// Print shows the lines that it has not shown yet, the oldest first. It returns the instances whose
// daemons have sent none at all.
func (r *Reader) Print(ctx context.Context) (silent []string, err error) {
	var all []cloudwatch.Line
	for _, id := range r.Instances {
		lines, err := r.read(ctx, id)
		if errors.Is(err, cloudwatch.ErrNothing) {
			silent = append(silent, id)
		} else if err != nil {
			return nil, err
		}
		all = append(all, lines...)
	}
	slices.SortStableFunc(all, func(a, b cloudwatch.Line) int { return a.At.Compare(b.At) })
	for i := 0; i < len(all) && err == nil; i++ {
		if r.JSON {
			err = json.NewEncoder(r.Out).Encode(all[i].Fields)
		} else {
			_, err = fmt.Fprintln(r.Out, events.Printable(r.format(&all[i])))
		}
	}
	return silent, err
}

// mostNewLines bounds what one look of --follow reads.
const mostNewLines = 10_000

func (r *Reader) read(ctx context.Context, id string) ([]cloudwatch.Line, error) {
	since, limit, shown := r.Since, r.Lines, r.last[id]
	if len(shown) > 0 {
		since, limit = shown[0].At, mostNewLines
	}
	lines, err := r.Group.Log(ctx, id, since, limit+1, func(l *cloudwatch.Line) bool {
		l.Fields["instance"] = id
		level, unknown := zerolog.ParseLevel(fmt.Sprint(l.Fields["level"]))
		return unknown != nil || level >= r.Level
	})
	if len(lines) == 0 {
		return nil, err
	}
	if len(lines) > limit {
		lines = lines[1:]
		r.Omitted(id, limit)
	}
	if r.last == nil {
		r.last = map[string][]cloudwatch.Line{}
	}
	newest := lines[len(lines)-1].At
	r.last[id] = slices.DeleteFunc(slices.Clone(lines), func(l cloudwatch.Line) bool { return l.At.Before(newest) })
	return slices.DeleteFunc(lines, func(l cloudwatch.Line) bool {
		return slices.ContainsFunc(shown, func(old cloudwatch.Line) bool { return reflect.DeepEqual(old, l) })
	}), err
}

func (r *Reader) format(l *cloudwatch.Line) string {
	fields := maps.Clone(l.Fields)
	take := func(name string) string {
		text, _ := fields[name].(string)
		delete(fields, name)
		return text
	}
	text, instance := ui.UTC(l.At), take("instance")
	if len(r.Instances) > 1 {
		text += "  " + instance
	}
	text += fmt.Sprintf("  %-5s  %-7s  %s", take("level"), cmp.Or(take("component"), "daemon"), take("message"))
	take("time")
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		text += fmt.Sprintf("  %s=%v", name, fields[name])
	}
	return text
}
