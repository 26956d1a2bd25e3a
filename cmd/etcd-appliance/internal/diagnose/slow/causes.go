// Package slow finds out why a cluster is slow, from what its members have counted for some seconds.
package slow

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Member is a member of the cluster.
type Member struct {
	Name   string
	Leader bool
	Err    error // why it was not measured
	states.Speed

	IsHere     bool     // it runs on this machine, so the kernel knows its clients
	Clients    []Client // the busiest first
	ClientsErr error    // why they are not known, although it runs here
}

// Host is how the processors and the memory of an instance were used.
type Host struct {
	Name         string  // empty: not known
	Busy, Stolen float64 // parts of one
	Memory       hostmemory.Memory
	OutOfMemory  time.Time // when its etcd last ran out of it; zero if that is long ago, or not known
}

// Cause is why clients may have to wait.
type Cause struct {
	// What was measured, as text for people.
	Text string `json:"text"`
	// What to do, as text for people.
	Do string `json:"hint"`

	delay float64 // about how long a request waits for it, in milliseconds; the causes are sorted by this
}

// Limits of what is usual.
const (
	busy   = 0.9 // of the processors
	stolen = 0.05
	sends  = 5e6  // bytes/s to clients, from all members together
	fills  = 5e5  // bytes/s of a client that may be why the memory is full
	reads  = 5000 // 1/s
)

// Causes returns all causes, the likeliest first, and what was measured and is usual.
func Causes(members []Member, host Host) (causes []Cause, usual []string) {
	for _, look := range []func([]Member, Host) ([]Cause, string){memory, changing, disks, network, requests, processors} {
		found, rest := look(members, host)
		causes = append(causes, found...)
		if rest != "" {
			usual = append(usual, rest)
		}
	}
	slices.SortStableFunc(causes, func(a, b Cause) int { return cmp.Compare(b.delay, a.delay) })
	return causes, usual
}

// memory finds out whether this instance has enough of it. Large responses and large values fill it, so
// the client that moves the most bytes is the likeliest cause.
func memory(members []Member, host Host) ([]Cause, string) {
	i := slices.IndexFunc(members, func(m Member) bool { return m.IsHere })
	left := fmt.Sprintf("%s has %s of its %s of memory available", host.Name, size(float64(host.Memory.Available)), size(float64(host.Memory.Total)))
	text := left + "."
	switch {
	case i < 0 || host.Memory.Total == 0:
		return nil, ""
	case !host.OutOfMemory.IsZero():
		text = fmt.Sprintf("etcd on %s ran out of memory at %s UTC.", host.Name, host.OutOfMemory.UTC().Format(time.TimeOnly))
	case !host.Memory.IsShort():
		return nil, left
	}
	// The archive reads whatever an application writes.
	clients := slices.DeleteFunc(slices.Clone(members[i].Clients), func(c Client) bool { return c.IsDaemon })
	if len(clients) == 0 || clients[0].Reads+clients[0].Writes < fills {
		text += " No client is busy there now. After a restart they use another member: measure there, with --instance."
	} else {
		top := &clients[0]
		text += fmt.Sprintf(" %s is its busiest client: it reads %s and sends %s per second.", top.title(), size(top.Reads), size(top.Writes))
	}
	const do = "Have that client paginate large ranges (limit), write smaller values, or open fewer watches. Otherwise use an instance type with more memory."
	return []Cause{{text, do, 2000}}, ""
}

// changing finds members that answer no client, or slowly, because they are defragmenting or sending their database.
func changing(members []Member, _ Host) (causes []Cause, usual string) {
	for i := range members {
		switch m := &members[i]; {
		case m.Defragmented:
			causes = append(causes, Cause{m.title() + " is defragmenting its database, or just finished. This blocks its client requests.",
				"Wait. If this is a scheduled job, have it defragment one member at a time, leader last.", 1000})
		case m.Snapshot:
			causes = append(causes, Cause{m.title() + " is sending a snapshot to a member that is joining or far behind.",
				"Wait. If this keeps happening, check the other member: etcd-appliance status", 60})
		}
	}
	if causes == nil {
		usual = "no member is defragmenting or sending a snapshot"
	}
	return causes, usual
}

// disks finds slow ones. Every change waits for that of the leader, and for as many others as a quorum needs.
func disks(members []Member, host Host) (causes []Cause, usual string) {
	var times []time.Duration
	for i := range members {
		if w := members[i].Write; w != 0 {
			times = append(times, w)
		}
	}
	if len(times) == 0 {
		return nil, "" // nothing was written
	}
	slices.Sort(times)
	const do = "Check the volume's BurstBalance, VolumeQueueLength and throughput in CloudWatch. A small gp2 volume has low IOPS once its burst credits run out: use gp3. Nothing else should write to this volume."
	if fastest, slowest := times[0], times[len(times)-1]; fastest >= states.SlowWrite && slowest < 2*fastest {
		return []Cause{{"A write to the disk takes " + span(fastest, slowest) + " on all members. Every change waits for it.", do, ms(fastest)}}, ""
	}
	quorum := times[min(len(times), states.Quorum(len(members)))-1]
	for i := range members {
		m := &members[i]
		if m.Write < states.SlowWrite {
			continue
		}
		delay, waits := ms(m.Write), "Every change waits for it."
		if !m.Leader && m.Write > quorum {
			delay, waits = delay/10, "Changes do not wait for it while the other members are fast."
		}
		if host.Name == m.Name && host.Busy >= busy { // the server does not get to run when its disk has answered
			delay /= 4
		}
		others := ""
		if times[0] < m.Write/2 {
			others = fmt.Sprintf(", and to the fastest disk %s", short(times[0]))
		}
		causes = append(causes, Cause{fmt.Sprintf("A write to the disk of %s takes %s%s. %s", m.title(), short(m.Write), others, waits),
			do, delay})
	}
	if causes == nil {
		usual = "disk writes take " + span(times[0], times[len(times)-1])
	}
	return causes, usual
}

