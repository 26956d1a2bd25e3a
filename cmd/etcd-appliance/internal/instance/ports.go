package instance

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/instance/web"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/archive/etcdclient"
	"github.com/etcd-appliance/etcd-appliance/effects/archiver"
	"github.com/etcd-appliance/etcd-appliance/effects/awsclient"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/kept"
	"github.com/etcd-appliance/etcd-appliance/effects/peerport"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// outside creates the clients of all external systems. It makes no requests, because a member with
// data must restart even if AWS does not respond.
func outside(c config.Config, server *web.Server, log zerolog.Logger) effects.Options {
	servers, _ := c.Servers() // the reloader finds servers that are installed later
	peerTLS := c.TLS.LatePeer()
	peers := peerport.New(peerport.Config{Port: c.PeerPort, TLS: peerTLS})
	clients := &awsclient.Clients{Called: server.Called}
	o := effects.Options{
		IMDS: awsclient.NewIMDS(), EC2: clients, AutoScaling: clients, Peers: peers, Daemons: newDaemons(c.StatusAddress),
		Now: time.Now, WithTimeout: context.WithTimeout, Parallel: clusterview.Parallel, Log: log,
		Group: c.Group, ClusterName: c.ClusterName, Named: config.ClusterNameOf, HostedZone: c.HostedZone, Bucket: c.Bucket,
		Wanted: c.EtcdVersion, Exact: c.EtcdExact, Servers: servers, TagEvery: c.TagInterval,
		LaunchingHook: c.LaunchingHook, TerminatingHook: c.TerminatingHook,
		KeyFits: func(name string) error {
			_, err := config.ParseKeys(name)
			if c.DryRun {
				err = errors.New("is not applied in a dry run") // it cannot start again with it
			}
			return err
		},
		Regions: connect.Regions(&c, server.Called), SecurityGroup: c.PeerSecurityGroup, IsDryRun: c.DryRun, MeasuresSpeed: true, FollowsAccess: true,
	}
	if c.HasAuthority() {
		o.Key = c.TLS.AuthorityKey
	}
	if c.HostedZone != "" {
		o.Route53 = clients
	}
	if c.Bucket != "" {
		o.S3 = clients
	}
	return o
}

// newClient returns a client for etcd's client port.
func newClient(tls tlsfiles.Source) *clusterview.Client {
	return clusterview.NewClient(etcdv3.Config{TLS: tls})
}

// etcdPort uses the v2 API only if a 2.3 server is installed or no server is known, because otherwise
// there can be no 2.3 cluster.
func etcdPort(client *clusterview.Client, installed []states.MinorVersion) effects.Etcd {
	if len(installed) > 0 && !slices.ContainsFunc(installed, speaksV2) {
		return client.Etcd
	}
	return client.Any
}

func speaksV2(m states.MinorVersion) bool { return m.Less(states.MinorVersion{Major: 3}) }

// archiverPorts connect the archiver with this instance.
func archiverPorts(c *config.Config, dir *datadir.Dir, log zerolog.Logger, beside archiver.Beside) archiver.Ports {
	databases := connect.Databases(c, dir)
	temp := func() (archive.File, error) { return archive.TempFile(c.DataDir) }
	from, others := otherArchives(c, databases)
	_, point := c.RestoreSource()
	return archiver.Ports{
		Config: archive.Config{
			Store: connect.LateArchive(c.Archive, c.ArchiveKey), Interval: c.ArchiveInterval, Temp: temp, Clock: archive.SystemClock{}, Log: log,
		},
		Beside:  beside,
		Address: func() string { return dir.Inspect().Address },
		Cluster: func(endpoints []string) (archive.Etcd, func(), error) { return connectToArchive(c, endpoints) },
		Stopped: func() (archiver.Stopped, func(), error) {
			cluster := dir.Inspect().Cluster
			if cluster == 0 {
				return nil, nil, errors.New("the ID of the cluster cannot be read from the log of etcd")
			}
			stopped, err := archive.OpenStopped(dir.EtcdDir(), cluster, temp)
			if err != nil {
				return nil, nil, err
			}
			return stopped, func() { _ = stopped.Close() }, nil
		},
		Data:    databases,
		Staged:  databases.Staged,
		Staging: databases.Staging,
		Aside:   kept.Data{Dir: dir, Program: "/proc/self/exe", Flags: func(endpoint string) []string { return etcdArguments(c, endpoint) }},
		Servers: c.Servers,
		Compare: archive.CompareIn(c.DataDir),
		Verify: func(ctx context.Context, endpoint string) error {
			return verifyApart(ctx, "/proc/self/exe", VerifyArguments(c, endpoint))
		},
		CompactAfter: c.CompactAfter, Archived: c.Archive != "", From: from, FromPoint: point, Others: others,
	}
}

