package machine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

// filed looks at the cluster of prod.yaml between the commands of the pipeline.
type filed struct {
	user
	members    []listedMember
	app        *clientv3.Client
	writes     writelog.Log
	stopWriter func()
	log        string // the path of the job's log
}

// as connects with the secrets that apply has written.
func (f *filed) as(t *testing.T, name, stem string) (*clientv3.Client, error) {
	t.Helper()
	dir := filepath.Join(f.dir, "etcd-secrets", "prod", name)
	identity, err := tlsfiles.Open(tlsfiles.Files{CA: dir + "/ca.pem", Cert: dir + "/" + stem + ".pem", Key: dir + "/" + stem + ".key"})
	if err != nil {
		t.Fatal(err)
	}
	settings := clientv3.Config{TLS: identity.Client(""), DialTimeout: 30 * time.Second, Logger: zap.NewNop()}
	for _, m := range f.members {
		settings.Endpoints = append(settings.Endpoints, "https://"+m.Address+":2379")
	}
	if password, err := os.ReadFile(dir + "/password"); err == nil {
		settings.Username, settings.Password = name, strings.TrimSpace(string(password))
	}
	client, err := clientv3.New(settings)
	if err == nil {
		t.Cleanup(func() { client.Close() })
	}
	return client, err
}

func (f *filed) reportsReads(t *testing.T, key string) error {
	t.Helper()
	client, err := f.as(t, "reports", "client")
	if err == nil {
		_, err = client.Get(t.Context(), key)
	}
	return err
}

func (f *filed) startsWriter(t *testing.T) {
	f.members, _ = f.awaits(t, allHealthy)
	var err error
	if f.app, err = f.as(t, "app", "app"); err != nil {
		t.Fatal(err)
	}
	n := 0
	f.stopWriter = writelog.Repeat(t.Context(), 100*time.Millisecond, func(ctx context.Context) {
		n++
		_ = f.writes.Put(ctx, f.app, 5*time.Second, fmt.Sprint("/app/written/", n), "v") // the log counts failures
	})
	if err := f.reportsReads(t, "/billing/a"); err != nil {
		t.Errorf("the written password does not work: %v", err)
	}
	password, err := os.ReadFile(filepath.Join(f.dir, "etcd-secrets/prod/reports/password"))
	printed, unread := os.ReadFile(f.log)
	if err := errors.Join(err, unread); err != nil || !bytes.Contains(printed, []byte("Applied")) || bytes.Contains(printed, bytes.TrimSpace(password)) {
		t.Errorf("the job's log has the password: %v", err)
	}
}

func (f *filed) securityGroup(t *testing.T) *string {
	t.Helper()
	return &regexp.MustCompile(`SecurityGroupId +(sg-\w+)`).FindStringSubmatch(f.types(t, "", 0, "SecurityGroupId", "settings prod"))[1]
}

func (f *filed) changesByHand(t *testing.T) {
	if err := f.reportsReads(t, "/billing/a"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("a prefix that has left the file is read with %v", err)
	}
	groups, group := autoscaling.NewFromConfig(cloud.AWS(region)), aws.String(f.group())
	_, opened := ec2.NewFromConfig(cloud.AWS(region)).AuthorizeSecurityGroupIngress(t.Context(), &ec2.AuthorizeSecurityGroupIngressInput{
		GroupId: f.securityGroup(t), IpPermissions: []ec2types.IpPermission{{
			IpProtocol: aws.String("tcp"), FromPort: aws.Int32(2379), ToPort: aws.Int32(2379), IpRanges: []ec2types.IpRange{{CidrIp: aws.String("0.0.0.0/0")}},
		}},
	})
	f.awaits(t, allHealthy)
	f.types(t, "", 0, `opens tcp port 2379 of sg-\w+ to 0.0.0.0/0`, "status prod")
	_, suspended := groups.SuspendProcesses(t.Context(), &autoscaling.SuspendProcessesInput{AutoScalingGroupName: group, ScalingProcesses: []string{"Launch", "Terminate"}})
	_, deleted := groups.DeleteLifecycleHook(t.Context(), &autoscaling.DeleteLifecycleHookInput{AutoScalingGroupName: group, LifecycleHookName: aws.String("etcd-appliance-launching")})
	if err := errors.Join(opened, suspended, deleted); err != nil {
		t.Fatal(err)
	}
	f.types(t, "", 0, "updated", "etcdctl prod --yes role grant-permission app read /billing/ --prefix")
	f.types(t, "n\n", 1, `Repairs +a rule.*launching.*Launch.*Terminate.*Removes +its earlier grant to read /billing/.*Apply prod.yaml\? .*nothing was changed`, "apply prod.yaml")
}

