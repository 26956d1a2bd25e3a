package machine_test

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// tenant is a host of an application, with an open watch.
type tenant struct {
	application
	app, certificate string
}

// sharing is a cluster of three applications. billing has two IAM roles, each on its own host. dashboard
// logs in with a password, and reads the keys of billing. shop uses etcd's Lock service through gRPC, and
// dashboard through HTTP.
type sharing struct {
	user
	shop, billing, oldBilling, dashboard, successor *tenant
	password                                        string
	beforeRemovals                                  time.Time
}

// TestSharing checks that access outlasts a restore, a new CA key and the loss of all instances.
func TestSharing(t *testing.T) {
	long(t)
	s := &sharing{user: user{laptopOf(t, &cluster{name: "shared", stopWatching: func() {}})}}
	s.caller = "admin@noor"
	s.types(t, "", 0, "Access.*shared is ready", "create shared --yes"+unprinted())
	defer s.types(t, "", 0, "purged", "delete shared --purge --yes")
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"admit", s.admitsThree}, {"remove a role and dismiss", s.takesAway}, {"restore", s.restoresPast}, {"rotate", s.rotates},
		{"damage and lose all", s.losesAll}, {"admit the name again", s.admitsSuccessor}, {"leak", s.stopsLeak},
		{"close the old key", s.closesOldKey}, {"no data in AWS", s.leavesNoValue},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func roleFlag(name string) string {
	return " --role arn:aws:iam::" + awsfake.AccountID + ":role/" + name
}

// admit boots a host with a role, and follows the output of the command there.
func (s *sharing) admit(t *testing.T, app, role, watched, flags string) *tenant {
	t.Helper()
	host := launchHost(t, role, "curl -fsS "+machine.ArchiveURL+" | tar -xz --strip-components=1 --keep-directory-symlink -C /")
	a := &tenant{application{s.user, host}, app, "/etc/" + app + "/" + app + ".pem"}
	out := s.types(t, "", 0, "and no other keys", "admit "+app+" "+flags+roleFlag(role)+" --stack shared")
	a.onHost(t, "exit 0", printedLine(t, out, "etcd-appliance cert")+" >/root/etcd.env")
	if _, password, has := strings.Cut(strings.TrimSpace(out), "ETCDCTL_USER="+app+":"); has {
		s.password, a.certificate = password, "/etc/"+app+"/client.pem"
		a.onHost(t, "exit 0", "echo export ETCDCTL_USER="+app+":"+password+" >>/root/etcd.env")
	}
	a.onHost(t, "exit 0", "systemd-run --unit watch sh -c '"+etcdctlOfTenant+"watch --rev 1 --prefix "+watched+" >/root/watched'")
	return a
}

const etcdctlOfTenant = ". /root/etcd.env && /opt/etcd/bin/etcdctl --command-timeout 30s --dial-timeout 30s " // a login has the second

func (a *tenant) etcdctl(t *testing.T, pattern, args string) {
	t.Helper()
	a.onHost(t, pattern, etcdctlOfTenant+args)
}

func (a *tenant) sees(t *testing.T, value string) {
	t.Helper()
	eventually(t, patience, a.host, "grep -q "+value+" /root/watched")
}

func (s *sharing) admitsThree(t *testing.T) {
	s.shop = s.admit(t, "shop", "shop", "/shop/", "--prefix /shop/")
	s.oldBilling = s.admit(t, "billing", "old-billing", "/billing/", "--prefix /billing/")
	s.billing = s.admit(t, "billing", "billing", "/billing/", "--valid-for 1m"+roleFlag("old-billing"))
	s.dashboard = s.admit(t, "dashboard", "dashboard", "/billing/", "--valid-for 1m --yes --password --read-prefix /billing/ --prefix /locks/")
	s.shop.etcdctl(t, "OK", "put /shop/a SECRET-shop")
	s.oldBilling.etcdctl(t, "OK", "put /billing/a SECRET-first")
	s.shop.sees(t, "SECRET-shop")
	s.shop.callsLock(t, "grpc-status: 0")
	s.areConfined(t)
	s.shop.etcdctl(t, "permission denied.*exit 1", "get /billing/a")
	s.types(t, "", 0, `billing +1 .*role/billing.*dashboard +1 [^\n]*read /billing/.*shop +1 `, "apps shared")
	s.types(t, "", 0, "wrote revision", "snapshot save shared before.db") // waits for the archive
	s.beforeRemovals = time.Now().Add(time.Second)                        // the archive has whole seconds
	time.Sleep(2 * time.Second)
}

