package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/docs"
)

// clusterName is valid for a stack, and leaves room for a prefix in a DNS label.
var clusterName = regexp.MustCompile(`^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$`)

// Create creates a cluster, with the data of a deleted one of that name.
func (s *Session) Create(ctx context.Context, r *Request) error {
	if !clusterName.MatchString(r.Name) {
		return cli.UsageError(refuse("use up to 40 lower-case letters, digits and hyphens, such as prod", "%q is not a valid cluster name", r.Name))
	}
	if err := r.checkCopy(); err != nil {
		return cli.UsageError(err)
	}
	t, err := parseTemplate(templates.CloudFormation())
	if err != nil {
		return err
	}
	if _, err := r.asked(t, nil); err != nil { // a usage error needs no credentials
		return err
	}
	if err := s.open(ctx); err != nil {
		return err
	}
	k, err := s.describe(ctx, r.Name)
	switch {
	case err != nil:
		return err
	case k == nil:
	case !k.isCluster():
		return refuse("choose another name", "a stack named %s exists, and it is not an etcd-appliance cluster", r.Name)
	case k.is("CREATE_IN_PROGRESS") || k.is("CREATE_COMPLETE") || k.is("UPDATE_"):
		return s.resumeCreate(ctx, r, t, k)
	case k.isBusy() && !s.DryRun: // it is rolled back or deleted
		if _, err := s.follow(ctx, k, nil); err != nil {
			return err
		}
		return s.Create(ctx, r)
	default:
		if was, err := s.wasComplete(ctx, k); was || err != nil {
			return cmp.Or(err, refuse("run etcd-appliance delete first", "the stack %s is in the state %s", r.Name, k.StackStatus))
		}
	}
	c := &creation{Session: s, request: r, template: t, failed: k, findings: findings{force: r.Force}}
	defer func() { c.software.close() }()
	if err := c.plan(ctx); err != nil {
		return err
	}
	c.describePlan()
	if yes, err := s.approves(ctx, c.parameters, s.Confirm, "Create "+r.Name+"?"); !yes {
		return err
	}
	return c.apply(ctx)
}

func (c *creation) apply(ctx context.Context) error {
	if c.lacksLinkedRole {
		if err := c.createLinkedRole(ctx); err != nil {
			return err
		}
	}
	if c.software != nil && !c.software.isStored {
		ui.WaitsFor(ctx, "the release to be built and uploaded")
		if err := c.prepare(ctx, c.software, c.parameters); err != nil {
			return err
		}
		if err := c.upload(ctx); err != nil {
			return err
		}
	}
	inS3, err := c.uploadTemplate(ctx, c.template, c.parameters)
	defer c.removeTemplate(ctx, inS3)
	if err != nil {
		return err
	}
	if c.dropsClaim {
		if err := c.deleteRecords(ctx, c.before, c.inherited.zone); err != nil {
			return err
		}
	}
	if c.failed != nil {
		if err := c.remove(ctx, c.failed); err != nil {
			return err
		}
	}
	if c.alias != "" {
		if _, err := kms.NewFromConfig(c.aws).DeleteAlias(ctx, &kms.DeleteAliasInput{AliasName: &c.alias}); err != nil {
			return fmt.Errorf("delete %s: %w", c.alias, err)
		}
	}
	name, joins := c.request.Name, c.parameters[paramJoin] != ""
	out, err := cloudformation.NewFromConfig(c.aws).CreateStack(ctx, &cloudformation.CreateStackInput{
		StackName: &name, TemplateURL: &inS3.url, Parameters: c.parameters.forAWS(), Tags: c.tags,
		Capabilities: []types.Capability{types.CapabilityCapabilityIam}, EnableTerminationProtection: aws.Bool(true),
		// CloudFormation waits a limited time for instances that the launching hook holds. A rollback would
		// terminate members of the cluster that migrates.
		DisableRollback: &joins,
	})
	if err != nil {
		return refuse("run the command again", "create the stack: %w", err)
	}
	c.say("Creating the stack, which takes about ten minutes. If you interrupt this, run it again to resume.")
	if p := c.parameters; strings.HasPrefix(p[paramRestoreFrom], "s3://") || p[paramArchiveBucket] != "" && p[paramArchiveBucket] != "none" {
		c.say("A restore can take long, so the stack waits for up to 12 hours. To give up, run etcd-appliance delete --force")
	}
	if joins {
		c.say("The stack may not complete before its instances have joined. Once they run, continue in another terminal: " + docs.Pages + "migrate.md")
	}
	return c.awaitCreation(ctx, &stack{Stack: types.Stack{StackId: out.StackId}})
}

