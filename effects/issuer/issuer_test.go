package issuer

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// users is an etcd with authentication on.
type users struct {
	allowed map[Role]string
	roles   map[string][]string
	records []string // further ones
	off     bool
}

func (u *users) Records(context.Context, []string) (grants.Records, error) {
	roles := slices.Clone(u.records)
	for role, user := range u.allowed {
		roles = append(roles, "_etcd-appliance/allowed/"+user+"/"+string(role))
	}
	return grants.RecordsIn(roles), nil
}

func (u *users) Auth(context.Context, []string) (states.Fact, error) { return states.Is(!u.off), nil }

func (u *users) Roles(_ context.Context, _ []string, user string) ([]string, bool, error) {
	roles, exists := u.roles[user]
	return roles, exists, nil
}

// place is a member of a cluster that allows the role app to become the user app.
type place struct {
	*testing.T
	*Issuer
	users *users
	key   *authority.Key
	ca    *x509.Certificate
	sts   STS
}

const account = "arn:aws:iam::" + awsfake.AccountID + ":role/"

func newPlace(t *testing.T) *place {
	t.Helper()
	cloud, err := localcloud.New(localcloud.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cloud.Close() })
	client := kms.New(kms.Options{Region: "eu-central-1", BaseEndpoint: aws.String(cloud.URL()), Credentials: as("operator")})
	created, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{KeySpec: types.KeySpecRsa2048, KeyUsage: types.KeyUsageTypeSignVerify})
	if err != nil {
		t.Fatal(err)
	}
	p := &place{T: t, sts: STS{cloud.URL() + "/", "eu-central-1"}, users: &users{
		allowed: map[Role]string{account + "app": "app", account + "admin": "admin", account + "lost": "lost", account + "app2": "app2"},
		roles:   map[string][]string{"app": {"app"}, "admin": {"reader", "root"}},
	}}
	p.Issuer = &Issuer{
		STS: func(context.Context) (STS, error) { return p.sts, nil }, KMS: client, Key: *created.KeyMetadata.KeyId, Etcd: p.users,
		Endpoint: func() (string, error) { return "https://10.0.0.1:2379", nil }, Log: zerolog.Nop(), Cluster: "prod",
	}
	if p.key, err = authority.Open(t.Context(), client, p.Key); err != nil {
		t.Fatal(err)
	}
	p.ca, p.CA = p.cluster("releaseetcd")
	return p
}

// cluster returns the CA certificate of a cluster, and its file.
func (p *place) cluster(name string) (*x509.Certificate, string) {
	p.Helper()
	ca, err := p.key.CA(p.Context(), name, authority.ForClients)
	if err != nil {
		p.Fatal(err)
	}
	file := filepath.Join(p.TempDir(), "ca.pem")
	if err := os.WriteFile(file, authority.PEM(ca), 0o600); err != nil {
		p.Fatal(err)
	}
	return ca, file
}

// as returns the credentials of a caller of the local cloud, such as app@pod-1 for a session of the role app.
func as(caller string) aws.CredentialsProvider {
	return credentials.NewStaticCredentialsProvider(caller, awsfake.SecretKey, "token")
}

func newCSR(t *testing.T, template *x509.CertificateRequest, private crypto.Signer) []byte {
	t.Helper()
	if private == nil {
		private = newKey(t)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, template, private)
	if err != nil {
		t.Fatal(err)
	}
	return csr
}

func newKey(t *testing.T) crypto.Signer {
	t.Helper()
	private, err := authority.NewPrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	return private
}

func named(user string) *x509.CertificateRequest {
	return &x509.CertificateRequest{Subject: pkix.Name{CommonName: user}}
}

func (p *place) prove(caller, user string) *request {
	p.Helper()
	q, err := prove(p.Context(), as(caller), p.sts, p.ca, newCSR(p.T, named(user), nil))
	if err != nil {
		p.Fatal(err)
	}
	return q
}

// ask returns the response of the member to a request.
func (p *place) ask(q *request) (status int, text string) {
	p.Helper()
	body, err := json.Marshal(q)
	if err != nil {
		p.Fatal(err)
	}
	w := httptest.NewRecorder()
	p.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)))
	return w.Code, w.Body.String()
}

