package issuer

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Life is how long a certificate is valid by default.
const Life = 24 * time.Hour

// Issuer is the HTTP handler of a member that gives certificates to applications.
type Issuer struct {
	Cluster  string // its name, for the commands that a refusal suggests
	STS      func(context.Context) (STS, error)
	KMS      authority.KMS
	Key      string                          // of the authority, in KMS
	CA       string                          // file with the CA certificate of clients
	Etcd     Etcd                            // with the rights of the user root
	Endpoint func() (etcd string, err error) // client URL of the member
	Log      zerolog.Logger
	// Issued is told of each certificate, for the records in etcd. It may be nil.
	Issued func(issued.Certificate)
}

// Etcd is the part of etcd that knows who may become which user.
type Etcd interface {
	Records(ctx context.Context, endpoints []string) (grants.Records, error)
	Auth(ctx context.Context, endpoints []string) (states.Fact, error)
	// Roles returns the roles of a user, and whether the user exists.
	Roles(ctx context.Context, endpoints []string, user string) (roles []string, exists bool, err error)
}

// refusal is an error that is final for the application. After any other, it can ask another member.
type refusal struct {
	status int
	error
}

func refuse(status int, format string, args ...any) error {
	return refusal{status, fmt.Errorf(format, args...)}
}

const (
	maxRequest = 16 << 10
	maxAnswer  = 16 << 10 // of STS
	// deadline is for everything that a member does for one certificate.
	deadline = 15 * time.Second
)

// ServeHTTP answers GET with the endpoint of STS, and POST with a certificate in PEM.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), deadline)
	defer cancel()
	var answer []byte
	var err error
	switch r.Method {
	case http.MethodGet:
		var sts STS
		if sts, err = i.STS(ctx); err == nil {
			answer, err = json.Marshal(sts)
		}
	case http.MethodPost:
		answer, err = i.certificate(ctx, r.RemoteAddr, http.MaxBytesReader(w, r.Body, maxRequest))
	default:
		err = refuse(http.StatusMethodNotAllowed, "%s is not supported", r.Method)
	}
	if err != nil {
		status, level := http.StatusServiceUnavailable, zerolog.WarnLevel
		if final := (refusal{}); errors.As(err, &final) {
			status, level = final.status, zerolog.DebugLevel // anyone can cause it
			if status == http.StatusForbidden {
				level = zerolog.InfoLevel
			}
		}
		i.Log.WithLevel(level).Err(err).Str("client", r.RemoteAddr).Msg("gave no certificate to an application")
		http.Error(w, err.Error(), status)
		return
	}
	_, _ = w.Write(answer)
}

// certificate gives the application whose request this is the certificate of its user. The cheap checks come first: anyone who reaches the port can ask.
func (i *Issuer) certificate(ctx context.Context, client string, from io.Reader) ([]byte, error) {
	var in request
	if err := json.NewDecoder(from).Decode(&in); err != nil {
		return nil, refuse(http.StatusBadRequest, "read the request: %w", err)
	}
	name, public, err := in.wants()
	if err != nil {
		return nil, refusal{http.StatusBadRequest, err}
	}
	ca, err := authority.Read(i.CA)
	if err != nil {
		return nil, err
	}
	session, err := i.identify(ctx, &in, ca)
	if err != nil {
		return nil, err
	}
	endpoint, err := i.Endpoint()
	if err != nil {
		return nil, err
	}
	etcd := []string{endpoint}
	records, err := i.Etcd.Records(ctx, etcd)
	if err != nil {
		return nil, fmt.Errorf("read which user the role may become: %w", err)
	}
	role, user, err := i.allows(records, session, name)
	if err != nil {
		return nil, err
	}
	if err := i.checkUser(ctx, etcd, user); err != nil {
		return nil, err
	}
	leaf := &authority.Leaf{Owner: role.name(), Life: cmp.Or(records.Life(user), Life)}
	if name != "" {
		leaf.User = user
	}
	key, err := authority.Open(ctx, i.KMS, i.Key)
	if err != nil {
		return nil, err
	}
	signed, err := key.Issue(ctx, ca, public, leaf)
	if err != nil {
		return nil, err
	}
	if address, _, _ := net.SplitHostPort(client); i.Issued != nil {
		i.Issued(issued.OfHost(user, address, signed, authority.SignerOf(signed), time.Now()))
	}
	i.Log.Info().Str("user", user).Str("session", session).Str("client", client).Str("serial", signed.SerialNumber.Text(16)).Time("not_after", signed.NotAfter).Msg("gave a certificate to an application")
	return authority.PEM(signed), nil
}

