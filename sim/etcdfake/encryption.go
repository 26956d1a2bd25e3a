package etcdfake

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// encryption returns how the server uses TLS. An instance without an authority key has no certificates.
func (p *process) encryption() states.Encryption {
	switch {
	case !p.keyed:
		return states.Unencrypted
	case p.start.Encryption == states.AsConfigured:
		return states.Encrypted
	default:
		return p.start.Encryption
	}
}

// clientURLs returns what the server publishes.
func (p *process) clientURLs() []string {
	plain := clientURL(p.node.Address)
	tls := strings.Replace(plain, "http:", "https:", 1)
	switch e := p.encryption(); {
	case !e.HasCertificates():
		return []string{plain}
	case e.PlainClients():
		return []string{plain, tls}
	default:
		return []string{tls}
	}
}

// peerURLOf returns the URL by which the members know a server.
func peerURLOf(address string, plain bool) string {
	if plain {
		return peerURL(address)
	}
	return strings.Replace(peerURL(address), "http:", "https:", 1)
}

// admitsTLS returns an error if a client cannot connect to the client port: the scheme of its URL is not served, or one of the two rejects a certificate.
func (p *process) admitsTLS(url string, c *client) error {
	if !p.keyed && strings.HasPrefix(url, "http:") {
		return nil
	}
	scheme, _, _ := strings.Cut(url, ":")
	e := p.encryption()
	served := scheme == "https" && e.HasCertificates() || scheme == "http" && e.PlainClients()
	switch {
	case !served:
		return fmt.Errorf("%w: tls: %s does not serve %s", errUnreachable, p.node.Address, scheme)
	case scheme == "https" && !p.accepts(c.node, c.trust):
		return fmt.Errorf("%w: tls: %s trusts %q", errUnreachable, p.node.Address, p.trust)
	}
	return nil
}

// accepts reports whether the daemon of an instance and a server accept each other's certificates. The daemon shows its newest one, but trusts what it has
// read at its start.
func (p *process) accepts(n *Node, trusts states.Trust) bool {
	return n.Key != "" && p.trust.Accepts(n.trust) && trusts.Accepts(p.trust)
}

// dials reports whether a server can connect to the peer port of another at the URL in its member list.
func dials(p, q *process) bool {
	listed := q.encryption().PlainPeers()
	if m := find(p.view().members, q.disk.member); m != nil {
		listed = m.Encryption.PlainPeers()
	}
	return listed == q.encryption().PlainPeers() && (listed || p.encryption().HasCertificates() && p.trust.Connects(q.trust))
}

// understand reports whether two servers can exchange messages. One connection that either of them opens is enough for both directions (seen with 3.5,
// 3.6 and 3.7).
func understand(p, q *process) bool { return !p.keyed && !q.keyed || dials(p, q) || dials(q, p) }

// Severed names the servers of two members of one cluster that can never connect to each other; empty if there are none.
func (w *World) Severed() string {
	for _, c := range w.clusters {
		for i, p := range c.procs {
			for _, q := range c.procs[i+1:] {
				if !understand(p, q) && !slices.Contains(c.removed, p.disk.member) && !slices.Contains(c.removed, q.disk.member) {
					return fmt.Sprintf("%s (%s, trusts %q) and %s (%s, trusts %q)", p.node.ID, p.encryption(), p.trust, q.node.ID, q.encryption(), q.trust)
				}
			}
		}
	}
	return ""
}

// update is EtcdServer.UpdateMember.
func (p *process) update(id uint64, url string) error {
	if p.learner() {
		return errLearner
	}
	return p.propose(func() error {
		c := p.disk.cluster
		if find(c.members(), id) == nil {
			return effects.ErrNotFound
		}
		c.change(func(members []states.Member) []states.Member {
			m := find(members, id)
			var clients []string
			if q := c.server(m); q != nil {
				clients = q.clientURLs()
			}
			m.Address, m.Encryption = host(url), states.EncryptionOf([]string{url}, clients)
			return members
		})
		return nil
	})
}

// UseKey implements [effects.Disk].
func (v diskView) UseKey(names string) error {
	if v.DiskError != nil || v.Key == names {
		return v.DiskError
	}
	if v.Key = names; v.disk.state == states.DiskEmpty || v.Inspect().Encryption == states.Unencrypted {
		v.trust = ""
	}
	return nil
}

// authority is the certificates of an instance.
type authority struct {
	*Node
	signs    func() bool // whether KMS signs
	prepared states.Trust
}

// Authority returns the certificates for the daemon of this instance, which gets its first ones now.
func (n *Node) Authority(signs func() bool) effects.Authority {
	if n.trust == "" {
		n.trust = states.Trust(n.Key)
	}
	return &authority{Node: n, signs: signs}
}

func (a *authority) InUse() states.Trust { return a.trust }

func (a *authority) Valid() bool { return a.signs() }

func (a *authority) Prepare(keys string) (states.Trust, error) {
	if a.signs() {
		a.prepared = states.Trust(keys)
	}
	if a.prepared != states.Trust(keys) {
		return "", errors.New("KMS signs nothing")
	}
	return a.prepared, nil
}

func (a *authority) Use(trust states.Trust) error {
	if a.prepared != trust {
		return errors.New("the certificates are not ready")
	}
	a.trust = trust
	return nil
}

// Trust returns what the running server trusts; empty if none runs.
func (n *Node) Trust() states.Trust {
	if n.proc == nil {
		return ""
	}
	return n.proc.trust
}

var errScheme = errors.New("tls: the server has no certificates, or requires one")
