// Package instance is the daemon on this machine: its adapters, and what runs beside its control loop.
package instance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/agent"
	"github.com/etcd-appliance/etcd-appliance/agent/daemon"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/web"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Run runs the daemon. It returns nil when the daemon was asked to stop and etcd has stopped.
func Run(ctx context.Context, c config.Config, load func() (config.Config, error), version string, out io.Writer) error {
	runtime.GOMAXPROCS(1)  // it is mostly idle, and etcd needs the cores; waking a second thread costs more than it saves
	debug.SetGCPercent(50) // the collector has little to do, and etcd needs the memory
	c.UseStoredKeys()
	board := status.NewBoard(version, rules(&c))
	board.Zone, board.Regions, board.Behaviour = c.HostedZone, c.ActiveRegions, behaviourOf(&c)
	server := web.NewServer(board)
	log, flush := openLog(&c, board, out)
	defer flush()
	for _, warning := range c.Warnings() {
		log.Warn().Msg(warning)
	}
	if err := hostmemory.LockProgram(); err != nil && !c.DryRun {
		log.Warn().Err(err).Msg("the daemon can stall if etcd fills the memory: raise its limit of locked memory to 128 MiB, as with LimitMEMLOCK=128M")
	}
	signals := make(chan os.Signal, 4)
	asked := ctx // ends with the first stop signal, which may already have arrived
	if !c.DryRun {
		signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
		defer signal.Stop(signals)
		ctx = context.WithoutCancel(ctx) // a signal is a fact for the decisions, and must not cancel all work immediately
	}
	inbox := make(chan func(), 64)
	dir, unlock, err := awaitDir(asked, &c, log)
	if asked.Err() != nil && dir == nil {
		return nil // without a data directory, no etcd runs that would have to stop
	}
	if err != nil {
		return err
	}
	defer func() { _ = unlock() }()
	if c.DryRun { // a daemon continues with the old settings instead
		if err := etcdproc.Check(etcdOptions(c, dir, log, nil), c.EtcdVersion); err != nil {
			return cli.UsageError(err)
		}
	}
	if harm := board.Rules.Harm; harm != "" { // a report would block the update that corrects it
		log.Warn().Str("reason", harm).Msg("no new member can join with these settings")
	}
	board.Rules.Quota = rules(&c).Quota // it depends on the volume, which may not have been mounted before
	watching, stop := context.WithCancel(ctx)
	defer stop()
	keeper := newKeeper(&c, &awsclient.Clients{Called: server.Called})
	renewal, err := useCertificates(watching, &c, dir, keeper, log)
	if err != nil {
		return err
	}
	defer renewal.stop()
	process, err := superviseEtcd(c, dir, log, func() { inbox <- func() {} })
	if err != nil {
		return err
	}
	defer func() { _ = process.Close() }() // etcd keeps running
	options := outside(c, server, log)
	client := newClient(connect.TLSHere(&c))
	defer client.Close()
	etcd, v3 := etcdPort(client, options.Servers), client.Etcd
	options.Process = process
	options.Disk = renewedDir{dir, renewal}
	options.Etcd = etcd
	options.V3 = v3
	options.Authority = &authority.Change{Keeper: keeper}
	options.Spawn = spawner(ctx, inbox)
	log.Info().Str("version", version).Str("cluster", c.ClusterName).Str("wanted", wantedVersion(&c)).
		Strs("servers", texts(options.Servers)).Bool("dry_run", c.DryRun).Msg("etcd-appliance started")
	whole, err := daemon.New(daemon.Options{
		Rules: rules(&c), Effects: options, Archive: archiverPorts(&c, dir, log.With().Str("component", "archive").Logger(), besideTurns(ctx, inbox)),
		Journal: agent.NewJournal(log, c.DryRun, server.Decided), Executor: func(e *effects.Effects) agent.Executor {
			if c.DryRun {
				return nil // it executes no commands
			}
			return e
		},
		Observer: func(e *effects.Effects) agent.Observer { return renewalObserver{e, renewal} },
	})
	if err != nil {
		return err
	}
	world := whole.Effects
	whole.Turned = func(facts *states.Observation, d *states.Decision) {
		board.Issued(world.Certificates())
		server.Turned(facts, d)
	}
	board.Busy, server.Copies, server.EtcdMetrics = world.Busy, copiesIn(dir), client.Web.MetricsText
	_, board.Port, _ = net.SplitHostPort(c.StatusAddress)
	board.Others = &status.Surveyor{Client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, Etcd: etcd, Limit: time.Second, Sent: board.StoredStatuses}
	r := &reloader{load: load, world: world, log: log, dir: c.EtcdDir}
	go r.watch(watching, c, inbox)
	renewal.whenReady(watching, func() { certificatesOf(&c.TLS).watch(watching, board, log) })
	if len(c.Join) > 0 {
		go probeExisting(watching, &c, board)
	}
	if !c.DryRun { // the addresses and the alarms belong to the daemon that runs next to a dry run
		noteIssued := func(certificate issued.Certificate) { post(watching, inbox, func() { world.NoteIssued(certificate) }) }
		startServices(watching, servicesOf(&c, server, renewal, &sampler{board, client.Web.Metrics}, noteIssued), log)
		go listen(watching, asked, signals, inbox, world, r.read)
	}
	if err := decide(ctx, c.DryRun, whole.Agent, inbox); err != nil {
		return err
	}
	if key := world.NewKey(); key != "" && !c.DryRun {
		if err := options.Disk.UseKey(key); err != nil { // the command may have failed, and without the key the next daemon would start again too
			return fmt.Errorf("store the CA key from the group's tag: %w", err)
		}
		log.Info().Str("key", key).Msg("starting the daemon again with the group's CA key")
		flush()
		return syscall.Exec("/proc/self/exe", os.Args, os.Environ()) //nolint:gosec // the same command again; etcd keeps running, as when the daemon is killed
	}
	log.Info().Msg("etcd-appliance stopped")
	return nil
}

