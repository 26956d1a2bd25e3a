package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/dev/internal/demo"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig"
)

// newDemoCommand shows the daemon at work with real etcd processes.
func newDemoCommand() *cobra.Command {
	var c cloudFlags
	var keep, plain bool
	var film, install string
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "watch real etcd processes form, repair and upgrade a cluster on loopback",
		Long: `Start a local AWS on loopback addresses, with an auto-scaling group whose instances
are processes of the daemon with real etcd beside them. Like the default stack, it has
TLS, an archive, lifecycle hooks and an instance maintenance policy.
Then kill, terminate, scale out, scale in and upgrade, while a client writes.
Finally, terminate all instances at once: the cluster comes back from its archive.

The upgrade needs the servers of two successive minor versions. The demo takes two minutes.
It fails if an acknowledged write is lost, or if DNS is wrong at the end.`,
		Example: "  etcd-appliance-dev demo\n  etcd-appliance-dev demo --keep --etcd-version 3.6",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.size < 3 || c.size > 7 { // a smaller cluster cannot lose a member, and a larger one does not fit the screen
				return cli.UsageError(cli.WithHint(fmt.Errorf("flag --cluster-size: the demo does not support %d instances", c.size), "give 3 to 7"))
			}
			ctx, release := holdSignals(cmd.Context())
			defer release()
			options, err := c.rigOptions(cmd)
			if err != nil {
				return err
			}
			o := demo.Options{Rig: c.stack(options), Size: c.size, Plain: plain, Film: film, Out: cmd.OutOrStdout()}
			o.Rig.Group, o.Rig.Zone = "prod", "etcd-prod.internal" // as in the manual
			if before, ok := c.before(options.EtcdDir); ok {
				o.Rig.EtcdVersion, o.To = before, options.EtcdVersion
			}
			if install != "" && !cmd.Flags().Changed("etcd-version") {
				o.Rig.EtcdVersion, o.To = options.EtcdVersion, c.etcdVersion.Next().String()
				o.Install = func(ctx context.Context) error {
					_, err := output(ctx, "nice", "sh", "-c", install)
					return err
				}
			}
			if keep {
				o.After = func(ctx context.Context, r *rig.Rig) { stay(ctx, cmd.OutOrStdout(), r) }
			}
			return demo.Run(ctx, o)
		},
	}
	c.add(cmd.Flags())
	c.addStack(cmd.Flags())
	cmd.Flags().IntVar(&c.size, "cluster-size", 3, "number of instances at the start")
	cmd.Flags().BoolVar(&keep, "keep", false, "keep the cluster running at the end, and print commands to try")
	cmd.Flags().BoolVar(&plain, "plain", false, "print lines with times, also on a terminal")
	cmd.Flags().StringVar(&film, "film", "", "write the demo to this file as an animated SVG, instead of showing it")
	cmd.Flags().StringVar(&install, "install", "", "shell command that installs the next minor version in --etcd-dir, while the demo begins with the newest one")
	return cmd
}

// stay keeps the cluster running until Ctrl-C.
func stay(ctx context.Context, out io.Writer, r *rig.Rig) {
	fmt.Fprintln(out, "\nThe cluster runs until Ctrl-C. Commands to try:")
	printPlay(ctx, out, r)
	<-ctx.Done()
}
