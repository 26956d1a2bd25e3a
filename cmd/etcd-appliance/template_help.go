package main

import "github.com/etcd-appliance/etcd-appliance/docs"

// templateHelp has the description of each template, and the flags of its example.
var templateHelp = map[string]struct{ long, flags string }{
	"cloudformation": {
		`Print the CloudFormation template that create deploys, so that you can deploy it
yourself. Unlike create, it enables neither automatic recovery nor termination
protection by default. The template is too large for a request, so give
aws cloudformation deploy an --s3-bucket.`,
		"-o etcd-cluster.yaml",
	},
	"terraform": {
		`Print a Terraform and OpenTofu module with the same resources as the
CloudFormation template. If --output ends with a slash, the command writes the
module's files to that directory.`,
		"-o etcd/",
	},
	"senza": {
		`Print a Senza definition of a cluster that runs on Taupage.`,
		"-o etcd-cluster.yaml",
	},
	"packer": {
		`Print a Packer template of a machine image that has the daemon and etcd
installed, so that new instances start faster.`,
		"-o etcd.pkr.hcl",
	},
	"image-builder": {
		`Print a CloudFormation template for EC2 Image Builder. It builds a machine image
that has the daemon and etcd installed, so that new instances start faster.`,
		"-o etcd-image.yaml",
	},
	"drill-host": {
		`Print a CloudFormation template of one instance on which the drill command can
run. Its role can read all data and terminate instances, so delete the stack
after the drill.`,
		"-o drill-host.yaml",
	},
	"iam-policy": {
		`Print the IAM policy that the instances need, if you run the daemon in an
existing Auto Scaling group. Give the flags the same values as the daemon's
settings.`,
		"--cluster-name prod --hosted-zone etcd-prod.internal --group my-group --region eu-central-1 --archive s3://my-backups/prod",
	},
	"operator-policy": {
		`Print an IAM policy that allows all commands on one cluster, including create
and delete.

Its holder can create the instance role and give it any permission, so treat it
as an administrator's policy. To limit that, add --permissions-boundary.

If the policy is too long for a managed policy, print --part 1 and --part 2, and
attach both.`,
		"--cluster-name prod --account 123456789012 --region eu-central-1",
	},
	"key-policy": {
		`Print a policy for a KMS key that you create yourself as a cluster's CA key. It
lets the instance role sign certificates. Anyone who can sign can act as any
etcd user, including root.`,
		"--role arn:aws:iam::123456789012:role/etcd -o key-policy.json",
	},
	"systemd": {
		`Print a systemd unit that runs the daemon, as the installed binary or as a
container. The unit contains no settings. Put them, including the CA key and the
archive, into /etc/etcd-appliance/environment.`,
		"-o etcd-appliance.service",
	},
	"cloud-init": {
		`Print user data that installs and starts the daemon, for the launch template of
an existing Auto Scaling group. A release package also needs its checksum in
--sha256.

Create the CA key and the archive's bucket first, and map a data volume in the
launch template. To do without one of them, set its flag to none.`,
		"--cluster-name prod --hosted-zone etcd-prod.internal --source registry.example.org/etcd-appliance:0.1" +
			" --authority-key alias/etcd-prod --archive s3://my-backups/prod --data-device /dev/sdf",
	},
	"schema": {
		`Print the JSON schema of the file for apply. An editor with the YAML language
server completes and checks a file that starts with this line:
  # yaml-language-server: $schema=etcd-appliance.schema.json`,
		"-o etcd-appliance.schema.json",
	},
	"alerts": {
		`Print Prometheus alerting rules for the daemon's metrics. Each alert links to
its runbook:
` + docs.Pages + `reports.md`,
		"-o etcd-alerts.yaml",
	},
	"grafana": {
		`Print a Grafana dashboard for the cluster's Prometheus metrics.`,
		"-o etcd-dashboard.json",
	},
}
