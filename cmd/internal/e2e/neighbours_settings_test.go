package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// TestNeighbours_Settings follows the recipes for programs that cannot run whole here. Each gets a
// default cluster, because Kubernetes and k3s have the same prefix.
func TestNeighbours_Settings(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	servers := rigtest.Etcd(t)
	needsRoot(t, "kubeadm", "kube-apiserver", "openssl", "setpriv")
	for section, check := range map[string]func(*neighbour){
		"Kubernetes": (*neighbour).checkKubernetes, "k3s": (*neighbour).checkK3s, "APISIX": (*neighbour).checkAPISIX,
	} {
		t.Run(section, func(t *testing.T) {
			o := rig.Options{EtcdDir: servers, EtcdVersion: "3.7", Args: []string{certificatePort}}
			r, _ := rigtest.Start(ctx, t, o, 1)
			n := besideCluster(ctx, t, r, nameServerOf(t, r))
			n.follow(section)
			check(n)
		})
	}
}

// checkKubernetes checks that the grant of the recipe is enough for all that kube-apiserver does
// by itself, and that its watches outlive the dismissal of another application.
func (n *neighbour) checkKubernetes() {
	api := n.runAPIServer(n.blocks[0] + " 2>api.log")
	get := func(path string) (string, error) {
		body, err := api.request(n.ctx, http.MethodGet, api.server+path, "", "")
		if err != nil {
			return "", err
		}
		defer body.Close()
		text, err := io.ReadAll(body)
		return string(text), err
	}
	eventually(n.ctx, n.t, func() error { _, err := get("/readyz"); return err })
	metrics, err := get("/metrics")
	n.must(err)
	if !regexp.MustCompile(`(?m)^apiserver_storage_size_bytes\S* [1-9]`).MatchString(metrics) {
		n.t.Error("kube-apiserver does not know the size of the database")
	}

	go api.inform(n.ctx)
	n.dismissOther()
	eventually(n.ctx, n.t, func() error { _, err := api.create(n.ctx, "x"); return err })
	eventually(n.ctx, n.t, func() error {
		if !api.hasSeen("x") {
			return errors.New("the informer has not seen the new object")
		}
		return nil
	})
	api.stop()
	for line := range strings.Lines(n.run("cat api.log")) {
		if strings.Contains(line, "etcdserver: permission denied") {
			n.t.Fatalf("etcd has refused a request of kube-apiserver: %s", line)
		}
	}
	n.checkKubeadm()
}

// kubeadmHost keeps kubeadm from asking the internet for a version, and from this machine's container runtime.
const kubeadmHost = `kubernetesVersion: %s
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 192.0.2.1}
nodeRegistration: {name: localhost, criSocket: "unix://%s/no-runtime.sock"}
`

// checkKubeadm lets kubeadm connect to the cluster, and compares its manifest with the flags that
// TestLife gives kube-apiserver.
func (n *neighbour) checkKubeadm() {
	flags, config := strings.Fields(n.blocks[0]), n.blocks[2]
	n.write("kubeadm.yaml", config+fmt.Sprintf(kubeadmHost, strings.TrimSpace(n.run("kubeadm version -o short")), n.dir))
	n.run("kubeadm config validate --config kubeadm.yaml")

	const phase = "KUBEADM_INIT_DRYRUN_DIR=$PWD/dry-run kubeadm init phase --config kubeadm.yaml "
	out := n.run("mkdir dry-run; " + phase + "control-plane apiserver --dry-run; cat $(find dry-run -name kube-apiserver.yaml)")
	var got []string
	for _, found := range regexp.MustCompile(`- (--etcd-\S+)`).FindAllStringSubmatch(out, -1) {
		got = append(got, found[1])
	}
	if slices.Sort(flags); !slices.Equal(slices.Sorted(slices.Values(got)), flags) {
		n.t.Errorf("kubeadm passes %q, want %q:\n%s", got, flags, out)
	}
	if !strings.Contains(out, "mountPath: "+n.dir+"/kubernetes/pki/etcd\n") { // a mounted file would miss its renewal
		n.t.Errorf("the pod does not mount the directory of the certificate:\n%s", out)
	}

	// This machine is no node, so other checks fail.
	const preflight = phase + "preflight --dry-run --ignore-preflight-errors=all"
	if out := n.run(preflight); strings.Count(out, "ExternalEtcd") != 1 || !strings.Contains(out, "ExternalEtcdVersion") {
		n.t.Errorf("the check that the manual skips is not the only one that fails:\n%s", out)
	}
	// With httpEndpoints, a newer kubeadm sends that check to the HTTP port.
	if out := n.run("sed -i s/:2379/:2383/ kubeadm.yaml; " + preflight); strings.Contains(out, "ExternalEtcd") {
		n.t.Errorf("kubeadm does not accept the cluster:\n%s", out)
	}
	if out := n.run("rm kubernetes/pki/etcd/kubernetes.key; " + preflight); !strings.Contains(out, "ExternalEtcdVersion") {
		n.t.Errorf("kubeadm does not check the cluster:\n%s", out)
	}
}

