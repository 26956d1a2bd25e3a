package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// outage is one AWS service that is down while an instance is launched.
type outage struct {
	name, service string
	how           localcloud.Outage
	members       int         // before the launch
	joins         bool        // during the outage
	report        states.Code // of the new instance; empty if it does not need the service
	cause         string      // part of that report
}

func TestOutage_NewInstanceJoinsOrReportsTheCause(t *testing.T) {
	t.Parallel()
	rigtest.Etcd(t)
	const down, hangs = localcloud.Unavailable, localcloud.Hanging
	var all sync.WaitGroup // they mostly wait, so they need not queue for a processor
	defer all.Wait()
	for _, o := range []outage{
		{"Route53", "route53", down, 1, true, states.AuthorityFailing, "Route 53"},
		{"Route53 hangs", "route53", hangs, 1, true, states.AuthorityFailing, "Route 53"},
		{"S3", "s3", down, 1, true, "", ""},
		{"STS", "sts", down, 1, true, "", ""},
		{"KMS", "kms", down, 1, false, states.AuthorityFailing, "KMS"},
		{"KMS, first instance", "kms", down, 0, false, states.AuthorityFailing, "KMS"},
		{"EC2", "ec2", down, 1, false, states.GroupFailing, "EC2"},
		{"Auto Scaling", "autoscaling", down, 1, false, states.GroupFailing, "Auto Scaling"},
	} {
		all.Go(func() { t.Run(o.name, o.test) })
	}
}

func (o outage) test(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	options := rig.Options{EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Look: 500 * time.Millisecond}
	switch o.service { // a short timeout shows soon whether heartbeats are missing
	case "autoscaling": // it cannot receive any
	case "ec2": // while the group cannot be read, heartbeats are up to 30 s apart
		options.HookTimeout = 45 * time.Second
	default:
		options.HookTimeout = 30 * time.Second
	}
	r := rigtest.Open(ctx, t, options)
	in := o.launch(ctx, t, r)
	if o.joins {
		if _, err := r.Wait(ctx, func(v *clusterview.View) error { return serves(v, in.ID) }); err != nil {
			t.Fatal(err)
		}
	}
	if o.report != "" {
		eventually(ctx, t, func() error { return reports(ctx, &in, o.report, o.cause) })
		time.Sleep(time.Until(in.Launched.Add(options.HookTimeout + 5*time.Second)))
		v, err := r.Wait(ctx, func(v *clusterview.View) error { // a look that times out lists nothing
			if _, isListed := v.Instance(in.ID); !isListed {
				return errors.New("the instance is not listed")
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if now, _ := v.Instance(in.ID); now.Lifecycle != "Pending:Wait" {
			t.Fatalf("the launching hook does not hold the instance: it is %q and %s", now.Lifecycle, now.State)
		}
		if !o.joins && (r.EtcdPID(in.ID) != 0 || o.members == 0 && v.Claim.State != "") {
			t.Fatalf("the instance has started etcd, or claimed a cluster: %+v", v.Claim)
		}
	}

	r.Cloud.SetOutage(o.service, localcloud.NoOutage)
	back := time.Now()
	eventually(ctx, t, func() error {
		server, err := authority.Read(filepath.Join(r.Dir(), in.ID, "data", "tls", "server.pem"))
		if err != nil {
			return err
		}
		return server.VerifyHostname(r.Name())
	})
	named := time.Since(back)
	if _, err := r.Wait(ctx, func(v *clusterview.View) error {
		return errors.Join(v.Settled(o.members+1), serves(v, in.ID))
	}); err != nil {
		t.Fatal(err)
	}
	t.Logf("after the outage: complete certificate in %s, in service in %s", named, time.Since(back))
	client := r.Options().TLS.Clone()
	client.ServerName = r.Name()
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+in.Address+":2383/health", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Transport{TLSClientConfig: client, DisableKeepAlives: true}).RoundTrip(get)
	if err != nil {
		t.Fatalf("a client that uses the name of the cluster: %v", err)
	}
	_ = response.Body.Close()
	if o.report != "" && reports(ctx, &in, states.AuthorityFailing, "") == nil {
		t.Errorf("%s is still reported", states.AuthorityFailing)
	}
}

// launch forms the cluster, starts the outage, and launches one more instance, which it returns.
func (o outage) launch(ctx context.Context, t *testing.T, r *rig.Rig) (in clusterview.Instance) {
	t.Helper()
	if err := r.Launch(ctx, o.members); err != nil {
		t.Fatal(err)
	}
	if o.members > 0 {
		if _, err := r.WaitDNS(ctx, o.members); err != nil {
			t.Fatal(err)
		}
	}
	r.Cloud.SetOutage(o.service, o.how)
	if err := r.Scale(ctx, o.members+1); err != nil {
		t.Fatal(err)
	}
	v, err := r.Wait(ctx, func(v *clusterview.View) error {
		if len(v.Instances) <= o.members || v.Instances[o.members].State != awsfake.Running {
			return errors.New("no instance was launched")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return v.Instances[o.members]
}

// serves returns an error unless the member of an instance is a healthy voter.
func serves(v *clusterview.View, instance string) error {
	if in, _ := v.Instance(instance); !in.Etcd.Serves {
		return errors.Join(fmt.Errorf("%s is %s, and no healthy voter", instance, in.State), in.Etcd.Err)
	}
	return nil
}

// reports returns an error unless the status port of an instance has a report with this cause.
func reports(ctx context.Context, in *clusterview.Instance, code states.Code, cause string) error {
	s, err := statusOf(ctx, in)
	if err != nil {
		return err
	}
	wanted := func(r states.Report) bool { return r.Code == code && strings.Contains(r.Text, cause) }
	if !slices.ContainsFunc(s.Reports, wanted) {
		return fmt.Errorf("%s has the reports %+v, want %s with %q", in.ID, s.Reports, code, cause)
	}
	return nil
}
