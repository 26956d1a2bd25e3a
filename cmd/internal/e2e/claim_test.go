package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// The first daemon cannot form a cluster of three alone. The others start only after it has
// extended its launch.
func TestClaim_InBucketFormsClusterWithoutDNS(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	defer cancel()
	var started, extended atomic.Bool
	once := startsOnce()
	r := rigtest.Open(ctx, t, rig.Options{
		EtcdDir: rigtest.Etcd(t), EtcdVersion: "3.7", Bucket: "claims", Args: []string{"--hosted-zone="},
		Cloud: awsfake.Options{Log: func(call awsfake.Call, err error) {
			if call.Action == "RecordLifecycleActionHeartbeat" && err == nil {
				extended.Store(true)
			}
		}},
		Prepare: func(i localcloud.Instance, disk string) ([]string, error) {
			if started.Swap(true) && !extended.Load() {
				return []string{"--help"}, nil // it exits, and is started again
			}
			return once(i, disk)
		},
	})
	if err := r.Launch(ctx, 3); err != nil {
		t.Fatal(err)
	}
	v, err := r.Wait(ctx, func(v *clusterview.View) error { return errors.Join(v.Healthy(3), v.ClaimRight()) })
	if err != nil {
		t.Fatal(err)
	}
	client := s3.NewFromConfig(r.AWS(localcloud.Harness), func(o *s3.Options) { o.UsePathStyle = true })
	list, err := client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: new("claims")})
	if err != nil || len(list.Contents) != 1 {
		t.Fatalf("the bucket has %+v, want only the claim: %v", list, err)
	}
	var claim []byte
	r.Cloud.Do(func(c *awsfake.Cloud) { claim = c.Object("claims", "etcd-appliance/releaseetcd/claim") })
	if _, err := tokenOf(strings.TrimSuffix(string(claim), "\n"), v); err != nil {
		t.Error(err)
	}
	if records := recordsOf(r); len(records) > 0 {
		t.Errorf("the hosted zone has %v", records)
	}
}

// tokenOf returns the token of a claim, and an error unless its text is exactly that of the view.
func tokenOf(claim string, v *clusterview.View) (string, error) {
	var members []string
	for _, i := range v.InService() {
		members = append(members, regexp.QuoteMeta(i.ID+"="+i.Address))
	}
	slices.Sort(members)
	want := fmt.Sprintf(`^v=1 state=formed token=(releaseetcd-i-\S+) cluster=%x members=%s$`, v.Claim.ClusterID, strings.Join(members, ","))
	found := regexp.MustCompile(want).FindStringSubmatch(claim)
	if found == nil {
		return "", fmt.Errorf("the claim is %q, want %s", claim, want)
	}
	return found[1], nil
}

// recordsOf returns the values in all hosted zones by type and name, except NS and SOA.
func recordsOf(r *rig.Rig) map[string][]string {
	records := map[string][]string{}
	r.Cloud.Do(func(c *awsfake.Cloud) {
		for _, zone := range c.Zones() {
			for _, set := range c.Records(zone.ID) {
				if key := set.Type + " " + set.Name; set.Type != "NS" && set.Type != "SOA" {
					records[key] = append(records[key], set.Values...)
				}
			}
		}
	})
	return records
}

// publishedExactly waits until a cluster with TLS has settled. It checks what the members report,
// and that the hosted zones have its claim, its records and nothing else. It returns what a
// replacement must not change.
func publishedExactly(ctx context.Context, t *testing.T, r *rig.Rig, n int) (identity string) {
	t.Helper()
	v, err := r.WaitDNS(ctx, n)
	if err != nil {
		t.Fatal(err)
	}
	name, want := r.Name()+".", map[string][]string{}
	for _, i := range v.InService() {
		want["A "+name] = append(want["A "+name], i.Address)
		for service, port := range map[string]int{"_etcd": 2379, "_etcd-client-ssl": 2379, "_etcd-client-ssl-http": 2383, "_etcd-server-ssl": 2380} {
			key := "SRV " + service + "._tcp." + name
			want[key] = append(want[key], fmt.Sprintf("1 1 %d %s.", port, i.DNSName))
		}
		for _, m := range i.Etcd.Members {
			if of, _ := v.Instance(m.Name); !slices.Equal(m.ClientURLs, []string{"https://" + of.Address + ":2379"}) {
				t.Errorf("%s lists %s at %v", i.ID, m.Name, m.ClientURLs)
			}
		}
		eventually(ctx, t, func() error {
			return withClient(ctx, i.Etcd.URL, r.Options().TLS, func(ctx context.Context, c *clientv3.Client) error {
				status, err := c.Status(ctx, i.Etcd.URL)
				if err == nil && len(status.Errors) > 0 {
					return fmt.Errorf("%s reports %q", i.ID, status.Errors)
				}
				return err
			})
		})
	}
	for _, values := range want {
		slices.Sort(values)
	}
	eventually(ctx, t, func() error { // nothing waits for this record
		if http := "SRV _etcd-client-ssl-http._tcp." + name; !slices.Equal(recordsOf(r)[http], want[http]) {
			return fmt.Errorf("%s is %q", http, recordsOf(r)[http])
		}
		return nil
	})
	got, claim := recordsOf(r), "TXT _etcd-bootstrap."+name
	// A long text is split into several strings.
	token, err := tokenOf(strings.NewReplacer(`" "`, "", `"`, "").Replace(strings.Join(got[claim], "\n")), v)
	if err != nil {
		t.Error(err)
	}
	if delete(got, claim); !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the records are\n%q\nwant\n%q", got, want)
	}
	return fmt.Sprintf("cluster %x, token %s", v.Claim.ClusterID, token)
}

// startsOnce returns a [rig.Options.Prepare] that fails the test if a daemon exits. The rig would
// otherwise restart it unnoticed.
func startsOnce() func(localcloud.Instance, string) ([]string, error) {
	var started sync.Map
	return func(i localcloud.Instance, _ string) ([]string, error) {
		if _, again := started.LoadOrStore(i.ID, true); again {
			return nil, fmt.Errorf("the daemon of %s has exited", i.ID)
		}
		return nil, nil
	}
}

// logsAreJSON checks that each complete line of every daemon has a level and a message.
func logsAreJSON(t *testing.T, r *rig.Rig) {
	t.Helper()
	files, _ := filepath.Glob(r.LogFile("i-*"))
	if len(files) == 0 {
		t.Error("no daemon has a log")
	}
	for _, file := range files {
		log, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(log)) {
			var entry struct{ Level, Message string }
			err := json.Unmarshal([]byte(line), &entry)
			if strings.HasSuffix(line, "\n") && (err != nil || entry.Level == "" || entry.Message == "") {
				t.Errorf("%s has a line that is not a valid JSON entry: %s", file, line)
			}
		}
	}
}
