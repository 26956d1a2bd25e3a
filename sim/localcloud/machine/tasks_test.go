package machine_test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
)

// user is a new user, who knows the cluster only from the program's output.
type user struct{ *laptop }

// TestTasks does the tasks that the walk and the manual's pages lack, with their mistakes, from a laptop
// without a route, etcdctl or the AWS CLI.
func TestTasks(t *testing.T) {
	if !alone(t) { // it publishes an image for all stacks
		return
	}
	u := user{laptopOf(t, &cluster{name: "shop", stopWatching: func() {}})}
	u.caller = "admin@kim"
	cloud.Record()
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"create", u.createsShop}, {"scale", u.scales}, {"mistakes", u.refusesMistakes},
		{"admit", u.enforces}, {"logs and replace", u.replaces}, {"revert", u.revertsDeletion}, {"revert an odd key", u.revertsOddKey},
		{"snapshot", u.restoresSnapshot}, {"recover", u.pastesRemedy}, {"no data in AWS", leavesNoDataInAWS},
	} {
		t.Run(step.name, step.run)
	}
	iamtest.Allows(t, "the operator", operatorPolicy(t, "shop"), cloud.TakeRequests(u.caller),
		"logs:GetLogEvents", "autoscaling:TerminateInstanceInAutoScalingGroup", "s3:PutObject")
}

// leavesNoDataInAWS searches for keys and values that the other steps have sent or printed.
func leavesNoDataInAWS(t *testing.T) {
	stored := cloud.Stored()
	if len(stored.Find("ended: etcdctl put")) == 0 {
		t.Error("the search misses the events")
	}
	for _, text := range []string{"/legacy/", "/app/key", "/other/key", "$(reboot)"} {
		if places := stored.Find(text); len(places) > 0 {
			t.Errorf("%s is in %q", text, places)
		}
	}
}

func operatorPolicy(t *testing.T, cluster string) string {
	t.Helper()
	policy, err := exec.CommandContext(t.Context(), product, "template", "operator-policy", "--cluster-name", cluster, "--region", region, "--account", awsfake.AccountID).Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(policy)
}

func (u user) types(t *testing.T, input string, code int, pattern, line string) string {
	t.Helper()
	return u.run(t, input, code, pattern, strings.Fields(line)...)
}

type listedMember struct{ Instance, Address, Role string }

// awaits returns the members and the remedy once the verdict of status matches a pattern.
func (u user) awaits(t *testing.T, pattern string) (members []listedMember, remedy string) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(2 * time.Second) {
		var status struct {
			Members []listedMember
			Verdict struct {
				Title, Cause string
				Remedy       struct{ Text string }
			}
		}
		out, _ := u.command(t.Context(), "status", u.name, "--json").Output() // its exit code is the health
		_ = json.Unmarshal(out, &status)
		v := status.Verdict
		if regexp.MustCompile(pattern).MatchString(v.Title + ". " + v.Cause + " " + v.Remedy.Text) {
			return status.Members, v.Remedy.Text
		}
		if time.Now().After(deadline) {
			t.Fatalf("the verdict is %+v, want %s", v, pattern)
		}
	}
}

const allHealthy = "^Healthy. 3 of 3"

func (u user) createsShop(t *testing.T) {
	// With the stack's 15 s, the automatic recovery would come before the remedy is pasted.
	create := "create shop --instances 1 --set Authentication=off --email you@example.org --env ETCD_APPLIANCE_DNS_TTL=2s --env ETCD_APPLIANCE_DNS_PROPAGATION=0s --env ETCD_APPLIANCE_RECOVER_AFTER=5m --release " + release
	cloud.FailFirstLaunch(u.group())
	u.types(t, "y\n", 0, "Authentication Failure.*waiting for the instances to form.*shop is ready.*confirm the email", create)
	u.types(t, "", 0, "OnQuorumLoss +recover.*Endpoint +https://shop.*ETCD_APPLIANCE_DNS_TTL +2s", "settings shop")
	u.types(t, "", 0, "started: create .*--env .*, by.*admin/kim.*ended: create", "events shop")
	u.types(t, "", 0, "^shop\n|\nshop\n", "__complete status sh")
}

