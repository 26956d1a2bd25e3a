package access

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"golang.org/x/crypto/bcrypt"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// NewPassword returns a random password, and keeps its hash. Only the hash leaves this machine,
// because an instance shows its arguments in the process list.
func (a *Application) NewPassword() (password string, err error) {
	password = rand.Text()
	a.PasswordHash, err = bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	return password, err
}

// checkTakesHash refuses an etcd that would ignore the hash, and set an empty password.
func checkTakesHash(ctx context.Context, etcd *cluster.Etcd) (err error) {
	servers := clusterview.Probe(ctx, etcd, clusterview.At(etcd.Endpoints...))
	for i := range servers {
		switch s := &servers[i]; {
		case !s.Responds():
			err = s.Err
		case s.Version.MinorOf().Less(states.MinorVersion{Major: 3, Minor: 5}):
			return cli.WithHint(errors.New("--password requires etcd 3.5 or later: nothing was changed"), "add the user with etcdctl user add, and omit --password")
		default:
			return nil
		}
	}
	return fmt.Errorf("read the version of etcd: %w", err)
}