// wants returns the user, which may be empty, and the public key of the certificate request. Nothing else of it gets into the certificate.
func (q *request) wants() (user string, public *ecdsa.PublicKey, err error) {
	csr, err := x509.ParseCertificateRequest(q.CSR)
	if err != nil {
		return "", nil, fmt.Errorf("read the certificate request: %w", err)
	}
	public, ok := csr.PublicKey.(*ecdsa.PublicKey)
	if !ok || public.Curve != elliptic.P256() {
		return "", nil, errors.New("the certificate request has no key of the type ECDSA P-256")
	}
	if err := csr.CheckSignature(); err != nil {
		return "", nil, fmt.Errorf("the certificate request is not signed with its own key: %w", err)
	}
	if csr.Subject.CommonName == "" {
		return "", public, nil
	}
	return csr.Subject.CommonName, public, CheckUser(csr.Subject.CommonName)
}

// toSTS sends the proofs. It follows no redirect, which would let another server answer.
var toSTS = &http.Client{
	Timeout:       5 * time.Second,
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// identify asks STS for the session that has signed the request.
func (i *Issuer) identify(ctx context.Context, in *request, ca *x509.Certificate) (session string, err error) {
	sts, err := i.STS(ctx)
	if err != nil {
		return "", err
	}
	r, err := in.proved(ctx, sts.URL, ca)
	if err != nil {
		return "", refusal{http.StatusBadRequest, err}
	}
	response, err := toSTS.Do(r)
	if err != nil {
		return "", fmt.Errorf("ask STS for the role of the application: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := effects.ReadAtMost(response.Body, maxAnswer)
	if err != nil {
		return "", fmt.Errorf("read the response of STS: %w", err)
	}
	var answer struct {
		GetCallerIdentityResponse struct{ GetCallerIdentityResult struct{ Arn string } }
		Error                     struct{ Code, Message string }
	}
	err = json.Unmarshal(text, &answer)
	switch status := response.StatusCode; {
	case status == http.StatusOK && err == nil:
		return answer.GetCallerIdentityResponse.GetCallerIdentityResult.Arn, nil
	case (status == http.StatusBadRequest || status == http.StatusForbidden) && err == nil && answer.Error.Code != "Throttling":
		return "", refuse(http.StatusUnauthorized, "STS rejects the proof of the IAM role: %s: %s", answer.Error.Code, answer.Error.Message)
	default:
		return "", fmt.Errorf("STS responds with %s %s", response.Status, answer.Error.Code)
	}
}

// allows returns the role of a session and its user, and an error unless the role may have a
// certificate with that name. Every allowed role may have one without a name: it grants nothing that
// the user's own would not.
func (i *Issuer) allows(records grants.Records, session, name string) (role Role, user string, err error) {
	if role, err = sessionRole(session); err != nil {
		return "", "", refuse(http.StatusForbidden, "only IAM roles get certificates: %w", err)
	}
	if allowed := records.UserOf(string(role)); CheckUser(grants.NameOf(allowed)) == nil {
		user = allowed
	}
	switch {
	case user == "" && name == "":
		return "", "", refuse(http.StatusForbidden, "%s is not admitted: an operator can do that with: etcd-appliance admit %s NAME --prefix PREFIX --no-user --role %[1]s", role, i.Cluster)
	case user == "" && len(records.IAMRolesOf(records.UserFor(name))) > 0: // admit would take the other roles away
		return "", "", refuse(http.StatusForbidden, "%s may not become the user %s: an operator can allow it with: etcd-appliance allow %s %[1]s --user %[2]s", role, name, i.Cluster)
	case user == "":
		return "", "", refuse(http.StatusForbidden, "%s may not become the user %s: an operator can allow it with: etcd-appliance admit %s %[2]s --role %[1]s; a new user also needs --prefix PREFIX", role, name, i.Cluster)
	case name != "" && name != grants.NameOf(user):
		return "", "", refuse(http.StatusForbidden, "%s may not become the user %s, but only %s: use --user %[3]s", role, name, grants.NameOf(user))
	}
	return role, user, nil
}

// checkUser returns an error unless etcd would accept a user, and not as an administrator.
func (i *Issuer) checkUser(ctx context.Context, etcd []string, user string) error {
	roles, exists, err := i.Etcd.Roles(ctx, etcd, user)
	switch {
	case err != nil:
		return fmt.Errorf("read the roles of the user %s: %w", user, err)
	case slices.Contains(roles, grants.Root): // it can have got that role later
		return refuse(http.StatusForbidden, "the user %s has the role root, which no application gets", user)
	case exists:
		return nil
	}
	on, err := i.Etcd.Auth(ctx, etcd)
	switch {
	case err != nil:
		return fmt.Errorf("read whether authentication is on: %w", err)
	case on != states.No:
		return refuse(http.StatusForbidden, "etcd has no user %s: an operator can create it with: etcd-appliance admit %s %[1]s --prefix PREFIX", grants.NameOf(user), i.Cluster)
	}
	return nil
}
