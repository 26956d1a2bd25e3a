package replace

import (
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/operator"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// person implements [operation.Person].
type person struct {
	*operator.Terminal
	progress archive.Progress
	waitsFor func(what string)
}

func (p *person) Progress(step string, done, total int64) { p.progress(step, done, total) }
func (p *person) Show(plan *operation.Plan)               { p.Say(plan.Text); p.waitsFor("the new cluster") }

func (p *person) Inspect(member states.ClaimMember) {
	p.Say(fmt.Sprintf("\n%s is serving the restored data. Inspect it in another terminal, for example:\n"+
		"  etcd-appliance etcdctl --instance %[1]s get '' --prefix --keys-only\n", member.ID))
}
