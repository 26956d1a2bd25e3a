package localcloud

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// keyManagement is KMS with RSA keys that sign (https://docs.aws.amazon.com/kms/latest/APIReference).
type keyManagement struct {
	mu      sync.Mutex
	keys    map[string]*signingKey // by ARN
	aliases map[string]string      // region and alias -> ARN
}

type signingKey struct {
	private         func() (*rsa.PrivateKey, error) // nil for a symmetric key
	spec            string
	disabled        bool
	pendingDeletion bool // its deletion is scheduled
	policy          string
	description     string
}

// kmsRequest has the fields of all supported actions.
type kmsRequest struct {
	KeyId, KeySpec, KeyUsage, AliasName, TargetKeyId, MessageType, SigningAlgorithm string
	Message                                                                         []byte
	Policy, Description, Marker                                                     string
	BypassPolicyLockoutSafetyCheck                                                  bool

	principal string // the caller's role
}

const (
	signVerify = "SIGN_VERIFY"
	pkcs1      = "RSASSA_PKCS1_V1_5_SHA_256"
)

// serve serves one request. KMS uses JSON, with the action in a header.
func (m *keyManagement) serve(region, principal string) http.Handler {
	actions := map[string]func(string, *kmsRequest) (any, error){
		"CreateKey": m.createKey, "CreateAlias": m.createAlias, "UpdateAlias": m.updateAlias, "GetPublicKey": m.publicKey, "Sign": m.sign,
		"DescribeKey": m.describeKey, "GetKeyPolicy": m.keyPolicy, "PutKeyPolicy": m.putKeyPolicy, "DeleteAlias": m.deleteAlias,
		"ListAliases": m.listAliases, "ListKeys": m.listKeys, "ScheduleKeyDeletion": m.scheduleDeletion,
		"DisableKey": func(region string, in *kmsRequest) (any, error) { return m.enable(region, in, false) },
		"EnableKey":  func(region string, in *kmsRequest) (any, error) { return m.enable(region, in, true) },
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		in := kmsRequest{principal: principal}
		var out any
		action := strings.TrimPrefix(r.Header.Get("X-Amz-Target"), "TrentService.")
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = json.Unmarshal(body, &in)
		}
		switch {
		case err != nil:
			err = awsfake.Error("SerializationException", err.Error())
		case actions[action] == nil:
			err = awsfake.Error("UnknownOperationException", "The local cloud has no "+action+" in KMS.")
		default:
			if err = refuse(reflect.TypeFor[awsfake.KMS](), "kms", action, body); err != nil {
				break
			}
			m.mu.Lock()
			if err = m.authorize(region, action, &in); err == nil {
				out, err = actions[action](region, &in)
			}
			m.mu.Unlock()
		}
		replyAWSJSON(w, out, err)
	})
}

// replyAWSJSON writes a result or an error in the protocol of KMS and CloudWatch Logs.
func replyAWSJSON(w http.ResponseWriter, out any, err error) {
	status := http.StatusOK
	if err != nil {
		var code, message string
		status, code, message = failure(err)
		out = map[string]string{"__type": code, "message": message}
	}
	w.Header().Set("Content-Type", "application/x-amz-json-1.1")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(out)
}

// refuse checks a request by the service model.
func refuse(operations reflect.Type, service, action string, body []byte) error {
	operation, ok := operations.MethodByName(action)
	if !ok {
		return nil
	}
	in := reflect.New(awsfake.InputOf(operation)).Interface()
	if err := json.Unmarshal(body, in); err != nil {
		return awsfake.Error("SerializationException", err.Error())
	}
	return awsfake.Refuse(service, in)
}

