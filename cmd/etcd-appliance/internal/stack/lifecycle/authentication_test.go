package lifecycle

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
)

func TestCreate_PlanStatesResultingAccess(t *testing.T) {
	d := newDesk(t)
	d.addBackup()
	d.session.DryRun = true
	for assignments, want := range map[string]string{
		"":                   "authentication is on: each application",
		"Authentication=off": "authentication is off: every client can read and write all keys",
		"Tls=off":            "authentication is off, because Tls is off: every client",
		"EtcdVersion=3.4 Source=https://example.org/a SourceSha256=none": "authentication is off, because etcd is older than 3.5",
		"Join=10.0.0.5": "authentication and users stay as in the cluster that it joins\n",
		"RestoreFrom=s3://backups/prod Authentication=off": "authentication and users stay as in the backup\n",
		"ArchiveBucket=backups":                            "[^\n]*stay as in the backup, if there is one. Otherwise authentication is on",
		"ArchiveBucket=backups RestoreFrom=none":           "authentication is on",
		"ArchiveBucket=none":                               "authentication is on",
	} {
		r := Request{Name: "prod", Set: strings.Fields(assignments)}
		if !strings.Contains(assignments, "Source=") {
			r.Release = d.release
		}
		d.expect(d.session.Create(d.Context(), &r), "\nAccess +"+want)
	}
	r := Request{Name: "prod", Release: d.release, Env: []string{"ETCD_APPLIANCE_AUTHENTICATION=false"}}
	d.expect(d.session.Create(d.Context(), &r), "!--set Authentication=")
	r.Force = true
	d.expect(d.session.Create(d.Context(), &r), "\nAccess +authentication is off")
}

func TestCreate_PromisesPrefixOnlyWithAuthentication(t *testing.T) {
	for _, c := range []struct {
		set, want string
		variable  bool
	}{
		{"Authentication=on", ":2379\n[^\n]*:2383\nTo give an application access:\n[^\n]*--prefix /app/", false},
		{"Authentication=off", ":2379\n[^\n]*:2383\n[^\n]*without authentication[^\n]*\n[^\n]*\n[^\n]*admit app --role", true},
		{"Tls=off", ":2379\n[^\n]*without authentication[^\n]*\nTo check", false},
		{"RestoreFrom=s3://backups/prod", ":2379\n[^\n]*:2383\n[^\n]*only if authentication is on", false},
	} {
		t.Run(c.set, func(t *testing.T) {
			d := newDesk(t)
			d.addBackup()
			d.expect(d.create(c.set), "Clients in [^\n]*"+c.want)
			userData := d.launched()[0].UserData
			isNamed := strings.Contains(userData, "AUTHENTICATION")
			if isNamed != c.variable || isNamed && !strings.Contains(userData, "\n      ETCD_APPLIANCE_AUTHENTICATION=false\n") {
				t.Errorf("the user data should turn authentication off: %t\n%s", c.variable, userData)
			}
		})
	}
}

func TestUpdate_LetsAuthenticationOnlyFollowTheCluster(t *testing.T) {
	d := newDesk(t)
	d.running("Authentication=off")
	d.expect(d.typed("--set=Authentication=on --force"), "!only to a new cluster.*admit NAME --prefix PREFIX --enforce")
	d.authentication.Store(aws.Bool(true))
	d.awaitHealthy()
	d.expect(d.typed("--set=Authentication=off"), "!only to a new cluster.*etcdctl auth disable")
	d.expect(d.typed("--set=Authentication=on"), "Authentication from off to on.*updated and healthy")
	d.authentication.Store(aws.Bool(false))
	d.awaitHealthy()
	d.expect(d.typed("--set=Authentication=on"), "!only to a new cluster")
}