// network finds out whether a quorum is near the leader.
func network(members []Member, _ Host) (causes []Cause, usual string) {
	var trips []time.Duration
	for i := range members {
		if m := &members[i]; !m.Leader && m.RoundTrip != 0 {
			trips = append(trips, m.RoundTrip)
		}
	}
	if len(trips) == 0 {
		return nil, ""
	}
	slices.Sort(trips)
	needed := trips[max(0, min(len(trips), states.Quorum(len(members))-1)-1)]
	if needed < states.FarAway {
		return nil, "the leader reaches a quorum in " + short(needed)
	}
	return []Cause{{fmt.Sprintf("The round trip from the leader to a quorum takes %s. Every write takes at least as long.", short(needed)),
		"Keep most members in one region. If they are, look for dropped packets, or for an instance at its network limit.", ms(needed)}}, ""
}

// requests finds members from which clients read much. It adds up all members, because a client
// spreads its requests over them.
func requests(members []Member, _ Host) (causes []Cause, usual string) {
	var total float64
	for i := range members {
		total += members[i].Sent
	}
	for i := range members {
		m := &members[i]
		sendsMuch := total >= sends && m.Sent >= sends/float64(len(members))
		if !sendsMuch && m.Reads < reads {
			continue
		}
		text := fmt.Sprintf("Clients read %s per second from %s, in %.0f requests", size(m.Sent), m.title(), m.Reads)
		if each := m.Sent / m.Reads; m.Reads >= 1 && each >= 1e6 {
			text += fmt.Sprintf(" of %s on average", size(each))
		}
		const do = `Clients should paginate large ranges (limit), or read them once and then watch. To see the keys, search this member's log for "apply request took too long".`
		causes = append(causes, Cause{text + ". " + m.readers(), do, max(m.Sent/1e6, m.Reads/200)})
	}
	if causes == nil {
		usual = fmt.Sprintf("clients read %s per second from the cluster", size(total))
	}
	return causes, usual
}

// processors finds out whether this instance has enough time for etcd. The metrics of etcd do not say so of the others.
func processors(_ []Member, host Host) ([]Cause, string) {
	switch {
	case host.Name == "":
		return nil, ""
	case host.Stolen >= stolen:
		return []Cause{{fmt.Sprintf("CPU steal time is %.0f %% on %s.", 100*host.Stolen, host.Name),
			"A burstable instance (t3, t4g) has no CPU credits left: look at CPUCreditBalance in CloudWatch, and use another type or unlimited mode.", 1000 * host.Stolen}}, ""
	case host.Busy >= busy:
		return []Cause{{fmt.Sprintf("CPU utilization on %s is %.0f %%.", host.Name, 100*host.Busy),
			"Find the process with top. Run etcd on a dedicated or larger instance.", 40}}, ""
	}
	return nil, fmt.Sprintf("CPU utilization on %s is %.0f %%", host.Name, 100*host.Busy)
}

func (m *Member) title() string {
	if m.Leader {
		return m.Name + " (the leader)"
	}
	return m.Name
}

// Text returns the result as text.
func Text(members []Member, host Host) string {
	var b strings.Builder
	causes, usual := Causes(members, host)
	for i, c := range causes {
		fmt.Fprintf(&b, "%d. %s\n   %s\n", i+1, c.Text, c.Do)
	}
	if len(causes) == 0 {
		b.WriteString("Nothing unusual.\n")
	}
	for i := range members {
		if m := &members[i]; m.Err != nil {
			fmt.Fprintf(&b, "Not measured: %s: %v\n", m.Name, m.Err)
		}
	}
	for i := range members {
		members[i].writeClients(&b)
	}
	if len(usual) > 0 {
		b.WriteString("Within normal range:\n")
		for _, u := range usual {
			b.WriteString("- " + u + "\n")
		}
	}
	return b.String()
}

func ms(d time.Duration) float64 { return d.Seconds() * 1000 }

// short has two digits that matter.
func short(d time.Duration) string {
	if d < 10*time.Millisecond {
		return fmt.Sprintf("%.1f ms", ms(d))
	}
	return fmt.Sprintf("%.0f ms", ms(d))
}

func span(from, to time.Duration) string {
	if short(from) == short(to) {
		return short(to)
	}
	return strings.TrimSuffix(short(from), " ms") + " to " + short(to)
}

func size(bytes float64) string {
	switch {
	case bytes < 1e6:
		return fmt.Sprintf("%.0f kB", bytes/1e3)
	case bytes < 1e7:
		return fmt.Sprintf("%.1f MB", bytes/1e6)
	}
	return fmt.Sprintf("%.0f MB", bytes/1e6)
}
