package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/ebs"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/volume"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// useArchive sets the daemon's settings and the store, for a name that stands for volumes.
func (k *keptData) useArchive(ctx context.Context) (err error) {
	if k.daemon, err = k.target.Config(); err != nil {
		return err
	}
	location := cmp.Or(k.location, k.daemon.Archive)
	if location == "" {
		return errors.New("the cluster has no archive, which is where members record their volumes")
	}
	k.store, err = connect.Archive(ctx, location, k.daemon.ArchiveKey)
	return err
}

// volumes returns the volumes of a stack. An instance has no permission for those.
func (k *keptData) volumes(ctx context.Context, c *command.Call) (*volume.Fetch, error) {
	if c.Stack == nil {
		return nil, cli.WithHint(errors.New("an instance has no permission for volumes"), "run the command on another machine, with the cluster's name")
	}
	if err := k.useArchive(ctx); err != nil {
		return nil, err
	}
	settings, err := cluster.AWSSettings(ctx)
	if err != nil {
		return nil, err
	}
	f := &volume.Fetch{Store: k.store, Volumes: ebs.New(settings, k.daemon.ClusterName), Region: settings.Region, RunScript: c.RunScript, Note: c.Note}
	for _, id := range c.Instances() {
		f.Hosts = append(f.Hosts, volume.Host{ID: id, Zone: c.Stack.ZoneOf(id)})
	}
	return f, nil
}

// sendWithVolumes is [command.Spec.Send] for a command that reads the kept data of its argument.
func (k *keptData) sendWithVolumes(ctx context.Context, c *command.Call) error {
	if name := strings.TrimSpace(c.Args[0]); volume.IsName(name) {
		f, err := k.volumes(ctx, c)
		if err != nil {
			return err
		}
		if err := f.Run(ctx, name); err != nil {
			return err
		}
	}
	return c.Send(ctx, c.Out, c.Line())
}

// openVolumes returns the data that a name stands for; nil if the name is not one of volumes.
func (k *keptData) openVolumes(ctx context.Context, name string) (*volume.Data, error) {
	if name = strings.TrimSpace(name); !volume.IsName(name) {
		return nil, nil //nolint:nilnil // other kept data has that name
	}
	if err := k.useArchive(ctx); err != nil {
		return nil, err
	}
	return volume.Open(ctx, k.store, name, k.target.SpoolDir())
}

// listVolumes returns the volumes of former members, unless this machine is an instance.
func (k *keptData) listVolumes(ctx context.Context, c *command.Call, items []keptItem) (list []listedData, err error) {
	if c.Stack == nil || k.store == nil {
		return nil, nil
	}
	f, err := k.volumes(ctx, c)
	if err != nil {
		return nil, err
	}
	var notices []string
	for _, item := range items {
		notices = append(notices, item.notice)
	}
	volumes, err := f.List(ctx, notices)
	if cluster.IsDenied(err) { // an account may deny the Recycle Bin, and the other data is still listed
		c.Note("warning: volumes are not listed: %v", err)
		return nil, nil
	}
	for i := range volumes {
		v := &volumes[i]
		list = append(list, listedData{Name: v.ID, Where: v.Where(), State: cli.Escaped(v.State()), Until: v.KeptUntil})
	}
	return list, err
}

// deleteVolume deletes a volume for good, but only one that a member of this cluster has recorded,
// or that a command has borrowed for this cluster.
func (k *keptData) deleteVolume(ctx context.Context, c *command.Call, id string) error {
	f, err := k.volumes(ctx, c)
	if err != nil {
		return err
	}
	v, err := f.Deletable(ctx, id)
	if err != nil {
		return err
	}
	c.Show("Deletes", "%s (%s): %s.", v.ID, v.Where(), cli.Escaped(v.State()))
	c.Does(plan.Remove, "volume", v.ID)
	if !c.Confirm(ctx, "Delete this volume?") {
		return ui.ErrCanceled
	}
	left, err := f.Volumes.Destroy(ctx, &v.Volume)
	if err = errors.Join(err, f.ReturnBorrowed(ctx)); err != nil {
		return err
	}
	if left.InBin() {
		return cli.WithHint(fmt.Errorf("another retention rule keeps %s in the Recycle Bin until %s UTC", id, ui.UTC(left.KeptUntil)),
			"aws rbin list-rules --resource-type EBS_VOLUME shows the rules")
	}
	c.Say("Deleted " + id)
	return nil
}

// leaveVolumes follows the dismissal of a loss, after which no command may come that would clean up.
func (k *keptData) leaveVolumes(ctx context.Context, c *command.Call) error {
	f, err := k.volumes(ctx, c)
	if err != nil {
		return err
	}
	c.Say("Its volumes stay in the Recycle Bin until they expire: etcd-appliance kept list shows when.")
	return f.ReturnBorrowed(ctx)
}

// newKeptCopyCommand returns the step of [volume.Fetch] that runs on an instance.
func newKeptCopyCommand(k *keptData) *cobra.Command {
	var copying volume.Copy
	var clusterID string
	cmd := &cobra.Command{
		Use:    "copy [MOUNT-POINT...]",
		Short:  "copy the data of a former member to the archive, for another machine",
		Hidden: true,
		Args:   cobra.ArbitraryArgs,
	}
	builder.New(cmd, command.Spec{Needs: command.Host, Endless: true}, func(ctx context.Context, c *command.Call) (err error) {
		k.target = c.Cluster
		if copying.Cluster, err = strconv.ParseUint(clusterID, 16, 64); err != nil {
			return cli.UsageError(fmt.Errorf("--cluster-id: %w", err))
		}
		if err := k.useArchive(ctx); err != nil {
			return err
		}
		if copying.Volume == "" {
			copying.Roots = []string{k.daemon.DataDir}
		}
		for _, point := range c.Args { // a data volume, or a root volume
			copying.Roots = append(copying.Roots, point, filepath.Join(point, k.daemon.DataDir))
		}
		copying.Archive = &archive.Config{
			Store: k.store, Clock: archive.SystemClock{},
			Temp: func() (archive.File, error) { return archive.TempFile(c.SpoolDir()) },
		}
		return copying.Run(ctx)
	})
	cmd.Flags().StringVar(&clusterID, "cluster-id", "0", "`ID` of the cluster whose data is copied; 0 for the data that was used last")
	cmd.Flags().StringVar(&copying.Volume, "volume", "", "`ID` of the mounted volume (default: the instance's own kept data)")
	cmd.Flags().StringVar(&copying.Instance, "member", "", "`ID` of the instance that has written the data")
	return cmd
}
