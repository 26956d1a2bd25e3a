package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// throughKubernetes starts kube-apiserver for a cluster. Its sender applies ConfigMaps, as kubectl does.
func throughKubernetes(ctx context.Context, l *shapeLoad) ([]sender, error) {
	ca, cert, key, err := l.WriteClientFiles(ctx)
	if err != nil {
		return nil, err
	}
	free, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	host, port, _ := net.SplitHostPort(free.Addr().String()) // a listener's address has a port
	token, tokens := rand.Text(), filepath.Join(l.Dir(), "tokens")
	log, err := os.Create(filepath.Join(l.Dir(), "kube-apiserver.log"))
	if err := errors.Join(err, free.Close(), os.WriteFile(tokens, []byte(token+",admin,1,system:masters\n"), 0o600)); err != nil {
		return nil, err
	}
	defer log.Close()
	server := exec.CommandContext(ctx, "kube-apiserver",
		"--etcd-servers="+strings.Join(l.endpoints, ","), "--etcd-cafile="+ca, "--etcd-certfile="+cert, "--etcd-keyfile="+key,
		"--bind-address="+host, "--secure-port="+port, "--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none",
		"--cert-dir="+filepath.Join(l.Dir(), "kube-apiserver"), "--token-auth-file="+tokens, "--service-cluster-ip-range=10.96.0.0/16",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+cert, "--service-account-signing-key-file="+key)
	server.Stdout, server.Stderr = log, log
	if err := server.Start(); err != nil {
		return nil, fmt.Errorf("%w: make tools installs it", err)
	}
	l.cleanup.Go(func() { _ = server.Wait() }) // ctx kills it

	api := apiServer{url: "https://" + net.JoinHostPort(host, port), token: token, client: &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true, //nolint:gosec // self-signed, on loopback
	}}}
	for begun := time.Now(); ; {
		failed := api.apply(ctx, "first", "")
		if failed == nil || time.Since(begun) > time.Minute {
			return []sender{api.apply}, failed
		}
		if err := sleep(ctx, 500*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

type apiServer struct {
	url, token string
	client     *http.Client
}

// apply creates or updates a ConfigMap.
func (a apiServer) apply(ctx context.Context, name, value string) error {
	body := fmt.Sprintf(`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": %q}, "binaryData": {"value": %q}}`,
		name, base64.StdEncoding.EncodeToString([]byte(value)))
	request, err := http.NewRequestWithContext(ctx, http.MethodPatch, a.url+"/api/v1/namespaces/default/configmaps/"+name+"?fieldManager=bench", strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", "application/apply-patch+yaml")
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("kube-apiserver: %s: %s", response.Status, answer)
	}
	return err
}
