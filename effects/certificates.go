package effects

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// observeEncryption inspects the certificates of this instance. A cluster that moves to TLS has
// members that can be asked over HTTP only, also after this one uses TLS among its peers: this
// instance knows that from its own data or, before it joins, from the order of the operator.
func (e *Effects) observeEncryption() {
	disk := &e.facts.Disk
	isClosingHTTP := disk.Encryption == states.PeersEncrypted && e.facts.PlainHTTP == states.No
	e.facts.HasCertificates = (disk.Encryption.PlainPeers() || isClosingHTTP) && e.Authority.Valid()
	e.observeKeys()
	e.Peers.PermitHTTP(disk.Encryption.PlainClients() || disk.State == states.DiskEmpty && e.clusterIsPlain())
}

// clusterIsPlain reports whether a new instance can find a cluster whose members use HTTP: an
// operator encrypts it right now, or its zone has no service with TLS. The second is the cluster of
// a stack that has got its authority key by an update. The instance joins it as it is.
func (e *Effects) clusterIsPlain() bool {
	named := func(part string) bool {
		return slices.ContainsFunc(e.facts.DNS.Records, func(r states.Record) bool { return strings.Contains(r.Name, part) })
	}
	return e.facts.PlainHTTP == states.Yes || e.facts.PlainHTTP == states.Unknown && named("") && !named("-ssl._tcp.")
}

// observeKeys prepares the certificates of other keys. A server that runs must be restarted for
// them. The daemon too reads only at its start which certificates it trusts.
func (e *Effects) observeKeys() {
	var err error
	disk := &e.facts.Disk
	e.facts.Trust, e.trustAtStart = "", cmp.Or(e.trustAtStart, disk.Trust)
	switch {
	case e.keys == "":
	case disk.Encryption == states.Unencrypted, disk.State == states.DiskEmpty && e.facts.Process.Running == states.No: // no server has read certificates
		e.facts.NewKey = e.keys
	case !disk.Encryption.PlainPeers():
		if e.facts.Trust, err = e.Authority.Prepare(e.keys); e.facts.Trust == disk.Trust && disk.Trust != "" {
			e.facts.NewKey = e.keys
		} else if disk.Trust != e.trustAtStart && disk.Trust != "" { // it has missed a step, and would reject the members that take the next
			e.facts.NewKey = cmp.Or(e.facts.NewKey, e.Key)
		}
	}
	e.note(states.AuthorityFailing, "certificates of the new authority key", err, false)
}
