package preflight

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Sources are the clients and the paths from which Look collects its data.
type Sources struct {
	Etcd interface {
		Members(ctx context.Context, endpoints []string) (effects.EtcdMembers, error)
		effects.HealthAPI
		Auth(ctx context.Context, endpoints []string) (states.Fact, error)
	}
	AutoScaling  effects.AutoScaling
	OtherRegions []effects.Region                              // the other regions that the cluster spans
	Tag          func(ctx context.Context, group string) error // sets a tag that no daemon reads
	HTTP         *http.Client
	Endpoints    []string
	DataDir      string // data directory of etcd on this machine
}

const (
	etcdTimeout = 5 * time.Second
	awsTimeout  = 5 * time.Second
)

// Look adds data from the cluster, from AWS and from the data directory to seen, which has that of the daemon.
func (o *Sources) Look(ctx context.Context, seen *Seen) {
	list, err := o.Etcd.Members(ctx, o.Endpoints)
	if seen.ListErr = err; err != nil {
		return
	}
	seen.Members = make([]Member, len(list.Members))
	endpoints := make([]string, 0, len(list.Members))
	var all sync.WaitGroup
	for i := range list.Members {
		m := &seen.Members[i]
		m.Member = list.Members[i]
		if m.Started() {
			endpoints = append(endpoints, m.ClientURL)
			all.Go(func() { o.askMember(ctx, m) })
		}
	}
	all.Go(func() { o.askGroup(ctx, seen) })
	all.Wait()
	seen.Auth, seen.AuthErr = o.Etcd.Auth(ctx, endpoints)
	o.askLocks(ctx, endpoints, seen)
	seen.V2Dir = o.DataDir
	seen.V2Data, seen.V2Err = datadir.V2Data(o.DataDir)
}

func (o *Sources) askMember(ctx context.Context, m *Member) {
	ctx, cancel := context.WithTimeout(ctx, etcdTimeout)
	defer cancel()
	h := effects.CheckHealth(ctx, o.Etcd, context.WithTimeout, m.ClientURL, m.ID)
	if m.Err = h.Err; h.MemberID == 0 {
		return
	}
	m.Version, m.Leader, m.Alarm, m.Downgrade, m.Revision = h.Version, h.Leader, effects.Alarm(h.Errors), h.Downgrade, h.Revision
	var version struct{ EtcdCluster, Storage string }
	if err := o.get(ctx, m.ClientURL+"/version", &version); err == nil {
		m.Cluster, m.Storage = minorOf(version.EtcdCluster), minorOf(version.Storage)
	}
	// This is a local read. With ?quorum=true it would write an entry to the log.
	var keys struct{ Node *struct{ Nodes []any } }
	if err := o.get(ctx, m.ClientURL+"/v2/keys/", &keys); err == nil && keys.Node != nil {
		m.V2Keys = states.Is(len(keys.Node.Nodes) > 0)
	}
}

func minorOf(text string) states.MinorVersion {
	v, err := states.ParseVersion(text)
	if err != nil {
		return states.MinorVersion{}
	}
	return v.MinorOf()
}

func (o *Sources) get(ctx context.Context, url string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := o.HTTP.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	text, err := effects.ReadAtMost(response.Body, 1<<20)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// askGroup reads the desired capacity of the configured group, or else of the group that has an instance of a member.
func (o *Sources) askGroup(ctx context.Context, seen *Seen) {
	ctx, cancel := context.WithTimeout(ctx, awsTimeout)
	defer cancel()
	if seen.Group == "" {
		seen.Group, seen.GroupErr = o.findGroup(ctx, seen.Members)
		if seen.GroupErr != nil {
			return
		}
	}
	out, err := o.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{seen.Group}})
	switch {
	case err != nil:
		seen.GroupErr = err
	case len(out.AutoScalingGroups) != 1:
		seen.GroupErr = fmt.Errorf("auto-scaling group %s does not exist", seen.Group)
	default:
		here := &out.AutoScalingGroups[0]
		seen.Desired = int(aws.ToInt32(here.DesiredCapacity))
		for i := range o.OtherRegions {
			there, err := o.OtherRegions[i].Counterpart(ctx, here)
			if err != nil {
				seen.GroupErr = fmt.Errorf("%s: %w", o.OtherRegions[i].Name, err)
				return
			}
			seen.Desired += int(aws.ToInt32(there.DesiredCapacity))
		}
		seen.TagErr = o.Tag(ctx, seen.Group)
	}
}

func (o *Sources) findGroup(ctx context.Context, members []Member) (string, error) {
	var ids []string
	for i := range members {
		if states.IsInstanceID(members[i].Key()) {
			ids = append(ids, members[i].Key())
		}
	}
	if len(ids) == 0 {
		return "", errors.New("no member has the name of an instance, and --group is not set")
	}
	if name, err := effects.GroupOf(ctx, o.AutoScaling, ids...); err != nil || name != "" {
		return name, err
	}
	return "", fmt.Errorf("none of the instances %s is in an auto-scaling group", strings.Join(ids, ", "))
}

func (o *Sources) askLocks(ctx context.Context, endpoints []string, seen *Seen) {
	seen.Lock, seen.Halted, seen.LockErr = effects.ReadUpgrade(ctx, o.Etcd, endpoints)
}
