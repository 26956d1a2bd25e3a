package grants

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// KeyPrefix is before the daemons' keys, and before the names of the roles that are records.
const KeyPrefix = "_etcd-appliance/"

// UserName matches the names that an application can have. They are also names of files.
var UserName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// The kinds of records. Their names are stored, so they must stay: docs/dev/formats.md.
const (
	allowed   = "allowed"   // an IAM role gets certificates for the user
	validFor  = "valid-for" // how long those are valid
	dismissed = "dismissed" // the user is never created again
	imported  = "imported"  // the keys below allowed/ and valid-for/ no longer count
	revoked   = "revoked"   // an application has lost a range of keys
	replaced  = "replaced"  // the user has lost a password
	maxSize   = "max-size"  // see [Application.MaxSize]
	stopped   = "stopped"   // a range that the user may write again below that size
	harmless  = "harmless"  // see [State.Harmless]
	confirmed = "confirmed" // see [Receipt]
)

// The limits of how long a certificate is valid.
const (
	ShortestLife = time.Minute
	LongestLife  = 3650 * 24 * time.Hour
)

// Record is a fact about a user. It is stored as the name of a role that no user has.
type Record struct{ Kind, User, Value string }

// Name returns the record as one text.
func (r Record) Name() string { return strings.TrimRight(r.Kind+"/"+r.User+"/"+r.Value, "/") }

// Role returns the name of the role that stores the record.
func (r Record) Role() string { return KeyPrefix + r.Name() }

// RecordNamed is the reverse of [Record.Name].
func RecordNamed(name string) (r Record) {
	r.Kind, name, _ = strings.Cut(name, "/")
	r.User, r.Value, _ = strings.Cut(name, "/")
	return r
}

// isSetting reports whether a record ends with its user.
func (r Record) isSetting() bool {
	return r.Kind == allowed || r.Kind == validFor || r.Kind == maxSize || r.Kind == stopped
}

// Receipt returns the record that a member has no watch from before a value of [State.Removals]. It
// is for a full database, which takes new roles, but no new keys.
func Receipt(member uint64, removals int64) Record {
	return Record{confirmed, strconv.FormatUint(member, 16), strconv.FormatInt(removals, 10)}
}

// Receipts returns the highest number of each member's receipts.
func (list Records) Receipts() map[uint64]int64 {
	receipts := map[uint64]int64{}
	for _, r := range list {
		if r.Kind == confirmed {
			member, _ := strconv.ParseUint(r.User, 16, 64)
			removals, _ := strconv.ParseInt(r.Value, 10, 64)
			receipts[member] = max(receipts[member], removals)
		}
	}
	return receipts
}

// IsRecord reports whether a role is a record, which has no permissions.
func IsRecord(role string) bool { return strings.HasPrefix(role, KeyPrefix) }

// AllowsIAMRole reports whether a role is the record that lets an IAM role get certificates.
func AllowsIAMRole(role string) bool { return strings.HasPrefix(role, KeyPrefix+allowed+"/") }

// Records are those of a cluster.
type Records []Record

// RecordsIn returns the records among the names of roles.
func RecordsIn(roles []string) Records {
	var records Records
	for _, role := range roles {
		if name, isRecord := strings.CutPrefix(role, KeyPrefix); isRecord {
			records = append(records, RecordNamed(name))
		}
	}
	return records
}

// The keys in which earlier releases have stored records.
const (
	AllowedKeys  = KeyPrefix + allowed + "/"
	ValidForKeys = KeyPrefix + validFor + "/"
)

// RecordsOfKey returns the record in such a key. It omits what is none: without authentication, any
// client can write these keys.
func RecordsOfKey(key, value string) Records {
	var r Record
	if role, is := strings.CutPrefix(key, AllowedKeys); is {
		r = Record{allowed, value, role}
	} else if user, is := strings.CutPrefix(key, ValidForKeys); is {
		r = Record{validFor, user, value}
	}
	if !UserName.MatchString(r.User) || r.User == Root || r.Value == "" {
		return nil
	}
	return Records{r}
}

// AreImported reports whether the keys no longer count. A restore can bring back old ones.
func (list Records) AreImported() bool { return slices.Contains(list, Record{Kind: imported}) }

// IsDismissed reports whether a user was dismissed.
func (list Records) IsDismissed(user string) bool {
	return slices.Contains(list, Record{Kind: dismissed, User: user})
}

// generation follows the name in the user of an IAM role, and of an application that was dismissed
// before. No name has a plus sign.
var generation = regexp.MustCompile(`\+[0-9]+$`)

// NameOf returns the name of the application that a user belongs to.
func NameOf(user string) string { return generation.ReplaceAllString(user, "") }

// UserFor returns the main user of the application with a name: app, and after each dismissal app+2,
// app+3 and so on. etcd takes the user from the certificate, so no earlier one ever works again.
func (list Records) UserFor(name string) string {
	user := name
	for n := 2; list.IsDismissed(user); n++ {
		user = name + "+" + strconv.Itoa(n)
	}
	return user
}

// UserOf returns the user for which an IAM role gets certificates; an empty string if there is none.
// The role's own user precedes a main user.
func (list Records) UserOf(iamRole string) (user string) {
	for _, r := range list {
		if r.Kind == allowed && r.Value == iamRole && !list.IsDismissed(r.User) && (user == "" || roleUser.MatchString(r.User)) {
			user = r.User
		}
	}
	return user
}

// IAMRolesOf returns the IAM roles of a main user's application.
func (list Records) IAMRolesOf(user string) []string {
	roles := list.values(allowed, user)
	for _, r := range list {
		isOwn := r.Kind == allowed && NameOf(r.User) == NameOf(user) && roleUser.MatchString(r.User)
		if isOwn && !list.IsDismissed(r.User) && !list.IsDismissed(user) {
			roles = append(roles, r.Value)
		}
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

// Life returns how long the certificates are valid that IAM roles get for a user's application; 0 if
// no operator has chosen that.
func (list Records) Life(user string) time.Duration {
	for _, text := range list.values(validFor, list.UserFor(NameOf(user))) {
		if life, err := time.ParseDuration(text); err == nil && life >= ShortestLife && life <= LongestLife {
			return life
		}
	}
	return 0
}

func (list Records) values(kind, user string) []string {
	var values []string
	for _, r := range list {
		if r.Kind == kind && r.User == user {
			values = append(values, r.Value)
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func (list Records) allowedUsers() []string {
	var users []string
	for _, r := range list {
		if r.Kind == allowed {
			users = append(users, r.User)
		}
	}
	return users
}
