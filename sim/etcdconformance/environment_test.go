package etcdconformance

import (
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// environment runs the servers of a script. Nodes are numbered from 1. Each has an address, a data directory and a process.
type environment interface {
	minor() states.MinorVersion
	address(n int) string
	process(n int) effects.Process
	disk(n int) effects.Disk
	etcd() effects.Etcd // a new client, like that of a daemon that has just started
	peers() effects.Peers

	kill(n int)            // SIGKILL
	hang(n int, hang bool) // SIGSTOP and SIGCONT
	stall(n int, on bool)  // block all writes to its disk
	lose(n int)            // kill it and delete its data
	forbid(n int, on bool) // answer 403 at its peer address while its server is down
	operator(n int) operator
	pass(d time.Duration) // wait
	now() time.Time       // real or virtual time
}

// operator changes a cluster manually, through the server of a node.
type operator interface {
	raise(kind string, member uint64) error
	disarm(kind string, member uint64) error
	setAuth(on bool) error                      // enable or disable authentication
	downgrade(target states.MinorVersion) error // enable a downgrade
	fill(member uint64) error                   // fill the databases with old revisions until the alarm NOSPACE, and compact them
	write(n int) error                          // write n keys
}
