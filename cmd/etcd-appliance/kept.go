package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/command"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/data/volume"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

func newKeptCommand() *cobra.Command {
	var k keptData
	cmd := &cobra.Command{
		Use:   "kept",
		Short: "list, compare, restore or delete the old data of former members",
		Long: `Kept data is the old data of a member that has left its cluster, for example in
a restore or a recovery. It stays on the instance, or in the archive, until you
delete it. The volumes of terminated members count too, for as long as the
Recycle Bin of EBS keeps them.

If such data may have writes that the cluster lacks, status reports data_kept or
writes_missing. Show those writes with kept diff, and bring them back with kept
restore. If the report remains, and you need nothing more, run kept delete.`,
		Example: `  etcd-appliance kept list prod`,
	}
	cmd.PersistentFlags().StringVar(&k.dataDir, "data-dir", "", "data `directory` (default: the daemon's)")
	cmd.PersistentFlags().StringVar(&k.location, "archive", "", "`URL` of the archive, as s3://BUCKET/PREFIX (default: the daemon's)")
	cli.Manual.Set(cmd.PersistentFlags(), "data-dir", "archive")
	cli.Selects.Set(cmd.PersistentFlags(), "archive")
	for _, mark := range []cli.Mark{cli.LocalFile, cli.NamesCluster, cli.NeedsNoAWS} {
		mark.Set(cmd.PersistentFlags(), "data-dir")
	}
	cmd.AddCommand(newKeptListCommand(&k), newKeptDiffCommand(&k, cmd.PersistentFlags()), newKeptDeleteCommand(&k))
	cmd.AddCommand(newKeptRestoreCommand(&k, cmd.PersistentFlags()), newKeptCopyCommand(&k))
	return cmd
}

// keptData is the kept data on this instance and in the archive.
type keptData struct {
	dataDir, location string

	target *cluster.Cluster
	daemon config.Config
	dir    *datadir.Dir
	store  *archive.Bucket // nil: there is no archive
}

// keptItem is a directory on this instance, a notice in the archive, or both.
type keptItem struct {
	name   string
	local  *states.AsideData
	notice string
	staged string // or the path of data that a restore has prepared
}

// list returns the directories and the notices. If only the archive cannot be read, it returns the
// directories with the error.
func (k *keptData) list(ctx context.Context) (items []keptItem, err error) {
	c, err := k.target.Config()
	if err != nil {
		return nil, err
	}
	k.daemon, k.dir = c, datadir.Peek(cmp.Or(k.dataDir, c.DataDir))
	local, err := k.dir.ListAside()
	staged, unread := k.dir.ListStaged()
	if err = cmp.Or(err, unread); errors.Is(err, fs.ErrPermission) {
		err = cli.WithHint(err, "run the command with sudo")
	}
	if err != nil {
		return nil, err
	}
	for i, d := range local {
		items = append(items, keptItem{name: d.Name, local: &local[i], notice: archive.NoticeOf(d.Review.Copy)})
	}
	for _, dir := range staged {
		items = append(items, keptItem{name: "staged/" + path.Base(dir), staged: dir})
	}
	location := cmp.Or(k.location, c.Archive)
	if location == "" {
		return items, nil
	}
	if k.store, err = connect.Archive(ctx, location, c.ArchiveKey); err != nil {
		return items, err
	}
	notices, err := archive.Notices(ctx, k.store)
	if err != nil {
		return items, cluster.ExplainArchive(fmt.Errorf("list the archive: %w", err))
	}
	for _, name := range notices {
		if !slices.ContainsFunc(items, func(i keptItem) bool { return i.notice == name }) {
			items = append(items, keptItem{name: name, notice: name})
		}
	}
	return items, nil
}

// find returns the data of a former member.
func (k *keptData) find(ctx context.Context, text string) (keptItem, error) {
	item, err := k.findAny(ctx, text)
	if item.staged != "" {
		return keptItem{}, fmt.Errorf("%s is a copy that no client has used, so there is nothing to compare", item.name)
	}
	return item, err
}

// findAny accepts a name as reports, listings and the shell show it.
func (k *keptData) findAny(ctx context.Context, text string) (keptItem, error) {
	name := archive.NoticeOf(path.Base(strings.TrimSpace(text)))
	items, err := k.list(ctx)
	matches := func(i keptItem) bool {
		return i.name == name || i.name == "staged/"+name || i.notice == name && name != ""
	}
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return items[i], nil
	}
	return keptItem{}, cmp.Or(err, cli.WithHint(fmt.Errorf("no kept data is named %q", name),
		"etcd-appliance kept list shows the names"))
}

// needsKept is [command.Spec.When] for a command whose argument names kept data.
func (k *keptData) needsKept(c *command.Call, _ *command.Spec) {
	if k.target = c.Cluster; len(c.Args) > 0 {
		c.Needs.Kept = c.Args[0]
	}
}

func (i *keptItem) where() string {
	switch {
	case i.local == nil && i.staged == "":
		return "archive"
	case i.notice != "":
		return "instance, archive"
	}
	return "instance"
}

func (i *keptItem) state() string {
	switch d := i.local; {
	case i.staged != "":
		return "prepared for a restore; no client has used it"
	case archive.IsLoss(i.name):
		return "the volumes of a replaced cluster may have writes that this cluster lacks"
	case d == nil:
		return "may have writes that the cluster lacks"
	case d.Review.Missing != "":
		return d.Review.Missing
	case d.Review.Done:
		return "has nothing that the cluster lacks"
	case d.Kept && d.Cluster != 0:
		return "data of cluster " + archive.ClusterID(d.Cluster) + ", not compared"
	}
	return "not compared yet"
}

