package restore

import (
	"fmt"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// person connects the port [operation.Person] with the terminal.
type person struct {
	*ui.Terminal
	progress archive.Progress
	waitsFor func(what string)
}

func (p *person) Progress(step string, done, total int64) { p.progress(step, done, total) }

func (p *person) Show(shown *operation.Plan) {
	p.ShowData(plan.Data{
		Revision: shown.Revision, Time: shown.Time.UTC(), Source: idOf(shown.Source), Replaces: idOf(shown.Replaces),
		Instance: shown.On.ID, Unreachable: shown.Unknown, NeedsPerson: shown.NeedsPerson,
	})
	for _, line := range shown.Lines {
		p.ShowLine(line)
	}
	p.Say("")
	p.waitsFor("the new cluster")
}

func idOf(cluster uint64) string {
	if cluster == 0 {
		return ""
	}
	return archive.ClusterID(cluster)
}

func (p *person) Inspect(member states.ClaimMember) {
	p.Say(fmt.Sprintf("\n%s has the restored data, and applications cannot connect yet. Inspect it in another terminal:\n"+
		"  etcd-appliance etcdctl --instance %[1]s get '' --prefix --keys-only\n", member.ID))
}
