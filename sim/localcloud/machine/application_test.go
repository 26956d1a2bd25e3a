package machine_test

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// application is a host in the cluster's VPC, which has the program and an IAM role without permissions.
type application struct {
	user
	host *machine.Machine
}

const applicationRole = "arn:aws:iam::" + awsfake.AccountID + ":role/web"

// TestApplication follows the life of an application's certificate, on the stack of create.
func TestApplication(t *testing.T) {
	long(t)
	a := &application{user: user{laptopOf(t, &cluster{name: "apps", stopWatching: func() {}})}}
	a.caller = "admin@ravi"
	a.types(t, "", 0, "apps is ready", "create apps --yes --env ETCD_APPLIANCE_DNS_TTL=2s --env ETCD_APPLIANCE_DNS_PROPAGATION=0s --release "+release)
	defer a.types(t, "", 0, "purged", "delete apps --purge --yes")
	a.host = launchHost(t, "web", "curl -fsS "+machine.ArchiveURL+" | tar -xz --strip-components=1 --keep-directory-symlink -C /")
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a timer that signs", a.mayNotSign}, {"the printed step", a.connects}, {"renewal", a.renewsTwice}, {"expiry", a.raisesAlarm},
		{"password", a.logsInWithPassword}, {"copied certificate", a.renewsByHand}, {"dismiss", a.isDismissed}, {"the last day", a.isPlotted},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

// isPlotted reads what the daemons have measured, and etcd's metrics without a certificate.
func (a *application) isPlotted(t *testing.T) {
	t.Log(a.types(t, "", 0, `quota of [^\n]*highest.*Requests per second: \d.*Disk latency[^\n]* ms at.*Memory[^\n]* % at.*Changes of the leader: `, "slow apps --since 20m"))
	a.types(t, "", 0, `"database_size"`, "slow apps --since 24h --json")
	a.types(t, "", 78, "more than 14 days", "slow apps --since 400h")
	members, _ := a.awaits(t, ".")
	member := cloud.Machine(members[0].Instance)
	metrics := sh(t, member, "curl -fsS http://127.0.0.1:2381/metrics/etcd")
	if !strings.Contains(metrics, "\netcd_server_has_leader 1\n") || strings.Contains(metrics, "/web/") {
		t.Errorf("etcd's metrics lack the leader, or have a key:\n%s", metrics)
	}
	eventually(t, patience, member, "curl -fsS http://127.0.0.1:2381/view | grep -q 'highest'")
}

// launchHost boots a machine with a role, and runs a command on it that installs the program.
func launchHost(t *testing.T, role, install string) *machine.Machine {
	t.Helper()
	script := "#!/bin/sh\n" + install + " && touch /run/installed\n"
	template, err := ec2.NewFromConfig(cloud.AWS(region)).CreateLaunchTemplate(t.Context(), &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: &role, LaunchTemplateData: &ec2types.RequestLaunchTemplateData{UserData: aws.String(base64.StdEncoding.EncodeToString([]byte(script)))},
	})
	if err != nil {
		t.Fatal(err)
	}
	groups := autoscaling.NewFromConfig(cloud.AWS(region))
	if _, err := groups.CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: &role, MinSize: aws.Int32(1), MaxSize: aws.Int32(1), AvailabilityZones: []string{region + "a"},
		LaunchTemplate: &astypes.LaunchTemplateSpecification{LaunchTemplateId: template.LaunchTemplate.LaunchTemplateId},
		Tags:           []astypes.Tag{{Key: aws.String(awsfake.RoleTag), Value: &role, PropagateAtLaunch: aws.Bool(true)}},
	}); err != nil {
		t.Fatal(err)
	}
	var host *machine.Machine
	await(t, "the host", func() bool {
		var instances []awsfake.Instance
		cloud.Do(func(c *awsfake.Cloud) { instances = c.Instances() })
		if i := slices.IndexFunc(instances, func(i awsfake.Instance) bool { return i.Group == role }); i >= 0 {
			host = cloud.Machine(instances[i].ID)
		}
		return host != nil
	})
	eventually(t, patience, host, "test -e /run/installed")
	return host
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * patience); !holds(); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			t.Fatalf("waited too long for %s", what)
		}
	}
}

