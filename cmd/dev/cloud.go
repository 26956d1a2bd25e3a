package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// newCloudCommand runs the local cloud without the demo.
func newCloudCommand() *cobra.Command {
	var c cloudFlags
	var group, zone string
	var noInstances bool
	cmd := &cobra.Command{
		Use:   "cloud",
		Short: "run a local AWS with a cluster, for experiments",
		Long: `Serve EC2, Auto Scaling, Route53, S3, KMS and the instance metadata on loopback
addresses, with a hosted zone, and an auto-scaling group in which every instance
is a process of the daemon with real etcd beside it. Ctrl-C ends all of it.

The cluster is the one that the CloudFormation template creates by default: with
TLS, an archive, both lifecycle hooks, the instance maintenance policy and the
alarms. The flags that begin with --no- turn parts off. Requests take 100 to
300 ms, as on AWS.`,
		Example: `  etcd-appliance-dev cloud --size 5
  etcd-appliance-dev cloud --group prod --hosted-zone etcd-prod.internal
  etcd-appliance-dev cloud --no-tls --no-archive
  etcd-appliance-dev cloud --no-instances`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if noInstances {
				c.size = 0
			}
			if c.size < 0 || c.size > 9 {
				return cli.UsageError(cli.WithHint(fmt.Errorf("flag --size: %d instances are not possible", c.size), "give 0 to 9"))
			}
			ctx, release := holdSignals(cmd.Context())
			defer release()
			options, err := c.rigOptions(cmd)
			if err != nil {
				return err
			}
			if c.size > 0 { // an empty AWS has no key and no bucket
				options = c.stack(options)
			}
			options.Group, options.Zone = group, zone
			options.V2 = c.noTLS // the user can start with etcd 2.3 and upgrade from it
			if options.Authority {
				options.Args = append(options.Args, "--certificate-port="+certificatePort)
			}
			return runCloud(ctx, options, c.size, formingPatience, cmd.OutOrStdout())
		},
	}
	c.add(cmd.Flags())
	c.addStack(cmd.Flags())
	cmd.Flags().BoolVar(&c.noArchive, "no-archive", false, "no archive in S3")
	cmd.Flags().IntVar(&c.size, "size", 3, "number of instances of the group; 0 for an empty AWS")
	cmd.Flags().BoolVar(&noInstances, "no-instances", false, "the same as --size 0")
	config.AddSetting(cmd.Flags(), "group", &group, "releaseetcd", config.ParseClusterName).Usage = "name of the auto-scaling group, and of the cluster"
	config.AddSetting(cmd.Flags(), "hosted-zone", &zone, "elephant.example.org", config.ParseZone).Usage = "name of the private hosted zone"
	return cmd
}

// certificatePort is where the members give certificates to applications, as on the pages about them.
const certificatePort = "2382"

// formingPatience is how long the cloud waits for a healthy cluster before it prints the commands anyway. With --daemon there can be a cluster that
// it cannot check, because the servers require certificates.
const formingPatience = 30 * time.Second

