package machine_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// laptop runs commands in an empty directory, without a route to the machines.
type laptop struct {
	*cluster
	program []string
	dir     string
	caller  string
}

var laptopNetwork = sync.OnceValues(machine.Laptop)

func laptopOf(t *testing.T, c *cluster) *laptop {
	t.Helper()
	enter, err := laptopNetwork()
	if err != nil {
		t.Fatal(err)
	}
	return &laptop{cluster: c, program: append(slices.Clone(enter), cmp.Or(os.Getenv("INSTALLED"), product)), dir: t.TempDir(), caller: "admin@lena"}
}

func (l *laptop) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, l.program[0], slices.Concat(l.program[1:], args)...)
	cmd.Dir, cmd.Env = l.dir, append(cloud.Env(l.caller, ""), "AWS_EC2_METADATA_DISABLED=true", "PATH="+os.Getenv("PATH"))
	for _, variable := range os.Environ() { // for the Go toolchain
		if strings.HasPrefix(variable, "GO") || strings.HasPrefix(variable, "GIT_") || strings.HasPrefix(variable, "HOME=") {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	return cmd
}

// run checks the exit code and the output of a command.
func (l *laptop) run(t *testing.T, input string, code int, pattern string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	cmd := l.command(ctx, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	t.Logf("$ etcd-appliance %s\n%s", strings.Join(args, " "), out)
	if cmd.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+pattern).Match(out) {
		t.Fatalf("%v, want the exit code %d and %s", err, code, pattern)
	}
	return string(out)
}

// signalAt signals a command once it has printed a text, and waits for its end.
func (l *laptop) signalAt(t *testing.T, text string, signal os.Signal, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	cmd := l.command(ctx, args...)
	_, inErr := cmd.StdinPipe() // it stays open, as a terminal does
	out, outErr := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	var before, after strings.Builder
	for !strings.HasSuffix(before.String(), text) {
		if _, err := io.CopyN(&before, out, 1); err != nil {
			t.Fatalf("%v without %q:\n%s", cmd.Wait(), text, &before)
		}
	}
	signalErr := cmd.Process.Signal(signal)
	_, readErr := io.Copy(&after, out)
	t.Logf("$ etcd-appliance %s\n%s[%s]%s\n%v", strings.Join(args, " "), &before, signal, &after, cmd.Wait())
	if err := errors.Join(signalErr, readErr, ctx.Err()); err != nil {
		t.Fatal(err)
	}
}

func (l *laptop) identity(t *testing.T) *tls.Config {
	identity, err := tlsfiles.Open(tlsfiles.Files{CA: filepath.Join(l.dir, "ca.pem"), Cert: filepath.Join(l.dir, "app.pem"), Key: filepath.Join(l.dir, "app.key")})
	if err != nil {
		t.Fatal(err)
	}
	return identity.Client("")
}
