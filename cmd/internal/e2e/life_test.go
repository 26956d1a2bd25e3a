package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/acts"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// lifeSteps is what happens to the cluster once it has formed. [life.check] runs after each step.
// A step must also work as the first one, and must leave three members.
var lifeSteps = []struct {
	name string
	do   func(*life)
}{
	{"containers", (*life).containers},
	{"replace", (*life).replace},
	{"scale", (*life).scale},
	{"upgrade", (*life).upgrade},
	{"rekey", (*life).rekey},
	{"apply", (*life).apply},
	{"revert", (*life).revert},
	{"restore", (*life).restore},
	{"recover", (*life).recover},
	{"total-loss", (*life).loseEverything},
}

// TestLife takes one default cluster with authentication through its life, while applications use it.
// -run TestLife/rekey forms the cluster and runs only that step.
func TestLife(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Minute) // a busy machine takes half an hour
	defer cancel()
	l := form(ctx, t)
	l.check()
	l.knowsVerification()
	for _, step := range lifeSteps {
		passed := t.Run(step.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(ctx, 8*time.Minute)
			defer cancel()
			l := l.during(ctx, t)
			step.do(l)
			l.check()
		})
		if !passed {
			return // the next step would start from an unknown state
		}
	}
	l.checkPermissions()
}

// checkPermissions evaluates all requests with the policies that the manual gives the instances, the
// operator and the key.
func (l *life) checkPermissions() {
	const roles = "arn:aws:iam::123456789012:role/"
	group, zone := l.Options().Group, l.ZoneID()
	template := func(arguments string) string { return l.run("etcd-appliance template " + arguments) }
	cluster := " --cluster-name " + group + " --group " + group + " --region eu-central-1 --hosted-zone elephant.example.org --archive s3://backups/" + group
	keyPolicy := template("key-policy --role " + roles + "etcd --operator-role " + roles + "operator")
	requestsOf := func(source, role string) []localcloud.Request {
		requests := l.Cloud.TakeRequests(source)
		for i := range requests {
			if requests[i].Principal = roles + role; strings.HasPrefix(requests[i].Action, "kms:") {
				requests[i].ResourcePolicy = []byte(keyPolicy)
			}
		}
		return requests
	}
	iamtest.Allows(l.t, "the instances", template("iam-policy"+cluster+" --hosted-zone-id "+zone+" --log-group "+l.LogGroup()), requestsOf(group, "etcd"),
		"autoscaling:CompleteLifecycleAction", "kms:Sign", "logs:PutLogEvents", "route53:ChangeResourceRecordSets", "s3:PutObject")
	iamtest.Allows(l.t, "the operator", template("operator-policy"+cluster), requestsOf("operator", "operator"), "kms:Sign")
}

// The DNS waits are shorter than the stack's. All polling intervals are the defaults.
const lifeTTL, lifePropagation = 2 * time.Second, 4 * time.Second

// life is the cluster as one step sees it. The neighbour is the machine of the applications, and of an
// operator who is not logged in to an instance.
type life struct {
	*neighbour
	*lifeState
}

// lifeState is what lasts from one step to the next.
type lifeState struct {
	*users
	rounding  *roundingWatcher
	size      int
	minor     string
	cluster   uint64
	nextKey   string      // ID of the key that rekey changes to
	untrusted *tls.Config // has a certificate for root from a key that the cluster does not trust

	renewals []string // the commands of the containers, each of which is a host of app

	credentials []*appCredential
}

// during returns the same life for a subtest.
func (l *life) during(ctx context.Context, t *testing.T) *life {
	n := *l.neighbour
	n.archivedCluster = &archivedCluster{Rig: l.Rig, t: t, ctx: ctx}
	l.ledger.begin(t.Name())
	return &life{&n, l.lifeState}
}

// form launches the group, and admits and starts the applications.
func form(ctx context.Context, t *testing.T) *life {
	o := defaultStack(t)
	o.EtcdVersion, o.Look = "3.6", 500*time.Millisecond
	o.Args = []string{"--dns-ttl=" + lifeTTL.String(), "--dns-propagation=" + lifePropagation.String(), certificatePort}
	o.EtcdArgs = regexp.MustCompile(`--etcd-arg=(\S+)`).FindStringSubmatch(readPage(t, "kubernetes.md"))[1:] // what Kubernetes wants
	needsRoot(t, "kube-apiserver", "kube-controller-manager", "openssl", "node")
	r := rigtest.Open(ctx, t, o)
	r.Cloud.Record()
	l := &life{besideCluster(ctx, t, r, nameServerOf(t, r)), &lifeState{size: 3, minor: o.EtcdVersion}}
	l.createNextKey()
	l.must(r.Launch(ctx, l.size))
	l.examples = buildExamples(t)
	l.cluster = l.settled().ClusterIDs()[0]
	admit := stepsFor(t, "clients.md", 1)[0]
	for range 2 { // it is safe to repeat
		const want = "may read and write /app/, and no other keys"
		if out := l.run(admit); !strings.Contains(out, want) {
			t.Errorf("the output of admit lacks %q:\n%s", want, out)
		}
	}
	l.users = startUsers(l.neighbour)
	l.rounding = l.watchWithRounding()
	return l
}

