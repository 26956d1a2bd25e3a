package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// TestMigrate_In follows docs/migrate.md with a control plane of kubeadm, which writes throughout.
func TestMigrate_In(t *testing.T) {
	t.Parallel()
	steps := stepsFor(t, "migrate.md", 6)
	for _, minor := range []string{"3.5", "3.6", "3.7"} {
		t.Run(minor, func(t *testing.T) {
			t.Parallel()
			needsRoot(t, "kubeadm", "kube-apiserver")
			p := startControlPlane(newSite(t, minor, rig.Without{}))
			plan, preflight, trust, finish, leave, cleanUp := steps[0], steps[1], steps[2], steps[3], steps[4], steps[5]
			p.joinAndLoseGroup(plan, preflight, trust, cleanUp)
			p.joinAndFinish(finish, leave)
			p.changeCertificates()
			p.verify()
		})
	}
}

// controlPlane is kube-apiserver beside three old members, and a client that creates ConfigMaps.
type controlPlane struct {
	*site
	machine *neighbour
	api     atomic.Pointer[kubernetes]
	ledger  ledger
	pause   sync.Mutex // holds the client between two writes
	stop    func()
}

const kubeadmCertificates = `cat >kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 192.0.2.1}
nodeRegistration: {name: old, criSocket: "unix:///none"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.0
certificatesDir: $PWD/pki
etcd: {local: {serverCertSANs: [%[1]s], peerCertSANs: [%[1]s]}}
END
for phase in etcd-ca etcd-server etcd-peer etcd-healthcheck-client apiserver-etcd-client; do
  kubeadm init phase certs $phase --config kubeadm.yaml
done
mv pki/etcd/* pki/apiserver-etcd-client.* .
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=etcd-ca -keyout other.key -out other.crt 2>/dev/null
cat other.crt ca.crt >bundle.crt`

func startControlPlane(s *site) *controlPlane {
	s.run(fmt.Sprintf(kubeadmCertificates, strings.Join(s.hosts, ", ")), 0, "")
	s.env = append(s.env, "ETCDCTL_CACERT=ca.crt", "ETCDCTL_CERT=healthcheck-client.crt", "ETCDCTL_KEY=healthcheck-client.key")
	s.startOld("--cert-file=server.crt --key-file=server.key --peer-cert-file=peer.crt --peer-key-file=peer.key " +
		"--{,peer-}{trusted-ca-file=ca.crt,client-cert-auth=true} --snapshot-count=10000 --auto-compaction-retention=5s --max-request-bytes=3000000")
	p := &controlPlane{site: s, machine: besideCluster(s.t.Context(), s.t, s.Rig, nameServerOf(s.t, s.Rig))}
	p.switchTo(p.oldFlags(s.urls(s.hosts)...))
	ctx, cancel := context.WithCancel(s.t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			p.pause.Lock()
			_ = p.create(ctx, p.api.Load()) // only acknowledged writes count
			p.pause.Unlock()
		}
	})
	p.stop = func() { cancel(); writing.Wait() }
	s.t.Cleanup(p.stop)
	return p
}

func (p *controlPlane) oldFlags(servers ...string) string {
	return fmt.Sprintf("--etcd-servers=%s --etcd-cafile=%s/ca.crt --etcd-certfile=%[2]s/apiserver-etcd-client.crt --etcd-keyfile=%[2]s/apiserver-etcd-client.key",
		strings.Join(servers, ","), p.dir)
}

func (p *controlPlane) create(ctx context.Context, api *kubernetes) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	name := fmt.Sprint("move-", time.Now().UnixNano())
	revision, err := api.create(ctx, name)
	if err == nil {
		p.ledger.Add(writelog.Write{Key: configMaps + name, Value: name, Revision: revision})
	}
	return err
}

// writes waits for the next write, which needs a quorum.
func (p *controlPlane) writes(api *kubernetes) {
	p.t.Helper()
	eventually(p.t.Context(), p.t, func() error { return p.create(p.t.Context(), api) })
}

