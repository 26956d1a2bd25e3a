package effects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// regionSeen is the last answer of a region; the zero value means that there was none.
type regionSeen struct {
	at        time.Time // when it was asked
	desired   int
	zones     int // availability zones of the group
	instances []states.Instance
	unread    error // EC2 has not described all instances: some may be as they were, or missing
	pages     int   // of DescribeInstances

	failed   error     // of the last request; nil if it succeeded
	failures int       // in a row
	failedAt time.Time // when the last of them began
}

// ask replaces the last answer of a region. After a failure it pauses, so that the other regions do not wait for this one.
func (s *regionSeen) ask(q *groupQuery, read func() (regionSeen, error)) {
	if len(q.others) > 0 && q.at.Before(s.failedAt.Add(pauseAfter(s.failures, time.Second, q.longestPause))) {
		return
	}
	answer, err := read()
	if err == nil {
		*s = answer
		return
	}
	s.failed = err
	s.failures++
	s.failedAt = q.at
}

// groupTimeout bounds one look at the group in all regions.
const groupTimeout = 10 * time.Second

// pagesPerSecond limits a daemon's calls of DescribeInstances in one region. EC2 may return fewer
// instances on a page than requested, and the whole account shares its request limit.
const pagesPerSecond = 5

// minIntervalAfter returns how long the pages of a look delay the next one.
func minIntervalAfter(regions []regionSeen) (interval time.Duration) {
	for i := range regions {
		if pages := regions[i].pages; pages > pagesPerSecond {
			interval = max(interval, time.Duration(pages)*time.Second/pagesPerSecond)
		}
	}
	return interval
}

// locate separates this region from the others.
func (e *Effects) locate(region string) {
	if e.region == region {
		return
	}
	e.region = region
	e.otherRegions = slices.DeleteFunc(slices.Clone(e.Regions), func(r Region) bool { return r.Name == region })
	e.regions = make([]regionSeen, 1+len(e.otherRegions))
}

// located returns an error while it is not known which regions are the others: a missing region would look like one without instances.
func (e *Effects) located() error {
	switch {
	case len(e.Regions) == 0:
		return nil
	case e.region == "":
		return errors.New("the instance metadata has not reported the region yet")
	case len(e.otherRegions) == len(e.Regions):
		return fmt.Errorf("this instance is in %s, which --active-regions does not name: add it there", e.region)
	}
	return nil
}

// askThisRegion reads the group of this region and its instances.
func (q *groupQuery) askThisRegion(ctx context.Context) {
	timeout := groupTimeout
	if len(q.others) > 0 {
		timeout /= 2 // so that the others can be asked after it
	}
	q.regions[0].ask(q, func() (regionSeen, error) {
		ctx, cancel := q.WithTimeout(ctx, timeout)
		defer cancel()
		here := Region{EC2: q.EC2, AutoScaling: q.AutoScaling}
		group, err := q.describeGroup(ctx, &here)
		if err != nil {
			return regionSeen{}, err
		}
		q.group = group
		q.hookRead = true
		q.hook, q.hookErr = q.readHook(ctx)
		return q.readInstances(ctx, &here, group, q.regions[0].instances)
	})
}

// askOtherRegions reads the cluster's group in every other region, and its instances.
func (q *groupQuery) askOtherRegions(ctx context.Context) {
	q.Parallel(len(q.others), func(i int) {
		r := &q.others[i]
		q.regions[1+i].ask(q, func() (regionSeen, error) {
			group, err := r.Counterpart(ctx, q.group)
			if err != nil {
				return regionSeen{}, err
			}
			return q.readInstances(ctx, r, group, q.regions[1+i].instances)
		})
	})
}

// readInstances reads the instances of a group, and those that the members are known by. before are
// those of the last answer.
func (q *groupQuery) readInstances(ctx context.Context, r *Region, group *asgtypes.AutoScalingGroup, before []states.Instance) (regionSeen, error) {
	seen := regionSeen{at: q.at, desired: int(aws.ToInt32(group.DesiredCapacity)), zones: len(group.AvailabilityZones)}
	ids, addresses := idsOf(group, q.keys), addressesOf(q.keys)
	described, err := q.describeAll(ctx, r, ids, addresses, &seen.pages)
	if err == nil {
		seen.instances = q.instances(group, described, r.Name != "")
		q.noteLeft(seen.instances, before, group, described)
		return seen, nil
	}
	if !mayBeDisrupted(err) {
		return regionSeen{}, err
	}
	for i := range before { // only a filter finds instances by their addresses
		if slices.Contains(addresses, before[i].Address) && !slices.Contains(ids, before[i].ID) {
			ids = append(ids, before[i].ID)
		}
	}
	described, unread, unreadErr := DescribeEach(ctx, r.EC2, ids, q.Parallel)
	if len(described) == 0 {
		return regionSeen{}, err
	}
	seen.instances = keepAddresses(keepUnread(q.instances(group, described, r.Name != ""), before, unread), before)
	q.noteLeft(seen.instances, before, group, described)
	seen.unread = cmp.Or(unreadErr, err) // the call for all also finds instances whose IDs are not known
	return seen, nil
}

