// Package rig runs whole clusters on loopback, for the demo, tests and benchmarks: a local cloud with a hosted zone and an auto-scaling
// group, and for every instance a daemon process with a real etcd.
//
// The rig launches, scales and terminates instances through the same APIs as an operator, and kills processes. The [clusterview.Watcher] checks
// the results through public interfaces only: Auto Scaling and EC2, the peer and client ports of etcd, and DNS. So it works with any daemon.
//
//	r, err := rig.Start(ctx, rig.Options{Daemon: "bin/etcd-appliance", EtcdDir: ".cache/etcd"}.DefaultStack())
//	defer r.Close()
//	err = r.Launch(ctx, 3)
//	view, err := r.WaitHealthy(ctx, 3)
package rig

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
)

// Options configure a Rig. Daemon and EtcdDir are required. [Options.DefaultStack] turns on what
// users run.
type Options struct {
	Daemon      string   // binary of the daemon, called as `run --flags`
	EtcdDir     string   // contains <minor>/etcd
	EtcdVersion string   // minor for the instances; may be empty if EtcdDir has only one
	V2          bool     // use the v2 API, because the servers may run 2.3
	Args        []string // additional flags for every daemon
	ClientPort  int      // of every etcd; 0: 2379
	PeerPort    int      // 0: 2380
	EtcdArgs    []string // additional flags for every server
	Hooks       bool     // the group has the lifecycle hooks that a daemon completes
	// Prepare writes files to the disk of an instance before each start of its daemon, and returns additional flags.
	Prepare     func(i localcloud.Instance, disk string) ([]string, error)
	TLS         *tls.Config   // for the client ports, if Args or Prepare configure TLS
	Authority   bool          // the daemons get their certificates from a key in the KMS of this cloud; sets TLS
	Group       string        // default releaseetcd
	OtherRegion string        // second region of the cluster, with its own group; default: none
	Zone        string        // hosted zone, default elephant.example.org
	Bucket      string        // S3 bucket for the claim; default: a record in the zone
	Archive     bool          // the daemons archive the cluster to a bucket of this cloud, which accepts objects up to 64 MiB
	Dir         string        // directory for disks and logs; default: a temporary one, which Close removes
	Restart     time.Duration // pause before a daemon that has ended is restarted, default 1 s
	Look        time.Duration // interval of the watcher, default 100 ms
	WritePause  time.Duration // between two attempts of a [Writer], default 10 ms

	MaintenancePolicy bool          // the group launches a replacement before it terminates an instance
	HookTimeout       time.Duration // of both hooks, at least 30 s; default: those of the template
	ZoneByID          bool          // the daemons get the cluster name and only the ID of the hosted zone
	CloudWatch        bool          // the daemons write to a log group, the alarms exist, and the group has the tags that --stack needs
	Paced             bool          // requests take as long as on AWS, and an instance is Terminating before its hook holds it
	Without           Without       // the parts that DefaultStack leaves off

	// Cloud sets the delays of the cloud. By default instances start and end immediately.
	Cloud awsfake.Options
	// Warn is called with errors that no call returns; default: they are ignored.
	Warn func(error)
}

// StatusPort is the port for the status of each daemon, on the address of its instance.
const StatusPort = "2381"

// StatusAddress is where the daemon of an instance serves its status.
func StatusAddress(i *clusterview.Instance) string { return net.JoinHostPort(i.Address, StatusPort) }

// Rig is a local cloud with a hosted zone, and with a group once it is launched.
type Rig struct {
	*clusterview.Watcher
	Cloud          *localcloud.Server
	launcher       *localcloud.ProcessLauncher
	options        Options
	tempDir        bool
	keep           bool
	stop           context.CancelFunc
	watching       chan struct{} // closed when the watcher has stopped
	logs           logs
	securityGroups map[string]string // IDs by region
	authority      string            // ID of the authority key
	zoneID         string
	down           sync.Map // see KeepDown
}

