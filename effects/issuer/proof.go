// Package issuer gives certificates to applications that may not sign with the authority key. An application proves its IAM role to a member of the
// cluster, and the member signs a certificate for the user of etcd that an operator has allowed to that role.
//
// The proof is a request to sts:GetCallerIdentity that the application has signed, but not sent. The member sends it to STS, which answers with the role.
// An application sends nothing of that request except its signature. The member writes the rest itself: the address, the action and all headers. Other
// programs that accepted more were deceived with it (CVE-2020-16250).
//
// The signature covers a hash of the certificate request and of the cluster's CA certificate. So anyone who records a proof can get the same certificate
// again, which is useless without the private key, and can show it to no other cluster.
package issuer

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// STS is the endpoint of STS that a member asks. An application must sign for it.
type STS struct {
	URL    string `json:"url"`
	Region string `json:"region"`
}

// check returns an error for a URL with more than a host. An application signs the whole URL, and STS also takes actions from a query: a member that was taken
// over could ask for the credentials of another role.
func (s STS) check() error {
	u, err := url.Parse(s.URL)
	if err != nil || u.Host == "" || *u != (url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/"}) {
		return fmt.Errorf("the member names %q as the endpoint of STS, which has no path and no query: nothing was signed", s.URL)
	}
	return nil
}

// request is what an application sends to a member.
type request struct {
	CSR           []byte `json:"certificateRequest"` // PKCS #10 in DER; the common name is the user of etcd
	Authorization string `json:"authorization"`      // and the other headers with which Signature Version 4 proves a request
	Date          string `json:"date"`
	Token         string `json:"token,omitempty"`
}

const (
	body       = "Action=GetCallerIdentity&Version=2011-06-15"
	sealHeader = "X-Etcd-Appliance-Request"
)

// callerIdentity returns the request to STS without a signature. Both sides build it, so it must stay the same between releases.
func callerIdentity(ctx context.Context, sts string, ca *x509.Certificate, csr []byte) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, sts, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	seal := sha256.Sum256(append(ca.Raw[:len(ca.Raw):len(ca.Raw)], csr...)) // DER contains its length, so the two cannot be cut elsewhere
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set(sealHeader, hex.EncodeToString(seal[:]))
	return r, nil
}

// prove signs a certificate request with the credentials of the application.
func prove(ctx context.Context, credentials aws.CredentialsProvider, sts STS, ca *x509.Certificate, csr []byte) (*request, error) {
	if err := sts.check(); err != nil {
		return nil, err
	}
	signer, err := credentials.Retrieve(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the credentials of this program's IAM role: %w", err)
	}
	r, err := callerIdentity(ctx, sts.URL, ca, csr)
	if err != nil {
		return nil, err
	}
	hash := sha256.Sum256([]byte(body))
	if err := v4.NewSigner().SignHTTP(ctx, signer, r, hex.EncodeToString(hash[:]), "sts", sts.Region, time.Now()); err != nil {
		return nil, err
	}
	return &request{csr, r.Header.Get("Authorization"), r.Header.Get("X-Amz-Date"), r.Header.Get("X-Amz-Security-Token")}, nil
}

// These are the only headers that a member accepts. The list of signed headers is fixed: without the seal in it, any signed GetCallerIdentity would do, such
// as the one in the token of an EKS cluster.
var (
	authorizationHeader = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=[\w.@-]{1,128}/[0-9]{8}/[a-z0-9-]{1,32}/sts/aws4_request, ` +
		`SignedHeaders=content-length;content-type;host;x-amz-date;(x-amz-security-token;)?x-etcd-appliance-request, Signature=[0-9a-f]{64}$`)
	dateHeader  = regexp.MustCompile(`^[0-9]{8}T[0-9]{6}Z$`)
	tokenHeader = regexp.MustCompile(`^[A-Za-z0-9+/=_.-]*$`)
)

// proved returns the request to STS as the application has signed it.
func (q *request) proved(ctx context.Context, sts string, ca *x509.Certificate) (*http.Request, error) {
	if !authorizationHeader.MatchString(q.Authorization) || !dateHeader.MatchString(q.Date) || !tokenHeader.MatchString(q.Token) {
		return nil, errors.New("the proof is not a signed request of etcd-appliance cert")
	}
	r, err := callerIdentity(ctx, sts, ca, q.CSR)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", q.Authorization)
	r.Header.Set("X-Amz-Date", q.Date)
	if q.Token != "" {
		r.Header.Set("X-Amz-Security-Token", q.Token)
	}
	r.Header.Set("Accept", "application/json") // a parser of XML finds elements anywhere in an answer
	return r, nil
}
