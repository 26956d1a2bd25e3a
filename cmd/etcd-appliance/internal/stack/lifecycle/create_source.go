package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster/connect"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// This file has the new clusters whose data is from another archive: RestoreFrom, and --from.

// sourceURL returns the archive in RestoreFrom; empty if there is none.
func (p parameters) sourceURL() string {
	if p.ignoresArchive() {
		return ""
	}
	url, _ := config.SplitCopy(p[paramRestoreFrom])
	return strings.TrimSuffix(url, "/")
}

// archiveURL returns an empty string if the stack has no archive.
func (k *stack) archiveURL() string {
	if k.retained().bucket == "" {
		return ""
	}
	return "s3://" + k.retained().bucket + "/" + k.cluster()
}

// checkSource finds what the daemons would wait for, and the stack with them for 12 hours.
func (c *creation) checkSource(ctx context.Context) error {
	url := c.parameters.sourceURL()
	if url == "" || c.copied != nil {
		return nil
	}
	var newest uint64
	store, err := connect.Archive(ctx, url, "")
	if err == nil {
		newest, err = archive.NewestCluster(ctx, store)
	}
	const hint = "correct RestoreFrom; etcd-appliance settings shows the URL of a cluster's archive"
	switch {
	case hasCode(err, "NoSuchBucket"):
		return c.object(hint, "the bucket of %s does not exist", url)
	case err == nil && newest == 0:
		return c.object(hint, "%s has no backup", url)
	case isAboutArchive(err):
		return c.object("see etcd-appliance archive list "+url, "%s cannot be restored: %v", url, err)
	case err != nil: // its bucket's policy may admit only the instances
		c.skip("whether %s has a backup: %v", url, err)
	}
	return nil
}

// checkCopy refuses flags that contradict --from.
func (r *Request) checkCopy() error {
	if r.From == "" && !r.At.IsZero() {
		return refuse("add --from with the name of the original", "--at needs a cluster to copy")
	}
	if r.From == r.Name {
		return refuse("give the copy another name; etcd-appliance restore rewinds a cluster", "%s cannot be a copy of itself", r.Name)
	}
	for _, text := range r.Set {
		name, _, _ := strings.Cut(text, "=")
		if r.From != "" && slices.Contains([]string{paramRestoreFrom, paramJoin, paramWaitForCluster}, name) {
			return refuse("leave it out", "a copy cannot set %s", name)
		}
	}
	return nil
}

// notCopied are the parameters, besides [notInherited], that belong to the original alone: its
// names, its archive, who may administer it, and who is woken for it.
var notCopied = []string{paramStackVersion, paramHostedZone, paramArchiveBucket, paramOperatorRole, paramAlarmEmail, paramAlarmTopic, paramActiveRegions}

// planCopy takes the settings of another cluster, and chooses the revision of its data.
func (c *creation) planCopy(ctx context.Context, p parameters) (err error) {
	if err := c.checkNoOwnData(ctx); err != nil {
		return err
	}
	if c.original, err = c.findOriginal(ctx, c.request.From); err != nil {
		return err
	}
	k := c.original
	overrides, err := c.currentOverrides(ctx, k)
	if err != nil {
		return err
	}
	settings := maps.Clone(k.parameters)
	maps.Copy(settings, overrides)
	for name, value := range settings {
		if c.template.has(name) && !slices.Contains(notInherited, name) && !slices.Contains(notCopied, name) {
			p[name] = value
		}
	}
	c.tags = slices.DeleteFunc(slices.Clone(k.Tags), func(t types.Tag) bool { return aws.ToString(t.Key) == inheritedTag })
	point, err := c.choosePoint(ctx, k.archiveURL())
	p[paramRestoreFrom] = config.CopyURL(k.archiveURL(), point)
	return err
}

// checkNoOwnData refuses the name of a deleted cluster whose data a copy would take the place of.
func (c *creation) checkNoOwnData(ctx context.Context) error {
	if c.before == nil {
		return nil
	}
	isArchived, err := c.isArchived(ctx, c.before)
	if err != nil || !isArchived {
		return err
	}
	name := c.request.Name
	return refuse("choose another name, or delete that data with etcd-appliance delete "+name+" --purge", "an earlier cluster named %s has left its data", name)
}

// findOriginal also finds a deleted cluster.
func (s *Session) findOriginal(ctx context.Context, name string) (*stack, error) {
	k, err := s.find(ctx, name)
	if k == nil && err == nil {
		k, err = s.predecessor(ctx, name)
	}
	switch {
	case errors.Is(err, ErrNoStack):
		return nil, refuse("restore its archive with --set RestoreFrom=URL instead", "%w", err)
	case k == nil:
		return nil, cmp.Or(err, s.missing(name))
	case k.archiveURL() == "":
		return nil, refuse("create an empty cluster, and restore a snapshot into it", "%s has no archive to copy from", name)
	}
	return k, nil
}

// currentOverrides returns what roll, secure and rekey have changed in a running or a deleted cluster.
func (s *Session) currentOverrides(ctx context.Context, k *stack) (parameters, error) {
	if k.is("DELETE_COMPLETE") {
		overrides, err := s.storedOverrides(ctx, k, k.retained().zone)
		if hasCode(err, "NoSuchHostedZone") {
			return nil, nil
		}
		return overrides, err
	}
	g, err := s.groupOf(ctx, k)
	if err != nil {
		return nil, err
	}
	return s.overridesOf(ctx, k, g)
}

// choosePoint fixes the revision, so that the copy has what the plan shows.
func (c *creation) choosePoint(ctx context.Context, url string) (point states.Restore, err error) {
	list := "see etcd-appliance archive list " + c.original.name
	store, err := connect.Archive(ctx, url, "")
	if err == nil {
		c.copied, err = archive.NewPlan(ctx, store, archive.Target{Time: c.request.At})
	}
	if err != nil {
		return point, refuse(cmp.Or(archive.Remedy(err), list), "%s cannot be copied: %w", c.original.name, err)
	}
	if missing := c.copied.Missing(); len(missing) > 0 {
		if err := c.object(list, "the copy would lack data: %s", strings.Join(missing, "; ")); err != nil {
			return point, err
		}
	}
	id, _, _ := strings.Cut(c.copied.Folder, "-")
	// A claim names only a cluster and a revision, which several of its histories can have.
	same, err := archive.NewPlan(ctx, store, archive.Target{Cluster: id, Revision: c.copied.Revision, OrEarlier: true})
	if err != nil {
		return point, fmt.Errorf("read %s: %w", url, err)
	}
	if same.Folder != c.copied.Folder {
		return point, refuse("choose a later time; "+list, "revision %d of %s was written twice, and only the later one can be copied", same.Revision, c.original.name)
	}
	point.Revision = c.copied.Revision
	point.Cluster, err = strconv.ParseUint(id, 16, 64)
	return point, err
}

// checkIsCopy keeps create --from from succeeding for an existing cluster that has other data.
func (s *Session) checkIsCopy(ctx context.Context, r *Request, k *stack) error {
	if r.From == "" {
		return nil
	}
	original, err := s.findOriginal(ctx, r.From)
	if err != nil {
		return err
	}
	_, point := config.SplitCopy(k.parameters[paramRestoreFrom])
	isCopy := point.Cluster != 0 && k.parameters.sourceURL() == original.archiveURL()
	if isCopy && k.is("CREATE_IN_PROGRESS") {
		return nil
	}
	return refuse("choose another name, or run etcd-appliance delete "+k.name+" --purge first", "%s exists, and keeps its data", k.name)
}
