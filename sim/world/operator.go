package world

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	astypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Tag sets tags of the group, which the daemons read from now on.
func (w *World) Tag(tags map[string]string) {
	w.tagged = true
	for _, n := range w.Nodes {
		if n.Daemon.Effects != nil {
			n.Daemon.Effects.TagEvery = TagInterval
		}
	}
	var list []astypes.Tag
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		list = append(list, astypes.Tag{ResourceId: aws.String(GroupName), ResourceType: aws.String("auto-scaling-group"), PropagateAtLaunch: aws.Bool(false), Key: &key, Value: aws.String(tags[key])})
	}
	_, err := w.Cloud.AutoScaling(Operator).CreateOrUpdateTags(context.Background(), &autoscaling.CreateOrUpdateTagsInput{Tags: list})
	must(err)
}

// ChangeKeys is an operator who changes the authority key, as etcd-appliance rekey does: he orders the next step when every member has made the last one.
func (w *World) ChangeKeys(steps ...states.Trust) {
	if w.Trust == "" || w.trusts(w.Trust) {
		w.Trust, steps = steps[0], steps[1:]
		w.Trace.Say("", "the operator orders the authority keys %s", w.Trust)
		w.Tag(map[string]string{effects.KeyTag: string(w.Trust)})
	}
	if w.Next = steps; len(steps) > 0 {
		w.At(10*time.Second, func() { w.ChangeKeys(steps...) })
	}
}

// trusts reports whether the members are as many as the group wants, and all run with these authority keys.
func (w *World) trusts(keys states.Trust) bool {
	cluster := w.Served()
	return cluster != nil && len(cluster.Members()) >= w.Desired() && !slices.ContainsFunc(cluster.Members(), func(m states.Member) bool {
		n := w.byID[m.Name]
		return n == nil || n.Etcd.Trust() != keys
	})
}
