package slow

import (
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
)

// IsHere reports whether an address belongs to this machine.
func IsHere(clientURL string) bool {
	u, err := url.Parse(clientURL)
	if err != nil {
		return false
	}
	addresses, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(addresses, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.String() == u.Hostname()
	})
}

// Processor has the times of all processors of this machine, in ticks: total, idle, and taken by the hypervisor.
type Processor struct{ total, idle, stolen float64 }

// ReadProcessor reads /proc/stat (proc_stat(5)). The result is zero if there is none.
func ReadProcessor() (p Processor) {
	text, _ := os.ReadFile("/proc/stat")
	line, _, _ := strings.Cut(string(text), "\n")
	for i, word := range strings.Fields(line) {
		ticks, err := strconv.ParseFloat(word, 64)
		if err != nil || i > 8 { // the name, and the time of guests, which is in that of users
			continue
		}
		p.total += ticks
		switch i {
		case 4, 5: // idle, and waiting for a disk
			p.idle += ticks
		case 8:
			p.stolen = ticks
		}
	}
	return p
}

// Since returns how the processors were used since an earlier reading. It is zero if that is not known.
func (p Processor) Since(before Processor) Host {
	total := p.total - before.total
	if total <= 0 {
		return Host{}
	}
	return Host{Busy: 1 - (p.idle-before.idle)/total, Stolen: (p.stolen - before.stolen) / total}
}
