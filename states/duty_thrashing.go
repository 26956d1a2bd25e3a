package states

import (
	"fmt"
	"time"
)

const (
	// thrashTime is longer than a burst of requests lasts that the server survives.
	thrashTime = 2 * time.Second
	// startThrashTime is for a server that has not responded yet. It may be reading its log, which the
	// next one would have to do again. So it grows with each attempt.
	startThrashTime = 15 * time.Second
	// starvedReportTime outlasts the pause between two exits, while the clients continue.
	starvedReportTime = 45 * time.Second
)

// endThrashing kills a server that has used up the memory. Its member serves nothing in that state, the
// kernel takes minutes to end it, and the log on its disk has every acknowledged write.
func (t *turn) endThrashing(v *verdict) {
	p := &t.Process
	patience := thrashTime
	if !p.isServer(t.server.lastAnswering) && t.Local().Answers != Yes {
		patience = startThrashTime * time.Duration(p.Starved.Count+1)
	}
	if p.isUp() && !p.Thrashing.IsZero() && t.Now.Sub(p.Thrashing) >= patience {
		v.commands = append(v.commands, StopEtcd{Why: "it has used up the memory", IsThrashing: true})
	}
	if s := p.Starved; s.Count > 0 && t.Now.Sub(s.At) < starvedReportTime {
		times := ""
		if s.Count > 1 {
			times = fmt.Sprintf(" %d times", s.Count)
		}
		v.advise(MemoryExhausted, "etcd on "+t.Self.ID+" has run out of memory"+times+", and was restarted", Remedy{FindClient, t.Self.ID})
	}
}
