package preflight

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

const (
	quotaFlag = "quota-backend-bytes"
	hashCheck = "compact-hash-check-enabled"
	// etcdQuota is etcd's default (server/storage/quota.go).
	etcdQuota = 2 << 30
)

// limits are the settings of which a larger value also accepts every request.
var limits = []string{"max-request-bytes", "max-txn-ops", quotaFlag}

// settings compares what clients and the leader's duties depend on. Any member can serve a client,
// and lead.
func (e *Existing) settings() Check {
	const what = "settings"
	needed := e.needed()
	parameters := e.parameters(needed)
	if len(e.Instances) == 0 {
		return warn(what, "create the stack with "+parameters, "the group's settings are unknown%s", e.hidden())
	}
	for i := range e.Instances {
		m := e.Instances[i].Migration
		has := maps.Clone(m.Behaviour)
		has[quotaFlag] = strconv.FormatInt(m.Quota, 10)
		for _, name := range slices.Sorted(maps.Keys(needed)) {
			if !suffices(name, has[name], needed[name]) {
				return fail(what, "update the stack with "+parameters, "%s is %s on the old members, and %s on the instances",
					name, needed[name], cmp.Or(has[name], "not set"))
			}
		}
		if age := has[status.CompactAfter]; age != "" && needed[status.CompactAfter] == "" && e.hidden() == "" {
			return warn(what, "to keep them, add ETCD_APPLIANCE_COMPACT_AFTER=off to Settings",
				"the group compacts revisions after %s, and the old members do not", age)
		}
	}
	if hidden := e.hidden(); hidden != "" {
		return warn(what, "compare compaction, request limits, tokens and corruption checks yourself: "+docs.Pages+"migrate.md#settings",
			"the quota fits%s", hidden)
	}
	return pass(what, "the instances have the old members' compaction, limits, tokens and checks")
}

// hidden says which member does not show its settings; empty if all do.
func (e *Existing) hidden() string {
	i := slices.IndexFunc(e.Members, func(m Outsider) bool { return m.Behaviour == nil })
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("; %s does not show its settings, which may be in a file or in its environment", e.Members[i].Address)
}

// needed returns the settings of all old members. If they differ, a limit is the largest.
func (e *Existing) needed() status.Behaviour {
	needed := status.Behaviour{}
	add := func(name, value string) {
		if _, known := needed[name]; !known || slices.Contains(limits, name) && !suffices(name, needed[name], value) {
			needed[name] = value
		}
	}
	for i := range e.Members {
		m := &e.Members[i]
		if m.Database.Quota > 0 {
			add(quotaFlag, strconv.FormatInt(m.Database.Quota, 10))
		}
		if age := retention(m.Behaviour); age > 0 {
			add(status.CompactAfter, age.String())
		}
		for name, value := range m.Behaviour {
			if !strings.HasPrefix(name, "auto-compaction-") && !(name == hashCheck && value != "true") {
				add(name, value)
			}
		}
	}
	return needed
}

// retention returns the age at which a server compacts; 0 if it does not. A bare number counts hours,
// and by revision etcd compacts every five minutes (server/embed/etcd.go parseCompactionRetention).
func retention(b status.Behaviour) time.Duration {
	text := b["auto-compaction-retention"]
	number, err := strconv.Atoi(text)
	switch {
	case err != nil:
		age, _ := time.ParseDuration(text) // etcd does not start with anything else
		return age
	case number > 0 && b["auto-compaction-mode"] == "revision":
		return 5 * time.Minute
	}
	return time.Duration(number) * time.Hour
}

func suffices(name, has, needed string) bool {
	if !slices.Contains(limits, name) {
		return has == needed
	}
	have, err := strconv.ParseInt(has, 10, 64)
	need, _ := strconv.ParseInt(needed, 10, 64)
	return err == nil && have >= need
}

// parameters returns the parameters of a stack that behaves like the old members.
func (e *Existing) parameters(needed status.Behaviour) string {
	var minor states.MinorVersion
	if len(e.Members) > 0 {
		minor = e.Members[0].Version.MinorOf()
	}
	var args, settings []string
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		switch value := needed[name]; {
		case name == status.CompactAfter:
			settings = append(settings, "ETCD_APPLIANCE_COMPACT_AFTER="+value)
		case name != quotaFlag || !suffices(name, strconv.FormatInt(e.leastQuota(), 10), value):
			args = append(args, argument(name, value, minor))
		}
	}
	if len(args) > 0 {
		settings = append(settings, "ETCD_APPLIANCE_ETCD_ARG="+strings.Join(args, " "))
	}
	text := "Join=" + cli.Quote(strings.Join(e.advertised(), ",")) + " EtcdVersion=" + minor.String()
	if len(settings) > 0 {
		text += " Settings=" + cli.Quote(strings.Join(settings, ";"))
	}
	return text
}

// leastQuota returns the smallest quota that an instance has, or without instances etcd's default.
func (e *Existing) leastQuota() int64 {
	if len(e.Instances) == 0 {
		return etcdQuota
	}
	return slices.MinFunc(e.Instances, func(a, b status.Status) int { return cmp.Compare(a.Migration.Quota, b.Migration.Quota) }).Migration.Quota
}

// argument returns a flag as a minor version spells it.
func argument(name, value string, minor states.MinorVersion) string {
	wasExperimental := strings.Contains(name, "-check-") || name == "watch-progress-notify-interval"
	switch isOld := minor.Less(states.MinorVersion{Major: 3, Minor: 6}); {
	case isOld && wasExperimental:
		name = "experimental-" + name
	case name == hashCheck:
		name, value = "feature-gates", "CompactHashCheck=true"
	}
	return "--" + name + "=" + value
}