// areConfined checks that billing and dashboard renew their certificates, and have exactly their grants.
func (s *sharing) areConfined(t *testing.T) {
	t.Helper()
	for _, a := range []*tenant{s.billing, s.dashboard} {
		serial := "openssl x509 -noout -serial -in " + a.certificate
		eventually(t, patience, a.host, fmt.Sprintf(`test "$(%s)" != %s`, serial, strings.TrimSpace(sh(t, a.host, serial))))
		a.etcdctl(t, "SECRET-first.*exit 0", "get /billing/a")
		a.etcdctl(t, "permission denied.*exit 1", "get /shop/a")
	}
	s.dashboard.etcdctl(t, "permission denied.*exit 1", "put /billing/a forged")
	s.locks(t)
}

// locks takes and releases a lock through the JSON gateway.
func (s *sharing) locks(t *testing.T) {
	t.Helper()
	const post = "curl -sS --cacert /etc/dashboard/ca.pem --cert /etc/dashboard/client.pem --key /etc/dashboard/client.key https://shared.etcd-shared.internal:2383/v3/"
	login := s.dashboard.onHost(t, `"token"`, post+`auth/authenticate -d '{"name": "dashboard", "password": "`+s.password+`"}'`)
	token := " -H 'Authorization: " + regexp.MustCompile(`"token":"(.+?)"`).FindStringSubmatch(login)[1] + "'"
	held := s.dashboard.onHost(t, `"key"`, post+`lock/lock -d '{"name": "`+base64.StdEncoding.EncodeToString([]byte("/locks/report"))+`"}'`+token)
	s.dashboard.onHost(t, `^\{"header"`, post+`lock/unlock -d '{`+regexp.MustCompile(`"key":".+?"`).FindString(held)+`}'`+token)
}

// callsLock sends a LockRequest for /shop/lock as one gRPC message, and deletes the lock's key.
func (a *tenant) callsLock(t *testing.T, pattern string) {
	t.Helper()
	a.onHost(t, pattern, `printf '\0\0\0\0\014\012\012/shop/lock' | curl -sS -m 30 --http2 -D - -o /dev/null --data-binary @- `+
		"-H 'Content-Type: application/grpc' -H 'TE: trailers' --cacert /etc/shop/ca.pem --cert /etc/shop/shop.pem --key /etc/shop/shop.key "+
		"https://shared.etcd-shared.internal:2379/v3lockpb.Lock/Lock; "+etcdctlOfTenant+"del --prefix /shop/lock/")
}

// areLockedOut uses the certificates from before the removals, which are valid for weeks.
func (s *sharing) areLockedOut(t *testing.T) {
	t.Helper()
	for _, a := range []*tenant{s.shop, s.oldBilling} {
		a.etcdctl(t, "permission denied.*exit 1", "get /"+a.app+"/a")
		a.onHost(t, "^0\nexit 1", "grep -c -e SECRET-later -e SECRET-second /root/watched")
		a.onHost(t, "exit 1", "systemctl restart etcd-certificate-"+a.app)
	}
}

func (s *sharing) takesAway(t *testing.T) {
	s.types(t, "y\n", 0, "Removes.*role/old-billing", "admit billing --stack shared"+roleFlag("billing"))
	start := time.Now()
	s.types(t, "y\n", 0, "Dismissed shop", "dismiss shop --stack shared")
	t.Logf("dismiss took %s", time.Since(start))
	s.types(t, "", 0, "OK", "etcdctl --stack shared --yes put /shop/a SECRET-later")
	s.billing.etcdctl(t, "OK", "put /billing/b SECRET-second")
	for _, a := range []*tenant{s.billing, s.dashboard} {
		a.sees(t, "SECRET-second")
		a.onHost(t, "^SECRET-first\nSECRET-second\nexit 0", "grep SECRET /root/watched")
	}
	s.areLockedOut(t)
}

func (s *sharing) restoresPast(t *testing.T) {
	s.types(t, "y\ny\n", 0, "The cluster is restored", "restore shared --cluster --at "+s.beforeRemovals.UTC().Format(time.RFC3339))
	s.awaits(t, allHealthy)
	s.types(t, "", 0, "SECRET-shop", "etcdctl --stack shared get /shop/a")
	s.areConfined(t)
	s.areLockedOut(t)
}

// rotates leaves the old key open. Closing it would end the removed certificates, and hide a fault.
func (s *sharing) rotates(t *testing.T) {
	s.types(t, "", 1, "no rotation has begun", "rekey shared --close-old --yes")
	s.types(t, "", 0, "--close-old", "rekey shared --yes")
	s.areConfined(t)
	s.areLockedOut(t)
}