// rules returns the settings that decisions depend on.
func rules(c *config.Config) states.Config {
	var recoverAfter time.Duration
	if c.OnQuorumLoss == config.RecoverOnQuorumLoss {
		recoverAfter = c.RecoverAfter
	}
	server := etcdproc.Options{ExtraArgs: c.EtcdArgs, PassEnv: c.PassEtcdEnv, HasAuthority: c.HasAuthority()}
	return states.Config{
		ClientPort: c.ClientPort, PeerPort: c.PeerPort, Public: c.Address == config.PublicAddress,
		HTTPPort: c.HTTPPort(), SeparatePorts: c.SeparatePorts.AreSeparate(),
		TTL: c.DNSTTL, Propagation: c.DNSPropagation,
		ClientTLS: c.TLS.Clients.Cert != "", PeerTLS: c.TLS.Peers.Cert != "", Authority: c.HasAuthority(),
		Enforces:    c.HasAuthority() && c.TLS.Authentication,
		OnTotalLoss: c.OnTotalLoss, RecoverAfter: recoverAfter, ReplaceUnhealthyAfter: c.ReplaceUnhealthyAfter,
		UpgradeSoak: c.UpgradeSoak, DefragmentFrom: etcdproc.DefragmentFrom(c.EtcdArgs, c.PassEtcdEnv),
		EtcdFlags: c.EtcdFlags(), RestoreFrom: c.RestoreFrom, Quota: connect.Databases(c, nil).Quota,
		Harm:     server.Harm(),
		Existing: c.Join, ExistingRetention: c.ExistingRetention(),
		Retention: etcdproc.Retention(c.Retention(), c.EtcdArgs, c.PassEtcdEnv),
	}
}

// decide runs the control loop until the daemon has nothing left to do. A dry run ends with the
// first signal.
func decide(ctx context.Context, dryRun bool, a *agent.Agent, inbox chan func()) error {
	err := a.Run(ctx, inbox)
	if dryRun && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// listen converts signals to facts until ctx ends. If a stop signal arrived before the channel was
// registered, asked has already ended.
func listen(ctx, asked context.Context, signals <-chan os.Signal, inbox chan<- func(), world *effects.Effects, reload func() (deliver func())) {
	stop := func(why string) {
		post(ctx, inbox, func() { world.RequestShutdown("the daemon was asked to stop (" + why + ")") })
	}
	over := asked.Done()
	for {
		select {
		case <-ctx.Done():
			return
		case <-over:
			over = nil
			stop(context.Cause(asked).Error())
		case s := <-signals:
			if s == syscall.SIGHUP {
				post(ctx, inbox, reload())
				continue
			}
			stop(s.String())
		}
	}
}

func superviseEtcd(c config.Config, dir *datadir.Dir, log zerolog.Logger, wake func()) (*etcdproc.Supervisor, error) {
	return etcdproc.New(etcdOptions(c, dir, log, wake))
}

func etcdOptions(c config.Config, dir *datadir.Dir, log zerolog.Logger, wake func()) etcdproc.Options {
	listens := map[string]string{"status-address": c.StatusAddress, "health-address": c.HealthAddress}
	if c.TLS.CertificatePort != 0 {
		listens["certificate-port"] = fmt.Sprintf("0.0.0.0:%d", c.TLS.CertificatePort)
	}
	return etcdproc.Options{
		ServerDir: c.EtcdDir, DataDir: dir.EtcdDir(), StateDir: c.DataDir, ClientPort: c.ClientPort, PeerPort: c.PeerPort, HTTPPort: c.HTTPPort(),
		SnapshotCount: c.SnapshotCount, ExtraArgs: c.ServerArgs(), ArgsFrom: c.Source("etcd-arg"), PassEnv: c.PassEtcdEnv, Grace: c.StopGrace, Listens: listens,
		Anywhere: c.Address == config.PublicAddress, Clients: c.TLS.Clients, ClientCertAuth: c.TLS.ClientCertAuth, Peers: c.TLS.Peers, HasAuthority: c.HasAuthority(),
		Log: log.With().Str("component", "etcd").Logger(), Wake: wake, Now: time.Now,
	}
}

// spawner returns a function that starts goroutines and delivers their results through the inbox.
func spawner(ctx context.Context, inbox chan<- func()) effects.Spawn {
	return func(timeout time.Duration, work func(context.Context) func()) {
		go func() {
			bounded, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			post(ctx, inbox, work(bounded))
		}()
	}
}

// post has the control loop run a function, unless ctx ends first.
func post(ctx context.Context, inbox chan<- func(), f func()) {
	select {
	case inbox <- f:
	case <-ctx.Done():
	}
}