func (p *place) certificate(text string) *x509.Certificate {
	p.Helper()
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		p.Fatalf("no certificate: %s", text)
	}
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		p.Fatal(err)
	}
	return c
}

// The application decides nothing but the public key.
func TestIssuer_GivesCertificateForAllowedUserOnly(t *testing.T) {
	p := newPlace(t)
	template := named("app")
	template.Subject.Organization, template.DNSNames, template.IPAddresses = []string{"system:masters"}, []string{"releaseetcd.example.org"}, []net.IP{net.IPv4(10, 0, 0, 1)}
	q, err := prove(t.Context(), as("app@pod-1"), p.sts, p.ca, newCSR(t, template, nil))
	if err != nil {
		t.Fatal(err)
	}
	status, text := p.ask(q)
	if status != http.StatusOK {
		t.Fatalf("%d %s", status, text)
	}
	c := p.certificate(text)
	if c.Subject.String() != "CN=app,O=app" || len(c.DNSNames)+len(c.IPAddresses) > 0 || len(c.ExtKeyUsage) != 1 || c.ExtKeyUsage[0] != x509.ExtKeyUsageClientAuth || c.IsCA {
		t.Errorf("the certificate has the subject %s, the names %v %v and the uses %v", c.Subject, c.DNSNames, c.IPAddresses, c.ExtKeyUsage)
	}
	if left := time.Until(c.NotAfter); left > Life || left < Life-time.Minute || c.CheckSignatureFrom(p.ca) != nil {
		t.Errorf("it is valid for %s", left)
	}
}

