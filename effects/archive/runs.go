package archive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"strconv"
	"strings"
)

// mostDamage ends the search for runs: a lifecycle rule can make a million objects unreadable.
const mostDamage = 20

// readRuns reads two headers for each run, from the end of the archive to its beginning.
func (h *History) readRuns(ctx context.Context, store Store) error {
	before := int64(math.MaxInt64)
	for {
		last, damage, err := lastReadable(ctx, store, h, before)
		if h.Damage = append(h.Damage, damage...); err != nil || last == nil {
			return err
		}
		if before = last.First; last.Gap {
			continue
		}
		first, err := firstReadable(ctx, store, h.Folder, last)
		if err != nil {
			return err
		}
		h.Runs = append([]Run{{First: first.First, Last: last.Last, From: first.Times[0].Time(), To: last.end()}}, h.Runs...)
		before = first.First
	}
}

// lastReadable returns the last readable events that begin before a revision, or nil, and the
// damage after them.
func lastReadable(ctx context.Context, store Store, h *History, before int64) (last *EventsHeader, damage []error, err error) {
	for len(h.Damage)+len(damage) < mostDamage {
		objects, err := objectsBefore(ctx, store, h.Folder, h.Snapshots, before, 1)
		if err != nil || len(objects) == 0 {
			return nil, damage, err
		}
		name := objects[len(objects)-1].Name
		last = &EventsHeader{}
		if _, err = header(ctx, store, name, last); !isUnreadable(err) {
			return last, damage, err
		}
		damage, before = append(damage, err), firstOf(name)
	}
	return nil, append(damage, errors.New("earlier changes were not examined")), nil
}

// firstReadable returns the first events of the run that ends with others. Older ones may have expired.
func firstReadable(ctx context.Context, store Store, folder string, last *EventsHeader) (*EventsHeader, error) {
	name := eventsName(folder, last.Since)
	for range mostDamage {
		h := &EventsHeader{}
		if _, err := header(ctx, store, name, h); !isUnreadable(err) {
			return h, err
		}
		objects, _, err := store.Page(ctx, eventsDir+folder+"/", name, "")
		if err != nil {
			return nil, err
		}
		if len(objects) == 0 {
			return nil, fmt.Errorf("%s: the changes after revision %d have disappeared", folder, last.Since)
		}
		name = objects[0].Name
	}
	return last, nil
}

// firstOf returns the revision in the name of an object with events; 0 if there is none.
func firstOf(name string) int64 {
	first, _ := strconv.ParseInt(strings.TrimSuffix(path.Base(name), ".zst"), 10, 64)
	return first
}
