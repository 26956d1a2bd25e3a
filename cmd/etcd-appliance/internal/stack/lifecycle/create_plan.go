package lifecycle

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/cluster"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// creation is the plan for a new stack.
type creation struct {
	*Session
	request  *Request
	template *template
	failed   *stack // has the name, and is deleted first
	before   *stack // the failed or deleted stack whose resources are reused

	original *stack // of a copy
	copied   *archive.Plan

	parameters parameters
	tags       []types.Tag
	inherited  retained
	instance   instanceType
	vpc        *network
	subnets    []ec2types.Subnet
	software   *software // nil if the parameters name a release
	alias      string    // exists for the cluster's key, and is created again by the stack
	dropsClaim bool      // see isLeftByFailure

	lacksLinkedRole bool
	findings
}

// plan checks everything that can be checked, and changes nothing. It returns all obstacles, because
// some take a day to remove.
func (c *creation) plan(ctx context.Context) error {
	for _, step := range []func(context.Context) error{c.planParameters, c.planTags, c.planInstance} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	var obstacles cli.Obstacles
	// In each list, a step needs the ones before it.
	for _, steps := range [][]func(context.Context) error{
		{c.checkName}, {c.checkPlan}, {c.checkQuota}, {c.checkBin}, {c.planLinkedRole}, {c.planNetwork, c.planClients, c.planZone},
		{c.checkSource}, {c.checkSpeed}, {c.planOperator}, {c.planRootDevice}, {c.planSoftware, c.checkSettings},
	} {
		for _, step := range steps {
			err := step(ctx)
			if ctx.Err() != nil || cli.IsUsageError(err) {
				return cmp.Or(err, ui.ErrCanceled)
			}
			if err != nil {
				obstacles = append(obstacles, err)
				break
			}
		}
	}
	return obstacles.Err()
}

// notInherited are the parameters that a new stack does not take from its predecessor.
var notInherited = []string{
	paramSource, paramSourceSha256, paramSourceObjectArn, paramJoin, paramRestoreFrom, paramRestoreFromAccess, paramWaitForCluster, paramDeletionProtection,
	paramHostedZoneID, paramAuthorityKeyArn, paramEtcdVersionPrev, paramRootDevice,
}

func (c *creation) planParameters(ctx context.Context) (err error) {
	name := c.request.Name
	p := c.template.defaultsFor(name)
	if c.before = c.failed; c.before == nil {
		if c.before, err = c.predecessor(ctx, name); err != nil {
			return err
		}
	}
	if c.before != nil {
		if err := c.inherit(ctx, c.before, p); err != nil {
			return err
		}
	}
	if c.request.IsWhole { // the file replaces the settings of a deleted cluster
		maps.Copy(p, c.template.resets(p))
		c.tags = nil
	}
	if c.request.From != "" {
		if err := c.planCopy(ctx, p); err != nil {
			return err
		}
	}
	asked, err := c.request.asked(c.template, p)
	if err != nil {
		return err
	}
	if asked[paramSubnets] == "" && asked[paramVpcID] != "" && asked[paramVpcID] != p[paramVpcID] {
		p[paramSubnets], p[paramClientCidr], p[paramClientSecurityGroup] = "", "", ""
	}
	if err := c.planImage(ctx, p, asked); err != nil {
		return err
	}
	maps.Copy(p, asked)
	if p[paramTLS] == "off" {
		p[paramAuthorityKeyArn] = ""
	}
	if p[paramDeletionProtection] == "on" {
		return cli.UsageError(refuse("set it afterwards with etcd-appliance update", "DeletionProtection would block the rollback of a failed creation"))
	}
	c.parameters = p
	return nil
}

// planImage keeps the image of the predecessor, which may be the operator's own, unless it cannot be meant.
func (c *creation) planImage(ctx context.Context, inherited, asked parameters) error {
	if c.request.Image == "latest" || asked[paramImageID] != "" {
		inherited[paramAMI] = ""
	}
	if inherited[paramAMI] == "" || asked[paramAMI] != "" || asked[paramInstanceType] == "" {
		return nil
	}
	old, err := c.instanceType(ctx, inherited[paramInstanceType])
	if err != nil {
		return err
	}
	wanted, err := c.instanceType(ctx, asked[paramInstanceType])
	if err == nil && old.arch != wanted.arch {
		err = refuse("add --image latest, or an AMI", "%s is %s, and the former image %s is for %s", wanted.name, wanted.arch, inherited[paramAMI], old.arch)
	}
	return err
}

