package lifecycle

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The tables here name the daemon's settings that are not free in a stack. A new instance can pass
// its launch with most of them, so no rollback would undo the harm.

// ownedSettings have parameters, which also set the permissions and which update checks.
var ownedSettings = map[string]string{
	"cluster-name": paramStackVersion, "hosted-zone": paramHostedZoneID, "archive": paramArchiveBucket, "restore-from": paramRestoreFrom,
	"join": paramJoin, "etcd-version": paramEtcdVersion, "etcd-version-prev": paramEtcdVersionPrev, "on-quorum-loss": paramOnQuorumLoss,
	"log-group": paramCloudWatch, "active-regions": paramActiveRegions, "peer-security-group": paramActiveRegions, "signal-stack": paramWaitForCluster,
	"replace-unhealthy-after": paramReplaceUnhealthyAfter, "separate-ports": paramSeparatePorts, "certificate-port": paramRoleCertificates,
	"authority-key": paramAuthorityKeyArn, "authentication": paramAuthentication,
}

// fixedSettings say why the stack works with only one value.
var fixedSettings = map[string]string{
	"group":            "the instance role may manage only the stack's group",
	"bucket":           "all members must read the same claim, which the stack keeps in its hosted zone",
	"client-port":      "it must match on all members, and the security group and the load balancer use 2379",
	"peer-port":        "it must match on all members, and the security group uses 2380",
	"status-address":   "the daemons and the commands reach each other on 0.0.0.0:2381",
	"health-address":   "the load balancer checks the status port",
	"data-dir":         "the data volume is mounted at /var/lib/etcd-appliance, and the daemon can keep data nowhere else",
	"etcd-dir":         "the release installs its servers in /opt/etcd",
	"launching-hook":   "no daemon would complete the group's launching hook",
	"terminating-hook": "no daemon would complete the group's terminating hook",
	"dry-run":          "the daemon would neither start etcd nor repair anything",
}

// certificateSettings conflict with the stack's CA key.
var certificateSettings = []string{
	"cert-file", "key-file", "trusted-ca-file", "client-cert-auth", "peer-cert-file", "peer-key-file", "peer-trusted-ca-file",
	"agent-cert-file", "agent-key-file", "tls-server-name",
}

// matchingSettings keep a new member from the others if only it has them, or only they do.
var matchingSettings = []string{"cluster-name", "hosted-zone", "bucket", "client-port", "peer-port", "address", "cert-file", "peer-cert-file"}

// riskOf returns what a legitimate value can cost; empty if nothing.
func riskOf(setting string, c *config.Config) string {
	switch {
	case setting == "on-total-loss" && c.OnTotalLoss == states.NewOnTotalLoss:
		return "after a total loss, the cluster starts EMPTY instead of restoring its archive"
	case setting == "on-total-loss" && c.OnTotalLoss == states.HaltOnTotalLoss:
		return "after a total loss, the cluster stays down until an operator restores it"
	case setting == "recover-after" && c.RecoverAfter < 15*time.Second:
		return "below 15s, a daemon may recover the cluster based on outdated information"
	case setting == "archive-interval" && c.ArchiveInterval > time.Minute:
		return "if all instances are lost, so are the writes of that interval, and the alarm archive-stale fires above two minutes"
	case setting == "stop-grace" && c.StopGrace >= time.Minute:
		return "systemd kills the daemon after a minute"
	case setting == "address" && c.Address == config.PublicAddress:
		return "the stack's security group does not admit the members' public addresses: " + docs.Pages + "regions.md"
	case setting == "archive-kms-key" && c.ArchiveKey != "":
		return "nothing is archived unless the instance role has kms:GenerateDataKey and kms:Decrypt for it, as from ManagedPolicies"
	case setting == "config" && c.ConfigFile != "":
		return "the image or an edited template must provide that file, whose settings are not checked"
	}
	return ""
}