func newKeptDeleteCommand(k *keptData) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete [CLUSTER] NAME",
		Short: "delete kept data and clear its report",
		Long: `Delete kept data from its instance, and clear its data_kept report. kept list
shows the names. The command prompts for confirmation.

This cannot be undone, so first check with kept diff that you need none of its
writes. A copy in the archive remains until you delete it from S3.

With a volume's ID, the command deletes that volume immediately. With
lost-CLUSTERID, it only clears the report writes_missing: the volumes stay in
the Recycle Bin until they expire.`,
		Example: "  etcd-appliance kept delete prod 20261217T103200Z-member-was-removed",
		Args:    cobra.ExactArgs(1),
	}
	return builder.New(cmd, command.Spec{
		HasName:     command.NameBeforeOne(cmd),
		Credentials: command.Instance, Changes: command.AfterPrompt,
		When: func(c *command.Call, spec *command.Spec) {
			if k.needsKept(c, spec); c.Stack != nil && len(c.Stack.Instances()) > 0 {
				spec.Needs = command.Host
			}
		},
		Send: func(ctx context.Context, c *command.Call) error {
			_, err := k.findAny(ctx, c.Args[0])
			if (err != nil || c.Flag("instance") != "") && !volume.IsName(strings.TrimSpace(c.Args[0])) {
				return c.Send(ctx, c.Out, c.Line())
			}
			c.RecordIn(ctx, k.daemon.LogGroup) // a volume or a notice in the archive needs no instance
			return k.confirmDeletion(ctx, c)
		},
	}, k.confirmDeletion)
}

func (k *keptData) confirmDeletion(ctx context.Context, c *command.Call) error {
	if name := strings.TrimSpace(c.Args[0]); archive.IsVolumeID(name) {
		return k.deleteVolume(ctx, c, name)
	}
	item, err := k.findAny(ctx, c.Args[0])
	if err != nil {
		return err
	}
	c.Show("Deletes", "%s (%s): %s.", cli.Escaped(item.name), item.where(), item.state())
	c.Does(plan.Remove, "kept_data", item.name)
	if !c.Confirm(ctx, "Delete this data?") {
		return ui.ErrCanceled
	}
	if err := k.delete(ctx, c.Out, item); err != nil || !archive.IsLoss(item.name) || c.Stack == nil {
		return err
	}
	return k.leaveVolumes(ctx, c)
}

func (k *keptData) delete(ctx context.Context, out io.Writer, item keptItem) error {
	if item.staged != "" {
		return k.deleteStaged(ctx, out, item.staged)
	}
	if item.local != nil {
		if err := k.refuseSourceOfRestore(item.local); err != nil {
			return err
		}
		if err := k.dir.Discard(*item.local, states.ByOperator); err != nil {
			return err
		}
		fmt.Fprintf(out, "Deleted %s\n", k.dir.AsidePath(*item.local))
	}
	if item.notice == "" {
		return nil
	}
	if k.store == nil {
		return cli.WithHint(errors.New("the report in the archive is not cleared"), "run the command again with --archive")
	}
	if err := archive.Dismiss(ctx, k.store, item.notice); err != nil {
		return cluster.ExplainArchive(fmt.Errorf("clear the report of %s in the archive: %w", item.notice, err))
	}
	fmt.Fprintf(out, "Cleared the report of %s in the archive\n", item.notice)
	return nil
}

// refuseSourceOfRestore protects the data that a recovery is about to start the cluster with.
func (k *keptData) refuseSourceOfRestore(d *states.AsideData) error {
	newest, _ := k.dir.KeptDatabase(d.Cluster)
	if k.dir.Inspect().Joined || !strings.HasPrefix(newest, k.dir.AsidePath(*d)+string(os.PathSeparator)) {
		return nil
	}
	return cli.WithHint(fmt.Errorf("this instance is not a voter, and %s is its newest data: a recovery may need it", d.Name),
		"wait until the instance has joined; if the volume is too full for that, move the directory to another one")
}

// deleteStaged deletes what an interrupted restore has left. A command holds the lock until it has
// changed the claim, and from then on the daemon needs the data.
func (k *keptData) deleteStaged(ctx context.Context, out io.Writer, dir string) error {
	unlock, err := k.dir.LockStage()
	if errors.Is(err, datadir.ErrStaging) {
		err = cli.WithHint(err, "wait until that command has ended, or interrupt it")
	}
	if err != nil {
		return err
	}
	defer unlock() //nolint:errcheck // the lock also ends with the process
	claim, err := k.readClaim(ctx)
	if err != nil {
		return fmt.Errorf("cannot tell whether a restore needs %s: %w", dir, err)
	}
	if claim.State == states.ClaimPending && k.dir.StagedDir(claim.Token) == dir {
		return cli.WithHint(fmt.Errorf("a confirmed restore starts the new cluster from %s", dir), "follow it with etcd-appliance status --watch")
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	fmt.Fprintf(out, "Deleted %s\n", dir)
	return nil
}

// readClaim returns the claim of this instance's cluster; the zero value if there is none.
func (k *keptData) readClaim(ctx context.Context) (none states.ClaimRecord, err error) {
	store, err := k.target.Claim(ctx)
	if err != nil {
		return none, err
	}
	claim, err := store.ReadClaim(ctx)
	if err == nil && claim.Foreign != "" {
		err = errors.New(claim.Foreign)
	}
	return claim.Record, err
}
