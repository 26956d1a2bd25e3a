package effects

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/states"
)

var errMayNotReboot = errors.New("the instance role lacks the permission ec2:RebootInstances")

func (e *Effects) rebootInstances(c states.RebootInstances) task {
	return func(ctx context.Context) (func(), error) {
		_, err := e.EC2.RebootInstances(ctx, &ec2.RebootInstancesInput{InstanceIds: c.IDs})
		switch {
		case hasCode(err, "UnauthorizedOperation"):
			return nil, errMayNotReboot
		case err != nil:
			return nil, err
		}
		return func() {
			for _, id := range c.IDs {
				e.noteReboot(id, e.Now())
				if e.Archive != nil {
					e.Archive.RecordReboot(id, e.Now())
				}
			}
		}, nil
	}
}

// sameReboot is how far apart two times of one reboot can be. Daemons pass the time back and forth,
// which must not move it.
const sameReboot = time.Minute

// noteService forgets the reboots before a time at which the cluster has served. They have helped, or
// belong to an earlier outage.
func (e *Effects) noteService(at time.Time) {
	if at.After(e.served) && !at.After(e.Now()) { // a writer's clock can be wrong
		e.served = at
	}
	if len(e.facts.Rebooted) > 0 {
		e.facts.Rebooted = maps.Clone(e.facts.Rebooted) // earlier observations keep theirs
		maps.DeleteFunc(e.facts.Rebooted, func(_ string, at time.Time) bool { return at.Before(e.served) })
	}
}

// noteReboot remembers a reboot until the cluster serves, or AWS no longer lists the instance.
func (e *Effects) noteReboot(id string, at time.Time) {
	if at.Before(e.served) || at.Sub(e.facts.Rebooted[id]) < sameReboot {
		return
	}
	rebooted := map[string]time.Time{id: at} // earlier observations keep theirs
	for _, in := range e.facts.Group.Instances {
		if last, ok := e.facts.Rebooted[in.ID]; ok && in.ID != id {
			rebooted[in.ID] = last
		}
	}
	e.facts.Rebooted = rebooted
}
