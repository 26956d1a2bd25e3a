package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// waitHealthy waits until the cluster is settled, and the daemon of the printed status command knows it.
// DNS can serve a change before Route53 has responded to the request.
func waitHealthy(ctx context.Context, r *rig.Rig, size int) error {
	_, err := r.Wait(ctx, func(v *clusterview.View) error {
		if err := v.Settled(size); err != nil {
			return err
		}
		first := &v.InService()[0]
		if strings.HasPrefix(first.Etcd.Version, "2.") { // its archive needs attention until the user upgrades
			return nil
		}
		return checkVerdict(ctx, rig.StatusAddress(first))
	})
	return err
}

// checkVerdict returns the verdict of a daemon's page, unless it is good. A program from --daemon may have no page.
func checkVerdict(ctx context.Context, address string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/view", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode == http.StatusNotFound {
		return nil
	}
	var page struct {
		Verdict struct{ Grade, Title, Cause string }
	}
	if err := json.NewDecoder(response.Body).Decode(&page); err != nil {
		return fmt.Errorf("read the page of %s: %w", address, err)
	}
	if v := page.Verdict; v.Grade != "good" {
		return fmt.Errorf("%s. %s", v.Title, v.Cause)
	}
	return nil
}
