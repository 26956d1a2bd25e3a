// Package apps shows the applications of a cluster: their access, certificates and keys.
package apps

import (
	"cmp"
	"slices"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Report is the output of apps --json.
type Report struct {
	// True if authentication is enabled. Otherwise no grant is enforced: every client can use
	// all keys.
	IsEnforced bool `json:"enforced"`
	// True if etcd has denied a read in the last five minutes.
	DeniesReads bool `json:"deniesReads,omitempty"`
	// The applications, by name.
	Applications []Application `json:"applications"`
	// The keys outside all grants. A grant of all keys does not count here.
	Unowned Usage `json:"unowned"`
	// The top-level directories with the most bytes of those keys, at most three.
	UnownedPrefixes []Directory `json:"unownedPrefixes,omitempty"`
	// The daemons' own keys. They count for no application.
	Daemons Usage `json:"daemons"`
	// All keys, each counted once.
	Total Usage `json:"total"`
}

// Application is a user of etcd, the holder of a certificate, or both.
type Application struct {
	// Its name, as in admit and dismiss.
	Name string `json:"name"`
	// Its etcd user, such as app+2 after a dismissal of app. Omitted if etcd has none.
	User string `json:"user,omitempty"`
	// True if a dismissal was interrupted before it deleted the user.
	IsDismissed bool `json:"dismissed,omitempty"`
	// True if it has the role root, which permits everything.
	IsRoot bool `json:"root,omitempty"`
	// The keys that it is granted.
	Grants []Grant `json:"grants"`
	// The IAM roles that may request its certificates.
	IAMRoles []string `json:"iamRoles"`
	// Its certificate that is due first. Omitted if the cluster knows none.
	Certificate *issued.Certificate `json:"certificate,omitempty"`
	// True if the cluster no longer trusts the CA key of that certificate.
	IsRejected bool `json:"certificateRejected,omitempty"`
	// The newest certificate of each of its hosts, and the newest that an operator has signed.
	Certificates []issued.Certificate `json:"certificates,omitempty"`
	// The size of its writable keys above which its writes are stopped, in bytes. Omitted without a limit.
	MaxSize int64 `json:"maxSize,omitempty"`
	// True if it has exceeded that size, and cannot write.
	IsStopped bool `json:"stopped,omitempty"`
	// How fast the keys that it may write were changed while the command ran.
	Writes Rate `json:"writes"`
	// `writes` if etcd has denied one of its writes in the last five minutes. `perhaps reads` if etcd
	// has denied a read while the application was connected: etcd does not say whose read.
	Denied string `json:"denied,omitempty"`
	// The keys in its grants. A key in the grants of several applications counts for each.
	Usage Usage `json:"usage"`
	// The applications whose grants overlap its own, apart from grants of all keys.
	Overlaps []string `json:"overlaps,omitempty"`

	permissions []grants.Permission
}

// Rate is the speed of changes.
type Rate struct {
	// Puts and deletions per second.
	Keys float64 `json:"keysPerSecond"`
	// The size of their keys and values, per second.
	Bytes float64 `json:"bytesPerSecond"`
}

// Grant is access to a range of keys.
type Grant struct {
	// The prefix. Omitted if the range is not a prefix, or has all keys.
	Prefix string `json:"prefix,omitempty"`
	// The range in words, such as `/app/`, `all keys` or `the key /lock`.
	Range string `json:"range"`
	// True if it may read the keys.
	Read bool `json:"read"`
	// True if it may write them.
	Write bool `json:"write"`
}

// allKeys is what the role root permits.
var allKeys = grants.ToPrefix("", true)

func hasAllKeys(p grants.Permission) bool { return p.Has("\x00") && p.Limit() == "" }

// newReport returns a report in which no keys are counted yet.
func newReport(state *grants.State, certificates []issued.Certificate, trust states.Trust) *Report {
	list := state.Applications()
	for i := range certificates {
		holder := state.Application(certificates[i].User)
		if !slices.ContainsFunc(list, func(a grants.Application) bool { return a.User == holder.User }) {
			list = append(list, holder)
		}
	}
	slices.SortStableFunc(list, func(a, b grants.Application) int { return cmp.Compare(a.Name, b.Name) })

	r := &Report{IsEnforced: state.IsEnforced, Applications: []Application{}}
	records := state.Records()
	for i := range list {
		app := newApplication(&list[i])
		app.IsDismissed = records.IsDismissed(list[i].User)
		for _, c := range certificates {
			if c.User == app.Name && !app.IsDismissed { // the record is by name, and belongs to the user that is next
				app.Certificates = append(app.Certificates, c)
			}
		}
		if len(app.Certificates) > 0 {
			app.Certificate = new(slices.MinFunc(app.Certificates, func(a, b issued.Certificate) int { return a.DueUnder(trust).Compare(b.DueUnder(trust)) }))
			app.IsRejected = app.Certificate.IsRejected(trust)
		}
		r.Applications = append(r.Applications, app)
	}
	r.findOverlaps()
	return r
}

func newApplication(from *grants.Application) Application {
	app := Application{
		Name: from.Name, IsRoot: from.IsRoot, Grants: []Grant{},
		IAMRoles: append([]string{}, from.IAMRoles...), MaxSize: from.MaxSize, IsStopped: from.IsStopped, permissions: from.Permissions,
	}
	if from.Exists {
		app.User = from.User
	}
	if from.IsRoot {
		app.permissions = []grants.Permission{allKeys}
	}
	escaped := func(key []byte) string { return cli.Escaped(string(key)) }
	for _, p := range app.permissions {
		grant := Grant{Range: p.Describe(escaped), Read: p.Read, Write: p.Write}
		if p.IsPrefix() && !hasAllKeys(p) {
			grant.Prefix = escaped(p.Key)
		}
		app.Grants = append(app.Grants, grant)
	}
	return app
}

func (r *Report) findOverlaps() {
	for i := range r.Applications {
		app := &r.Applications[i]
		for j := range r.Applications {
			if other := &r.Applications[j]; other.Name != app.Name && app.overlaps(other) {
				app.Overlaps = append(app.Overlaps, other.Name)
			}
		}
		app.Overlaps = slices.Compact(app.Overlaps)
	}
}

func (a *Application) overlaps(other *Application) bool {
	for _, p := range a.permissions {
		for _, with := range other.permissions {
			if !hasAllKeys(p) && !hasAllKeys(with) && p.Overlaps(with) {
				return true
			}
		}
	}
	return false
}
