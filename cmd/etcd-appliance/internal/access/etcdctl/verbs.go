package etcdctl

// trait is a property of a verb. Without any, it changes something and names or prints keys.
type trait int

const (
	reads   trait = 1 << iota // it changes nothing
	noData                    // neither its words nor its output contain keys or values
	endless                   // it can run until it is stopped
	each                      // it needs every member among its endpoints
)

// verb is a command of etcdctl. A flag that ends with = takes a value, and a letter after a slash is
// its short form. The flags of a group count for its verbs too.
type verb struct {
	name   string
	traits trait
	flags  string
}

// globalFlags can also be set by variables, such as ETCDCTL_WRITE_OUT.
const globalFlags = "auth-jwt-token= cacert= cert= command-timeout= debug dial-timeout= discovery-srv/d= discovery-srv-name= endpoints= hex " +
	"insecure-discovery insecure-skip-tls-verify insecure-transport keepalive-time= keepalive-timeout= key= max-recv-bytes= " +
	"max-request-bytes= password= user= write-out/w="

// prints is for what only prints a text. A group prints its help.
const prints = reads | noData

// verbs lists the commands of the release's etcdctl, each after its group. A test compares the two.
var verbs = []verb{
	{"get", reads, "consistency= count-only from-key keys-only limit= max-create-rev= max-mod-rev= min-create-rev= min-mod-rev= order= " +
		"prefix print-value-only rev= sort-by= stream"},
	{"put", 0, "ignore-lease ignore-value lease= prev-kv"},
	{"del", 0, "from-key prefix prev-kv range"},
	{"txn", 0, "interactive/i"},
	{"watch", reads | endless, "interactive/i prefix prev-kv progress-notify rev="},
	{"compaction", noData, "physical"},
	{"lease", prints, ""},
	{"lease grant", noData, ""},
	{"lease keep-alive", noData | endless, "once"},
	{"lease list", reads | noData, ""},
	{"lease revoke", noData, ""},
	{"lease timetolive", reads, "keys"},

	{"alarm", prints, ""},
	{"alarm disarm", noData, ""},
	{"alarm list", reads | noData, ""},
	{"defrag", noData | each, "cluster"},
	{"downgrade", prints, ""},
	{"downgrade cancel", noData, ""},
	{"downgrade enable", noData, ""},
	{"downgrade validate", reads | noData, ""},
	{"endpoint", prints, "cluster"},
	{"endpoint hashkv", reads | noData | each, "rev="},
	{"endpoint health", reads | noData | each, ""},
	{"endpoint status", reads | noData | each, ""},
	{"member", prints, ""},
	{"member add", noData, "learner peer-urls="},
	{"member list", reads | noData, "consistency="},
	{"member promote", noData, ""},
	{"member remove", noData, ""},
	{"member update", noData, "peer-urls="},
	{"move-leader", noData | each, ""},
	{"snapshot", prints, ""},
	{"snapshot save", reads, ""},

	{"elect", endless, "listen/l"},
	{"lock", endless, "ttl="},

	{"auth", prints, ""},
	{"auth disable", noData, ""},
	{"auth enable", noData, ""},
	{"auth status", reads | noData, ""},
	{"role", prints, ""},
	{"role add", noData, ""},
	{"role delete", noData, ""},
	{"role get", reads, ""},
	{"role grant-permission", 0, "from-key prefix"},
	{"role list", reads | noData, ""},
	{"role revoke-permission", 0, "from-key prefix"},
	{"user", prints, ""},
	{"user add", noData, "interactive new-user-password= no-password"},
	{"user delete", noData, ""},
	{"user get", reads | noData, "detail"},
	{"user grant-role", noData, ""},
	{"user list", reads | noData, ""},
	{"user passwd", noData, "interactive"},
	{"user revoke-role", noData, ""},

	{"check", prints, ""},
	{"check datascale", noData, "auto-compact auto-defrag load= prefix="},
	{"check perf", noData, "auto-compact auto-defrag load= prefix="},
	{"make-mirror", endless, "dest-cacert= dest-cert= dest-insecure-transport dest-key= dest-password= dest-prefix= dest-user= " +
		"max-txn-ops= no-dest-prefix prefix= rev="},
	{"completion", prints, ""},
	{"help", prints, ""},
	{"options", prints, ""},
	{"version", prints, ""},
}

var (
	// secretFlags have a password or a token, or make etcdctl prompt for one.
	secretFlags = []string{"user", "password", "auth-jwt-token", "new-user-password", "dest-user", "dest-password"}
	// targetFlags select the members. etcdctl prefers a domain's SRV records to its endpoints.
	targetFlags = []string{"endpoints", "discovery-srv"}
	// fileFlags name files of the caller's machine.
	fileFlags = []string{"cacert", "cert", "key"}
)
