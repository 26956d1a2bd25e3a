package grants

import (
	"slices"
	"strconv"
)

// SetMaxSize sets [Application.MaxSize].
func (p *Plan) SetMaxSize(name string, size int64) {
	var values []string
	if size > 0 {
		values = []string{strconv.FormatInt(size, 10)}
	}
	p.setRecords(maxSize, p.After.Records().UserFor(name), values...)
}

// Stop takes an application's writes away until [Plan.Resume]. The records come first, because they
// are the only memory of the writes.
func (p *Plan) Stop(name string) {
	app := p.After.Application(name)
	for _, keys := range app.Permissions {
		if keys.Write {
			p.do(add(Record{stopped, app.User, encodeRange(keys)}))
		}
	}
	p.setRole(&app, readsOf(app.Permissions))
}

// Resume undoes [Plan.Stop].
func (p *Plan) Resume(name string) {
	if app := p.After.Application(name); app.IsStopped {
		p.setRole(&app, app.Permissions)
		p.setRecords(stopped, app.User)
	}
}

// Writable returns the ranges whose keys count for [Application.MaxSize]. No range is inside another.
func (a *Application) Writable() (ranges []Permission) {
	for _, p := range a.Permissions {
		p.Read = false
		if p.Write && !slices.ContainsFunc(ranges, func(wider Permission) bool { return wider.Includes(p) }) {
			ranges = append(slices.DeleteFunc(ranges, p.Includes), p)
		}
	}
	return ranges
}

// Writes reports whether the application may write a key.
func (a *Application) Writes(key string) bool {
	return slices.ContainsFunc(a.Permissions, func(p Permission) bool { return p.Write && p.Has(key) })
}

// withStopped adds the writes that [Plan.Stop] has taken away.
func withStopped(permissions []Permission, ranges []string) []Permission {
	for _, text := range ranges {
		keys := decodeRange(text)
		keys.Read = slices.ContainsFunc(permissions, func(p Permission) bool { return p.hasRangeOf(keys) && p.Read })
		keys.Write = true
		permissions = append(slices.DeleteFunc(permissions, keys.hasRangeOf), keys)
	}
	return permissions
}