// Start starts the cloud, creates the hosted zone, and starts the watcher.
func Start(ctx context.Context, o Options) (*Rig, error) {
	o.setDefaults()
	r := &Rig{options: o, watching: make(chan struct{})}
	err := r.makeDir()
	if err == nil && o.EtcdVersion != "" {
		err = r.Configure(o.EtcdVersion)
	}
	if err != nil {
		return nil, err
	}
	if r.launcher, err = r.newLauncher(); err == nil {
		r.Cloud, err = r.newCloud()
	}
	if err != nil {
		r.removeDir()
		return nil, err
	}
	if err := r.createAuthority(ctx); err != nil {
		return nil, errors.Join(err, r.Cloud.Close())
	}
	r.Watcher = clusterview.New(clusterview.Target{
		Groups: r.groups(), DNS: r.Cloud.DNS(), Cluster: o.Group, Zone: o.Zone, Bucket: o.Bucket, S3: r.S3(),
		V2: o.V2, TLS: r.options.TLS, ClientPort: o.ClientPort, PeerPort: o.PeerPort,
	})
	watch, stop := context.WithCancel(context.Background())
	r.stop = stop
	go func() {
		defer close(r.watching)
		r.Watch(watch, o.Look)
	}()
	if err := errors.Join(r.createZone(ctx), r.createBuckets(ctx), r.createSecurityGroups(ctx), r.createAlarms(ctx)); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (o *Options) setDefaults() {
	for field, otherwise := range map[*string]string{&o.Group: "releaseetcd", &o.Zone: "elephant.example.org"} {
		if *field == "" {
			*field = otherwise
		}
	}
	if o.Warn == nil {
		o.Warn = func(error) {}
	}
	if o.Restart == 0 {
		o.Restart = time.Second
	}
	o.WritePause = cmp.Or(o.WritePause, writePause)
	if o.Look == 0 {
		o.Look = 100 * time.Millisecond
	}
}

func (r *Rig) makeDir() (err error) {
	if r.options.Dir == "" {
		r.tempDir = true
		r.options.Dir, err = os.MkdirTemp("", "etcd-appliance-")
		return err
	}
	if r.options.Dir, err = filepath.Abs(r.options.Dir); err != nil {
		return err
	}
	return os.MkdirAll(r.options.Dir, 0o700)
}

func (r *Rig) removeDir() {
	if r.tempDir && !r.keep {
		os.RemoveAll(r.options.Dir)
	}
}

// newLauncher returns a launcher that runs the daemon on every instance. The daemons get a minimal environment, so that variables for another
// daemon do not configure these.
func (r *Rig) newLauncher() (*localcloud.ProcessLauncher, error) {
	for _, path := range []*string{&r.options.Daemon, &r.options.EtcdDir} { // daemons run in other directories
		var err error
		if *path, err = filepath.Abs(*path); err != nil {
			return nil, err
		}
	}
	l := &localcloud.ProcessLauncher{Dir: r.options.Dir, Restart: r.options.Restart}
	l.Command = func(i localcloud.Instance) *exec.Cmd {
		args := []string{"run", "--etcd-dir", r.options.EtcdDir, "--data-dir", r.dataDir(i.ID), "--log-format", "json",
			"--status-address", net.JoinHostPort(i.PrivateIP, StatusPort)}
		if r.options.ZoneByID {
			args = append(args, "--hosted-zone", r.zoneID, "--cluster-name", r.options.Group)
		} else {
			args = append(args, "--hosted-zone", r.options.Zone)
		}
		if r.options.EtcdVersion != "" {
			file, err := r.configFile(i.ID)
			if err != nil {
				r.options.Warn(err) // the daemon will report the missing file too
			}
			args = append(args, "--config", file)
		}
		if r.options.Bucket != "" {
			args = append(args, "--bucket", r.options.Bucket)
		}
		for flag, port := range map[string]int{"--client-port": r.options.ClientPort, "--peer-port": r.options.PeerPort} {
			if port != 0 {
				args = append(args, flag, strconv.Itoa(port))
			}
		}
		if !r.options.Hooks { // otherwise the daemon reports that the group lacks them
			args = append(args, "--launching-hook=", "--terminating-hook=")
		}
		if r.options.Authority {
			args = append(args, "--authority-key", AuthorityKey)
		}
		args = append(args, r.archiveArgs()...)
		args = append(args, r.options.Args...)
		for _, flag := range r.options.EtcdArgs {
			args = append(args, "--etcd-arg="+flag)
		}
		args = append(args, r.regionArgs(i)...)
		if r.options.Prepare != nil {
			more, err := r.options.Prepare(i, r.launcher.Disk(i.ID))
			if err != nil {
				r.options.Warn(err)
			}
			args = append(args, more...)
		}
		cmd := exec.Command(r.options.Daemon, args...)
		// On EC2 these durations cover load and the caches of resolvers. A cloud on loopback has neither.
		cmd.Env = append(plainEnvironment(), "ETCD_APPLIANCE_UPGRADE_SOAK=1s", "ETCD_APPLIANCE_DNS_TTL=1s", "ETCD_APPLIANCE_DNS_PROPAGATION=0s")
		if r.options.CloudWatch {
			cmd.Env = append(cmd.Env, "ETCD_APPLIANCE_LOG_GROUP="+r.LogGroup())
		}
		return cmd
	}
	return l, nil
}

// dataDir returns the data directory of an instance's daemon.
func (r *Rig) dataDir(instance string) string {
	return filepath.Join(r.launcher.Disk(instance), "data")
}

// plainEnvironment returns the variables of this process that any process needs.
func plainEnvironment() []string {
	wanted := []string{"PATH", "HOME", "TMPDIR", "GOCOVERDIR", "GODEBUG", "GOTRACEBACK"}
	return slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return !slices.Contains(wanted, name)
	})
}

