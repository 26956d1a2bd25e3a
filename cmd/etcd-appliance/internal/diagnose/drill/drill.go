// Package drill proves on a user's account that a stack repairs itself and loses no write.
package drill

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/wait"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/acts"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// lookEvery keeps the drill far below the request limits of AWS, which the daemons share.
const lookEvery = 2 * time.Second

// Options describe a drill.
type Options struct {
	*clusterview.Watcher
	Config     *config.Config // with the name of the hosted zone
	AWS        aws.Config
	Groups     cluster.Groups
	Archive    archive.Store
	TLS        *tls.Config
	Nameserver string
	TotalLoss  bool
	Patience   time.Duration // for an act that replaces one instance
	Out        io.Writer

	// Survey reads the status from CloudWatch. It is nil if the daemons send none.
	Survey func(context.Context) (*status.Survey, error)
	// Revert and Verify are the operator's commands, so that the drill proves these.
	Revert func(ctx context.Context, prefix string, at time.Time) error
	Verify func(context.Context) error
}

// Drill is a drill from its checks to its report.
type Drill struct {
	Options

	size     int
	version  string
	client   client
	members  func(context.Context) ([]string, error) // waits for a healthy cluster, and returns its client URLs
	play     acts.Play
	stop     context.CancelFunc
	watching sync.WaitGroup
}

// New starts to watch the cluster, until [Drill.Close].
func New(o Options) *Drill {
	c, d := o.Config, &Drill{Options: o}
	d.client = client{
		url: cluster.ClientURL(c, c.ClusterName+"."+strings.TrimSuffix(c.HostedZone, ".")), tls: o.TLS,
		prefix: Prefix + strconv.FormatInt(time.Now().Unix(), 10) + "/",
		resolver: &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, o.Nameserver)
		}},
	}
	d.members = d.healthyMembers
	d.play = acts.Play{Cluster: d, Patience: o.Patience, Lost: d.lost}
	d.play.Lap = func() time.Duration { return d.client.log.Lap().Lap }
	ctx, stop := context.WithCancel(context.Background())
	d.stop = stop
	d.watching.Go(func() { d.Watch(ctx, lookEvery) })
	return d
}

// Close ends the watch.
func (d *Drill) Close() {
	d.stop()
	d.watching.Wait()
}

// Check returns why the drill must not start. It changes nothing.
func (d *Drill) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	begun := time.Now()
	v, err := d.Wait(ctx, func(v *clusterview.View) error {
		if time.Since(begun) > 5*time.Second { // the first probes include a handshake, which a busy member can delay
			return nil
		}
		return v.Settled(v.Desired)
	})
	if err == nil {
		err = errors.Join(v.Settled(v.Desired), d.checkHooks(ctx), d.Groups.CheckReplaces(ctx, "HealthCheck", "ReplaceUnhealthy", "InstanceRefresh"))
	}
	if err != nil {
		return err
	}
	if d.size = v.Desired; d.size < 3 {
		return errors.New("a cluster of fewer than 3 members does not survive the loss of one")
	}
	d.version = v.InService()[0].Etcd.Version
	if !d.TotalLoss {
		return nil
	}
	if d.Config.OnTotalLoss != states.RestoreOnTotalLoss {
		return fmt.Errorf("%s: the daemons do not restore a lost cluster", d.Config.Source("on-total-loss"))
	}
	return errors.Join(d.checkUnused(ctx), d.checkAlarm(ctx, false))
}

func (d *Drill) checkUnused(ctx context.Context) error {
	n, err := d.client.foreign(ctx, d.member())
	if err == nil && n > 0 {
		return fmt.Errorf("--total-loss requires an unused cluster, but this one has application keys: %d", n)
	}
	return err
}

// member returns a URL that does not depend on what resolvers have cached.
func (d *Drill) member() string {
	if leader, found := d.Latest().Leader(); found {
		return leader.Etcd.URL
	}
	return d.client.url
}

