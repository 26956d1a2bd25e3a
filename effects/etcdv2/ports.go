package etcdv2

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// open makes a request to the server with a client URL. The member list does not show whether that
// URL serves HTTP, and members differ while an update separates their ports. A port that serves only
// gRPC closes the connection, so a read then goes to the HTTP port, for as long as that responds.
func (e *Etcd) open(ctx context.Context, method, endpoint, path, contentType, body string) (*http.Response, error) {
	other := httpEndpointOf(endpoint)
	if other == "" || method != http.MethodGet {
		return e.openAt(ctx, method, endpoint, path, contentType, body)
	}
	if _, isSeparate := e.separate.Load(endpoint); isSeparate {
		if resp, err := e.openAt(ctx, method, other, path, "", ""); err == nil {
			return resp, nil
		}
		e.separate.Delete(endpoint)
	}
	resp, err := e.openAt(ctx, method, endpoint, path, "", "")
	if err == nil || ctx.Err() != nil || errors.Is(err, effects.ErrRefused) || errors.Is(err, effects.ErrTLS) {
		return resp, err
	}
	resp, otherErr := e.openAt(ctx, method, other, path, "", "")
	if otherErr != nil {
		return nil, fmt.Errorf("%w; %v", err, otherErr) //nolint:errorlint // a closed HTTP port does not show that the server is down
	}
	e.separate.Store(endpoint, true)
	return resp, nil
}

// httpEndpointOf returns the URL of a server's HTTP port; empty if it can have none.
func httpEndpointOf(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "https" {
		return ""
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		return ""
	}
	return "https://" + net.JoinHostPort(u.Hostname(), strconv.Itoa(states.HTTPPortOf(port)))
}
