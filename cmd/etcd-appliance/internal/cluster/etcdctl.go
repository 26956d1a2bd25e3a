package cluster

import (
	"os"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// The variables of etcdctl name the cluster and the user where no flag does. On an instance they
// count only beside --endpoints: there the default is its own member, with the daemon's certificate.

func etcdctlFiles() tlsfiles.Files {
	return tlsfiles.Files{CA: os.Getenv("ETCDCTL_CACERT"), Cert: os.Getenv("ETCDCTL_CERT"), Key: os.Getenv("ETCDCTL_KEY")}
}

// etcdctlUser returns the user and the password. With ETCDCTL_PASSWORD, the name can contain a colon.
func etcdctlUser() (name, password string) {
	name, password = os.Getenv("ETCDCTL_USER"), os.Getenv("ETCDCTL_PASSWORD")
	if password == "" {
		name, password, _ = strings.Cut(name, ":")
	}
	return name, password
}