func (u user) scales(t *testing.T) {
	first, _ := u.awaits(t, "^Healthy")
	cloud.Stacks().PublishImage("ami-02")
	u.types(t, "", 0, "Nothing to change", "update shop")
	u.types(t, "y\n", 0, `InstanceCount from 1 to 3.*are not replaced.*updated and healthy`, "update shop --instances 3")
	if members, _ := u.awaits(t, allHealthy); !slices.ContainsFunc(members, func(m listedMember) bool { return m.Instance == first[0].Instance }) {
		t.Errorf("the members are %v, want %s among them", members, first[0].Instance)
	}
	u.types(t, "", 0, `shop +Healthy +3\.7\S* +3 m6i.large`, "list")
}

func (l *laptop) refusesMistakes(t *testing.T) {
	for pattern, flag := range map[string]string{
		"would raise the alarm NOSPACE.*such as 8G":                 "--etcd-arg=" + forgottenUnit,
		"no flag --quota-backend-byte\n.*use --quota-backend-bytes": "--etcd-arg=" + misspeltFlag,
		`cannot be "lots"`:                     "--etcd-arg=--quota-backend-bytes=lots",
		`the release has etcd .*, and not 3.9`: "--etcd-version=3.9",
	} {
		l.run(t, "y\n", 1, pattern, "update", "--stack", l.name, flag)
	}
	l.run(t, "y\n", 1, "and not 3.9", "roll", "--stack", l.name, "--to", "3.9")
	l.run(t, "", 0, "The archive has no kept data.*On i-.*No data is kept", "kept", "list", "--stack", l.name)
}

func (u user) enforces(t *testing.T) {
	u.types(t, "n\n", 1, "Runs +etcdctl put /legacy/a 1.*canceled", "etcdctl --stack shop put /legacy/a 1")
	u.types(t, "y\n", 0, "OK", "etcdctl --stack shop put /legacy/a 1")
	u.types(t, "\nput /legacy/a 2\n\n\n", 0, "SUCCESS", "etcdctl --stack shop --yes txn")
	u.types(t, "", 0, "(is healthy.*){3}", "etcdctl --stack shop endpoint health")
	u.types(t, "", 1, "would run there, as root", "etcdctl --stack shop --yes lock L -- id")
	const admit = "admit app --prefix /app/ --enforce --stack shop"
	u.types(t, "n\n", 1, "Admits +app: read and write /app/.*Locks out +clients that use /legacy/.*Connected.*canceled", admit)
	u.types(t, "", 0, "Authentication Status: false", "etcdctl auth status --stack shop")
	u.types(t, "y\n", 0, "and no other keys.*export ETCDCTL_CACERT=", admit)
	app := u.connect(t)
	put(t, app, "/app/key", "first")
	if _, err := app.Get(t.Context(), "/legacy/a"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("another prefix: got %v, want a refusal", err)
	}
	u.types(t, "", 0, "/app/key\nfirst\n", "etcdctl --stack shop get /app/ --prefix")
}

// connect returns a client with the files of admit.
func (u user) connect(t *testing.T) *clientv3.Client {
	members, _ := u.awaits(t, allHealthy)
	app, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + members[0].Address + ":2379"}, TLS: u.identity(t), DialTimeout: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { app.Close() })
	return app
}

func (u user) replaces(t *testing.T) {
	members, _ := u.awaits(t, allHealthy)
	if members[0].Role == "leader" {
		members[0], members[1] = members[1], members[0]
	}
	broken, healthy := members[0].Instance, members[1].Instance
	sh(t, cloud.Machine(broken), `cd /opt/etcd/3.7 && mv etcd real &&
printf '#!/bin/sh\ncase "$*" in *--name*) echo the disk controller has failed >&2; exit 1;; esac\nexec /opt/etcd/3.7/real "$@"\n' >etcd && chmod +x etcd && pkill -KILL -x etcd`)
	_, remedy := u.awaits(t, "^Degraded.*etcd-appliance logs")
	u.types(t, "", 1, "Degraded", "status shop")
	u.types(t, "", 0, "the disk controller has failed", pasted(t, remedy))
	u.types(t, "", 0, "the installation.*the service.*the disk controller has failed", "logs shop --journal --lines 40 "+broken)
	u.types(t, "y\n", 1, "no quorum without "+healthy, "replace shop "+healthy)
	u.types(t, "y\n", 0, "unhealthy.*2 healthy voters of 3.*is replaced", "replace shop "+broken)
	u.types(t, "", 0, "the disk controller has failed", "logs shop --level warn "+broken)
}

