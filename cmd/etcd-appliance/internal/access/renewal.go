package access

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// usualInterval is how often a timer requests a certificate. It suits the 24 hours that a role gets
// unless an operator has chosen more, and it spreads a new CA within a working day.
const usualInterval = 8 * time.Hour

// RenewalInterval shortens an interval for a new certificate that would not outlast a missed renewal.
func RenewalInterval(wanted time.Duration, c *x509.Certificate) time.Duration {
	if life := time.Until(c.NotAfter).Round(time.Minute); life < 2*wanted {
		return max(life/3, 10*time.Second)
	}
	return wanted
}

// Renewal is a timer that repeats the command cert, with these flags.
type Renewal struct {
	User, Dir, From, AuthorityKey, Region, ClusterName, CA, Endpoints string

	Owner   string        // of files that have to be created again
	Program string        // empty: systemd searches for it
	Restart string        // a unit that reads its files only at startup
	Every   time.Duration // zero: the usual interval

	name string // of the units; empty: the usual one
}

const serviceText = `[Unit]
Description=Renew the etcd client certificate in %s
Wants=network-online.target
After=network-online.target

[Service]
Type=oneshot
# Outside EC2, this file sets AWS_REGION and the credentials.
EnvironmentFile=-/etc/default/%s
ExecStart=%s
Restart=on-failure
RestartSec=%s
`

const timerText = `[Unit]
Description=Renew the etcd client certificate in %s

[Timer]
%s

[Install]
WantedBy=timers.target
`

const calendarText = `OnCalendar=%s
# Machines that restart a program do so at different times.
RandomizedDelaySec=1h
Persistent=true`

func (r *Renewal) unit() string { return cmp.Or(r.name, issued.Unit(r.User)) }

// Check returns a usage error for a word that cannot stand in a unit, where systemd would interpret
// spaces and percent signs.
func (r *Renewal) Check() error {
	const path, aPath = `/[\w./@+-]*`, "an absolute path without spaces"
	for _, word := range []struct{ name, text, pattern, what string }{
		{"flag --user", r.User, `\w[\w.@-]{0,63}`, "a user name"},
		{"flag --dir", r.Dir, path, aPath},
		{"flag --from", r.From, `\w[\w.:-]*`, "a host"},
		{"flag --trusted-ca-file", r.CA, path, aPath},
		{"flag --endpoints", r.Endpoints, `\w[\w.:/,-]*`, "a list of members"},
		{"flag --owner", r.Owner, `\w[\w.@:-]*`, "a user, or a user and a group"},
		{"flag --restart", r.Restart, `\w[\w.@:-]*`, "the name of a unit"},
		{"the path of this program", r.Program, path, aPath},
	} {
		if word.text != "" && !regexp.MustCompile("^"+word.pattern+"$").MatchString(word.text) {
			return cli.UsageError(cli.WithHint(fmt.Errorf("%s: %q is not %s", word.name, word.text, word.what), "use letters, digits, dots and hyphens"))
		}
	}
	return nil
}

// Files returns the service and its timer, by name.
func (r *Renewal) Files() map[string]string {
	words := []string{"etcd-appliance", "cert", "--no-user"}
	if r.Program != "" {
		words[0] = r.Program
	}
	if r.User != "" {
		words[2] = "--user=" + r.User
	}
	for _, flag := range [][2]string{
		{"dir", r.Dir}, {"from", r.From}, {"authority-key", r.AuthorityKey}, {"region", r.Region},
		{"cluster-name", r.ClusterName}, {"trusted-ca-file", r.CA}, {"endpoints", r.Endpoints}, {"owner", r.Owner},
	} {
		if flag[1] != "" {
			words = append(words, "--"+flag[0]+"="+flag[1])
		}
	}
	if r.Owner != "" {
		words = append(words, "--keep-owner")
	}
	start, retry, schedule := strings.Join(words, " "), "5min", fmt.Sprintf(calendarText, "00/8:00")
	if r.Restart != "" {
		start += "\nExecStartPost=systemctl try-restart " + r.Restart
	}
	if r.From == "" {
		schedule = fmt.Sprintf(calendarText, "weekly")
	} else if r.Every != 0 && r.Every != usualInterval {
		schedule, retry = "OnBootSec=0\nOnUnitActiveSec="+seconds(r.Every)+"\nAccuracySec=1s", seconds(min(r.Every/2, 5*time.Minute))
	}
	return map[string]string{
		r.unit() + ".service": fmt.Sprintf(serviceText, r.Dir, r.unit(), start, retry),
		r.unit() + ".timer":   fmt.Sprintf(timerText, r.Dir, schedule),
	}
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.0fs", d.Seconds()) }

// describeLife returns a duration in its largest whole unit.
func describeLife(d time.Duration) string {
	for _, unit := range []struct {
		length time.Duration
		name   string
	}{{24 * time.Hour, "day"}, {time.Hour, "hour"}, {time.Minute, "minute"}} {
		if d%unit.length == 0 {
			return cli.Plural(int(d/unit.length), unit.name, unit.name+"s")
		}
	}
	return cli.Plural(int(d/time.Second), "second", "seconds")
}