// createNextKey also gives the rig a certificate from that key, so that it can watch the rotation.
func (l *life) createNextKey() {
	cloud := l.AWS(localcloud.Harness)
	created, err := rig.CreateKey(l.ctx, cloud)
	l.must(err)
	l.nextKey = *created.KeyId
	l.untrusted, err = rig.ClientTLS(l.ctx, cloud, l.nextKey, l.Options().Group, "root")
	l.must(err)
	l.must(l.AlsoTrust(l.ctx, l.nextKey))
}

func (l *life) settled() *clusterview.View {
	l.t.Helper()
	v, err := l.Wait(l.ctx, func(v *clusterview.View) error {
		for _, in := range v.Instances {
			if in.Lifecycle != "InService" && in.State == "running" {
				return fmt.Errorf("%s is %s", in.ID, in.Lifecycle)
			}
		}
		return errors.Join(v.Settled(l.size), v.Run(l.minor))
	})
	l.must(err)
	return v
}

// perform performs an act of the demo and the drill.
func (l *life) perform(a acts.Act) {
	l.t.Helper()
	l.size = a.Size
	play := acts.Play{Cluster: l, Patience: 5 * time.Minute, Lap: l.ledger.lap}
	l.must(play.Perform(l.ctx, []acts.Act{a}, 0))
	l.t.Log("\n" + play.Table())
}

// login opens a root shell on an instance, which has the instance role.
func (l *life) login(in clusterview.Instance) *machine {
	return openMachine(l.ctx, l.t, l.Rig, &in, l.Options().EtcdDir)
}

// store returns the cluster's archive.
func (l *life) store() archive.Store {
	return &archive.Bucket{S3: l.S3(), Name: "backups", Prefix: l.Options().Group + "/"}
}

// moment returns a time as an operator types it, and a revision that was acknowledged before it.
func (l *life) moment() (at string, revision int64) {
	revision = l.ledger.newest()
	return l.pastMoment(), revision
}

func (l *life) replace() {
	l.perform(acts.LoseFollower(l, 3))
	l.check()
	defer l.stopsInOrder()()
	l.perform(acts.ReplaceLeader(l, 3))
}

func (l *life) scale() {
	defer l.stopsInOrder()()
	l.perform(acts.Scale(l.Scale, 3, 5))
	l.check()
	l.perform(acts.Scale(l.Scale, 5, 3))
}

func (l *life) upgrade() {
	defer l.stopsInOrder()()
	l.t.Log(l.run("etcd-appliance roll --stack releaseetcd --to 3.7 --yes"))
	l.minor = "3.7"
	l.must(oneDownAtATime(l.Decisions()))
	neverHalted(l.t, l.Rig)
}

// rekey follows "Rotate the key" in docs/security.md.
func (l *life) rekey() {
	defer l.stopsInOrder()()
	steps, m := stepsFor(l.t, "security.md", 2), l.login(l.Latest().InService()[0])
	old, err := l.ClientTLS(l.ctx, "root")
	l.must(err)
	m.run("export ROLE=operator key=" + l.nextKey) // the page asks for credentials that may set tags
	closeOld, useOwn := steps[0], steps[1]
	l.t.Log(m.run(useOwn))
	l.untrusted = nil
	l.check() // the clients still have their old files

	l.perform(acts.LoseLeader(l, 3)) // its replacement finds the new key, and must accept the old one
	l.check()

	const stale = "kubernetes loses access"
	m = l.login(l.Latest().InService()[0])
	m.run("export ROLE=operator key=" + l.nextKey)
	if out := m.run(strings.TrimSpace(closeOld) + " --dry-run"); !strings.Contains(out, stale) {
		l.t.Errorf("the plan lacks %q:\n%s", stale, out)
	}
	for _, renewal := range l.renewals {
		l.run(renewal)
	}
	l.run(renewRoot + "\netcd-appliance cert --user app --stack releaseetcd") // the cluster records this one
	l.renewKubernetes()
	out := m.run(closeOld)
	l.t.Log(out)
	if strings.Contains(out, "WARNING") {
		l.t.Error("the plan has a warning, although all applications have renewed")
	}
	l.untrusted = old
	l.must(oneDownAtATime(l.Decisions()))
}

