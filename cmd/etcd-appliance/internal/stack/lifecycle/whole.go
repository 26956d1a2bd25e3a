package lifecycle

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status/cloudwatch"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// chosenOnce are the parameters that stay unless a file names them. Each has no fixed default, holds
// data or keys, or cannot go back.
var chosenOnce = []string{
	paramStackVersion, paramHostedZone, paramHostedZoneID, paramVpcID, paramSubnets, paramActiveRegions, paramArchiveBucket,
	paramAuthorityKeyArn, paramOperatorRole, paramRestoreFrom, paramEtcdVersion,
	paramSource, paramSourceSha256, paramSourceObjectArn, paramAMI, paramRootDevice,
}

// resets returns the defaults of the parameters that a file need not name. The range of the clients is
// empty, because its default depends on the VPC. Parameters of an edited template stay.
func (t *template) resets(current parameters) parameters {
	p := t.defaultsFor(current[paramStackVersion])
	maps.DeleteFunc(p, func(name, _ string) bool {
		return slices.Contains(chosenOnce, name) || !t.has(name) || !ownTemplate().has(name) || current[name] == hidden
	})
	if current[paramArchiveBucket] == "none" {
		p[paramArchiveBucket] = ""
	}
	if image := current[paramImageID]; imageFor(image, "amd64") == imageFor(p[paramImageID], "amd64") {
		p[paramImageID] = image
	}
	return p
}

// defaultsOf returns what a file gets for the parameters that it does not name.
func (s *Session) defaultsOf(ctx context.Context, t *template, current, named parameters) (parameters, error) {
	p := t.resets(current)
	if _, isNamed := named[paramClientCidr]; isNamed || named[paramClientSecurityGroup] != "" {
		return p, nil
	}
	vpc, err := s.network(ctx, current)
	if err != nil {
		return nil, err
	}
	p[paramClientCidr] = vpc.cidr
	return p, nil
}

// askWhole asks for each parameter in which the cluster differs from a file.
func (u *update) askWhole(ctx context.Context, current parameters) error {
	named, err := u.request.asked(u.template, nil)
	if err != nil {
		return err
	}
	if u.asked, err = u.defaultsOf(ctx, u.template, current, named); err != nil {
		return err
	}
	maps.Copy(u.asked, named)
	if sameSettings(current[paramSettings], u.asked[paramSettings]) {
		delete(u.asked, paramSettings)
	}
	actual, err := u.overridesOf(ctx, u.stack, u.group)
	if err != nil {
		return err
	}
	u.upgrade, u.rolledTo = named[paramEtcdVersion], actual[paramEtcdVersion]
	maps.DeleteFunc(u.asked, func(name, value string) bool {
		return name == paramEtcdVersion || value == actual[name] && value != "" || value == current[name] && name != paramTLS
	})
	if _, isEncrypted := actual[paramTLS]; isEncrypted && u.asked[paramTLS] == "off" {
		return refuse("leave out Tls", "%s is encrypted, and TLS cannot be turned off", u.stack.name)
	}
	if sorted := func(list string) []string { return slices.Sorted(strings.SplitSeq(list, ",")) }; slices.Equal(sorted(u.asked[paramSubnets]), sorted(current[paramSubnets])) {
		delete(u.asked, paramSubnets)
	}
	return nil
}

// splitSettings returns the variables of the parameter Settings, and the flags of etcd apart from them.
func splitSettings(settings string) (variables, flags []string) {
	for line := range strings.SplitSeq(settings, ";") {
		switch name, text, _ := strings.Cut(line, "="); {
		case plain(text) == "":
		case name == etcdArgs:
			flags = config.SplitEtcdArgs(plain(text))
		default:
			variables = append(variables, name+"="+plain(text))
		}
	}
	return variables, flags
}

// sameSettings ignores the order and the quotes, because any change of the text replaces the instances.
func sameSettings(a, b string) bool {
	words := func(settings string) []string {
		return slices.Sorted(slices.Values(slices.Concat(splitSettings(settings))))
	}
	return slices.Equal(words(a), words(b))
}

// planUpgrade keeps the version of a file only if the members lack it, or are told to leave it.
func (u *update) planUpgrade(context.Context) error {
	version := u.upgrade
	if version == "" {
		return nil
	}
	u.upgrade = ""
	running, configured := u.versions()
	wanted, _, _ := states.ParseWanted(version) // the template allows only versions
	if minor, _, _ := states.ParseWanted(configured); wanted == running && wanted == minor {
		if version == wanted.String() {
			return nil
		}
		return u.checkInstalled(version, u.installed())
	}
	if u.parameters.size() < 3 {
		return refuse("set instances to 3", "an upgrade of etcd needs 3 or 5 instances")
	}
	u.upgrade = version
	return nil
}

