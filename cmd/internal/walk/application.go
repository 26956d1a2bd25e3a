package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	ssmtypes "github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

// application is the drill's client on the drill's host. This machine has no route to the VPC, so
// it is started and read through Run Command.
type application struct {
	host    string
	safe    int // how many of the first writes this step must not lose
	acked   int
	scripts int // sent to the host
}

const (
	allWrites = math.MaxInt
	socket    = "/run/drill-client.sock"
	// hostPatience is for the boot of the host, and for a reading of a healthy cluster.
	hostPatience = 10 * time.Minute
)

var printedStep = regexp.MustCompile(`(?m)^[# ]+(etcd-appliance cert .*)$`)

func (w *walk) startApplication(ctx context.Context) error {
	cluster, err := w.stack(ctx, name)
	if err != nil {
		return err
	}
	if err := w.createHost(ctx, cluster); err != nil {
		return err
	}
	role := fmt.Sprintf("arn:%s:iam::%s:role/%s", w.partition, w.account, hostName)
	const confined = "may read and write /app/, and no other keys" // only with authentication
	out, err := w.types(ctx, "", 0, confined, "admit", "app", "--prefix", "/app/", "--role", role, "--stack", name)
	if err != nil {
		return err
	}
	step := printedStep.FindStringSubmatch(out)
	if step == nil {
		return broken("admit has printed no command for the application's machine")
	}
	booting, cancel := context.WithTimeout(ctx, hostPatience)
	defer cancel()
	if err := await(booting, func() error {
		_, err := w.runScript(booting, w.application.host, "test -e /opt/etcd/release.sha256")
		return err
	}); err != nil {
		return fmt.Errorf("the host has not installed the release: %w", err)
	}
	start := fmt.Sprintf("systemctl is-active drill-client || systemd-run --unit drill-client etcd-appliance drill-client %s /etc/app app %s",
		outputOf(cluster, "Endpoint"), socket)
	for _, script := range []string{step[1], start} {
		out, err := w.onHost(ctx, script)
		w.say("host# %s\n%s", script, out)
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *walk) createHost(ctx context.Context, cluster *types.Stack) error {
	template, err := w.output(ctx, "template", "drill-host")
	if err != nil {
		return err
	}
	subnet, _, _ := strings.Cut(parameterOf(cluster, "Subnets"), ",")
	in := &cfn.CreateStackInput{
		StackName: aws.String(hostName), TemplateBody: aws.String(string(template)),
		Capabilities: []types.Capability{types.CapabilityCapabilityNamedIam}, Tags: []types.Tag{{Key: aws.String(ownTag), Value: aws.String("true")}},
	}
	for key, value := range map[string]string{
		"ClusterName": name, "Archive": outputOf(cluster, "Archive"), "SubnetId": subnet, "VpcId": parameterOf(cluster, "VpcId"),
		"Source": parameterOf(cluster, "Source"), "SourceSha256": parameterOf(cluster, "SourceSha256"),
	} {
		in.Parameters = append(in.Parameters, types.Parameter{ParameterKey: &key, ParameterValue: &value})
	}
	w.say("Creating the stack %s, with the application's host.", hostName)
	if _, err := cfn.NewFromConfig(w.aws).CreateStack(ctx, in); err != nil {
		return err
	}
	host, err := w.awaitStack(ctx, hostName)
	if err != nil {
		return err
	}
	if host.StackStatus != types.StackStatusCreateComplete {
		return errors.Join(broken("the stack of the host has ended in "+host.StackStatus), w.faultsOf(ctx, host))
	}
	_, w.application.host, _ = strings.Cut(outputOf(host, "Login"), "--target ")
	return nil
}

// read returns what has happened to the application since its last reading. DNS can still list a
// member that has left, which cannot be read.
func (w *walk) read(ctx context.Context, label string) (*writelog.Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, hostPatience)
	defer cancel()
	var r writelog.Reading
	if err := await(ctx, func() error {
		out, err := w.onHost(ctx, "curl -sS --unix-socket "+socket+" http://application/"+label)
		if err == nil && json.Unmarshal([]byte(out), &r) != nil {
			err = errors.New(out)
		}
		return err
	}); err != nil {
		return nil, fmt.Errorf("read the application: %w", err)
	}
	w.application.acked = r.Acked
	w.say("The application has %d acknowledged writes. Since the last reading, %d are lost, and it has waited for up to %s.", r.Acked, r.Lost, r.Wait)
	return &r, nil
}

// markSafe lets the next fault cost the writes that follow, and returns when the archive has all
// others.
func (w *walk) markSafe(ctx context.Context) error {
	r, err := w.read(ctx, fmt.Sprint("before-", len(w.results)))
	if err != nil {
		return err
	}
	if r.Lost > 0 {
		return broken("the cluster has lost acknowledged writes without a fault")
	}
	w.application.safe = r.Acked
	return w.saveSnapshot(ctx)
}

// onHost runs a script that also reports how Run Command has delivered all scripts so far.
func (w *walk) onHost(ctx context.Context, script string) (string, error) {
	const file = "/var/tmp/walk-scripts"
	w.application.scripts++
	out, err := w.runScript(ctx, w.application.host, fmt.Sprintf("echo %d >>%s; paste -sd' ' %[2]s\n%s", w.application.scripts, file, script))
	numbers, out, _ := strings.Cut(out, "\n")
	if err == nil {
		w.observer.note(func(s *seen) { s.scripts = strings.Fields(numbers) })
	}
	return out, err
}

// runScript returns the standard output of a script that has succeeded.
func (w *walk) runScript(ctx context.Context, instance, script string) (string, error) {
	client := ssm.NewFromConfig(w.aws)
	sent, err := client.SendCommand(ctx, &ssm.SendCommandInput{
		DocumentName: aws.String("AWS-RunShellScript"), InstanceIds: []string{instance}, Parameters: map[string][]string{"commands": {script}},
	})
	if err != nil {
		return "", err
	}
	for {
		if err := sleep(ctx, poll/4); err != nil {
			return "", err
		}
		out, err := client.GetCommandInvocation(ctx, &ssm.GetCommandInvocationInput{CommandId: sent.Command.CommandId, InstanceId: &instance})
		if codeOf(err) == "InvocationDoesNotExist" { // the API is eventually consistent
			continue
		} else if err != nil {
			return "", err
		}
		switch out.Status {
		case ssmtypes.CommandInvocationStatusPending, ssmtypes.CommandInvocationStatusInProgress, ssmtypes.CommandInvocationStatusDelayed:
		case ssmtypes.CommandInvocationStatusSuccess:
			return aws.ToString(out.StandardOutputContent), nil
		default:
			return "", fmt.Errorf("the script on %s has ended as %s: %s", instance, out.Status, aws.ToString(out.StandardErrorContent))
		}
	}
}
