package effects

import (
	"context"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// A member that is alone sheds its clients, so an overload of all members must not look like that.
func TestService_TellsIsolationFromOverload(t *testing.T) {
	const local, second, third = "http://10.0.0.1:2379", "http://10.0.0.2:2379", "http://10.0.0.3:2379"
	for name, c := range map[string]struct {
		responding []string // with their status; no quorum read gets a response
		alone      bool
	}{
		"stalled and cut off":     {[]string{local}, true},
		"all are slow":            {[]string{local, second, third}, false},
		"one other responds":      {[]string{local, third}, false},
		"none responds, nor it":   {nil, false},
		"only the others respond": {[]string{second, third}, false},
	} {
		t.Run(name, func(t *testing.T) {
			etcd := &stubEtcd{status: map[string]EtcdStatus{}, keysErr: context.DeadlineExceeded}
			for _, url := range c.responding {
				etcd.status[url] = EtcdStatus{MemberID: 0xa1, Leader: 0xa1}
			}
			inTurn := func(n int, f func(int)) {
				for i := range n {
					f(i)
				}
			}
			q := serviceQuery{
				Options: &Options{Etcd: etcd, WithTimeout: context.WithTimeout, Parallel: inTurn},
				local:   local, others: []states.Member{{ClientURL: second}, {ClientURL: third}},
			}
			if q.run(t.Context()); q.now.Alone != c.alone {
				t.Errorf("alone: %t, want %t", q.now.Alone, c.alone)
			}
		})
	}
}
