package states

import (
	"slices"
	"time"
)

// DNS is the content of the hosted zone for this cluster.
type DNS struct {
	Configured bool
	Known      Fact
	At         time.Time
	Zone       string // "elephant.example.org."
	Records    []Record
}

// Record is one record set. Its values are sorted.
type Record struct {
	Name   string // "_etcd-server._tcp.releaseetcd.elephant.example.org."
	Type   string // A, SRV or TXT
	TTL    int64  // seconds
	Values []string
}

// Equal reports whether two record sets have the same content.
func (r *Record) Equal(o *Record) bool {
	return r.Name == o.Name && r.Type == o.Type && r.TTL == o.TTL && slices.Equal(r.Values, o.Values)
}