// revert follows "Choose the time and the keys" in docs/backups.md, for the keys that were written first and for a
// namespace of Kubernetes.
func (l *life) revert() {
	l.defineWidgets()
	stopControllers := l.startControllers()
	shop, other := l.createNamespace("shop"), l.createNamespace("shop-2")
	at, _ := l.moment()
	prefix := ledgerPrefix + "TestLife/0"
	l.run("etcdctl del --prefix " + prefix + " | grep -v '^0$'\netcdctl put " + prefix + "-stray wrong")
	shop.delete()
	other.delete()
	eventually(l.ctx, l.t, func() error { return errors.Join(shop.isGone(), other.isGone()) })
	l.must(l.Archived(l.ctx))

	m := l.login(l.Latest().InService()[0])
	blocks := blocksOf(readPage(l.t, "backups.md"))
	block := exampleTime.ReplaceAllString(blocks[slices.IndexFunc(blocks, func(b string) bool { return strings.Contains(b, "--until now --yes") })], at)
	m.run(strings.ReplaceAll(block, "/app/", prefix))
	if stray := l.run("etcdctl get " + prefix + "-stray"); stray != "" {
		l.t.Errorf("a key that was created after %s is left: %s", at, stray)
	}

	stopControllers()
	l.t.Log(m.run(exampleTime.ReplaceAllString(stepsFor(l.t, "kubernetes.md", 1)[0], at)))
	defer l.startControllers()()
	shop.awaitGarbageCollector()
	shop.isBack()
	l.must(other.isGone())
}

// restore follows "Restore the whole cluster" in docs/backups.md: it goes back to a moment, and
// undoes that. Since that moment, one application is dismissed and another is admitted.
func (l *life) restore() {
	steps, m, old := append(stepsFor(l.t, "dev/data.md", 1), stepsFor(l.t, "backups.md", 1)...), l.login(l.Latest().InService()[0]), l.cluster
	restores := regexp.MustCompile(`Restore +revision (\d+)`)
	l.admitWithPassword("kiosk")
	at, before := l.moment()
	after, archived := l.ledger.newest(), l.beside(l.Archived)
	l.run("etcd-appliance admit releaseetcd late --prefix /late/ --dir late")
	l.addCredential("late", "late", "")
	l.run("etcd-appliance dismiss releaseetcd kiosk --yes")
	l.expectDismissal("kiosk")
	archived()
	if revision := l.replaced(m.run(exampleTime.ReplaceAllString(steps[0], at)), restores, before); revision >= after {
		l.t.Errorf("revision %d was written after %s, and revision %d is restored", after, at, revision)
	}
	l.check()
	l.ledger.undoLoss()
	l.replaced(m.run(strings.Replace(steps[1], "58bb4e6c5069249f", fmt.Sprintf("%016x", old), 1)), restores, after)
}

// recover follows "The command recover" in docs/dev/recovery.md, on a follower. The operator
// then gives up the writes that only the lost members may have had.
func (l *life) recover() {
	survivor, _ := l.Latest().Follower()
	m, before, old, complete := l.login(survivor), l.ledger.newest(), l.cluster, time.Now()
	l.must(l.Archived(l.ctx))
	lost := othersThan(l.Latest(), survivor.ID)
	destroy(l.ctx, l.t, l.Rig, lost...)
	l.replaced(m.run(stepsFor(l.t, "dev/recovery.md", 1)[0]), upTo, before)
	loss, _ := l.awaitLoss(old, complete)
	l.must(fromLaptop(l.ctx, l.t, l.Rig, "kept delete "+loss.Name()+" --yes", cli.ExitOK, "Cleared the report"))
}

// replaced waits for a new cluster, and tells the ledger the last revision of the old one that an
// operator was promised. That is the highest one in an output, and must not be below a limit.
func (l *life) replaced(output string, pattern *regexp.Regexp, atLeast int64) (promised int64) {
	l.t.Helper()
	l.t.Log(output)
	for _, found := range pattern.FindAllStringSubmatch(output, -1) {
		revision, _ := strconv.ParseInt(found[1], 10, 64)
		promised = max(promised, revision)
	}
	if promised < atLeast {
		l.t.Fatalf("the new cluster continues from revision %d, although %d could be restored", promised, atLeast)
	}
	v, err := l.Wait(l.ctx, func(v *clusterview.View) error {
		if slices.Contains(v.ClusterIDs(), l.cluster) {
			return fmt.Errorf("cluster %x still runs", l.cluster)
		}
		return v.Settled(l.size)
	})
	l.must(err)
	l.cluster = v.ClusterIDs()[0]
	now, err := clientOf(l.t, l.Rig, urlsOf(v)...).Get(l.ctx, "any")
	l.must(err)
	l.announceLoss(promised, now.Header.Revision)
	return promised
}