// resumeCreate is create for a stack that exists. It changes nothing that differs from the request.
func (s *Session) resumeCreate(ctx context.Context, r *Request, t *template, k *stack) error {
	asked, err := r.asked(t, k.parameters)
	if err != nil {
		return err
	}
	if asked.ignoresArchive() && !k.parameters.ignoresArchive() { // an earlier run can have cleared it
		return refuse("check it with etcd-appliance status", "%s exists, and keeps its data: RestoreFrom=none applies only to a new cluster", k.name)
	}
	if lines := differences(k.parameters, asked); len(lines) > 0 {
		return refuse("use etcd-appliance update", "%s exists, and this would change %s", k.name, list(lines))
	}
	if err := s.checkIsCopy(ctx, r, k); err != nil {
		return err
	}
	s.say("The stack %s exists, in the state %s.", k.name, k.StackStatus)
	switch {
	case s.DryRun:
		return nil
	case k.is("CREATE_IN_PROGRESS"):
		return s.awaitCreation(ctx, k)
	case k.is("CREATE_COMPLETE"): // a stack that does not wait for its cluster can complete unattended
		if err := s.supplement(ctx, k); err != nil {
			return err
		}
		if err := s.endEmptyStart(ctx, k); err != nil {
			return err
		}
	}
	if g, err := s.groupOf(ctx, k); err != nil || g.isEmpty() {
		return cmp.Or(err, refuse("if a deletion was interrupted, complete it with etcd-appliance delete", "%s has no instances", k.name))
	}
	s.showAccess(k)
	return nil
}

func (s *Session) awaitCreation(ctx context.Context, k *stack) error {
	isDone := false
	p, err := s.follow(ctx, k, func(ctx context.Context, p *progress) (err error) {
		if !isDone && p.stack.resources["Role"] != "" && p.stack.is("CREATE_") { // the role is created after the hosted zone
			err = s.supplement(ctx, p.stack)
			isDone = err == nil
		}
		return err
	})
	if err != nil {
		return err
	}
	if k = p.stack; !k.isComplete() {
		return s.failedCreation(ctx, p)
	}
	if err := s.endEmptyStart(ctx, k); err != nil {
		return err
	}
	if k.parameters.waitsForCluster() {
		s.say("\n%s is ready.", k.name)
	} else {
		s.say("\nThe stack %s is complete, but it did not wait for the cluster to start.", k.name)
	}
	s.showAccess(k)
	if email := k.parameters[paramAlarmEmail]; email != "" {
		s.say("To receive alarms, confirm the email that AWS has sent to %s.", email)
	}
	return nil
}

// waitsForCluster is the template's condition Wait.
func (p parameters) waitsForCluster() bool {
	return p[paramWaitForCluster] == "on" && p[paramJoin]+p[paramActiveRegions] == ""
}

// supplement does for a new stack what its template cannot. The daemons wait for the key.
func (s *Session) supplement(ctx context.Context, k *stack) error {
	err := s.takeOverKey(ctx, k)
	if left := k.retained(); err != nil || !left.owns(left.zone) {
		return err
	}
	if err = s.shortenNegativeCache(ctx, k); isDenied(err) {
		s.say("warning: clients that look up the cluster's DNS name too early will not find it for five minutes: %v", err)
		return nil
	}
	return err
}

func (s *Session) failedCreation(ctx context.Context, p *progress) error {
	k := p.stack
	if k.is("CREATE_FAILED") && k.resources["Group"] != "" {
		return p.failure("its instances keep running, so that a migration can continue: " + docs.Pages + "operations.md#if-it-fails")
	}
	if err := s.distrust(ctx, k, k.retained().key); err != nil {
		s.say("warning: the CA key may trust the deleted instance role until the next create or delete: %v", err)
	}
	err := p.failure("fix the cause, and run the command again, which removes the failed stack")
	return fmt.Errorf("%w%s", err, s.validationErrors(ctx, &cloudformation.DescribeEventsInput{StackName: k.StackId}))
}