func (a *application) awaitStatus(t *testing.T, pattern string) {
	t.Helper()
	await(t, "a status with "+pattern, func() bool {
		out, _ := a.command(t.Context(), "status", "apps").Output() // its exit code is the health
		return regexp.MustCompile(pattern).Match(out)
	})
}

// onHost checks what a shell command prints, followed by its exit code.
func (a *application) onHost(t *testing.T, pattern, line string) string {
	t.Helper()
	out := sh(t, a.host, "("+line+") 2>&1 && echo exit 0 || echo exit $?")
	t.Logf("%s# %s\n%s", a.host.ID, line, out)
	if !regexp.MustCompile("(?s)" + pattern).MatchString(out) {
		t.Fatalf("want %s", pattern)
	}
	return out
}

// printedLine returns the first indented command line of an output that begins with a text.
func printedLine(t *testing.T, out, start string) string {
	t.Helper()
	found := regexp.MustCompile(`(?m)^[# ]+(` + start + `.*)$`).FindStringSubmatch(out)
	if found == nil {
		t.Fatalf("no line begins with %q", start)
	}
	return found[1]
}

const (
	etcdctlOfWeb = ". /root/web.env && /opt/etcd/bin/etcdctl "
	serialOfWeb  = "openssl x509 -noout -serial -in /etc/web/web.pem"
)

func (a *application) mayNotSign(t *testing.T) {
	a.onHost(t, "AccessDenied.*admit apps web --role "+applicationRole+".*exit 1",
		"etcd-appliance cert --user=web --dir=/etc/web --authority-key=alias/etcd-apps --cluster-name=apps")
}

func (a *application) connects(t *testing.T) {
	const admit = "admit web --prefix /web/ --valid-for 1m --role " + applicationRole + " --stack apps"
	a.types(t, "", 0, `"changes": true`, admit+" --json")
	step := printedLine(t, a.types(t, "", 0, "valid for 1 minute", admit), "etcd-appliance cert")
	a.types(t, "", 0, `"changes": false`, admit+" --json")
	a.types(t, "", 1, "already gets certificates for the user web", "admit other --prefix /other/ --role "+applicationRole+" --stack apps")
	a.onHost(t, "but only web.*exit 1", strings.Replace(step, "--user web", "--user wbe", 1))
	a.onHost(t, "flag --owner.*exit 78", step+" --owner nonesuch")
	a.onHost(t, "its renewal does not.*journalctl -u etcd-certificate-web.*exit 1", "echo AWS_PROFILE=none >/etc/default/etcd-certificate-web && "+step)
	a.onHost(t, "exit 0", "rm /etc/default/etcd-certificate-web")
	a.onHost(t, "renews it every 20 seconds.*exit 0", step+" --owner nobody >/root/web.env && cat /root/web.env")
	a.onHost(t, "OK\nexit 0", etcdctlOfWeb+"put /web/a 1")

	// A second certificate of the user, from a shell whose region is not the cluster's.
	out := a.onHost(t, "renews it.*exit 0", "AWS_REGION=us-west-2 "+strings.Replace(step, "/etc/web", "/etc/second", 1))
	second := regexp.MustCompile(`etcd-certificate-web-\w+\.timer`).FindString(out)
	a.onHost(t, "^active\nactive\nexit 0", "systemctl is-active etcd-certificate-web.timer "+second)
	a.onHost(t, "exit 0", "systemctl disable --now "+second) // it would hide that the first has stopped
}

func (a *application) renewsTwice(t *testing.T) {
	serials, first := map[string]bool{}, time.Now()
	await(t, "two renewals, and the expiry of the first certificate", func() bool {
		serials[sh(t, a.host, serialOfWeb)] = true
		return len(serials) > 2 && time.Since(first) > time.Minute
	})
	a.onHost(t, "OK\n.*permission denied.*exit 1", etcdctlOfWeb+"put /web/a 2 && "+etcdctlOfWeb+"put /other 1")
	a.onHost(t, "^root 644\nnobody 600\nnobody 600\n", "stat -c '%U %a' /etc/web/*")
}

