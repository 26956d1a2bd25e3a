package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// appCredential is a certificate or a password of an application with the prefix /NAME/. Nothing
// renews a credential, so the steps that issue one follow the step rekey.
type appCredential struct {
	name        string
	tls         *tls.Config
	password    string // empty if the certificate names the user
	isDismissed bool
}

// addCredential makes each later check use the files in a directory of the neighbour.
func (l *life) addCredential(name, dir, password string) {
	l.t.Helper()
	dir = filepath.Join(l.dir, dir)
	stem := filepath.Join(dir, name)
	if password != "" {
		stem = filepath.Join(dir, "client")
	}
	files := tlsfiles.Files{Cert: stem + ".pem", Key: stem + ".key", CA: filepath.Join(dir, "ca.pem")}
	identity, err := tlsfiles.Open(files)
	l.must(err)
	l.credentials = append(l.credentials, &appCredential{name: name, tls: identity.Client(""), password: password})
}

// expectDismissal makes each later check expect the refusal of an application's credentials.
func (l *life) expectDismissal(name string) {
	for _, c := range l.credentials {
		c.isDismissed = c.isDismissed || c.name == name
	}
}

// write writes a key of the application on one member.
func (c *appCredential) write(ctx context.Context, url string) error {
	settings := clientv3.Config{Context: ctx, Endpoints: []string{url}, TLS: c.tls, Logger: zap.NewNop()}
	if c.password != "" {
		settings.Username, settings.Password = c.name, c.password
	}
	etcd, err := clientv3.New(settings)
	if err != nil {
		return err
	}
	defer etcd.Close()
	_, err = etcd.Put(ctx, "/"+c.name+"/key", "x")
	return err
}

// checkCredentials checks that each member accepts the credentials of the admitted applications, and
// refuses the others.
func (l *life) checkCredentials() {
	l.t.Helper()
	for _, url := range urlsOf(l.Latest()) {
		for _, c := range l.credentials {
			kind, refusal := "certificate", rpctypes.ErrPermissionDenied
			if c.password != "" {
				kind, refusal = "password", rpctypes.ErrAuthFailed
			}
			switch err := c.write(l.ctx, url); {
			case c.isDismissed && !errors.Is(err, refusal):
				l.t.Fatalf("%s does not refuse the %s of the dismissed %s: %v", url, kind, c.name, err)
			case !c.isDismissed && err != nil:
				l.t.Fatalf("%s refuses the %s of %s: %v", url, kind, c.name, err)
			}
		}
	}
}

// accessRevision returns etcd's count of the changes of users and roles.
func (l *life) accessRevision() (revision uint64) {
	l.t.Helper()
	url := urlsOf(l.Latest())[0]
	l.must(withClient(l.ctx, url, l.Options().TLS, func(ctx context.Context, c *clientv3.Client) error {
		status, err := c.AuthStatus(ctx)
		if err == nil {
			revision = status.AuthRevision
		}
		return err
	}))
	return revision
}

// apply adds applications to the cluster's exported file, and removes one again.
func (l *life) apply() {
	const (
		added   = "  web: {prefix: /web/}\n  gateway: {prefix: /gateway/, password: true}\n"
		omitted = "  batch: {prefix: /batch/}\n"
		secrets = "etcd-secrets/releaseetcd/"
	)
	run := func(flags string, texts ...string) string {
		l.t.Helper()
		out := l.run("etcd-appliance apply prod.yaml " + flags)
		if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
			l.t.Fatalf("the output of apply %s lacks one of %q:\n%s", flags, texts, out)
		}
		return out
	}
	runWithoutChange := func(flags string, texts ...string) {
		l.t.Helper()
		before := l.accessRevision()
		if out := run(flags, texts...); l.accessRevision() != before {
			l.t.Fatalf("apply %s has changed users or roles:\n%s", flags, out)
		}
	}
	file := l.run("etcd-appliance settings releaseetcd --export 2>/dev/null") + added
	l.write("prod.yaml", file+omitted)
	runWithoutChange("--dry-run", "web: read and write /web/", "gateway/password", "batch: read and write /batch/")

	out := run("--yes", "Applied prod.yaml")
	text, err := os.ReadFile(filepath.Join(l.dir, secrets, "gateway/password"))
	l.must(err)
	password := strings.TrimSpace(string(text))
	if strings.Contains(out, password) {
		l.t.Errorf("the output has the password:\n%s", out)
	}
	l.addCredential("web", secrets+"web", "")
	l.addCredential("batch", secrets+"batch", "")
	l.addCredential("gateway", secrets+"gateway", password)
	runWithoutChange("--yes", "Nothing to change")

	l.write("prod.yaml", file)
	runWithoutChange("--yes", "the file lacks the application batch")
	l.checkCredentials()
	run("--yes --prune", "the user batch", "Applied prod.yaml")
	l.expectDismissal("batch")
}

// admitWithPassword admits an application that has both a password and a certificate, and waits
// until a restore can find its user.
func (l *life) admitWithPassword(name string) {
	var result struct{ Outputs struct{ Password string } }
	admit := fmt.Sprintf("etcd-appliance admit releaseetcd %s --prefix /%[1]s/ --password --dir %[1]s", name)
	l.must(json.Unmarshal([]byte(l.run(admit+" --json --yes 2>/dev/null")), &result))
	l.run(fmt.Sprintf("etcd-appliance cert --stack releaseetcd --user %s --dir %[1]s", name))
	l.addCredential(name, name, result.Outputs.Password)
	l.addCredential(name, name, "")
	l.checkCredentials()
	revision := l.accessRevision()
	eventually(l.ctx, l.t, func() error {
		isArchived, err := archive.HasAccess(l.ctx, l.store(), l.cluster, revision)
		if err == nil && !isArchived {
			return errors.New("no snapshot has the user " + name)
		}
		return err
	})
}