// runCloud runs the cloud until ctx ends.
func runCloud(ctx context.Context, o rig.Options, size int, patience time.Duration, out io.Writer) (err error) {
	r, err := rig.Start(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if size > 0 {
		if err := r.Launch(ctx, size); err != nil {
			return err
		}
		fmt.Fprintf(out, "%d instances are starting.\n", size)
		forming, stop := context.WithTimeout(ctx, patience)
		defer stop()
		if err := waitHealthy(forming, r, size); err != nil && ctx.Err() == nil {
			fmt.Fprintf(out, "The cluster is not healthy yet: %v\n", err)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	fmt.Fprintln(out, "The local cloud runs until Ctrl-C. Commands to try:")
	printPlay(ctx, out, r)
	<-ctx.Done()
	return nil
}

// cloudFlags are the flags that all commands with a local cloud have.
type cloudFlags struct {
	etcdDir, dir string
	daemon       string // program on the instances; empty: the one of this release or checkout
	etcdVersion  states.MinorVersion
	size         int

	noTLS, noArchive, noHooks, noMaintenancePolicy bool
}

// addStack adds the flags that turn off parts of the default stack. The demo needs the archive.
func (c *cloudFlags) addStack(flags *pflag.FlagSet) {
	flags.BoolVar(&c.noTLS, "no-tls", false, "plain HTTP instead of certificates from a key in the KMS of this cloud")
	flags.BoolVar(&c.noHooks, "no-hooks", false, "no lifecycle hooks: the group does not wait for the cluster")
	flags.BoolVar(&c.noMaintenancePolicy, "no-maintenance-policy", false,
		"terminate an unhealthy instance before its replacement is in service")
}

// stack returns the options of the default stack, without the parts that flags turn off.
func (c *cloudFlags) stack(o rig.Options) rig.Options {
	reason := map[bool]string{true: "a flag turns it off"}
	o.Without = rig.Without{
		TLS: reason[c.noTLS], Archive: reason[c.noArchive],
		Hooks: reason[c.noHooks], MaintenancePolicy: reason[c.noMaintenancePolicy],
	}
	return o.DefaultStack()
}

func (c *cloudFlags) add(flags *pflag.FlagSet) {
	flags.SortFlags = false
	text := func(s string) (string, error) { return filepath.Abs(s) }
	config.AddSetting(flags, "etcd-dir", &c.etcdDir, "", config.Optional(text)).Usage = "directory with X.Y/etcd (default: that of this release or checkout, or the etcd on PATH, or it is built)"
	config.AddSetting(flags, "etcd-version", &c.etcdVersion, "", config.Optional(config.ParseMinor)).Usage = "minor version to run (default: the newest in --etcd-dir)"
	config.AddSetting(flags, "dir", &c.dir, "", config.Optional(text)).Usage = "directory for disks and logs (default: a temporary one)"
	config.AddSetting(flags, "daemon", &c.daemon, "", config.Optional(config.ParsePath)).Usage = "program to run on the instances, such as an older build or a script that runs a container (default: the etcd-appliance of this release or checkout, beside this program, or on PATH)"
}

// rigOptions finds the etcd servers and the daemon for the instances.
func (c *cloudFlags) rigOptions(cmd *cobra.Command) (rig.Options, error) {
	o := rig.Options{Daemon: c.daemon, Dir: c.dir, EtcdDir: c.etcdDir, Warn: func(err error) { fmt.Fprintln(cmd.ErrOrStderr(), "etcd-appliance-dev: local cloud:", err) }}
	if c.size == 0 {
		return o, nil // no instance needs a daemon or a server
	}
	if o.Daemon == "" {
		found, err := findDaemon()
		if err != nil {
			return o, err
		}
		o.Daemon = found
	}
	server := config.Config{EtcdDir: c.etcdDir, EtcdVersion: c.etcdVersion, Sources: map[string]string{}}
	for _, flag := range []string{"etcd-dir", "etcd-version"} {
		if cmd.Flags().Changed(flag) {
			server.Sources[flag] = "flag --" + flag
		}
	}
	if server.EtcdDir == "" {
		found, err := findServers(cmd.Context(), cmd.ErrOrStderr())
		if err != nil {
			return o, err
		}
		server.EtcdDir = found
	}
	if installed, err := server.Servers(); err == nil && len(installed) > 0 && !server.EtcdVersion.Known() {
		server.EtcdVersion = installed[len(installed)-1]
	}
	if err := server.FindServer(); err != nil {
		return o, cli.UsageError(cli.WithHint(err, cli.HintOf(err)+"; in a checkout, make etcd builds them"))
	}
	c.etcdVersion = server.EtcdVersion
	if !c.noTLS && c.etcdVersion.Less(config.TLSSince) {
		return o, cli.UsageError(cli.WithHint(fmt.Errorf("etcd %s is too old for the certificates of the daemon", c.etcdVersion), "add --no-tls, or choose etcd "+config.TLSSince.String()+" or later"))
	}
	o.EtcdDir, o.EtcdVersion = server.EtcdDir, server.EtcdVersion.String()
	return o, nil
}

// before returns the minor before the chosen one, if its server is installed.
func (c *cloudFlags) before(dir string) (string, bool) {
	installed, err := (&config.Config{EtcdDir: dir}).Servers()
	if err != nil {
		return "", false
	}
	for _, minor := range installed {
		if minor.Next() == c.etcdVersion {
			return minor.String(), true
		}
	}
	return "", false
}

// holdSignals returns a context that ends on Ctrl-C, SIGTERM, or when the terminal is closed. Until release is called, no signal ends the program,
// because it must first stop the processes of the instances. A write to a closed pipe returns an error instead of a signal.
func holdSignals(ctx context.Context) (held context.Context, release func()) {
	held, end := context.WithCancelCause(ctx)
	ends, pipes := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(ends, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	signal.Notify(pipes, syscall.SIGPIPE)
	go func() {
		select {
		case s := <-ends:
			end(fmt.Errorf("received signal %s", s))
		case <-held.Done():
		}
	}()
	return held, func() {
		end(nil)
		signal.Stop(ends)
		signal.Stop(pipes)
	}
}
