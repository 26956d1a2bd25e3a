package slow

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// healthy returns three members in three zones.
func healthy() []Member {
	fast := states.Speed{Write: 1200 * time.Microsecond, RoundTrip: 700 * time.Microsecond, Reads: 40, Sent: 3e5}
	return []Member{{Name: "i-a", Leader: true, Speed: fast}, {Name: "i-b", Speed: fast}, {Name: "i-c", Speed: fast}}
}

func TestCauses_TheLikeliestFirst(t *testing.T) {
	for _, c := range []struct {
		what   string
		change func(m []Member, h *Host)
		want   string // in the first cause; empty: there is none
	}{
		{"a healthy cluster", func([]Member, *Host) {}, ""},
		{"without writes", func(m []Member, _ *Host) { m[0].Write, m[1].Write, m[2].Write = 0, 0, 0 }, ""},
		{"one member", func(m []Member, _ *Host) { m[1], m[2] = m[0], m[0] }, ""},
		{"the disk of the leader", func(m []Member, _ *Host) { m[0].Write = 45 * time.Millisecond }, "A write to the disk of i-a (the leader) takes 45 ms, and to the fastest disk 1.2 ms. Every change waits"},
		{"the disk of a follower", func(m []Member, _ *Host) { m[2].Write = 45 * time.Millisecond }, "Changes do not wait for it"},
		{"both followers", func(m []Member, _ *Host) { m[1].Write, m[2].Write = 30*time.Millisecond, 45*time.Millisecond }, "the disk of i-b takes 30 ms"},
		{"all disks", func(m []Member, _ *Host) {
			m[0].Write, m[1].Write, m[2].Write = 12*time.Millisecond, 14*time.Millisecond, 11*time.Millisecond
		}, "A write to the disk takes 11 to 14 ms on all members."},
		{"large reads, which also keep the processor busy", func(m []Member, h *Host) {
			m[1].Sent, m[1].Reads = 720e6, 12
			h.Busy = 0.95
		}, "Clients read 720 MB per second from i-b, in 12 requests of 60 MB"},
		{"19 MB/s from one member", func(m []Member, _ *Host) { m[1].Sent = 19e6 }, "Clients read 19 MB per second from i-b"},
		{"reads that are spread over the members", func(m []Member, _ *Host) { m[0].Sent, m[1].Sent, m[2].Sent = 3e6, 4e6, 3e6 }, "slow --instance i-b"},
		{"many reads", func(m []Member, _ *Host) { m[0].Reads = 20000 }, "in 20000 requests."},
		{"no CPU credits, which also slows the disk", func(m []Member, h *Host) {
			h.Stolen, h.Busy = 0.4, 0.96
			m[0].Write = 60 * time.Millisecond
		}, "CPU steal time is 40 % on i-a"},
		{"a busy processor, which also slows the disk", func(m []Member, h *Host) {
			h.Busy = 0.98
			m[0].Write = 20 * time.Millisecond
		}, "CPU utilization on i-a is 98 %"},
		{"a defragmentation", func(m []Member, _ *Host) {
			m[1].Defragmented = true
			m[1].Write = 50 * time.Millisecond
		}, "i-b is defragmenting"},
		{"a member that joins", func(m []Member, _ *Host) { m[0].Snapshot = true }, "i-a (the leader) is sending a snapshot"},
		{"members in far regions", func(m []Member, _ *Host) { m[1].RoundTrip, m[2].RoundTrip = 80*time.Millisecond, 90*time.Millisecond }, "to a quorum takes 80 ms"},
		{"one member in a far region", func(m []Member, _ *Host) { m[2].RoundTrip = 90 * time.Millisecond }, ""},
	} {
		members, host := healthy(), Host{Name: "i-a", Busy: 0.1}
		c.change(members, &host)
		causes, usual := Causes(members, host)
		switch {
		case c.want == "" && len(causes) > 0:
			t.Errorf("%s: %+v", c.what, causes)
		case c.want != "" && (len(causes) == 0 || !strings.Contains(causes[0].Text, c.want)):
			t.Errorf("%s: %+v, want %q first", c.what, causes, c.want)
		case len(usual) == 0:
			t.Errorf("%s: nothing was excluded", c.what)
		}
	}
}

func TestMemory_NamesOnlyAClientThatIsBusy(t *testing.T) {
	host := Host{Name: "i-a", Memory: hostmemory.Memory{Total: 8e9, Available: 7e9}, OutOfMemory: time.Unix(3600, 0)}
	for reads, want := range map[float64]string{
		60e6: "etcd on i-a ran out of memory at 01:00:00 UTC. 10.0.1.5 (app) is its busiest client: it reads 60 MB",
		6e3:  "etcd on i-a ran out of memory at 01:00:00 UTC. No client is busy there now.",
	} {
		members := []Member{{Name: "i-a", IsHere: true, Clients: []Client{{Reads: 90e6, IsDaemon: true}, {Address: netip.MustParseAddr("10.0.1.5"), Who: "app", Reads: reads}}}}
		if causes, _ := Causes(members, host); len(causes) != 1 || !strings.HasPrefix(causes[0].Text, want) {
			t.Errorf("got %+v, want %q", causes, want)
		}
	}
}