// switchTo replaces the API server by one with other flags, as a rolling restart does.
func (p *controlPlane) switchTo(flags string) {
	next := p.machine.runAPIServer(flags)
	p.writes(next)
	if old := p.api.Swap(next); old != nil {
		old.stop()
	}
}

var printedSettings = regexp.MustCompile(`Settings='ETCD_APPLIANCE_COMPACT_AFTER=(\S+);ETCD_APPLIANCE_ETCD_ARG=(.*)'`)

func (p *controlPlane) joinAndLoseGroup(plan, preflight, trust, cleanUp string) {
	const state = "etcdctl member list; etcdctl get --keys-only --prefix _etcd-appliance/"
	unchanged := "^" + regexp.QuoteMeta(p.run(state, 0, "old0")) + "$"
	hosts := strings.NewReplacer("10.0.0.5", p.urls(p.hosts)[0])
	settings := printedSettings.FindStringSubmatch(p.run(hosts.Replace(plan), 0, printedSettings.String()))
	p.flags = []string{"--compact-after=" + settings[1], "--etcd-arg=" + settings[2]}
	p.launchJoining()
	p.await(preflight, 0, `^(pass .*\n){9}pass .*3 instances\n$`)
	p.await(stackStatus, 1, "run etcd-appliance migrate trust")
	p.run(strings.ReplaceAll(trust, " ca.", " other."), 1, "(?s)FAIL cluster.*nothing was changed")
	p.run(state, 0, unchanged)
	p.run(strings.Replace(trust, "ca.crt", "bundle.crt", 1), 0, "The instances now join")
	p.awaitJoined()
	p.run(hosts.Replace(cleanUp), 1, "still runs, and would join again")

	p.freezeAfterRenewal()
	_, err := autoscaling.NewFromConfig(p.AWS("operator")).DeleteAutoScalingGroup(p.t.Context(),
		&autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: aws.String("releaseetcd"), ForceDelete: aws.Bool(true)})
	p.must(err)
	p.writes(p.api.Load())
	p.run(hosts.Replace(cleanUp), 0, `(?s)(removed i-.*){2}The group has left`)
	p.run(state, 0, unchanged)
	p.await(fmt.Sprint("etcdctl get any --rev ", p.ledger.newest()), 1, "has been compacted")
}

// freezeAfterRenewal ends the archive with a write that is then overwritten, as the API server's lease is
// every 10 s. After a compaction, the next group cannot prove that the cluster has had this write.
func (p *controlPlane) freezeAfterRenewal() {
	ctx := p.t.Context()
	p.pause.Lock()
	defer p.pause.Unlock()
	p.run("etcdctl put renewed 1", 0, "OK")
	eventually(ctx, p.t, func() error { return p.Archived(ctx) })
	for _, in := range p.Look(ctx).InService() {
		p.must(p.Freeze(in.ID)) // so that none leaves by itself
	}
	p.await("etcdctl put renewed 2", 0, "OK") // the old members elect a leader
}

// reviewFirstFolder follows the remedy of data_kept for the archive of the lost group.
func (p *controlPlane) reviewFirstFolder() {
	const kept = "etcd-appliance kept --data-dir . --archive s3://backups/releaseetcd "
	listed := regexp.MustCompile(`(\w+) +archive +may have writes`)
	p.await(kept+"list", 0, listed.String())
	folder := listed.FindStringSubmatch(p.run(kept+"list", 0, listed.String()))[1]
	p.run(kept+"diff --spool-dir . "+folder, 0, `^(waiting for .*\n)*(/registry/leases/.*\n)?renewed  "1"  \(cluster: "2".*\n.*has compacted revision`)
	p.run(kept+"delete "+folder, 0, "Cleared the report")
}