func (s *sharing) closesOldKey(t *testing.T) {
	s.successor.onHost(t, "exit 0", "systemctl restart etcd-certificate-shop")
	s.types(t, "", 0, "", "rekey shared --close-old --yes")
	s.areConfined(t)
	s.successor.etcdctl(t, "SECRET-later.*exit 0", "get /shop/a")
	s.shop.etcdctl(t, "exit 1", "--command-timeout 3s get /shop/a")
}

func s3Client() *s3.Client {
	return s3.NewFromConfig(cloud.AWS(region), func(o *s3.Options) { o.UsePathStyle = true })
}

// newestSnapshot returns the request that damages it.
func newestSnapshot(t *testing.T, client *s3.Client, bucket string) *s3.PutObjectInput {
	t.Helper()
	list, err := client.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &bucket})
	if err != nil {
		t.Fatal(err)
	}
	newest, at := &s3.PutObjectInput{Bucket: &bucket, Body: strings.NewReader("damaged")}, time.Time{}
	for _, object := range list.Contents {
		if strings.HasSuffix(*object.Key, ".db.zst") && object.LastModified.After(at) {
			newest.Key, at = object.Key, *object.LastModified
		}
	}
	return newest
}

// losesAll first damages the only snapshot that has the last grant.
func (s *sharing) losesAll(t *testing.T) {
	client := s3Client()
	const folder = `s3://([^/]+)/shared`
	bucket := regexp.MustCompile(folder).FindStringSubmatch(s.types(t, "", 0, folder, "snapshot save shared last.db"))[1]
	before := *newestSnapshot(t, client, bucket).Key
	s.types(t, "", 0, "and no other keys", "admit billing --prefix /billing/ --prefix /invoices/ --stack shared")
	await(t, "a snapshot with the grant", func() bool { return *newestSnapshot(t, client, bucket).Key != before })
	if _, err := client.PutObject(t.Context(), newestSnapshot(t, client, bucket)); err != nil {
		t.Fatal(err)
	}
	lost := s.loses(t, 3)
	await(t, "three new members", func() bool {
		members, _ := s.awaits(t, ".")
		return len(members) == 3 && !slices.ContainsFunc(members, func(m listedMember) bool { return slices.Contains(lost, m.Instance) })
	})
	s.awaits(t, allHealthy)
	s.billing.etcdctl(t, "OK", "put /invoices/a x")
	s.areConfined(t)
	s.areLockedOut(t)
}

func (s *sharing) admitsSuccessor(t *testing.T) {
	s.successor = s.admit(t, "shop", "new-shop", "/shop/", "--max-size 2MiB --prefix /shop/")
	s.successor.etcdctl(t, "OK", "put /shop/a SECRET-later")
	s.successor.callsLock(t, "grpc-status: 0")
	s.shop.callsLock(t, "permission denied")
	s.successor.etcdctl(t, "permission denied.*exit 1", "get /billing/a")
	s.areConfined(t)
	s.areLockedOut(t)
}

func (s *sharing) stopsLeak(t *testing.T) {
	s.billing.onHost(t, "exit 0", "systemd-run --unit writer sh -c 'while "+etcdctlOfTenant+"put /billing/alive x; do sleep 0.2; done'")
	s.successor.onHost(t, "permission denied.*exit 1",
		"for i in $(seq 500); do head -c 50000 /dev/zero | tr '\\0' x | ("+etcdctlOfTenant+"put /shop/leak/$i >/dev/null) || exit 1; done")
	s.awaits(t, "shop has exceeded its size limit")
	s.types(t, "", 0, "shop has exceeded", "apps shared")
	s.types(t, "", 0, "", "etcdctl --stack shared --yes del --prefix /shop/leak/")
	eventually(t, patience, s.successor.host, etcdctlOfTenant+"put /shop/b x")
	s.billing.onHost(t, "^active\nexit 0", "systemctl is-active writer && systemctl stop writer")
	s.awaits(t, allHealthy)
}

func (s *sharing) leavesNoValue(t *testing.T) {
	stored := cloud.Stored()
	if len(stored.Find("ended: dismiss")) == 0 {
		t.Error("the search misses the events")
	}
	for _, text := range []string{"SECRET-shop", "SECRET-first", "SECRET-second", "SECRET-later", s.password, "/shop/a", "/billing/a"} {
		if places := stored.Find(text); len(places) > 0 {
			t.Errorf("%s is in %q", text, places)
		}
	}
}