// drainDelay is longer than a daemon needs to learn of its termination, which it polls every 3 s. So it
// always sees the phase in which no hook holds the instance yet.
const drainDelay = 4 * time.Second

// clouds counts the clouds of this process. It changes their seeds, because instance IDs identify processes and must be unique.
var clouds atomic.Uint64

// newCloud starts a cloud with its name server on port 53, the port that resolvers use, if that is permitted.
func (r *Rig) newCloud() (*localcloud.Server, error) {
	o := localcloud.Options{Cloud: r.options.Cloud, Latency: r.options.Paced, Launcher: r.launcher, Warn: r.options.Warn}
	if r.options.Paced {
		o.Cloud.DrainDelay = cmp.Or(o.Cloud.DrainDelay, drainDelay)
	}
	n := clouds.Add(1) - 1
	o.Cloud.Seed += n
	id := os.Getpid() + 7919*int(n) // the clouds of one process are far apart too
	block := fmt.Sprintf("127.%d.%d", 16+id/250%200, id%250)
	o.Block, o.DNS = block, block+".2:53"
	if cloud, err := localcloud.New(o); err == nil {
		return cloud, nil
	}
	o.Block, o.DNS = "", ""
	return localcloud.New(o)
}

// AWS returns the configuration for SDK clients of this cloud. The cloud identifies them by the name of the caller.
func (r *Rig) AWS(caller string) aws.Config { return r.awsIn(home, caller) }

func (r *Rig) awsIn(region, caller string) aws.Config {
	return aws.Config{
		Region:       region,
		BaseEndpoint: aws.String(r.Cloud.URL()),
		Credentials:  credentials.NewStaticCredentialsProvider(caller, "loopback-only", ""),
	}
}

func (r *Rig) createZone(ctx context.Context) error {
	created, err := route53.NewFromConfig(r.AWS(localcloud.Harness)).CreateHostedZone(ctx, &route53.CreateHostedZoneInput{
		Name: &r.options.Zone, CallerReference: aws.String("rig"),
		HostedZoneConfig: &route53types.HostedZoneConfig{PrivateZone: true},
		VPC:              &route53types.VPC{VPCId: aws.String("vpc-00000000000000001"), VPCRegion: route53types.VPCRegionEuCentral1},
	})
	if err != nil {
		return fmt.Errorf("create hosted zone %s: %w", r.options.Zone, err)
	}
	r.zoneID = strings.TrimPrefix(aws.ToString(created.HostedZone.Id), "/hostedzone/")
	return nil
}

// s3 returns a client that uses buckets in the path, because this cloud has no host names for them.
// S3 returns the operator's client.
func (r *Rig) S3() *s3.Client {
	return s3.NewFromConfig(r.AWS(localcloud.Harness), func(o *s3.Options) { o.UsePathStyle = true })
}

func (r *Rig) createBuckets(ctx context.Context) error {
	for name, wanted := range map[string]bool{r.options.Bucket: r.options.Bucket != "", archiveBucket: r.options.Archive} {
		if !wanted {
			continue
		}
		_, err := r.S3().CreateBucket(ctx, &s3.CreateBucketInput{
			Bucket: &name, CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: s3types.BucketLocationConstraintEuCentral1},
		})
		if err != nil {
			return fmt.Errorf("create bucket %s: %w", name, err)
		}
	}
	return nil
}

// Options returns the options of the rig, including defaults.
func (r *Rig) Options() Options { return r.options }

// Name returns the name of the cluster in DNS.
func (r *Rig) Name() string { return r.options.Group + "." + r.options.Zone }

// Dir returns the directory with the disks of the instances and the logs of their daemons.
func (r *Rig) Dir() string { return r.options.Dir }

// KeepDir makes Close keep the temporary directory with the logs.
func (r *Rig) KeepDir() { r.keep = true }

// Close ends all processes of all instances, and returns when they have ended.
func (r *Rig) Close() error {
	r.stop()
	<-r.watching
	r.Watcher.Close()
	err := r.Cloud.Close()
	r.removeDir()
	return err
}
