package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strings"
)

// namespace is a namespace of Kubernetes with some objects.
type namespace struct {
	*life
	name string
	uids map[string]string // by path, also that of the namespace
}

// kubernetesObject has the fields that the tests read, of an object or a list.
type kubernetesObject struct {
	Metadata struct{ Name, UID, DeletionTimestamp string }
	Items    []kubernetesObject
}

func (l *life) send(method, at, body string) (o kubernetesObject, err error) {
	response, err := l.api.request(l.ctx, method, l.api.server+at, "application/json", body)
	if err != nil {
		return o, err
	}
	defer response.Close()
	err = json.NewDecoder(response).Decode(&o)
	return o, err
}

// startControllers runs kube-controller-manager with its default controllers.
func (l *life) startControllers() (stop func()) {
	l.write("kubeconfig", fmt.Sprintf(`{"current-context": "a", "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
		"clusters": [{"name": "a", "cluster": {"server": %q, "insecure-skip-tls-verify": true}}],
		"users": [{"name": "a", "user": {"token": "secret"}}]}`, l.api.server))
	return l.start("kube-controller-manager", "exec kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 --flex-volume-plugin-dir=plugins")
}

// defineWidgets adds a custom resource. A garbage collector that already runs would take 30 s to notice it.
func (l *life) defineWidgets() {
	_, err := l.send(http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", `{"metadata": {"name": "widgets.example.org"}, "spec": {
		"group": "example.org", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"},
		"versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}]}}`)
	l.must(err)
	eventually(l.ctx, l.t, func() error { _, err := l.send(http.MethodGet, "/apis/example.org/v1/widgets", ""); return err })
}

const (
	namespaces = "/api/v1/namespaces"
	podsOfWeb  = 10
	topWidget  = "release"
)

// createNamespace creates objects of several groups, and waits for those that controllers add. Most
// have an owner. The keys of a Service and of a custom resource have one more level than the others.
func (l *life) createNamespace(name string) *namespace {
	n := &namespace{life: l, name: name, uids: map[string]string{}}
	n.create(namespaces, name, "", `"spec": {}`)
	n.create(n.collection("/api/v1", "configmaps"), "settings", "", `"data": {"a": "b"}`)
	n.create(n.collection("/api/v1", "services"), "web", "", `"spec": {"ports": [{"port": 80}]}`)
	n.create(n.collection("/apis/rbac.authorization.k8s.io/v1", "roles"), "reader", "", `"rules": []`)
	owner := ""
	for _, widget := range []string{topWidget, "cluster", "backend"} { // in the order of keys, each comes back before its owner
		owner = ownedByWidget(widget, n.create(n.widgets(), widget, owner, `"apiVersion": "example.org/v1", "kind": "Widget"`))
	}
	n.create(n.collection("/api/v1", "secrets"), "password", owner, `"stringData": {"a": "b"}`)
	n.create(n.collection("/apis/apps/v1", "deployments"), "web", "", fmt.Sprintf(`"spec": {"replicas": %d, "selector": {"matchLabels": {"app": "web"}},
		"template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}}}`, podsOfWeb))
	n.await(n.collection("/apis/apps/v1", "replicasets"), 1)
	n.await(n.collection("/api/v1", "pods"), podsOfWeb)
	return n
}

func ownedByWidget(name, uid string) string {
	return fmt.Sprintf(`{"apiVersion": "example.org/v1", "kind": "Widget", "name": %q, "uid": %q}`, name, uid)
}

func (n *namespace) widgets() string { return n.collection("/apis/example.org/v1", "widgets") }

func (n *namespace) collection(group, resource string) string {
	return path.Join(group, "namespaces", n.name, resource)
}

func (n *namespace) create(collection, name, owner, fields string) (uid string) {
	created, err := n.send(http.MethodPost, collection, fmt.Sprintf(`{"metadata": {"name": %q, "ownerReferences": [%s]}, %s}`, name, owner, fields))
	n.must(err)
	n.uids[path.Join(collection, name)] = created.Metadata.UID
	return created.Metadata.UID
}

// await records the objects that a controller creates.
func (n *namespace) await(collection string, count int) {
	eventually(n.ctx, n.t, func() error {
		list, err := n.send(http.MethodGet, collection, "")
		if err == nil && len(list.Items) != count {
			return fmt.Errorf("%s has %d objects, want %d", collection, len(list.Items), count)
		}
		for _, o := range list.Items {
			n.uids[path.Join(collection, o.Metadata.Name)] = o.Metadata.UID
		}
		return err
	})
}

// delete marks the namespace, whose controller deletes the objects in a random order. The garbage
// collector remembers an owner that goes before its dependents, so this deletes two owners first.
func (n *namespace) delete() {
	for _, at := range []string{n.widgets() + "/" + topWidget, n.collection("/apis/apps/v1", "deployments/web"), path.Join(namespaces, n.name)} {
		_, err := n.send(http.MethodDelete, at, "")
		n.must(err)
	}
}

func (n *namespace) isGone() error {
	for at := range n.uids {
		if err := n.lacks(at); err != nil {
			return err
		}
	}
	return nil
}

func (n *namespace) lacks(at string) error {
	if _, err := n.send(http.MethodGet, at, ""); err == nil || !strings.Contains(err.Error(), "404 Not Found") {
		return fmt.Errorf("%s is not gone: %v", at, err) //nolint:errorlint // it can be nil
	}
	return nil
}

// awaitGarbageCollector creates an object whose owner never existed, and waits until that is
// deleted. By then the collector has seen all older objects.
func (n *namespace) awaitGarbageCollector() {
	secrets := n.collection("/api/v1", "secrets")
	eventually(n.ctx, n.t, func() error { // admission learns of the namespace through a watch
		_, err := n.send(http.MethodPost, secrets, `{"metadata": {"name": "orphan", "ownerReferences": [`+ownedByWidget("none", "none")+`]}}`)
		return err
	})
	eventually(n.ctx, n.t, func() error { return n.lacks(secrets + "/orphan") })
}

// isBack checks that the API server has the same objects.
func (n *namespace) isBack() {
	for at, uid := range n.uids {
		if o, err := n.send(http.MethodGet, at, ""); err != nil || o.Metadata.UID != uid || o.Metadata.DeletionTimestamp != "" {
			n.t.Errorf("%s is %+v, want the UID %s: %v", at, o, uid, err)
		}
	}
}