func (m *keyManagement) createKey(region string, in *kmsRequest) (any, error) {
	in.Policy = cmp.Or(in.Policy, defaultKeyPolicy)
	if err := checkNewPolicy(in); err != nil {
		return nil, err
	}
	bits := map[string]int{"RSA_2048": 2048, "RSA_3072": 3072}[in.KeySpec]
	var private func() (*rsa.PrivateKey, error)
	switch {
	case in.KeySpec == "" && in.KeyUsage == "": // the default key, which can only be described here
		in.KeySpec, in.KeyUsage = "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT"
	case bits == 0 || in.KeyUsage != signVerify:
		return nil, awsfake.Error("UnsupportedOperationException", "The local cloud only has RSA keys that sign.")
	default:
		// Generating a key takes a fifth of a second, and most tests of the stack never use theirs.
		private = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, bits) })
	}
	id := make([]byte, 16)
	_, _ = rand.Read(id) // it never fails
	name := fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
	arn := "arn:aws:kms:" + region + ":" + awsfake.AccountID + ":key/" + name
	if m.keys == nil {
		m.keys, m.aliases = map[string]*signingKey{}, map[string]string{}
	}
	m.keys[arn] = &signingKey{private: private, spec: in.KeySpec, policy: in.Policy, description: in.Description}
	return map[string]any{"KeyMetadata": map[string]any{"KeyId": name, "Arn": arn, "KeySpec": in.KeySpec, "KeyUsage": in.KeyUsage, "KeyState": "Enabled", "Enabled": true}}, nil
}

func (m *keyManagement) createAlias(region string, in *kmsRequest) (any, error) {
	arn, _, err := m.find(region, in.TargetKeyId)
	switch {
	case err != nil:
		return nil, err
	case !strings.HasPrefix(in.AliasName, "alias/"):
		return nil, awsfake.Error("ValidationException", "Alias must start with the prefix \"alias/\".")
	case m.aliases[region+in.AliasName] != "":
		return nil, awsfake.Error("AlreadyExistsException", "An alias with the name "+in.AliasName+" already exists")
	}
	m.aliases[region+in.AliasName] = arn
	return struct{}{}, nil
}

func (m *keyManagement) updateAlias(region string, in *kmsRequest) (any, error) {
	arn, _, err := m.find(region, in.TargetKeyId)
	switch {
	case err != nil:
		return nil, err
	case m.aliases[region+in.AliasName] == "":
		return nil, awsfake.Error("NotFoundException", "Alias "+in.AliasName+" is not found.")
	}
	m.aliases[region+in.AliasName] = arn
	return struct{}{}, nil
}

func (m *keyManagement) deleteAlias(region string, in *kmsRequest) (any, error) {
	_, _, err := m.find(region, in.AliasName)
	delete(m.aliases, region+in.AliasName)
	return struct{}{}, err
}

func (m *keyManagement) listAliases(region string, in *kmsRequest) (any, error) {
	arn, _, err := m.find(region, in.KeyId)
	var list []map[string]string
	for alias, target := range m.aliases {
		if target == arn {
			list = append(list, map[string]string{"AliasName": strings.TrimPrefix(alias, region)})
		}
	}
	return map[string]any{"Aliases": list}, err
}

// listKeys returns one key on each page, which KMS may do.
func (m *keyManagement) listKeys(region string, in *kmsRequest) (any, error) {
	for _, arn := range slices.Sorted(maps.Keys(m.keys)) {
		if strings.Contains(arn, ":"+region+":") && arn > in.Marker {
			return map[string]any{"Keys": []map[string]string{{"KeyId": path.Base(arn), "KeyArn": arn}}, "Truncated": true, "NextMarker": arn}, nil
		}
	}
	return struct{}{}, nil
}

func (m *keyManagement) scheduleDeletion(region string, in *kmsRequest) (any, error) {
	arn, key, err := m.find(region, in.KeyId)
	switch {
	case err != nil:
		return nil, err
	case key.pendingDeletion:
		return nil, awsfake.Error("KMSInvalidStateException", arn+" is pending deletion.")
	}
	key.pendingDeletion, key.disabled = true, true
	return struct{}{}, nil
}

