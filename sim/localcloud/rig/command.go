package rig

import (
	"context"
	"os/exec"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// CommandOn returns a command of the daemon's program, as an operator types it on an instance.
func (r *Rig) CommandOn(ctx context.Context, in *clusterview.Instance, args ...string) *exec.Cmd {
	o := &r.options
	cmd := exec.CommandContext(ctx, o.Daemon, args...)
	cmd.Env = append(plainEnvironment(), r.Cloud.Env("operator", "")...)
	cmd.Env = append(cmd.Env,
		"AWS_EC2_METADATA_DISABLED=true",
		"ETCD_APPLIANCE_STATUS_ADDRESS="+StatusAddress(in),
		"ETCD_APPLIANCE_HOSTED_ZONE="+o.Zone,
		"ETCD_APPLIANCE_CLUSTER_NAME="+o.Group,
		"ETCD_APPLIANCE_ETCD_DIR="+o.EtcdDir,
		"ETCD_APPLIANCE_DATA_DIR="+r.dataDir(in.ID),
	)
	if o.Authority {
		cmd.Env = append(cmd.Env, "ETCD_APPLIANCE_AUTHORITY_KEY="+AuthorityKey)
	}
	if o.Archive {
		cmd.Env = append(cmd.Env, "ETCD_APPLIANCE_ARCHIVE="+r.archiveURL())
	}
	return cmd
}