// otherArchives returns the ports of these names: the archives that the daemon only reads.
func otherArchives(c *config.Config, databases etcdutl.Databases) (from archive.Store, others []archiver.Source) {
	if c.RestoresFirst() { // if that is the own archive, the data is found there first, and keeps its roles
		url, point := c.RestoreSource()
		from = connect.LateArchive(url, "")
		databases.Foreign = true
		databases.IsCopy = point.Cluster != 0
		others = append(others, archiver.Source{Store: from, Data: databases})
	}
	return from, others
}

// connectToArchive returns a client of the cluster that has these client URLs.
func connectToArchive(c *config.Config, endpoints []string) (archive.Etcd, func(), error) {
	source := etcdclient.Config{Endpoints: endpoints, Dir: c.DataDir}
	// The client uses the scheme of the first URL for all. Once one member serves only HTTPS, all
	// others serve it too; see states.Encryption.
	if tls := slices.ContainsFunc(endpoints, func(url string) bool { return strings.HasPrefix(url, "https://") }); tls {
		for i, url := range endpoints {
			endpoints[i] = strings.Replace(url, "http://", "https://", 1)
		}
	}
	if certificates := connect.TLSHere(c); certificates != nil && strings.HasPrefix(endpoints[0], "https://") {
		var err error
		if source.TLS, err = certificates(); err != nil {
			return nil, nil, err
		}
	}
	client := etcdclient.New(source)
	return client, client.Close, nil
}

// verifyApart verifies the archive in a process of its own, because bbolt may crash on a damaged
// database, and the memory is free afterwards.
func verifyApart(ctx context.Context, program string, arguments []string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	out, err := etcdproc.LowPriority(exec.CommandContext(ctx, program, arguments...))
	if err != nil {
		lines := strings.Split(strings.TrimSpace(out), "\n")
		return fmt.Errorf("%w: %s", err, lines[len(lines)-1])
	}
	return nil
}

// VerifyArguments returns the command line with which the daemon verifies the archive.
func VerifyArguments(c *config.Config, endpoint string) []string {
	args := append([]string{"archive", "verify", "--repair"}, etcdArguments(c, endpoint)...)
	if c.ArchiveKey != "" {
		args = append(args, "--archive-kms-key="+c.ArchiveKey)
	}
	return append(args, c.Archive)
}

// etcdArguments returns the flags with which a command connects to a member as the daemon does.
func etcdArguments(c *config.Config, endpoint string) []string {
	args := []string{"--endpoints=" + endpoint, "--spool-dir=" + c.DataDir}
	if t := &c.TLS; t.Clients.CA != "" {
		files := t.Agent()
		args = append(args, "--cacert="+files.CA, "--cert="+files.Cert, "--key="+files.Key, "--tls-server-name="+connect.ServerNameHere(c))
	}
	return args
}

// besideTurns is the port [archiver.Beside].
func besideTurns(ctx context.Context, inbox chan<- func()) archiver.Beside {
	return func(work func(context.Context)) (stop func()) {
		bounded, cancel := context.WithCancel(ctx)
		go func() {
			defer cancel()
			work(bounded)
			select {
			case inbox <- func() {}:
			case <-ctx.Done():
			}
		}()
		return cancel
	}
}
