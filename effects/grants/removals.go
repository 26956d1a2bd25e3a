package grants

import (
	"encoding/base64"
	"slices"
	"strings"
)

// Each removal of access leaves a record, which the archive has too. A state that lacks the record
// is from before the removal, wherever that state comes from, and [Plan.Repeat] repeats the removal.

// What a record of the kind revoked takes away.
const (
	allAccess   = "all"
	writeAccess = "write"
)

// longestEdge keeps the name of a record below S3's limit of 1,024 bytes.
const longestEdge = 256

// Removals returns the records of removals.
func (list Records) Removals() Records {
	return slices.DeleteFunc(slices.Clone(list), func(r Record) bool {
		return r.Kind != dismissed && r.Kind != revoked && r.Kind != replaced
	})
}

// Without returns the records that another list lacks.
func (list Records) Without(others Records) Records {
	known := map[Record]bool{}
	for _, r := range others {
		known[r] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(r Record) bool { return known[r] })
}

func (p *Plan) stamp() string { return p.at.UTC().Format("20060102T150405.000Z") }

// recordLosses follows the changes, because a state with a record counts as changed.
func (p *Plan) recordLosses(name string, had, has []Permission) {
	for _, lost := range Beyond(had, has) {
		what := allAccess
		if len(Beyond(readsOf([]Permission{lost}), has)) == 0 {
			what = writeAccess
		}
		lost.Key = lost.Key[:min(len(lost.Key), longestEdge)]
		if len(lost.End) > longestEdge {
			lost.End = []byte(prefixEnd(string(lost.End[:longestEdge])))
		} else if len(lost.End) == 0 && len(lost.Key) == longestEdge {
			lost.End = []byte(prefixEnd(string(lost.Key)))
		}
		p.do(add(Record{revoked, name, p.stamp() + "/" + what + "/" + encodeRange(lost)}))
	}
}

func encodeRange(p Permission) string {
	return base64.RawURLEncoding.EncodeToString(p.Key) + "." + base64.RawURLEncoding.EncodeToString(p.End)
}

// decodeRange returns what can be read of a range. Only root writes records.
func decodeRange(text string) (p Permission) {
	key, end, _ := strings.Cut(text, ".")
	p.Key, _ = base64.RawURLEncoding.DecodeString(key)
	p.End, _ = base64.RawURLEncoding.DecodeString(end)
	return p
}

// Repeat makes the removals whose records the state lacks.
func (p *Plan) Repeat(removals Records) {
	for _, r := range removals.Removals().Without(p.After.Records()) {
		_, exists := p.After.Users[r.User]
		switch {
		case r.User == Root: // the daemons' user
			continue
		case r.Kind == dismissed:
			p.dismissUser(r.User)
		case r.Kind == replaced && exists:
			p.do(Change{Op: ChangePassword, User: r.User})
		case r.Kind == revoked:
			_, rest, _ := strings.Cut(r.Value, "/")
			what, keys, _ := strings.Cut(rest, "/")
			p.revoke(r.User, decodeRange(keys), what == writeAccess)
		}
		p.do(add(r))
	}
}

// revoke takes away each permission of an application that overlaps a range.
func (p *Plan) revoke(name string, keys Permission, onlyWrites bool) {
	for _, app := range p.After.Applications() {
		if app.Name != name {
			continue
		}
		var left []Permission
		for _, has := range app.Permissions {
			if has.Overlaps(keys) {
				has.Read, has.Write = has.Read && onlyWrites, false
			}
			if has.Read || has.Write {
				left = append(left, has)
			}
		}
		if len(Beyond(app.Permissions, left)) > 0 {
			p.setPermissions(&app, left)
		}
	}
}