// describeAll reads instances by their IDs, and others by their addresses. It adds its pages to count.
func (q *groupQuery) describeAll(ctx context.Context, r *Region, ids, addresses []string, count *int) (map[string]ec2types.Instance, error) {
	ctx, cancel := q.WithTimeout(ctx, describeTimeout)
	defer cancel()
	described, err := r.describe(ctx, "instance-id", ids, count)
	if err != nil {
		return nil, err
	}
	filter := "private-ip-address"
	if q.Public {
		filter = "ip-address"
	}
	byAddress, err := r.describe(ctx, filter, addresses, count)
	if err != nil {
		return nil, err
	}
	sameVPC(byAddress, described)
	maps.Copy(described, byAddress)
	return described, nil
}

// sameVPC drops instances that are in other VPCs than the instances known by ID: VPCs of one account may use the same addresses.
func sameVPC(byAddress, known map[string]ec2types.Instance) {
	vpcs := map[string]bool{}
	for _, in := range known { // in any order: a set
		vpcs[aws.ToString(in.VpcId)] = true
	}
	delete(vpcs, "") // a terminated instance is in no VPC
	maps.DeleteFunc(byAddress, func(_ string, in ec2types.Instance) bool {
		return len(vpcs) > 0 && aws.ToString(in.VpcId) != "" && !vpcs[aws.ToString(in.VpcId)]
	})
}

// noteSilent returns the regions that did not answer, and logs why.
func (e *Effects) noteSilent() (silent []string) {
	for i := range e.regions {
		name := e.region
		if i > 0 {
			name = e.otherRegions[i-1].Name
		}
		e.note(states.GroupFailing, "auto-scaling group in "+name, e.regions[i].failed, false)
		if e.regions[i].failed != nil {
			silent = append(silent, name)
		}
	}
	return silent
}

// stackTags are the tags that CloudFormation gives a group. They are the same for the groups of one template in every region, while the names of
// the groups are generated (https://docs.aws.amazon.com/AWSCloudFormation/latest/UserGuide/aws-properties-resource-tags.html).
var stackTags = []string{"aws:cloudformation:stack-name", "aws:cloudformation:logical-id"}

// Counterpart finds the cluster's group in this region, given that of another region: the one of the stack of the same name, or else the one of the
// same name.
func (r *Region) Counterpart(ctx context.Context, here *asgtypes.AutoScalingGroup) (*asgtypes.AutoScalingGroup, error) {
	name := aws.ToString(here.AutoScalingGroupName)
	found, err := r.ofStack(ctx, stackOf(here))
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0:
		return r.readGroup(ctx, name)
	case len(found) > 1:
		return nil, fmt.Errorf("%d auto-scaling groups have the same stack and logical ID as %s", len(found), name)
	}
	return &found[0], nil
}

// stackOf returns filters that find the group of the same template, or none if the group belongs to no stack.
func stackOf(g *asgtypes.AutoScalingGroup) (filters []asgtypes.Filter) {
	for _, t := range g.Tags {
		if slices.Contains(stackTags, aws.ToString(t.Key)) {
			filters = append(filters, asgtypes.Filter{Name: aws.String("tag:" + aws.ToString(t.Key)), Values: []string{aws.ToString(t.Value)}})
		}
	}
	return filters
}

func (r *Region) ofStack(ctx context.Context, stack []asgtypes.Filter) (found []asgtypes.AutoScalingGroup, err error) {
	if len(stack) < len(stackTags) {
		return nil, nil
	}
	pages := autoscaling.NewDescribeAutoScalingGroupsPaginator(r.AutoScaling, &autoscaling.DescribeAutoScalingGroupsInput{Filters: stack})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, fmt.Errorf("describe the auto-scaling group of the stack: %w", err)
		}
		found = append(found, page.AutoScalingGroups...)
	}
	return found, nil
}

// mergeRegions returns the group of all regions as one.
func mergeRegions(seen []regionSeen) states.Group {
	g := states.Group{Known: states.Yes, At: seen[0].at}
	for i := range seen {
		r := &seen[i]
		if r.at.Before(g.At) {
			g.At = r.at
		}
		g.Desired += r.desired
		if r.zones > 0 {
			g.PerZone = max(g.PerZone, (r.desired+r.zones-1)/r.zones)
		}
		g.Instances = append(g.Instances, r.instances...)
	}
	// A region whose EC2 fails also has entries for the members of the others; see [keepUnread].
	// Only the instance's own region knows its availability zone, so that entry is kept. If none does, the latest Left is kept.
	slices.SortFunc(g.Instances, func(a, b states.Instance) int {
		return cmp.Or(strings.Compare(a.ID, b.ID), strings.Compare(b.AvailabilityZone, a.AvailabilityZone), b.Left.Compare(a.Left))
	})
	g.Instances = slices.CompactFunc(g.Instances, func(a, b states.Instance) bool { return a.ID == b.ID })
	return g
}

// autoScalingOf returns Auto Scaling of the region that an instance is in.
func (e *Effects) autoScalingOf(id string) AutoScaling {
	for i := range e.otherRegions {
		if slices.ContainsFunc(e.regions[1+i].instances, func(in states.Instance) bool { return in.ID == id && in.AvailabilityZone != "" }) {
			return e.otherRegions[i].AutoScaling
		}
	}
	return e.AutoScaling
}