// Each of these tries to get a certificate that the caller has no right to.
func TestIssuer_RejectsAttack(t *testing.T) {
	p := newPlace(t)
	honest := p.prove("app@pod-1", "app")
	if status, text := p.ask(honest); status != http.StatusOK {
		t.Fatalf("the honest request: %d %s", status, text)
	}
	changed := func(change func(*request)) *request {
		q := *honest
		change(&q)
		return &q
	}
	proving := func(sts STS, ca *x509.Certificate) *request {
		q, err := prove(t.Context(), as("app@pod-1"), sts, ca, honest.CSR)
		if err != nil {
			t.Fatal(err)
		}
		return q
	}
	otherCluster, _ := p.cluster("otheretcd")
	large, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	forged := newCSR(t, named("app"), nil)
	forged[len(forged)-1] ^= 1
	for name, tt := range map[string]struct {
		request *request
		status  int
		want    string
	}{
		"a recorded proof with the key of the attacker": {changed(func(q *request) { q.CSR = newCSR(t, named("app"), nil) }), http.StatusUnauthorized, "SignatureDoesNotMatch"},
		"a recorded proof for another user":             {changed(func(q *request) { q.CSR = newCSR(t, named("app2"), nil) }), http.StatusUnauthorized, "SignatureDoesNotMatch"},
		"a proof for another cluster with the same key": {proving(p.sts, otherCluster), http.StatusUnauthorized, "SignatureDoesNotMatch"},
		"a proof for another host":                      {proving(STS{"https://sts.example.org/", "eu-central-1"}, p.ca), http.StatusUnauthorized, "SignatureDoesNotMatch"},
		"a proof of yesterday":                          {p.signed(honest.CSR, time.Now().Add(-24*time.Hour), "sts", true), http.StatusUnauthorized, "expired"},
		"a proof for tomorrow":                          {p.signed(honest.CSR, time.Now().Add(24*time.Hour), "sts", true), http.StatusUnauthorized, "SignatureDoesNotMatch"},
		"a signature for another program":               {p.signed(honest.CSR, time.Now(), "sts", false), http.StatusBadRequest, "not a signed request of etcd-appliance"},
		"a signature for another service":               {p.signed(honest.CSR, time.Now(), "s3", true), http.StatusBadRequest, "not a signed request of etcd-appliance"},
		"another header in the signature":               {changed(func(q *request) { q.Authorization += "\r\nHost: example.org" }), http.StatusBadRequest, "not a signed request"},
		"another header in the date":                    {changed(func(q *request) { q.Date += "\r\nHost: example.org" }), http.StatusBadRequest, "not a signed request"},
		"another header in the token":                   {changed(func(q *request) { q.Token = "a\r\nHost: example.org" }), http.StatusBadRequest, "not a signed request"},
		"no proof":                                      {&request{CSR: honest.CSR}, http.StatusBadRequest, "not a signed request"},
		"a key that the caller lacks":                   {&request{CSR: forged}, http.StatusBadRequest, "not signed with its own key"},
		"a key that is slow to check":                   {&request{CSR: newCSR(t, named("app"), large)}, http.StatusBadRequest, "ECDSA P-256"},
		"a request that fills the memory":               {changed(func(q *request) { q.Token = strings.Repeat("a", maxRequest) }), http.StatusBadRequest, "too large"},

		"root":                {p.prove("app@pod-1", "root"), http.StatusBadRequest, "for operators"},
		"a name that is none": {p.prove("app@pod-1", "a b"), http.StatusBadRequest, "is not a name"},
		"no user, and a role that is not allowed": {p.prove("batch@pod-1", ""), http.StatusForbidden, "is not admitted: an operator can do that with: etcd-appliance admit prod NAME --prefix"},
		"no user, and the role root":              {p.prove("admin@pod-1", ""), http.StatusForbidden, "has the role root"},
		"the user of another role":                {p.prove("app@pod-1", "app2"), http.StatusForbidden, "may not become the user app2, but only app"},
		"a role that is not allowed":              {p.prove("batch@pod-1", "app"), http.StatusForbidden, "may not become the user app: an operator can allow it with: etcd-appliance allow prod"},
		"a role with the first letters of it":     {p.prove("ap@pod-1", "app"), http.StatusForbidden, "may not become"},
		"a session that is named as the role":     {p.prove("batch@app", "app"), http.StatusForbidden, "may not become"},
		"a user with the role root":               {p.prove("admin@pod-1", "admin"), http.StatusForbidden, "has the role root"},
		"a user that does not exist":              {p.prove("lost@pod-1", "lost"), http.StatusForbidden, "admit prod lost --prefix"},
	} {
		t.Run(name, func(t *testing.T) {
			if status, text := p.ask(tt.request); status != tt.status || !strings.Contains(text, tt.want) {
				t.Errorf("%d %s\nwant %d %s", status, text, tt.status, tt.want)
			}
		})
	}
	p.users.off = true // then a user need not exist
	if status, text := p.ask(p.prove("lost@pod-1", "lost")); status != http.StatusOK {
		t.Errorf("without authentication: %d %s", status, text)
	}
}

func TestIssuer_GivesCertificateWithoutNameForTheUserOfTheRole(t *testing.T) {
	t.Parallel()
	p, recorded := newPlace(t), ""
	p.Issued = func(c issued.Certificate) { recorded += c.Holder() }
	p.users.records = []string{"_etcd-appliance/valid-for/app/1h0m0s"}
	_, text := p.ask(p.prove("app@pod-1", ""))
	c := p.certificate(text)
	if life := time.Until(c.NotAfter).Round(10 * time.Minute); c.Subject.CommonName != "" || life != time.Hour {
		t.Errorf("got a certificate for %q that is valid for %v, want no name and one hour", c.Subject.CommonName, life)
	}
	if recorded != "app at 192.0.2.1" {
		t.Errorf("recorded %q, want the user of the role and its address", recorded)
	}
}

func TestIssuer_NamesNoDismissedUser(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.users.records = []string{"_etcd-appliance/dismissed/app"}
	if status, text := p.ask(p.prove("app@pod-1", "app")); status != http.StatusForbidden {
		t.Errorf("the role of a dismissed user gets %d %s, want a refusal", status, text)
	}
	p.users.allowed[account+"next"] = "app+2"
	p.users.roles["app+2"] = nil
	_, text := p.ask(p.prove("next@pod-1", "app"))
	if got := p.certificate(text).Subject.CommonName; got != "app+2" {
		t.Errorf("common name = %q, want app+2", got)
	}
}

