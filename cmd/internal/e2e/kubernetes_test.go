package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

func (n *neighbour) startKubernetes() *kubernetes {
	api := n.runAPIServer(n.blocks[0])
	eventually(n.ctx, n.t, func() error { _, err := api.create(n.ctx, "x"); return err })
	go api.inform(n.ctx)
	return api
}

// runAPIServer starts kube-apiserver with its flags for etcd.
func (n *neighbour) runAPIServer(flags string) *kubernetes {
	address := freeAddress(n.t)
	_, port, _ := net.SplitHostPort(address)
	n.write("tokens", "secret,admin,1,system:masters\n")
	n.run("[ -e service.key ] || openssl genrsa -out service.key 2048")
	command := "exec kube-apiserver --bind-address=127.0.0.1 --advertise-address=192.0.2.1 --secure-port=" + port + " --cert-dir=certs --token-auth-file=tokens --endpoint-reconciler-type=none " +
		"--service-cluster-ip-range=10.96.0.0/16 --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=service.key " +
		"--service-account-signing-key-file=service.key --authorization-mode=RBAC --disable-admission-plugins=ServiceAccount " + strings.Join(strings.Fields(flags), " ")
	api := &kubernetes{server: "https://" + address, seen: map[string]string{}, stop: n.start("kube-apiserver", command)}
	api.url = api.server + "/api/v1/namespaces/default/configmaps"
	api.restart = func() { api.stop(); api.stop = n.start("kube-apiserver", command) }
	return api
}

// kubernetes is a client of an API server, with an informer as controllers have it.
type kubernetes struct {
	server  string
	url     string // of the ConfigMaps
	restart func()
	stop    func()

	mu      sync.Mutex
	written int
	seen    map[string]string // value of each object as the informer knows it
}

type configMap struct {
	Metadata struct {
		Name            string `json:"name"`
		ResourceVersion string `json:"resourceVersion,omitempty"`
	} `json:"metadata"`
	Data map[string]string `json:"data"`
	Code int               `json:"code,omitempty"` // of a Status
}

// request sends a request, and returns the body of a successful response.
func (k *kubernetes) request(ctx context.Context, method, url, kind, body string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer secret")
	request.Header.Set("Content-Type", kind)
	response, err := insecure.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= 300 {
		text, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, response.Status, text)
	}
	return response.Body, nil
}

// insecure accepts the certificate that the API server has signed for itself.
var insecure = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// create creates a ConfigMap, and returns the revision of etcd that has it.
func (k *kubernetes) create(ctx context.Context, name string) (revision int64, err error) {
	body, err := k.request(ctx, http.MethodPost, k.url, "application/json", `{"metadata": {"name": "`+name+`"}, "data": {"n": "0"}}`)
	if err != nil {
		return 0, err
	}
	defer body.Close()
	var created configMap
	if err := json.NewDecoder(body).Decode(&created); err != nil {
		return 0, err
	}
	return strconv.ParseInt(created.Metadata.ResourceVersion, 10, 64)
}

func (k *kubernetes) hasSeen(name string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.seen[name] != ""
}

// update writes the next value.
func (k *kubernetes) update(ctx context.Context) error {
	k.mu.Lock()
	next := k.written + 1
	k.mu.Unlock()
	body, err := k.request(ctx, http.MethodPatch, k.url+"/x", "application/merge-patch+json", fmt.Sprintf(`{"data": {"n": "%d"}}`, next))
	if err != nil {
		return err
	}
	k.mu.Lock()
	k.written = next
	k.mu.Unlock()
	return body.Close()
}

func (k *kubernetes) state() (seen, written string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.seen["x"], strconv.Itoa(k.written)
}

// inform lists all objects and watches them from there. It lists them again only if the API server says that the version is too old.
func (k *kubernetes) inform(ctx context.Context) {
	version := ""
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if version == "" {
			version = k.list(ctx)
			continue
		}
		body, err := k.request(ctx, http.MethodGet, k.url+"?watch=true&resourceVersion="+version, "", "")
		if err != nil {
			if strings.Contains(err.Error(), "410 Gone") {
				version = ""
			}
			continue
		}
		version = k.follow(json.NewDecoder(body), version)
		_ = body.Close()
	}
}

func (k *kubernetes) list(ctx context.Context) (version string) {
	body, err := k.request(ctx, http.MethodGet, k.url, "", "")
	if err != nil {
		return ""
	}
	defer body.Close()
	var list struct {
		Metadata struct{ ResourceVersion string }
		Items    []configMap
	}
	if json.NewDecoder(body).Decode(&list) != nil {
		return ""
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.seen)
	for _, item := range list.Items {
		k.seen[item.Metadata.Name] = item.Data["n"]
	}
	return list.Metadata.ResourceVersion
}

// follow applies the events of a watch until it ends, and returns the version to continue from.
func (k *kubernetes) follow(events *json.Decoder, version string) string {
	for {
		var event struct {
			Type   string
			Object configMap
		}
		if events.Decode(&event) != nil {
			return version
		}
		if event.Type == "ERROR" {
			return ""
		}
		k.mu.Lock()
		k.seen[event.Object.Metadata.Name] = event.Object.Data["n"]
		k.mu.Unlock()
		version = event.Object.Metadata.ResourceVersion
	}
}