// inherit reuses what a stack has left. With its data come its settings, such as the quota that the
// data needs.
func (c *creation) inherit(ctx context.Context, before *stack, p parameters) (err error) {
	if c.inherited, err = c.existing(ctx, before.retained()); err != nil {
		return err
	}
	overrides, err := c.storedOverrides(ctx, before, c.inherited.zone)
	if err != nil {
		return err
	}
	if key := overrides[paramAuthorityKeyArn]; key != "" {
		c.inherited.key = key
		if c.inherited, err = c.existing(ctx, c.inherited); err != nil {
			return err
		}
	}
	left := &c.inherited
	if left.zone != "" || left.bucket != "" {
		for name, value := range before.parameters {
			if c.template.has(name) && !slices.Contains(notInherited, name) {
				p[name] = value
			}
		}
		c.tags = slices.DeleteFunc(slices.Clone(before.Tags), func(t types.Tag) bool { return aws.ToString(t.Key) == inheritedTag })
	}
	maps.Copy(p, overrides)
	if p[paramArchiveBucket] != "none" {
		p[paramArchiveBucket] = left.bucket
	}
	p[paramHostedZoneID], p[paramAuthorityKeyArn] = left.zone, left.key
	if left.key == "" && left.bucket != "" && p[paramTLS] == "on" {
		c.warnings = append(c.warnings, "the former CA key is deleted, so clients need new certificates")
	}
	return nil
}

func (c *creation) planTags(context.Context) (err error) {
	var own []string
	for _, name := range []string{paramHostedZoneID, paramArchiveBucket, paramAuthorityKeyArn} {
		if c.inherited.owns(c.parameters[name]) {
			own = append(own, idOf(c.parameters[name]))
		}
	}
	if c.tags, err = withTags(c.tags, c.request.Tags); err != nil {
		return err
	}
	if len(own) > 0 {
		c.tags = append(c.tags, types.Tag{Key: aws.String(inheritedTag), Value: aws.String(strings.Join(own, " "))})
	}
	return nil
}

// checkName refuses a name that resources of another cluster have.
func (c *creation) checkName(ctx context.Context) error {
	name := c.parameters[paramStackVersion]
	named, err := cluster.GroupNamed(ctx, name)
	switch g := (*group)(named); {
	case err != nil:
		return err
	case g != nil && c.failed != nil && g.stackName() == c.failed.name:
		if !g.isEmpty() {
			return refuse("run etcd-appliance delete first", "the failed stack still has instances, which may be members of a cluster")
		}
	case g != nil:
		return refuse("choose another name", "the group %s exists", g.name())
	}
	alias := "alias/etcd-" + name
	if c.parameters[paramTLS] == "off" || (c.failed != nil && c.failed.resources["AuthorityAlias"] == alias) {
		return nil
	}
	key, err := c.key(ctx, alias)
	if key == nil {
		return err
	}
	if aws.ToString(key.Arn) == c.inherited.key && c.inherited.key == c.parameters[paramAuthorityKeyArn] { // it was created for secure
		c.alias = alias
		return nil
	}
	return refuse("choose another name, or run aws kms delete-alias --alias-name "+alias+"; to keep its key, add --set AuthorityKeyArn="+aws.ToString(key.Arn),
		"the KMS alias %s exists", alias)
}

func (c *creation) planInstance(ctx context.Context) (err error) {
	p := c.parameters
	c.instance, err = c.instanceType(ctx, p[paramInstanceType])
	p[paramImageID] = imageFor(p[paramImageID], c.instance.arch)
	return err
}

func (c *creation) planNetwork(ctx context.Context) (err error) {
	p := c.parameters
	if c.vpc, err = c.network(ctx, p); err != nil {
		return err
	}
	if p[paramSubnets] == "" {
		c.subnets, err = c.vpc.pick(c.aws.Region, &c.instance)
	} else {
		c.subnets, err = c.vpc.named(p[paramSubnets], &c.instance)
	}
	if err != nil {
		return err
	}
	var ids []string
	for _, subnet := range c.subnets {
		ids = append(ids, *subnet.SubnetId)
		if c.vpc.egressOf(&subnet) == noEgress {
			c.warnings = append(c.warnings, *subnet.SubnetId+" has no route to AWS, so it needs VPC endpoints or a proxy: "+docs.Pages+"configuration.md#restricted-accounts")
		}
	}
	zones := len(zonesOf(c.subnets))
	if zones < len(ids) && p[paramLoadBalancer] == "on" {
		return refuse("name one in each with --subnets", "a load balancer refuses two subnets in one availability zone")
	}
	if zones < 3 && p.size() > 1 {
		c.warnings = append(c.warnings, "with fewer than three availability zones, the loss of one can stop the cluster")
	}
	p[paramVpcID], p[paramSubnets] = c.vpc.id, strings.Join(ids, ",")
	if i := slices.IndexFunc(c.subnets, func(s ec2types.Subnet) bool { return c.vpc.egressOf(&s) == blocked }); i >= 0 {
		if err := c.object(c.vpc.unblock(), "%s: %s", ids[i], blockedText); err != nil { // VPC endpoints may be enough
			return err
		}
	}
	return c.checkDNS(ctx, c.vpc.id)
}

