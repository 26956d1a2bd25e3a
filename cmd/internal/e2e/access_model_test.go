package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

var accessSeed = flag.Uint64("access-seed", 1, "the seed of TestAccess_FollowsTheModel")

// level is what a credential can do with a key.
type level string

const (
	nothing   level = "nothing"
	readOnly  level = "read"
	readWrite level = "write"
)

// credential is a certificate of an IAM role, or a password.
type credential struct {
	*application
	user, password string // empty for a certificate
	isRemoved      bool
	client         *clientv3.Client // for a password, so that its token outlives a restore
}

// accessModel is all that an operator has ordered. It knows nothing of users, roles or records.
type accessModel struct {
	*shared
	random      *rand.Rand
	grants      map[string]map[string]level // by application and prefix
	credentials []*credential
	past        string // a time to restore
}

// Applications by certificate, and one by password.
const byRoles, byOneRole, byPassword = "shop", "batch", "gateway"

func prefixesOf(app string) []string {
	return []string{"/" + app + "/a/", "/" + app + "/b/", "/" + app + "/c/"}
}

// The test has each step once for each time that it is listed, in an order that the seed chooses.
func TestAccess_FollowsTheModel(t *testing.T) {
	t.Parallel()
	m := &accessModel{shared: startShared(t, "3.7"), random: rand.New(rand.NewPCG(*accessSeed, 0)), grants: map[string]map[string]level{}}
	m.admitAll()
	m.past = m.pastMoment()
	steps := map[string]func(){
		"grant": m.grantAny, "remove a role": m.removeRole, "dismiss": m.dismiss, "replace the password": m.replacePassword,
		"drop the password": m.dropPassword,
		"renew":             m.renewAll, "rotate": m.rotate, "restore": m.restore, "restore the users": m.restoreUsers,
		"lose all": func() { m.awaitSnapshot(); m.loseAll() }, "damage and lose all": func() { m.damageSnapshot(); m.loseAll() },
	}
	order := append(slices.Sorted(maps.Keys(steps)), "grant", "grant", "grant", "dismiss", "remove a role")
	m.random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	for i, name := range append(order, "restore the users") {
		t.Logf("step %d: %s", i, name)
		steps[name]()
		m.compare(name, true)
	}
}

func (m *accessModel) working(app string) []*credential {
	return slices.DeleteFunc(slices.Clone(m.credentials), func(c *credential) bool { return c.name != app || c.isRemoved })
}

// grant gives an application random prefixes.
func (m *accessModel) grant(app string, flags ...string) string {
	wanted := map[string]level{}
	for i, prefix := range prefixesOf(app) {
		switch l := []level{nothing, readOnly, readWrite}[m.random.IntN(3)]; {
		case l == readOnly:
			wanted[prefix], flags = l, append(flags, "--read-prefix", prefix)
		case l == readWrite || (i == 2 && len(wanted) == 0):
			wanted[prefix], flags = readWrite, append(flags, "--prefix", prefix)
		}
	}
	m.grants[app] = wanted
	return m.operate(cli.ExitOK, "", append([]string{"admit", app, "--yes", "--dir", m.t.TempDir()}, flags...)...)
}

func (m *accessModel) grantAny() { m.grant([]string{byRoles, byOneRole, byPassword}[m.random.IntN(3)]) }

// addRole allows an IAM role, which may have been removed before.
func (m *accessModel) addRole(app, role string) {
	m.operate(cli.ExitOK, "", "allow", iamRole(role), "--user", app)
	a := &application{m.shared, app, role, m.t.TempDir()}
	m.must(a.renew())
	m.credentials = append(m.credentials, &credential{application: a})
}

func (m *accessModel) addPassword(flag string) {
	a := &application{m.shared, byPassword, "", m.t.TempDir()}
	_, login, _ := strings.Cut(m.grant(byPassword, flag, "--dir", a.dir), "ETCDCTL_USER=")
	user, password, _ := strings.Cut(strings.TrimSpace(login), ":")
	m.credentials = append(m.credentials, &credential{application: a, user: user, password: password})
}

func (m *accessModel) admit(app string) {
	if app == byPassword {
		m.addPassword("--password")
		return
	}
	m.grant(app)
	m.addRole(app, app+"-1")
	if app == byRoles {
		m.addRole(app, app+"-2")
	}
}

func (m *accessModel) admitAll() {
	for _, app := range []string{byRoles, byOneRole, byPassword} {
		m.admit(app)
	}
}

func remove(list []*credential) {
	for _, c := range list {
		c.isRemoved = true
	}
}

func (m *accessModel) removeRole() {
	c := m.working(byRoles)[m.random.IntN(2)]
	m.operate(cli.ExitOK, "", "allow", iamRole(c.role), "--remove")
	c.isRemoved = true
	m.compare("the removal", true)
	m.addRole(byRoles, c.role)
}

func (m *accessModel) dismiss() {
	app := []string{byRoles, byOneRole, byPassword}[m.random.IntN(3)]
	m.operate(cli.ExitOK, "never work again", "dismiss", app, "--yes")
	remove(m.working(app))
	m.admit(app)
}

func (m *accessModel) replacePassword() {
	remove(m.working(byPassword))
	m.addPassword("--new-password")
}

func (m *accessModel) dropPassword() {
	m.grant(byPassword, "--exact")
	remove(m.working(byPassword))
	m.compare("the removal", true)
	m.addPassword("--password")
}

func (m *accessModel) renewAll() {
	for _, c := range slices.Concat(m.working(byRoles), m.working(byOneRole)) {
		m.must(c.renew())
	}
}