func (a *application) raisesAlarm(t *testing.T) {
	const warning = "certificate of the user web .* run (systemctl restart etcd-certificate-web)"
	a.onHost(t, "exit 0", "systemctl stop etcd-certificate-web.timer && systemctl start etcd-certificate-web") // a renewal may be running
	// The daemons notice a renewal up to 10 s late, so they can first warn of the certificate before it.
	end := sh(t, a.host, `date -u -d "$(openssl x509 -noout -enddate -in /etc/web/web.pem | cut -d= -f2)" '+%F %T'`)
	a.awaitStatus(t, "(?s)^An application needs a new certificate.*user web (expires|has expired) at "+strings.TrimSpace(end))
	out := a.types(t, "", 1, warning+".*etcd-appliance: an application needs", "status apps")
	a.types(t, "", 0, `"changes": true`, "update apps --env ETCD_APPLIANCE_LOG_LEVEL=debug --json")
	var reasons []string
	await(t, "the notification", func() bool {
		reasons = cloud.Notifications(region, a.group()+"-certificate-expires")
		return len(reasons) > 0
	})
	t.Logf("the alarm says: %s", reasons)
	if firing := a.firing(time.Now()); !regexp.MustCompile(warning).MatchString(reasons[0]) || !slices.Equal(firing, []string{"certificate-expires"}) {
		t.Errorf("%q fire, want only the alarm that names the user and the command", firing)
	}
	a.onHost(t, "OK\nexit 0", regexp.MustCompile(warning).FindStringSubmatch(out)[1]+" && "+etcdctlOfWeb+"put /web/a 3")
}

// logsInWithPassword is a client of the JSON gateway, which refuses a certificate with a name.
func (a *application) logsInWithPassword(t *testing.T) {
	out := a.types(t, "", 0, "valid for 30 days", "admit web --password --yes --days 30 --role "+applicationRole+" --stack apps")
	_, password, _ := strings.Cut(strings.TrimSpace(out), "ETCDCTL_USER=web:")
	a.onHost(t, "renews it every 8 hours.*exit 0", printedLine(t, out, "etcd-appliance cert"))
	a.onHost(t, "^active\nexit 0", "systemctl is-active etcd-certificate-client.timer")
	const post = "curl -sS --cacert /etc/web/ca.pem --cert /etc/web/client.pem --key /etc/web/client.key https://apps.etcd-apps.internal:2383/v3/auth/authenticate -d "
	a.onHost(t, `"token"`, post+`'{"name": "web", "password": "`+password+`"}'`)
	a.onHost(t, "authentication failed", post+`'{"name": "web", "password": ""}'`)
	a.awaitStatus(t, "^Healthy")
}

func (a *application) renewsByHand(t *testing.T) {
	a.types(t, "", 0, "The cluster warns.*Nothing renews", "admit batch --prefix /batch/ --days 20 --stack apps")
	a.awaitStatus(t, "^An application needs a new certificate")
	out := a.types(t, "", 1, "user batch expires", "status apps")
	a.types(t, "", 0, "The cluster warns", regexp.MustCompile("run etcd-appliance (cert .*) in the directory").FindStringSubmatch(out)[1])
	a.awaitStatus(t, "^Healthy")
	a.types(t, "", 0, "Applications +(batch has a certificate until .*web has|web has a certificate until .*batch has)", "status apps")
}

func (a *application) isDismissed(t *testing.T) {
	a.types(t, "", 1, "no application wbe.*batch", "dismiss wbe --stack apps")
	a.types(t, "n\n", 1, "Removes +"+applicationRole+".*Deletes +the user web.*canceled", "dismiss web --stack apps")
	a.types(t, "y\n", 0, "Dismissed web", "dismiss web --stack apps")
	a.onHost(t, "is not admitted.*exit 1", "etcd-appliance cert --no-user --from apps.etcd-apps.internal --authority-key alias/etcd-apps --dir /etc/web")
	a.types(t, "", 0, "\n3\n", "etcdctl --stack apps --yes get /web/a")
	a.awaitStatus(t, `(?m)^Applications +batch has a certificate until \S+$`)
}