// signed returns a proof with another time, service or without the seal, as for another program.
func (p *place) signed(csr []byte, at time.Time, service string, sealed bool) *request {
	p.Helper()
	r, err := callerIdentity(p.Context(), p.sts.URL, p.ca, csr)
	if err != nil {
		p.Fatal(err)
	}
	if !sealed {
		r.Header.Del(sealHeader)
	}
	hash := sha256.Sum256([]byte(body))
	who, err := as("app@pod-1").Retrieve(p.Context())
	if err != nil {
		p.Fatal(err)
	}
	if err := v4.NewSigner().SignHTTP(p.Context(), who, r, hex.EncodeToString(hash[:]), service, p.sts.Region, at); err != nil {
		p.Fatal(err)
	}
	return &request{csr, r.Header.Get("Authorization"), r.Header.Get("X-Amz-Date"), r.Header.Get("X-Amz-Security-Token")}
}

// Only a complete answer of STS itself proves a role.
func TestIssuer_TrustsOnlyRolesOfSTS(t *testing.T) {
	p := newPlace(t)
	answer := func(arn string) string {
		return `{"GetCallerIdentityResponse":{"GetCallerIdentityResult":{"Arn":"` + arn + `"}}}`
	}
	session := "arn:aws:sts::" + awsfake.AccountID + ":assumed-role/app/pod-1"
	for name, tt := range map[string]struct {
		status int
		answer string
		want   int
	}{
		"a session of the role":  {http.StatusOK, answer(session), http.StatusOK},
		"another account":        {http.StatusOK, answer("arn:aws:sts::999999999999:assumed-role/app/pod-1"), http.StatusForbidden},
		"another partition":      {http.StatusOK, answer("arn:aws-cn:sts::" + awsfake.AccountID + ":assumed-role/app/pod-1"), http.StatusForbidden},
		"an IAM user":            {http.StatusOK, answer("arn:aws:iam::" + awsfake.AccountID + ":user/app"), http.StatusForbidden},
		"a user below a path":    {http.StatusOK, answer("arn:aws:iam::" + awsfake.AccountID + ":user/assumed-role/app/pod-1"), http.StatusForbidden},
		"a federated user":       {http.StatusOK, answer("arn:aws:sts::" + awsfake.AccountID + ":federated-user/app"), http.StatusForbidden},
		"the root of an account": {http.StatusOK, answer("arn:aws:iam::" + awsfake.AccountID + ":root"), http.StatusForbidden},
		"no identity":            {http.StatusOK, `{}`, http.StatusForbidden},
		"XML":                    {http.StatusOK, `<Arn>` + session + `</Arn>`, http.StatusServiceUnavailable},
		"text behind it":         {http.StatusOK, answer(session) + "x", http.StatusServiceUnavailable},
		"a redirect":             {http.StatusTemporaryRedirect, answer(session), http.StatusServiceUnavailable},
		"an outage":              {http.StatusServiceUnavailable, answer(session), http.StatusServiceUnavailable},
		"too many requests":      {http.StatusBadRequest, `{"Error":{"Code":"Throttling"}}`, http.StatusServiceUnavailable},
		"a rejection":            {http.StatusForbidden, `{"Error":{"Code":"ExpiredToken"}}`, http.StatusUnauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			mux := http.NewServeMux()
			mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Location", "/other")
				w.WriteHeader(tt.status)
				_, _ = io.WriteString(w, tt.answer)
			})
			mux.HandleFunc("/other", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, answer(session)) })
			server := httptest.NewServer(mux)
			defer server.Close()
			p.sts.URL = server.URL + "/"
			if status, text := p.ask(p.prove("app@pod-1", "app")); status != tt.want {
				t.Errorf("%d %s, want %d", status, text, tt.want)
			}
		})
	}
}