// applyWhole ends the update of a file. The caller has the plan confirmed.
func (u *update) applyWhole(ctx context.Context) (err error) {
	if u.changesStack() {
		u.describePlan()
	}
	u.describeDrift()
	u.showFindings(&u.findings)
	if !u.DryRun && u.stack.isMonitored() {
		u.record(ctx, cloudwatch.GroupOf(u.stack.cluster()))
	}
	if err := u.repairDrift(ctx); err != nil || !u.changesStack() || u.Stops() {
		return err
	}
	return u.apply(ctx)
}

// Applied is what a stack's part of a file tells the other parts.
type Applied struct {
	// HasNoStack says that another tool has created the group.
	HasNoStack bool
	// IsNew says that the plan creates the cluster.
	IsNew bool
	// Upgrade is the minor version that roll must install; empty if none.
	Upgrade string
	// The states that the stack's parameters ask for.
	HasAuthority, GivesCertificates, WantsAuthentication bool
}

func (p parameters) applied() Applied {
	isOn, _ := p.authentication()
	hasKey := p[paramTLS] == "on" || variablesOf(p[paramSettings])["ETCD_APPLIANCE_AUTHORITY_KEY"] != ""
	return Applied{HasAuthority: hasKey, GivesCertificates: p.givesCertificates(), WantsAuthentication: isOn}
}

// Resume waits for the creation or update that an interrupted command has left.
func (s *Session) Resume(ctx context.Context, r *Request) error {
	s.isPart = true
	if err := s.open(ctx); err != nil {
		return err
	}
	switch k, _ := s.find(ctx, r.Name); { // Apply returns the error
	case k == nil:
		return nil
	case k.is("CREATE_IN_PROGRESS"):
		return s.awaitCreation(ctx, k)
	case k.is("CREATE_COMPLETE") && !k.parameters.waitsForCluster(): // it can have completed unattended
		return s.supplement(ctx, k)
	case k.is("UPDATE_"):
		_, _, err := s.settled(ctx, r)
		return err
	}
	return nil
}

// Apply creates or updates a stack to match a file, and repairs its drift. It does not prompt.
func (s *Session) Apply(ctx context.Context, r *Request) (Applied, error) {
	s.isPart = true
	if err := s.open(ctx); err != nil {
		return Applied{}, err
	}
	k, err := s.find(ctx, r.Name)
	switch {
	case (errors.Is(err, ErrNoStack) || errors.Is(err, errOtherTemplate)) && r.isEmpty():
		return Applied{HasNoStack: true}, nil
	case errors.Is(err, ErrNoStack):
		return Applied{}, cli.WithHint(err, "leave only the name and the applications in the file")
	case err != nil:
		return Applied{}, err
	case k == nil || (!k.isComplete() && !k.is("UPDATE_") && !k.is("CREATE_IN_PROGRESS")):
		if applied, err := s.createWhole(ctx, r); err != nil || s.DryRun || !r.protects() {
			return applied, err
		}
	}
	u := &update{Session: s, request: r, findings: findings{force: r.Force}}
	if err := u.run(ctx); err != nil {
		return Applied{}, err
	}
	s.outputEndpoints(u.stack)
	applied := u.parameters.applied()
	if minor, _, _ := states.ParseWanted(u.upgrade); u.upgrade != "" {
		applied.Upgrade = minor.String()
	}
	return applied, nil
}

const protection = paramDeletionProtection + "=on"

func (r *Request) protects() bool { return slices.Contains(r.Set, protection) }

// createWhole leaves DeletionProtection to an update, because it would block a rollback.
func (s *Session) createWhole(ctx context.Context, r *Request) (Applied, error) {
	first := *r
	first.Set = slices.DeleteFunc(slices.Clone(r.Set), func(text string) bool { return text == protection })
	if err := s.Create(ctx, &first); err != nil {
		return Applied{}, err
	}
	if r.protects() && s.DryRun {
		s.Show("Parameter", "%s, once the cluster runs", protection)
		s.Sets("parameter", paramDeletionProtection, "off", "on")
	}
	named, err := r.asked(ownTemplate(), nil)
	p := ownTemplate().defaultsFor(r.Name)
	maps.Copy(p, named)
	applied := p.applied()
	applied.IsNew = true
	return applied, err
}