// Program returns the acts. The harmless ones come first, so that no instance is terminated unless the archive works.
func (d *Drill) Program() []acts.Act {
	n := d.size
	act := func(title string, trigger func(context.Context) error) acts.Act {
		return acts.Act{Title: title, Size: n, Trigger: trigger}
	}
	refresh := act("refresh all instances, one at a time", d.refresh)
	refresh.Timeout = time.Duration(n) * d.Patience
	program := []acts.Act{
		act("write through the DNS name", d.client.awaitWrite), act("delete the test keys and revert the deletion", d.revert),
		acts.LoseFollower(d, n), acts.ReplaceLeader(d, n), refresh, act("verify the archive", d.verify),
	}
	if d.TotalLoss {
		program = append(program, d.loseAll(), act("wait for the alarm", func(ctx context.Context) error {
			return wait.For(ctx, lookEvery, func() error { return d.checkAlarm(ctx, true) })
		}))
	}
	if d.Survey != nil {
		program = append(program, act("check that CloudWatch shows a healthy cluster", d.awaitVerdict))
	}
	return program
}

// Run performs the acts. It deletes its keys unless one has failed: they are evidence then.
func (d *Drill) Run(ctx context.Context) error {
	stopShowing := d.showProgress()
	err := d.play.Perform(ctx, d.Program(), 0)
	stopShowing()
	if d.client.pause(); err != nil {
		return err
	}
	return d.client.deleteKeys(ctx, d.member())
}

// lost waits until the client can write, and counts what the worst member lacks.
func (d *Drill) lost(ctx context.Context) (worst int, err error) {
	if err := d.client.awaitWrite(ctx); err != nil {
		return 0, err
	}
	members, err := d.members(ctx)
	if err != nil {
		return 0, err
	}
	for _, member := range members {
		lost, err := d.client.lost(ctx, member)
		if err != nil {
			return 0, err
		}
		worst = max(worst, len(lost))
	}
	return worst, nil
}

func (d *Drill) healthyMembers(ctx context.Context) (urls []string, err error) {
	v, err := d.WaitHealthy(ctx, d.size)
	if err != nil {
		return nil, err
	}
	for _, i := range v.InService() {
		urls = append(urls, i.Etcd.URL)
	}
	return urls, nil
}

func (d *Drill) revert(ctx context.Context) error {
	// The archive dates a change by the leader's clock, to the second.
	const margin = 2 * time.Second
	if err := d.archived(ctx); err != nil {
		return err
	}
	before := time.Now().Add(margin)
	if err := errors.Join(wait.Sleep(ctx, 2*margin), d.client.deleteKeys(ctx, d.member()), d.archived(ctx)); err != nil {
		return err
	}
	return d.Revert(ctx, d.client.prefix, before)
}

func (d *Drill) verify(ctx context.Context) error {
	if err := d.archived(ctx); err != nil {
		return err
	}
	return d.Verify(ctx)
}

// archived pauses the client, and waits until S3 has the cluster's revision.
func (d *Drill) archived(ctx context.Context) error {
	d.client.pause()
	now, err := d.client.do(ctx, d.member(), clientv3.OpGet(Prefix))
	if err != nil {
		return err
	}
	return wait.For(ctx, lookEvery, func() error {
		plan, err := archive.NewPlan(ctx, d.Archive, archive.Target{Cluster: archive.ClusterID(now.Header.GetClusterId())})
		if err == nil && plan.Revision < now.Header.GetRevision() {
			return fmt.Errorf("the archive ends at revision %d, and the cluster at %d", plan.Revision, now.Header.GetRevision())
		}
		return err
	})
}

// loseAll checks the keys again, because an application may have started since the drill has.
func (d *Drill) loseAll() acts.Act {
	act := acts.LoseAll(d, d.size, func(ctx context.Context) error { return errors.Join(d.archived(ctx), d.checkUnused(ctx)) })
	terminate := act.Trigger
	act.Timeout = 2 * d.Patience
	act.Trigger = func(ctx context.Context) error {
		old := d.Latest().Claim.ClusterID
		if err := terminate(ctx); err != nil {
			return err
		}
		d.client.log.Mark(time.Now()) // the client is paused, so its wait begins here
		_, err := d.Wait(ctx, func(v *clusterview.View) error {
			if leader, found := v.Leader(); !found || leader.Etcd.ClusterID == old {
				return errors.New("no restored cluster is serving")
			}
			return nil
		})
		return err
	}
	return act
}

func (d *Drill) awaitVerdict(ctx context.Context) error {
	return wait.For(ctx, lookEvery, func() error {
		v, err := d.Survey(ctx)
		if err == nil && !v.IsWhole() {
			return errors.New(v.Verdict.Title + ". " + v.Verdict.Cause)
		}
		return err
	})
}
