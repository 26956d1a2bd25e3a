package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdutl"
)

// CheckEtcdutl returns an error if this instance lacks the program with which its daemon restores
// data, or if that lacks a flag. Then a restore would fail after the old data was set aside.
func CheckEtcdutl(ctx context.Context, etcdDir string) error {
	const hint = "install etcdutl 3.5.10 or later there"
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	program := etcdutl.Path(etcdDir)
	help, err := exec.CommandContext(ctx, program, "snapshot", "restore", "--help").CombinedOutput()
	if err != nil {
		return cli.WithHint(fmt.Errorf("run %s: %w", program, err), hint)
	}
	for _, flag := range []string{"--bump-revision", "--mark-compacted"} {
		if !strings.Contains(string(help), flag) {
			return cli.WithHint(fmt.Errorf("%s does not support the flag %s", program, flag), hint)
		}
	}
	return nil
}