func TestParseRole(t *testing.T) {
	for arn, want := range map[string]Role{
		"arn:aws:iam::123456789012:role/app":                           "arn:aws:iam::123456789012:role/app",
		"arn:aws:iam::123456789012:role/team/eu/app":                   "arn:aws:iam::123456789012:role/app",
		"arn:aws-us-gov:iam::123456789012:role/app":                    "arn:aws-us-gov:iam::123456789012:role/app",
		"arn:aws:sts::123456789012:assumed-role/app/i-0a":              "arn:aws:iam::123456789012:role/app",
		"arn:aws:iam::123456789012:role/*":                             "",
		"arn:aws:iam::*:role/app":                                      "",
		"arn:aws:iam::123456789012:role/":                              "",
		"arn:aws:iam::123456789012:user/app":                           "",
		"arn:aws:iam::123456789012:role/app\n":                         "",
		"arn:aws:sts::123456789012:assumed-role/aws:ec2-instance/i-0a": "",
		"arn:aws:sts::123456789012:assumed-role/app/a/b":               "",
		"app": "",
	} {
		if got, err := ParseRole(arn); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: %q, %v; want %q", arn, got, err, want)
		}
	}
}

// serve starts the member, which shows a certificate for these names.
func (p *place) serve(leaf authority.Leaf, shown ...*x509.Certificate) (port string) {
	p.Helper()
	private := newKey(p.T)
	leaf.Life = time.Hour
	signed, err := p.key.Issue(p.Context(), p.ca, private.Public(), &leaf)
	if err != nil {
		p.Fatal(err)
	}
	return p.listen(private, append([]*x509.Certificate{signed}, shown...))
}

// STS takes an action from the query too, so a signature for such a URL could be used for anything that the role may do.
func TestProve_SignsForHostOnly(t *testing.T) {
	p := newPlace(t)
	csr := newCSR(t, named("app"), nil)
	for _, url := range []string{
		"https://sts.amazonaws.com/?Action=AssumeRole&RoleArn=x", "https://sts.amazonaws.com/?", "https://sts.amazonaws.com/path", "https://user@sts.amazonaws.com/", "https://sts.amazonaws.com/#x", "/", "",
	} {
		if _, err := prove(t.Context(), as("app@pod-1"), STS{url, "eu-central-1"}, p.ca, csr); err == nil {
			t.Errorf("signed for %q", url)
		}
	}
	if _, err := prove(t.Context(), as("app@pod-1"), STS{"https://sts.eu-central-1.amazonaws.com/", "eu-central-1"}, p.ca, csr); err != nil {
		t.Error(err)
	}
}

// An application gets a certificate over the network, and trusts nothing but the member.
func TestClient_GetsCertificateFromMemberOnly(t *testing.T) {
	p := newPlace(t)
	loopback := []net.IP{net.IPv4(127, 0, 0, 1)}
	client := func(port string) *Client {
		return &Client{Host: "127.0.0.1", Port: port, Credentials: as("app@pod-1"), Trusts: func(c *x509.Certificate) error { return p.key.Signed(c, authority.ForClients) }}
	}
	private := newKey(t)
	certificate, ca, err := client(p.serve(authority.Leaf{Addresses: loopback}, p.ca)).Get(t.Context(), private, "app")
	if err != nil {
		t.Fatal(err)
	}
	if !ca.Equal(p.ca) || certificate.Subject.CommonName != "app" || !private.Public().(*ecdsa.PublicKey).Equal(certificate.PublicKey) {
		t.Errorf("a certificate for %s from %s", certificate.Subject, ca.Subject)
	}
	if _, _, err := client(p.serve(authority.Leaf{Addresses: loopback}, p.ca)).Get(t.Context(), private, "app2"); err == nil || !strings.Contains(err.Error(), "use --user app") {
		t.Errorf("another user: %v", err)
	}
	peers, err := p.key.CA(t.Context(), "releaseetcd", authority.ForPeers)
	if err != nil {
		t.Fatal(err)
	}
	for name, port := range map[string]string{
		"the certificate of a client": p.serve(authority.Leaf{User: "127.0.0.1"}, p.ca),
		"a member at another address": p.serve(authority.Leaf{Addresses: []net.IP{net.IPv4(10, 0, 0, 1)}}, p.ca),
		"another authority":           p.serve(authority.Leaf{Addresses: loopback}, peers),
		"no authority":                p.serve(authority.Leaf{Addresses: loopback}),
	} {
		if _, _, err := client(port).ask(t.Context(), "127.0.0.1:"+port, private, "app"); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