// configWith returns the defaults of a stack's daemon with one setting. An empty value hides the
// template's line, and so means the daemon's own default.
func configWith(setting, value string) *config.Config {
	var c config.Config
	if flags := config.Flags(&c); value != "" {
		_ = flags.Set(setting, value) // checkSettings has returned the error
	}
	return &c
}

func isStackDefault(setting, value string) bool {
	return reflect.DeepEqual(configWith(setting, value), configWith(setting, map[string]string{"status-address": "0.0.0.0:2381"}[setting]))
}

// checkVariables checks the variables that differ from the earlier parameter Settings. Removing one
// is never refused. hasMembers says that members run with the earlier ones.
func (s *Session) checkVariables(ctx context.Context, f *findings, earlier string, p parameters, hasMembers bool) error {
	before, after := variablesOf(earlier), variablesOf(p[paramSettings])
	for _, name := range slices.Sorted(maps.Keys(before)) {
		_, stays := after[name]
		if flag := config.SettingOf(name); hasMembers && !stays && flag != nil && slices.Contains(matchingSettings, flag.Name) && !isStackDefault(flag.Name, plain(before[name])) {
			f.warn("%s must match on all members, so new instances may fail to join without it", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		was, wasSet := before[name]
		flag, value := config.SettingOf(name), plain(after[name])
		switch {
		case wasSet && was == after[name]:
			continue
		case flag == nil && strings.HasPrefix(name, "AWS_"):
			f.warn("%s changes how the daemon reaches AWS, which the instance role and the metadata service provide; user data is not a safe place for secrets", name)
			continue
		case flag == nil:
			continue
		}
		if err := f.checkSetting(name, flag.Name, value, p); err != nil {
			return cli.UsageError(err)
		}
		if risk := riskOf(flag.Name, configWith(flag.Name, value)); risk != "" && value != "" {
			f.warn("%s=%s: %s", name, value, risk)
		}
		if hasMembers && !wasSet && fixedSettings[flag.Name]+ownedSettings[flag.Name] == "" && slices.Contains(matchingSettings, flag.Name) && !isStackDefault(flag.Name, value) {
			f.warn("%s must match on all members, so new instances may fail to join with it", name)
		}
		if flag.Name == "archive-kms-key" && value != "" {
			if err := s.checkArchiveKey(ctx, f, name, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// plain returns a value as systemd reads it.
func plain(text string) string {
	value, _ := config.ValueInFile(text) // checkSettings refuses one that does not end
	return value
}

func (f *findings) checkSetting(name, setting, value string, p parameters) error {
	switch {
	case ownedSettings[setting] != "":
		return f.object("use --set "+ownedSettings[setting]+"=VALUE", "the template sets %s", name)
	case fixedSettings[setting] != "" && !isStackDefault(setting, value):
		return f.object("leave it out", "%s cannot be %q in a stack: %s", name, value, fixedSettings[setting])
	case slices.Contains(certificateSettings, setting) && value != "" && p[paramTLS] == "on":
		return f.object("certificate files need a stack with Tls=off: "+docs.Pages+"own-ca.md#in-the-stack", "%s conflicts with the certificates from the stack's CA key", name)
	}
	return nil
}

// checkArchiveKey finds a key with which every upload would fail. No launch tries it, because only
// the leader uploads.
func (s *Session) checkArchiveKey(ctx context.Context, f *findings, name, value string) error {
	const hint = "name an enabled, symmetric key of this region"
	switch key, err := s.key(ctx, value); {
	case isDenied(err): // as for a key of another account
		f.skip("the key of %s: %v", name, err)
	case err != nil:
		return err
	case key == nil:
		return f.object(hint, "%s: KMS has no key %s, so nothing would be archived", name, value)
	case key.KeyState != kmstypes.KeyStateEnabled || key.KeySpec != kmstypes.KeySpecSymmetricDefault:
		return f.object(hint, "%s: S3 cannot encrypt with %s (%s, %s), so nothing would be archived", name, value, key.KeySpec, key.KeyState)
	}
	return nil
}
