package lifecycle

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// overridesOf returns the parameters that equal what roll, secure and rekey have changed through
// tags of the group. The tags are deleted with the group, and create inherits only parameters. If the
// key cannot be read, it returns the others with the error.
func (s *Session) overridesOf(ctx context.Context, k *stack, g *group) (parameters, error) {
	p := parameters{}
	tagged, _, _ := states.ParseWanted(g.tag(effects.VersionTag)) // the daemons ignore an invalid tag too
	if configured, _, _ := states.ParseWanted(k.parameters["EtcdVersion"]); tagged.Known() && tagged != configured {
		p["EtcdVersion"] = tagged.String()
	}
	name, _, _ := strings.Cut(g.tag(effects.KeyTag), " ")
	if name != "" && k.parameters["Tls"] == "off" {
		p["Tls"] = "on"
	}
	key, err := s.key(ctx, name)
	if key != nil && aws.ToString(key.KeyId) != idOf(k.retained().key) {
		p["AuthorityKeyArn"] = aws.ToString(key.Arn)
	}
	return p, err
}

// checkOverrides refuses if create would lock out the clients, or expose the data. Another etcd
// version is harmless, because a restore chooses a server that reads the data.
func (d *deletion) checkOverrides() error {
	hint := "run etcd-appliance update --stack " + d.stack.name + d.overrides.flags(" ") + " first"
	switch {
	case d.overrides["Tls"] != "":
		return refuse(hint, "the cluster is encrypted but its stack has Tls=off, so a new stack would serve the data without TLS")
	case d.overrides["AuthorityKeyArn"] != "":
		return refuse(hint, "the cluster uses another CA key than its stack names, so a new stack would reject the clients' certificates")
	}
	return nil
}
