package access

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdv3"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

// Installation sets up an application's machine: its first certificate, and the timer that renews it.
type Installation struct {
	*Certificate
	Timer   Renewal
	UnitDir string
}

// Install runs everything once that will later run unattended, so that a mistake shows now.
func (i *Installation) Install(ctx context.Context, c *config.Config, out io.Writer) error {
	if err := i.checkSystemd(); err != nil {
		return err
	}
	if err := i.chooseUnit(); err != nil {
		return err
	}
	certificate, err := i.Write(ctx, c)
	if err != nil {
		return err
	}
	if err := i.connect(ctx, c); err != nil {
		return err
	}
	if err := i.startTimer(ctx, certificate); err != nil {
		return err
	}
	return i.printSettings(ctx, c, out, fmt.Sprintf("%s works, and %s.timer renews it every %s.",
		i.name()+".pem", i.Timer.unit(), describeLife(i.Timer.Every)))
}

// chooseUnit protects the other certificates of this machine. A new CA at the same address is a
// rotation, and at another address it is another cluster.
func (i *Installation) chooseUnit() error {
	former, err := i.Timer.ChooseUnit(i.UnitDir)
	if former.From != i.From {
		i.otherSource = former.From
	}
	if i.Owner == "" {
		i.Owner = i.Timer.Owner
		i.KeepsOwner = true
	}
	i.isCareful = true
	return err
}

func (i *Installation) checkSystemd() error {
	if _, err := exec.LookPath("systemctl"); err != nil {
		return cli.WithHint(errors.New("--install requires systemd, and this machine has no systemctl"),
			"in a container, replace --install with --every 8h, and keep the command running beside the application")
	}
	if err := unix.Access(i.UnitDir, unix.W_OK); err != nil {
		return cli.WithHint(fmt.Errorf("cannot write to %s: %w", i.UnitDir, err), "run this as root")
	}
	return nil
}

// connect does as the application will. The client port can be closed although the certificate port is open.
func (i *Installation) connect(ctx context.Context, c *config.Config) error {
	identity, err := tlsfiles.Open(i.files())
	if err != nil {
		return err
	}
	etcd := clusterview.NewClient(etcdv3.Config{TLS: tlsfiles.Fixed(identity.Client(""))})
	defer etcd.Close()
	host, _ := i.issuer()
	endpoint := "https://" + net.JoinHostPort(host, strconv.Itoa(c.ClientPort))
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	if err := etcd.Connect(ctx, endpoint); err != nil {
		return cli.WithHint(fmt.Errorf("the certificate is written, but it cannot connect to %s: %w", endpoint, err),
			"open that port to this machine, and run the command again")
	}
	return nil
}

// startTimer also runs the service, which has none of the caller's variables and profiles.
func (i *Installation) startTimer(ctx context.Context, certificate *x509.Certificate) error {
	i.Timer.Every = RenewalInterval(usualInterval, certificate)
	for name, text := range i.Timer.Files() {
		if err := (datadir.WholeFile{Path: filepath.Join(i.UnitDir, name), Mode: 0o644}).WriteBytes([]byte(text)); err != nil {
			return err
		}
	}
	unit := i.Timer.unit()
	if err := systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	// After a failed renewal, start would wait for the service's next attempt.
	if err := systemctl(ctx, "restart", unit+".service"); err != nil {
		return cli.WithHint(fmt.Errorf("the certificate works, but its renewal does not: %w", err), fmt.Sprintf(
			"journalctl -u %s shows why. The service lacks your shell's variables: put AWS_REGION or credentials into /etc/default/%[1]s, and run the command again", unit))
	}
	if err := systemctl(ctx, "enable", "--now", unit+".timer"); err != nil {
		return err
	}
	return systemctl(ctx, "restart", unit+".timer") // one that was running has its old interval
}

func systemctl(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if output, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil { //nolint:gosec // the names are checked
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(output)))
	}
	return nil
}