func (p *controlPlane) joinAndFinish(finish, leave string) {
	eventually(p.t.Context(), p.t, func() error { // AWS keeps the name until the instances are terminated
		found, err := autoscaling.NewFromConfig(p.AWS("operator")).DescribeAutoScalingGroups(p.t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{})
		if err == nil && len(found.AutoScalingGroups) > 0 {
			return fmt.Errorf("the group still has %d instances", len(found.AutoScalingGroups[0].Instances))
		}
		return err
	})
	p.launchJoining()
	p.awaitInService()
	// The old members have compacted the changes that no group has archived.
	p.await("etcd-appliance archive verify --stack releaseetcd", 1, "the archive lacks the changes of revisions")
	p.run("etcd-appliance archive accept --stack releaseetcd", 0, "")
	p.awaitJoined()
	p.reviewFirstFolder()
	p.await(fmt.Sprint("etcdctl get any --rev ", p.ledger.newest()), 1, "has been compacted") // by the group, which leads
	p.await("etcd-appliance archive verify --stack releaseetcd", 0, "the running cluster has the same data")
	p.run(strings.TrimSpace(finish)+" --observe 2s", 1, `(?s)old\d .*: \d+ requests, [1-9].*nothing was changed`)

	p.point(p.voters())
	p.run("head -c 2000000 /dev/zero | etcdctl put large --max-request-bytes 3000000 && etcdctl del large", 0, "OK")
	p.switchTo(p.oldFlags("https://releaseetcd.elephant.example.org:2379"))
	p.must(p.old[1].Kill())
	p.run(strings.TrimSpace(leave)+" --observe 2s", 1, "clients may still use the instances")
	p.run(finish, 0, `(?s)old1 [^\n]*: none, because it is down.*removed old1.*(removed old.*){2}The migration is finished`)
	p.run(finish, 0, "^The migration is finished")
	p.await(stackStatus, 0, "^Healthy.*\nNote: the migration is finished")
	p.run(leave, 1, "no external members")
	p.writes(p.api.Load())
}

// changeCertificates follows docs/integrations.md. The API server's certificate is about to expire
// when the timer renews it.
func (p *controlPlane) changeCertificates() {
	ctx, n := p.t.Context(), p.machine
	n.follow("Kubernetes")
	file := filepath.Join(n.dir, "kubernetes/pki/etcd/kubernetes")
	key, err := authority.Open(ctx, kms.NewFromConfig(p.AWS(localcloud.Harness)), rig.AuthorityKey)
	p.must(err)
	ca, err := key.CA(ctx, "releaseetcd", authority.ForClients)
	p.must(err)
	private, err := authority.PrivateKey(file + ".key")
	p.must(err)
	p.switchTo(n.blocks[0])
	brief, err := key.Issue(ctx, ca, private.Public(), &authority.Leaf{User: "kubernetes", Life: 2 * time.Second})
	p.must(err)
	p.must(os.WriteFile(file+".pem", authority.PEM(brief), 0o600))
	n.renew("kubernetes")
	time.Sleep(time.Until(brief.NotAfter) + time.Second)

	before := p.instances()
	p.must(rejects(ctx, before[0]+":2379", &tls.Certificate{Certificate: [][]byte{brief.Raw}, PrivateKey: private}))
	for _, command := range []string{stackStatus, "etcd-appliance events --stack releaseetcd"} {
		p.await(command, 0, "the client at .*its certificate has expired")
	}
	for _, in := range p.Look(ctx).InService() { // the API server must connect again
		p.must(p.StopEtcd(ctx, in.ID))
		_, err := p.WaitHealthy(ctx, 3)
		p.must(err)
	}
	p.writes(p.api.Load())

	p.joins.Store(false)
	bounded, cancel := context.WithTimeout(ctx, hang)
	defer cancel()
	replaceOther(bounded, p.t, p.Rig, "")
	p.point(slices.DeleteFunc(p.instances(), func(host string) bool { return slices.Contains(before, host) }))
	p.run("etcdctl get any --command-timeout 1s", 1, "") // with the old CA
	p.await("etcd-appliance events --stack releaseetcd", 0, "does not accept the server's certificate")
	p.writes(p.api.Load())
}

func (p *controlPlane) verify() {
	p.stop()
	writes := p.ledger.entries()
	for _, url := range p.urls(p.instances()) {
		p.must(withClient(p.t.Context(), url, p.Options().TLS, func(ctx context.Context, c *clientv3.Client) error { return hasWrites(ctx, c, writes) }))
	}
	p.t.Logf("each member has %d acknowledged writes; the longest gap was %s", len(writes), p.ledger.lap())
}