func (m *keyManagement) describeKey(region string, in *kmsRequest) (any, error) {
	arn, key, err := m.find(region, in.KeyId)
	if err != nil {
		return nil, err
	}
	state := map[bool]string{false: "Enabled", true: "Disabled"}[key.disabled]
	if key.pendingDeletion {
		state = "PendingDeletion"
	}
	return map[string]any{"KeyMetadata": map[string]any{"KeyId": path.Base(arn), "Arn": arn, "KeySpec": key.spec, "KeyState": state, "Description": key.description}}, nil
}

func (m *keyManagement) keyPolicy(region string, in *kmsRequest) (any, error) {
	_, key, err := m.find(region, in.KeyId)
	if err != nil {
		return nil, err
	}
	return map[string]string{"Policy": key.policy}, nil
}

func (m *keyManagement) putKeyPolicy(region string, in *kmsRequest) (any, error) {
	_, key, err := m.find(region, in.KeyId)
	if err == nil {
		err = checkNewPolicy(in)
	}
	if err == nil {
		key.policy = in.Policy
	}
	return struct{}{}, err
}

// find finds a key by its alias, ARN or ID.
func (m *keyManagement) find(region, name string) (arn string, key *signingKey, err error) {
	arn = name
	switch {
	case strings.HasPrefix(name, "alias/"):
		arn = m.aliases[region+name]
	case !strings.HasPrefix(name, "arn:"):
		arn = "arn:aws:kms:" + region + ":" + awsfake.AccountID + ":key/" + name
	}
	key = m.keys[arn]
	if key == nil || !strings.HasPrefix(arn, "arn:aws:kms:"+region+":") {
		return "", nil, awsfake.Error("NotFoundException", name+" is not found.")
	}
	return arn, key, nil
}

// usable finds a key that is enabled.
func (m *keyManagement) usable(region, name string) (arn string, key *signingKey, err error) {
	arn, key, err = m.find(region, name)
	if err == nil && key.disabled {
		err = awsfake.Error("DisabledException", arn+" is disabled.")
	}
	if err == nil && key.private == nil {
		err = awsfake.Error("InvalidKeyUsageException", arn+" is a symmetric key.")
	}
	return arn, key, err
}

func (m *keyManagement) publicKey(region string, in *kmsRequest) (any, error) {
	arn, key, err := m.usable(region, in.KeyId)
	if err != nil {
		return nil, err
	}
	private, err := key.private()
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKIXPublicKey(private.Public())
	return map[string]any{"KeyId": arn, "KeySpec": key.spec, "KeyUsage": signVerify, "PublicKey": der, "SigningAlgorithms": []string{pkcs1}}, err
}

func (m *keyManagement) sign(region string, in *kmsRequest) (any, error) {
	arn, key, err := m.usable(region, in.KeyId)
	if err != nil {
		return nil, err
	}
	digest := in.Message
	if in.MessageType != "DIGEST" {
		sum := sha256.Sum256(in.Message)
		digest = sum[:]
	}
	switch {
	case in.SigningAlgorithm != pkcs1:
		return nil, awsfake.Error("InvalidKeyUsageException", "The local cloud only signs with "+pkcs1+".")
	case len(digest) != sha256.Size:
		return nil, awsfake.Error("ValidationException", "The digest has a wrong length.")
	}
	private, err := key.private()
	if err != nil {
		return nil, err
	}
	signature, err := rsa.SignPKCS1v15(nil, private, crypto.SHA256, digest)
	return map[string]any{"KeyId": arn, "Signature": signature, "SigningAlgorithm": pkcs1}, err
}

func (m *keyManagement) enable(region string, in *kmsRequest, enabled bool) (any, error) {
	_, key, err := m.find(region, in.KeyId)
	if err == nil {
		key.disabled = !enabled
	}
	return struct{}{}, err
}