// checkK3s does as k3s: pkg/cluster/storage.go lists and creates its bootstrap key, and
// pkg/daemons/control/server.go turns the datastore settings into flags of kube-apiserver.
func (n *neighbour) checkK3s() {
	var c struct {
		Endpoint string   `yaml:"datastore-endpoint"`
		CA       string   `yaml:"datastore-cafile"`
		Cert     string   `yaml:"datastore-certfile"`
		Key      string   `yaml:"datastore-keyfile"`
		Args     []string `yaml:"kube-apiserver-arg"`
	}
	n.must(yaml.Unmarshal([]byte(n.blocks[0]), &c))
	n.renew("k3s")
	const key = "/bootstrap/0123456789ab"
	out := n.asApplication(fmt.Sprintf(`export ETCDCTL_ENDPOINTS=%s ETCDCTL_CACERT=%s ETCDCTL_CERT=%s ETCDCTL_KEY=%s
		printf 'mod("%s") = "0"\n\nput %[5]s sealed\n\n\n' | etcdctl txn
		etcdctl get /bootstrap --prefix`, c.Endpoint, c.CA, c.Cert, c.Key, key))
	if !strings.HasSuffix(out, key+"\nsealed\n") {
		n.t.Errorf("k3s does not find its bootstrap key:\n%s", out)
	}
	api := n.runAPIServer(fmt.Sprintf("--etcd-servers=%s --etcd-cafile=%s --etcd-certfile=%s --etcd-keyfile=%s --%s",
		c.Endpoint, c.CA, c.Cert, c.Key, strings.Join(c.Args, " --")))
	eventually(n.ctx, n.t, func() error { _, err := api.create(n.ctx, "x"); return err })
}

// checkAPISIX sends the requests of apisix/cli/etcd.lua and apisix/core/config_etcd.lua.
func (n *neighbour) checkAPISIX() {
	password := printedPassword(n.t, n.admitted, "apisix")
	if out := n.renew("client"); !strings.HasSuffix(out, "reloaded apisix\n") {
		n.t.Errorf("the renewal has not reloaded APISIX:\n%s", out)
	}
	n.run("setpriv --reuid=nobody --regid=nogroup --clear-groups cat apisix/ca.pem apisix/client.pem apisix/client.key >/dev/null")
	g, prefix := n.logInAsAPISIX(strings.Replace(n.blocks[0], "PASSWORD", password, 1))

	type object = map[string]any
	keys := func(prefix string) object {
		return object{"key": []byte(prefix), "range_end": []byte(clientv3.GetPrefixRangeEnd(prefix))}
	}
	g.call("/v3/kv/put", object{"key": []byte(prefix + "/routes/"), "value": []byte("init_dir")})
	listed := g.call("/v3/kv/range", keys(prefix))
	if len(listed.Kvs) != 1 {
		n.t.Fatalf("APISIX lists %+v", listed)
	}
	watch := keys(prefix + "/")
	watch["start_revision"] = listed.Header.Revision + 1
	stream := g.send("/v3/watch", object{"create_request": watch})
	defer stream.Body.Close()
	g.call("/v3/kv/put", object{"key": []byte(prefix + "/routes/1"), "value": []byte(`{"uri": "/"}`)})
	var seen gatewayResponse
	for events := json.NewDecoder(stream.Body); len(seen.Result.Events) == 0; {
		if n.must(events.Decode(&seen)); seen.Result.Canceled {
			n.t.Fatalf("the watch is canceled: %+v", seen)
		}
	}
	if key := string(seen.Result.Events[0].Kv.Key); key != prefix+"/routes/1" {
		n.t.Errorf("the watch shows %s", key)
	}
	foreign := g.send("/v3/kv/range", keys("/registry/"))
	if n.must(foreign.Body.Close()); foreign.StatusCode != http.StatusForbidden {
		n.t.Errorf("APISIX reads the keys of Kubernetes: %s", foreign.Status)
	}
}

// gateway is a client of etcd's JSON gateway.
type gateway struct {
	*neighbour
	client     *http.Client
	url, token string
}

type gatewayResponse struct {
	Token  string
	Header struct {
		Revision int64 `json:",string"`
	}
	Kvs    []struct{ Key []byte }
	Result struct {
		Canceled bool
		Events   []struct{ Kv struct{ Key []byte } }
	}
}

// logInAsAPISIX connects with APISIX's settings, and like it with HTTP/1.1.
func (n *neighbour) logInAsAPISIX(settings string) (g *gateway, prefix string) {
	var c struct {
		Apisix struct {
			SSL struct {
				CA string `yaml:"ssl_trusted_certificate"`
			}
		}
		Deployment struct {
			Etcd struct {
				Host                   []string
				Prefix, User, Password string
				TLS                    struct{ Cert, Key, SNI string }
			}
		}
	}
	n.must(yaml.Unmarshal([]byte(settings), &c))
	etcd, roots := c.Deployment.Etcd, x509.NewCertPool()
	ca, err := os.ReadFile(c.Apisix.SSL.CA)
	n.must(err)
	roots.AppendCertsFromPEM(ca)
	pair, err := tls.LoadX509KeyPair(etcd.TLS.Cert, etcd.TLS.Key)
	n.must(err)
	dialer := net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, n.Cloud.DNS())
	}}}
	g = &gateway{neighbour: n, url: etcd.Host[0], client: &http.Client{Transport: &http.Transport{
		DialContext: dialer.DialContext, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, ServerName: etcd.TLS.SNI},
	}}}
	g.token = g.call("/v3/auth/authenticate", map[string]any{"name": etcd.User, "password": etcd.Password}).Token
	return g, etcd.Prefix
}

func (g *gateway) send(path string, body map[string]any) *http.Response {
	g.t.Helper()
	text, err := json.Marshal(body)
	g.must(err)
	request, err := http.NewRequestWithContext(g.ctx, http.MethodPost, g.url+path, bytes.NewReader(text))
	g.must(err)
	if g.token != "" {
		request.Header.Set("Authorization", g.token)
	}
	response, err := g.client.Do(request)
	g.must(err)
	return response
}

func (g *gateway) call(path string, body map[string]any) (result gatewayResponse) {
	g.t.Helper()
	response := g.send(path, body)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK || json.Unmarshal(text, &result) != nil {
		g.t.Fatalf("%s: %s: %s, %v", path, response.Status, text, err)
	}
	return result
}