// pasted returns the arguments of the last command in a remedy.
func pasted(t *testing.T, remedy string) string {
	t.Helper()
	all := regexp.MustCompile("`etcd-appliance ([^`]*)`").FindAllStringSubmatch(remedy, -1)
	if len(all) == 0 {
		t.Fatalf("the remedy %q has no command", remedy)
	}
	return all[len(all)-1][1]
}

func (u user) revertsDeletion(t *testing.T) {
	at := time.Now().UTC().Format(time.RFC3339)
	time.Sleep(2 * time.Second) // the archive has whole seconds
	u.types(t, "", 0, "\n1\n", "etcdctl --stack shop --yes del /app/key")
	u.types(t, "", 0, `"changes": true.*/app/key = first`, "revert shop --prefix /app/ --json --at "+at)
	u.types(t, "", 0, "reverted 1 key", "revert shop --prefix /app/ --yes --at "+at)
	u.types(t, "", 0, "\nfirst\n", "etcdctl --stack shop --yes get /app/key")
}

// revertsOddKey has a key that a shell or Systems Manager would expand.
func (u user) revertsOddKey(t *testing.T) {
	const key = "/app/$(reboot) {{ssm:a}} 'b' \"c\"\n"
	app := u.connect(t)
	write := func(value string) {
		put(t, app, key, value)
		u.types(t, "", 0, "OK", "etcdctl --stack shop --yes put /other/key "+value)
	}
	write("old")
	time.Sleep(2 * time.Second) // the archive has whole seconds
	at := time.Now().UTC().Format(time.RFC3339)
	time.Sleep(2 * time.Second)
	write("new")
	u.run(t, "", 0, "reverted 2 keys", "revert", "--stack", "shop", "--prefix", key, "--prefix", "/other/",
		"--at", at, "--until", "now", "--yes")
	if got, err := app.Get(t.Context(), key); err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "old" {
		t.Errorf("%v, %v", got, err)
	}
	u.types(t, "", 78, "no keys selected", "revert shop --at "+at)
	u.types(t, "", 0, `ended: revert[^\n]*admin/kim, through Systems Manager`, "events shop")
}

func (u user) restoresSnapshot(t *testing.T) {
	u.types(t, "", 0, "OK", "etcdctl --stack shop --yes put /app/key saved")
	saved := u.types(t, "", 0, "wrote revision", "snapshot save --stack shop shop.db")
	u.types(t, "", 0, "OK", "etcdctl --stack shop --yes put /app/key later")
	_, restore, _ := strings.Cut(saved, "run etcd-appliance ")
	out := u.types(t, "y\nn\n", 1, "uploading shop.db.*Inspect it.*not approved", restore)
	inspect := regexp.MustCompile(`etcd-appliance (etcdctl .*) ''`).FindStringSubmatch(out)
	if inspect == nil {
		t.Fatal("the restore has not said how to inspect its data")
	}
	u.types(t, "y\n", 0, "\nsaved\n", inspect[1]+" /app/key")
	u.types(t, "y\n", 0, "Continuing the restore.*The cluster is restored", restore)
}

func (u user) pastesRemedy(t *testing.T) {
	u.types(t, "", 0, "OK", "etcdctl --stack shop --yes put /app/key survives")
	var members []listedMember
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(2 * time.Second) { // CloudWatch may still have the old cluster
		if out, _ := u.command(t.Context(), "etcdctl", "--stack", "shop", "member", "list").Output(); strings.Count(string(out), "false") == 3 {
			break
		}
	}
	members, _ = u.awaits(t, allHealthy)
	lost := []string{members[0].Instance, members[1].Instance}
	for _, id := range lost {
		cloud.Machine(id).PowerCut() // or they would leave the cluster
	}
	if _, err := ec2.NewFromConfig(cloud.AWS(region)).TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: lost}); err != nil {
		t.Fatal(err)
	}
	_, remedy := u.awaits(t, "automatically within")
	u.types(t, "", 1, "To do it now, run `etcd-appliance recover shop`", "status shop")
	u.types(t, "y\n", 1, "only copy", "replace shop "+members[2].Instance)
	u.signalAt(t, "?", os.Kill, strings.Fields(pasted(t, remedy))...) // as if the connection dropped
	u.types(t, "y\n", 0, "resuming the same command, which was started on "+members[2].Instance+".*Keeps +all writes.*The new cluster is serving", pasted(t, remedy))
	u.writesBack(t)
	u.awaits(t, allHealthy)
	u.types(t, "", 0, "\nsurvives\n", "etcdctl --stack shop --yes get /app/key")
}
