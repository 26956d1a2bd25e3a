package localcloud

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
)

// callerIdentity serves GetCallerIdentity, the only supported action of STS. It checks signatures, because they prove an identity to others.
func callerIdentity(caller, region string) http.Handler {
	const namespace = "https://sts.amazonaws.com/doc/2011-06-15/"
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asJSON := strings.Contains(r.Header.Get("Accept"), "application/json")
		err := checkSignature(r, caller, region)
		if err == nil && r.FormValue("Action") != "GetCallerIdentity" {
			err = awsfake.Error("InvalidAction", "The local cloud only supports GetCallerIdentity.")
		}
		if err != nil {
			if !asJSON {
				errorResponse(w, namespace, err)
				return
			}
			status, code, message := failure(err)
			replyJSON(w, status, map[string]any{"Error": map[string]string{"Type": "Sender", "Code": code, "Message": message}, "RequestId": w.Header().Get("x-amzn-RequestId")})
			return
		}
		role, session := sessionOf(caller)
		arn, user := "arn:aws:sts::"+awsfake.AccountID+":assumed-role/"+role+"/"+session, defaultstack.RoleID(role)+":"+session
		if asJSON {
			replyJSON(w, http.StatusOK, map[string]any{"GetCallerIdentityResponse": map[string]any{
				"GetCallerIdentityResult": map[string]string{"Arn": arn, "UserId": user, "Account": awsfake.AccountID},
				"ResponseMetadata":        map[string]string{"RequestId": w.Header().Get("x-amzn-RequestId")},
			}})
			return
		}
		var b strings.Builder
		b.WriteString(`<GetCallerIdentityResponse xmlns="` + namespace + `"><GetCallerIdentityResult>`)
		text(&b, "Arn", arn)
		text(&b, "UserId", user)
		text(&b, "Account", awsfake.AccountID)
		b.WriteString("</GetCallerIdentityResult><ResponseMetadata>")
		text(&b, "RequestId", w.Header().Get("x-amzn-RequestId"))
		b.WriteString("</ResponseMetadata></GetCallerIdentityResponse>")
		reply(w, http.StatusOK, b.String())
	})
}

func replyJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

const amzDate = "20060102T150405Z"

// checkSignature signs a request again, and compares (Signature Version 4,
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv-create-signed-request.html).
func checkSignature(r *http.Request, caller, region string) error {
	mismatch := awsfake.Error("SignatureDoesNotMatch", "The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key and signing method.")
	signed, err := time.Parse(amzDate, r.Header.Get("X-Amz-Date"))
	if err != nil {
		return awsfake.Error("IncompleteSignature", "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header.")
	}
	if now := time.Now().UTC(); now.Sub(signed) > 15*time.Minute {
		return awsfake.Error("SignatureDoesNotMatch", fmt.Sprintf("Signature expired: %s is now earlier than %s (%s - 15 min.)",
			signed.Format(amzDate), now.Add(-15*time.Minute).Format(amzDate), now.Format(amzDate)))
	} else if signed.Sub(now) > 15*time.Minute {
		return awsfake.Error("SignatureDoesNotMatch", "Signature not yet current: "+signed.Format(amzDate))
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	_, list, _ := strings.Cut(r.Header.Get("Authorization"), "SignedHeaders=")
	list, _, _ = strings.Cut(list, ",")
	names := strings.Split(list, ";")
	if !slices.Contains(names, "host") {
		return awsfake.Error("SignatureDoesNotMatch", "'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization.")
	}
	again := &http.Request{Method: r.Method, URL: r.URL, Host: r.Host, Header: http.Header{}}
	for _, name := range names {
		if name == "content-length" {
			again.ContentLength = int64(len(body))
		} else if values := r.Header.Values(name); len(values) > 0 {
			again.Header[http.CanonicalHeaderKey(name)] = values
		}
	}
	hash := sha256.Sum256(body)
	credentials := aws.Credentials{AccessKeyID: caller, SecretAccessKey: awsfake.SecretKey, SessionToken: again.Header.Get("X-Amz-Security-Token")}
	if err := v4.NewSigner().SignHTTP(context.Background(), credentials, again, hex.EncodeToString(hash[:]), "sts", region, signed); err != nil {
		return err
	}
	if again.Header.Get("Authorization") != r.Header.Get("Authorization") {
		return mismatch
	}
	return nil
}
