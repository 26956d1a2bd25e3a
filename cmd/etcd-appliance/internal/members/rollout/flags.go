package rollout

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
)

// AddFlags adds the flags that roll, secure and rekey share.
func AddFlags(flags *pflag.FlagSet, cancel *bool, stepTimeout *time.Duration) {
	flags.BoolVar(cancel, "cancel", false, "cancel the change; works until the first member starts it")
	config.DurationVar(flags, stepTimeout, "step-timeout", 15*time.Minute, "how long to wait without progress before the command fails")
	cluster.AddAlso(flags)
}