// rotate leaves the old key open. Closing it would end the removed certificates, and hide a fault.
func (m *accessModel) rotate() {
	key, err := rig.CreateKey(m.ctx, m.AWS("operator"))
	m.must(err)
	m.must(m.AlsoTrust(m.ctx, *key.KeyId))
	rekey(m.ctx, m.t, m.Rig, "--new-key="+*key.KeyId)
	m.view = m.whole()
}

func (m *accessModel) restore() {
	m.operate(cli.ExitOK, "", "restore", "--cluster", "--at", m.past, "--again", "--yes")
	m.awaitOtherCluster()
}

// restoreUsers confirms a plan that names the later grants, so only the removals must hold. Then
// all applications begin again.
func (m *accessModel) restoreUsers() {
	m.operate(cli.ExitOK, "", "restore", "--cluster", "--at", m.past, "--backup-users", "--again", "--yes")
	m.awaitOtherCluster()
	m.compare("the users of the backup", false)
	for _, app := range []string{byRoles, byOneRole, byPassword} {
		m.grant(app)
		m.operate(cli.ExitOK, "", "dismiss", app, "--yes")
		m.credentials = slices.DeleteFunc(m.credentials, func(c *credential) bool { return c.name == app && !c.isRemoved })
	}
	m.admitAll()
}

// awaitSnapshot returns when the archive has the last grant, which admit does not wait for.
func (m *accessModel) awaitSnapshot() *archive.Bucket {
	bucket := &archive.Bucket{S3: m.S3(), Name: "backups", Prefix: "releaseetcd/"}
	auth, err := clientOf(m.t, m.Rig, urlsOf(m.view)...).AuthStatus(m.ctx)
	m.must(err)
	eventually(m.ctx, m.t, func() error {
		if has, err := archive.HasAccess(m.ctx, bucket, m.view.ClusterIDs()[0], auth.AuthRevision); !has {
			return errors.Join(err, errors.New("no snapshot has the users"))
		}
		return nil
	})
	return bucket
}

// damageSnapshot damages the first snapshot that has a new grant.
func (m *accessModel) damageSnapshot() {
	m.awaitSnapshot()
	m.grantAny()
	bucket := m.awaitSnapshot()
	snapshots, err := archive.AccessAfter(m.ctx, bucket, m.view.ClusterIDs()[0], nil)
	m.must(err)
	_, err = m.S3().PutObject(m.ctx, &s3.PutObjectInput{Bucket: &bucket.Name, Key: aws.String(bucket.Prefix + snapshots[0].Name), Body: strings.NewReader("damaged")})
	m.must(err)
}

func (m *accessModel) loseAll() {
	m.must(m.Archived(m.ctx))
	destroy(m.ctx, m.t, m.Rig, m.view.InService()...)
	m.awaitOtherCluster()
}

// compare checks each credential with each prefix of its application. Unless it is exact, less is allowed.
func (m *accessModel) compare(after string, isExact bool) {
	m.t.Helper()
	for i, c := range m.credentials {
		for _, prefix := range prefixesOf(c.name) {
			want := m.grants[c.name][prefix]
			if c.isRemoved || want == "" {
				want = nothing
			}
			got, err := c.try(prefix + "key")
			isLess := got == nothing || (got == readOnly && want == readWrite)
			if err != nil || (got != want && (isExact || !isLess)) {
				m.t.Errorf("after %s, credential %d of %s (%s%s, removed: %t) can %s at %s, want %s: %v", after, i, c.name, c.role, c.user, c.isRemoved, got, prefix, want, err)
			}
		}
	}
}

func (c *credential) try(key string) (level, error) {
	client, err := c.open()
	if errors.Is(err, rpctypes.ErrAuthFailed) || strings.Contains(fmt.Sprint(err), "no password user") {
		return nothing, nil
	} else if err != nil {
		return nothing, err
	}
	if c.password == "" {
		defer client.Close()
	}
	ctx, cancel := context.WithTimeout(c.ctx, 30*time.Second)
	defer cancel()
	_, unread := client.Get(ctx, key)
	_, unwritten := client.Put(ctx, key, "x")
	for _, err := range []error{unread, unwritten} {
		isRefusal := errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrAuthFailed) || strings.Contains(fmt.Sprint(err), "no password user")
		if err != nil && !isRefusal {
			return nothing, err
		}
	}
	switch {
	case unwritten == nil:
		return readWrite, nil
	case unread == nil:
		return readOnly, nil
	}
	return nothing, nil
}

func (c *credential) open() (client *clientv3.Client, err error) {
	urls := urlsOf(c.view)
	if c.password == "" {
		return clientv3.New(c.config(c.name, urls))
	}
	if c.client != nil {
		c.client.SetEndpoints(urls...)
		return c.client, nil
	}
	config := c.config("client", urls)
	config.Username, config.Password, config.DialTimeout = c.user, c.password, 30*time.Second
	if c.client, err = clientv3.New(config); err == nil {
		c.t.Cleanup(func() { c.client.Close() })
	}
	return c.client, err
}

func TestDismiss_OutlastsAnEmptyRestart(t *testing.T) {
	t.Parallel()
	s := startShared(t, "3.7", "--on-total-loss=new")
	stolen, kept := s.admit("shop", "shop", "--prefix=/shop/"), s.admit("web", "web", "--prefix=/web/")
	s.operate(cli.ExitOK, "never work again", "dismiss", "shop", "--yes")
	destroy(s.ctx, t, s.Rig, s.view.InService()...)
	s.awaitOtherCluster()
	s.admit("shop", "shop", "--prefix=/shop/").wantAccess("/shop/key", "write")
	stolen.wantAccess("/shop/key", "nothing")
	s.admit("web", "web", "--prefix=/web/")
	kept.wantAccess("/web/key", "write")
}
