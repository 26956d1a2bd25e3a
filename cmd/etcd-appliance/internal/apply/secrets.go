package apply

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui/plan"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

// secrets is the directory for the password and the certificate of one application.
type secrets string

const (
	passwordFile = "password"
	// These empty files exist from before a secret is issued until the secret is written. The cluster
	// cannot show that a secret was lost on its way, and a new clone has no secrets either.
	passwordPending = "password.pending"
	filesPending    = "certificate.pending"
)

func (c *Command) secretsOf(application string) secrets {
	return secrets(filepath.Join(c.Dir, c.Name, application))
}

func (s secrets) path(name string) string { return filepath.Join(string(s), name) }

// expect fails before a secret is issued that could not be kept. It also keeps the secrets out of the
// repository that has the cluster's file.
func (s secrets) expect(password, files bool) error {
	if !password && !files {
		return nil
	}
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return err
	}
	err := datadir.WriteFile(s.path(".gitignore"), []byte("*\n"))
	if err == nil && password {
		err = datadir.WriteFile(s.path(passwordPending), nil)
	}
	if err == nil && files {
		err = datadir.WriteFile(s.path(filesPending), nil)
	}
	return err
}

// pending reports which secrets an earlier run has expected, and not written.
func (s secrets) pending() (password, files bool) {
	_, passwordErr := os.Stat(s.path(passwordPending))
	_, filesErr := os.Stat(s.path(filesPending))
	return passwordErr == nil, filesErr == nil
}

// keepPassword moves a new password from the result into a file, because the result goes to a
// pipeline's log.
func (c *Command) keepPassword(result *plan.Plan, name string, dir secrets) error {
	password := result.Outputs["password"]
	if password == "" {
		return nil
	}
	delete(result.Outputs, "password")
	path, err := filepath.Abs(dir.path(passwordFile))
	if err == nil {
		err = datadir.WriteFile(path, []byte(password+"\n"))
	}
	if err != nil {
		return cli.WithHint(fmt.Errorf("the new password of %s is lost: %w", name, err), "run the command again")
	}
	result.Outputs["password_file"] = path
	c.Say("The password of " + name + " is in " + path)
	return os.RemoveAll(dir.path(passwordPending))
}
