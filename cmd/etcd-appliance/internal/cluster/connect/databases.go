package connect

import (
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
)

// Databases returns what writes restored data directories, for the daemon and for restore --cluster.
func Databases(c *config.Config, dir *datadir.Dir) etcdutl.Databases {
	server := etcdproc.Options{StateDir: c.DataDir, ExtraArgs: c.ServerArgs(), PassEnv: c.PassEtcdEnv}
	return etcdutl.Databases{
		Dir: dir, Program: etcdutl.Path(c.EtcdDir), Servers: c.EtcdDir,
		PeerPort: c.PeerPort, PeerTLS: c.TLS.Peers.Cert != "", Quota: server.Quota(),
	}
}
