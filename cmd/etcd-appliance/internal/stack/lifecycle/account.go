package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
)

// The checks here find what makes a launch fail, mostly in a new account. A cluster works without the
// permissions that they need, so one that cannot read its answer only leaves a note.

// accountTimeout limits each check: a restricted network may not reach these services.
const accountTimeout = 5 * time.Second

// freeType is the type with 2 vCPUs and 8 GiB that the free plan has
// (https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ec2-free-tier-usage.html).
const freeType = "m7i-flex.large"

func (c *creation) checkPlan(ctx context.Context) error {
	if c.instance.isFree || c.caller.Partition != "aws" { // no other partition has the plan
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	isFree, err := c.hasFreePlan(ctx)
	if err != nil {
		c.skip("whether the account's plan includes %s: %v", c.instance.name, err)
	}
	if !isFree {
		return nil
	}
	return c.object("add --instance-type "+freeType+", or run aws freetier upgrade-account-plan --account-plan-type PAID",
		"the account has the free plan, which cannot launch %s", c.instance.name)
}

// standardQuota is "Running On-Demand Standard (A, C, D, H, I, M, R, T, Z) instances", in vCPUs
// (https://docs.aws.amazon.com/ec2/latest/instancetypes/ec2-instance-quotas.html).
const standardQuota = "L-1216C47A"

// standardType omits the families that have quotas of their own, such as inf, dl, hpc, mac and trn.
var standardType = regexp.MustCompile(`^([acdhimrtz]|im|is)[0-9]`)

// checkQuota wants room for twice the members: the group keeps dead instances until their
// replacements are in service.
func (c *creation) checkQuota(ctx context.Context) error {
	if !standardType.MatchString(c.instance.name) {
		c.skip("the vCPU quota for %s", c.instance.name)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	quota, err := c.cpuQuota(ctx)
	used := 0
	if err == nil {
		used, err = c.cpusInUse(ctx)
	}
	if err != nil {
		c.skip("the vCPU quota: %v", err)
		return nil
	}
	members := c.parameters.size() * int(c.instance.cpus)
	wanted := used + 2*members
	if quota >= wanted {
		return nil
	}
	request := fmt.Sprintf("aws service-quotas request-service-quota-increase --region %s --service-code ec2 --quota-code %s --desired-value %d",
		c.aws.Region, standardQuota, wanted)
	return c.object("run "+request+", and wait for the approval",
		"the account may run %d vCPUs in %s, and runs %d; the cluster needs %d, and %d while it replaces its instances",
		quota, c.aws.Region, used, members, 2*members)
}

func (s *Session) cpuQuota(ctx context.Context) (int, error) {
	service, code := aws.String("ec2"), aws.String(standardQuota)
	out, err := servicequotas.NewFromConfig(s.aws).GetServiceQuota(ctx, &servicequotas.GetServiceQuotaInput{ServiceCode: service, QuotaCode: code})
	if err != nil || out.Quota == nil || out.Quota.Value == nil {
		return 0, cmp.Or(err, errNoResult)
	}
	return int(*out.Quota.Value), nil
}

// cpusInUse counts what the quota counts.
func (s *Session) cpusInUse(ctx context.Context) (cpus int, err error) {
	in := &ec2.DescribeInstancesInput{Filters: filter("instance-state-name", "pending", "running"), MaxResults: aws.Int32(1000)}
	err = pages(&in.NextToken, func() (*string, error) {
		out, err := ec2.NewFromConfig(s.aws).DescribeInstances(ctx, in)
		if err != nil {
			return nil, err
		}
		for _, r := range out.Reservations {
			for i := range r.Instances {
				cpus += standardCPUs(&r.Instances[i])
			}
		}
		return out.NextToken, nil
	})
	return cpus, err
}

func standardCPUs(i *ec2types.Instance) int {
	if i.InstanceLifecycle != "" || i.CpuOptions == nil || !standardType.MatchString(string(i.InstanceType)) { // Spot has its own quota
		return 0
	}
	return int(aws.ToInt32(i.CpuOptions.CoreCount) * aws.ToInt32(i.CpuOptions.ThreadsPerCore))
}

// The role with which Auto Scaling launches instances. AWS creates it with an account's first group,
// whose launches then fail until IAM has spread it.
const linkedRole, linkedService = "AWSServiceRoleForAutoScaling", "autoscaling.amazonaws.com"

func (c *creation) planLinkedRole(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, accountTimeout)
	defer cancel()
	_, err := iam.NewFromConfig(c.aws).GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String(linkedRole)})
	c.lacksLinkedRole = hasCode(err, "NoSuchEntity")
	if err != nil && !c.lacksLinkedRole {
		c.skip("whether the role %s exists: %v", linkedRole, err)
	}
	return nil
}

// createLinkedRole runs first, so that the role is old enough when the group needs it.
func (c *creation) createLinkedRole(ctx context.Context) error {
	_, err := iam.NewFromConfig(c.aws).CreateServiceLinkedRole(ctx, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String(linkedService)})
	if err == nil || hasCode(err, "InvalidInput") { // it has been created since the plan
		return nil
	}
	return refuse("ask an administrator to run aws iam create-service-linked-role --aws-service-name "+linkedService,
		"create the role %s: %w", linkedRole, err)
}