// planZone uses the VPC's hosted zone of that name if there is one, and checks that a cluster can form in it.
func (c *creation) planZone(ctx context.Context) error {
	p := c.parameters
	found, err := c.zoneIn(ctx, p[paramVpcID], p[paramHostedZone])
	switch {
	case err != nil:
		return err
	case p[paramHostedZoneID] != "" && p[paramHostedZoneID] != found:
		return refuse("associate it with the VPC, or add --set HostedZoneId= for a new one",
			"%s is not the hosted zone %s of %s", p[paramHostedZoneID], p[paramHostedZone], p[paramVpcID])
	case found == "":
		return nil
	}
	p[paramHostedZoneID] = found
	claim, err := readClaim(ctx, found, p[paramStackVersion])
	if err != nil || claim.Exists != states.Yes {
		return err
	}
	if c.before != nil && found == c.inherited.zone && p[paramStackVersion] == c.before.cluster() {
		c.dropsClaim, err = c.isLeftByFailure(ctx, &claim)
	}
	if err == nil && !c.dropsClaim && c.original != nil { // the daemons would follow the claim
		return refuse("choose another name, or run etcd-appliance delete "+c.request.Name+" --purge",
			"a cluster named %s has run in the hosted zone %s before", p[paramStackVersion], p[paramHostedZone])
	}
	if err != nil || c.dropsClaim || p[paramArchiveBucket]+p[paramRestoreFrom]+p[paramActiveRegions] != "" {
		return err
	}
	return refuse("name its archive with --set ArchiveBucket=BUCKET and its key with --set AuthorityKeyArn=ARN, or see "+docs.Pages+"recovery.md#start-an-empty-cluster",
		"a cluster named %s has run in the hosted zone %s before, and the location of its archive is unknown", p[paramStackVersion], p[paramHostedZone])
}

// planOperator makes a caller that is a role the operator. The key policy needs the role's path,
// which the ARN of a session lacks.
func (c *creation) planOperator(ctx context.Context) error {
	parts := strings.Split(c.caller.Resource, "/")
	isChosen := slices.ContainsFunc(c.request.Set, func(text string) bool { return strings.HasPrefix(text, paramOperatorRole+"=") })
	if isChosen || c.parameters[paramOperatorRole] != "" || len(parts) != 3 || parts[0] != "assumed-role" {
		return nil
	}
	out, err := iam.NewFromConfig(c.aws).GetRole(ctx, &iam.GetRoleInput{RoleName: &parts[1]})
	if err != nil {
		c.warnings = append(c.warnings, "your IAM role cannot be read, so it will not be allowed to sign with the CA key; add --set OperatorRole=ARN: "+err.Error())
		return nil //nolint:nilerr // the commands also work through Systems Manager
	}
	c.parameters[paramOperatorRole] = aws.ToString(out.Role.Arn)
	return nil
}

func (c *creation) planSoftware(ctx context.Context) (err error) {
	if c.parameters[paramSource] != "" {
		return nil
	}
	if from := cmp.Or(c.original, c.before); c.request.Release == "" && from != nil {
		if err := c.reuseRelease(ctx, from); err != nil || c.software != nil {
			return err
		}
	}
	c.software, err = c.openSoftware(ctx, cmp.Or(c.request.Release, OwnRelease), &c.instance, c.parameters[paramEtcdVersion])
	return err
}

func (c *creation) checkSettings(ctx context.Context) error {
	inherited := "" // a cluster comes back as it was
	if from := cmp.Or(c.original, c.before); from != nil {
		inherited = from.parameters[paramSettings]
	}
	if err := c.checkVariables(ctx, &c.findings, inherited, c.parameters, false); err != nil {
		return err
	}
	version := c.parameters[paramEtcdVersion]
	if slices.Contains(c.request.Set, paramEtcdVersion+"="+version) {
		if err := c.checkInstalled(version, c.software.versions()); err != nil {
			return err
		}
	}
	minor, _, _ := states.ParseWanted(version)
	return c.checkEtcdArgs(c.parameters[paramSettings], minor)
}