func (f *filed) isRepaired(t *testing.T) {
	if out := f.types(t, "", 0, "^Healthy", "status prod"); strings.Contains(out, "0.0.0.0/0") {
		t.Error("the port is still open")
	}
	if _, err := f.app.Get(t.Context(), "/billing/a"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("a grant that was added by hand is used with %v", err)
	}
	f.types(t, "", 0, "Drift +the file lacks the application reports.*Nothing to change", "apply prod.yaml --yes")
	if err := f.reportsReads(t, "/billing/totals/a"); err != nil {
		t.Errorf("without --prune, the application is locked out: %v", err)
	}
}

func (f *filed) isPruned(t *testing.T) {
	if err := f.reportsReads(t, "/billing/totals/a"); !errors.Is(err, rpctypes.ErrAuthFailed) {
		t.Errorf("a pruned application logs in with %v", err)
	}
	f.types(t, "", 0, `"changes": false`, "dismiss prod reports --yes --json")
	f.types(t, "", 1, "cannot take them back to 3.6", "roll prod --to 3.6 --yes")
	f.types(t, "", 0, "Nothing to change", "update prod --etcd-version 3.7 --dry-run")
}

// exports also moves a role to another application, and takes a password away, at one prompt.
func (f *filed) exports(t *testing.T) {
	f.types(t, "", 0, "ETCDCTL_USER", "admit prod shop --prefix /shop/ --password --max-size 1.5MiB"+roleFlag("shop"))
	f.types(t, "", 0, "created", "etcdctl prod --yes user add bare --no-password")
	exported, err := f.command(t.Context(), "settings", "prod", "--export").Output()
	save := func(text string) {
		t.Log(text)
		if err := errors.Join(err, os.WriteFile(filepath.Join(f.dir, "exported.yaml"), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	save(string(exported))
	f.types(t, "", 0, "Nothing to change", "apply exported.yaml")
	role := regexp.MustCompile(`    role: \S+/shop\n`).FindString(string(exported))
	moved := strings.NewReplacer(role, role[:len(role)-1]+"-next\n", "    password: true\n", "", "  app:\n", "  app:\n"+role).Replace(string(exported))
	save(moved)
	f.types(t, "y\n", 0, `Removes +the password of shop.*Allows +\S+/shop, which then gets certificates for app.*Applied`, "apply exported.yaml")
	f.types(t, "", 0, "Nothing to change", "apply exported.yaml")
	f.types(t, "", 0, "Deletes +the user bare.*Deletes +the user shop.*Applied", "apply prod.yaml --prune --yes")
	f.types(t, "", 0, "started: apply prod.yaml.*ended: apply prod.yaml .*ClientCidr2.*remove ingress.*shop has no password", "events prod")
}

func (f *filed) losesNothing(t *testing.T) {
	f.stopWriter()
	lost, err := f.writes.Lost(t.Context(), f.app, "/app/written/")
	progress := f.writes.Progress()
	if t.Logf("the writer: %+v", progress); err != nil || len(lost) > 0 || progress.Acked < 100 {
		t.Errorf("%d of %d writes are lost: %v", len(lost), progress.Acked, err)
	}
	members, _ := f.awaits(t, allHealthy)
	if !slices.EqualFunc(members, f.members, func(a, b listedMember) bool { return a.Instance == b.Instance }) {
		t.Errorf("the instances %v were replaced by %v", f.members, members)
	}
}
