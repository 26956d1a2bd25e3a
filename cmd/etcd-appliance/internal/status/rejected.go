package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/grants"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Rejected is a client whose TLS handshake with the local server has failed.
type Rejected struct {
	// When the handshake failed.
	At time.Time `json:"at"`
	// The client's address.
	From string `json:"from"`
	// The error.
	Why string `json:"why"`
}

func (s *Snapshot) rejected() *Rejected {
	r := s.Facts.RejectedClient()
	if r == (states.Rejection{}) {
		return nil
	}
	return &Rejected{At: r.At.UTC(), From: r.From, Why: r.Why}
}

// notices returns one line for each cause of rejections. They do not make the cluster unhealthy,
// because anything that reaches the port can cause them.
func (v *Survey) notices() (list []string) {
	var causes []string
	for _, s := range v.Statuses() {
		if r := s.Rejected; r != nil && !slices.Contains(causes, r.Why) {
			causes = append(causes, r.Why)
			list = append(list, fmt.Sprintf("the client at %s could not connect to %s %s ago: %s", r.From, s.Instance, ago(s.At, r.At), r.Why))
		}
		if at := s.Member.OutOfMemory; at != nil && !v.isReported(states.MemoryExhausted, s.Instance) {
			list = append(list, fmt.Sprintf("etcd on %s ran out of memory %s ago: %sreports.md#%s", s.Instance, ago(v.now(), *at), docs.Pages, states.MemoryExhausted))
		}
	}
	for _, text := range []string{v.migrationNotice(), v.zoneNotice(), v.rotationNotice()} {
		if text != "" {
			list = append(list, text)
		}
	}
	return append(list, v.lacks()...)
}

// Denied is what a member has refused for lack of a permission.
type Denied struct {
	// The applications whose writes it has denied.
	Writers []string `json:"writers,omitempty"`
	// True if it has denied reads. etcd does not say whose.
	Reads bool `json:"reads,omitempty"`
	// The applications with an IAM role that were connected to it at the last denied read.
	Connected []string `json:"connected,omitempty"`
}

// denialShown is for how long a denial is shown.
const denialShown = 5 * time.Minute

func (s *Snapshot) denied() *Denied {
	f, d := &s.Facts, &Denied{}
	if f.Process.Denied != nil {
		for _, denial := range *f.Process.Denied {
			if f.Now.Sub(denial.At) < denialShown {
				d.Writers = append(d.Writers, grants.NameOf(denial.User))
			}
		}
	}
	slices.Sort(d.Writers)
	d.Writers = slices.Compact(d.Writers)
	if f.Now.Sub(f.Access.DeniedReads) < denialShown {
		d.Reads, d.Connected = true, f.Access.Suspects
	}
	if len(d.Writers) == 0 && !d.Reads {
		return nil
	}
	return d
}
