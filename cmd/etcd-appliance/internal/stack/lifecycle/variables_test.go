package lifecycle

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// risky has a value for each setting that the plan warns of.
var risky = []string{
	"ON_TOTAL_LOSS=new", "ON_TOTAL_LOSS=halt", "RECOVER_AFTER=1s", "ARCHIVE_INTERVAL=10m", "STOP_GRACE=2m", "ADDRESS=public", "CONFIG=/etc/a.yaml",
}

// free are the settings that may differ between members, and with which the stack still works.
// etcd-arg and archive-kms-key are checked separately.
var free = []string{
	"log-level", "log-format", "dns-ttl", "dns-propagation", "snapshot-count", "tag-interval", "compact-after", "upgrade-soak",
	"pass-etcd-env", "renew-certificates", "etcd-arg", "archive-kms-key",
}

func TestVariables_AreAllJudged(t *testing.T) {
	config.Flags(&config.Config{}).VisitAll(func(f *pflag.Flag) {
		isRisky := slices.ContainsFunc(risky, func(line string) bool {
			name, _, _ := strings.Cut(line, "=")
			return config.SettingOf("ETCD_APPLIANCE_"+name).Name == f.Name
		})
		if ownedSettings[f.Name]+fixedSettings[f.Name] == "" && !isRisky && !slices.Contains(certificateSettings, f.Name) && !slices.Contains(free, f.Name) {
			t.Errorf("decide whether a stack may set %s", f.Name)
		}
	})
	template, err := parseTemplate(templates.CloudFormation())
	if err != nil {
		t.Fatal(err)
	}
	for setting, parameter := range ownedSettings {
		if !template.has(parameter) {
			t.Errorf("the hint for %s names %s, which is no parameter", setting, parameter)
		}
	}
	for _, m := range regexp.MustCompile(`(ETCD_APPLIANCE_\w+)=\$\{`).FindAllStringSubmatch(template.text, -1) {
		if ownedSettings[config.SettingOf(m[1]).Name] == "" {
			t.Errorf("a parameter sets %s, and nothing keeps Settings from overriding it", m[1])
		}
	}
}

func TestVariables_AreRefusedOrNamedInThePlan(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.session.DryRun = true
	for line, want := range map[string]string{
		"ETCD_APPLIANCE_DATA_DIR=/tmp/etcd":            "data volume",
		"ETCD_APPLIANCE_DRY_RUN=true":                  "neither start etcd",
		"ETCD_APPLIANCE_PEER_PORT=2480":                "must match",
		"ETCD_APPLIANCE_BUCKET=claims":                 "the same claim",
		"ETCD_APPLIANCE_STATUS_ADDRESS=127.0.0.1:2381": "reach each other",
		"ETCD_APPLIANCE_LAUNCHING_HOOK=join":           "launching hook",
		"ETCD_APPLIANCE_REPLACE_UNHEALTHY_AFTER=15m":   "the template sets",
		"ETCD_APPLIANCE_CERT_FILE=/etc/etcd.pem":       "CA key",
		"ACTIVE_REGIONS=eu-central-1,eu-west-1":        "the template sets",
	} {
		for _, flag := range []string{"--env=", "--set=Settings="} {
			d.expect(d.typed(flag+line), "!^[^\n]*"+want+".*add --force")
		}
		d.expect(d.typed("--force --env="+line), "Warning +[^\n]*"+want)
	}
	for _, line := range risky {
		d.expect(d.typed("--env=ETCD_APPLIANCE_"+line), "Warning +ETCD_APPLIANCE_"+line+": ")
	}
	d.expect(d.typed("--env=AWS_REGION=eu-west-1"), "Warning +AWS_REGION changes")
	d.expect(d.session.Create(d.Context(), &Request{
		Name: "other", Release: d.release, Env: []string{"ETCD_APPLIANCE_DATA_DIR=/tmp/etcd"},
	}), "!data volume")
}

func TestVariables_OfTheManualPass(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.session.DryRun = true
	for _, line := range []string{
		"ETCD_APPLIANCE_COMPACT_AFTER=off", "ETCD_APPLIANCE_RECOVER_AFTER=10m", "ETCD_APPLIANCE_DNS_TTL=2s", "ETCD_APPLIANCE_STOP_GRACE=50s",
		"HTTPS_PROXY=http://proxy:3128;NO_PROXY=169.254.169.254,10.0.0.0/16",
		"ETCD_APPLIANCE_CLIENT_PORT=2379;ETCD_APPLIANCE_DRY_RUN=0;ETCD_APPLIANCE_STATUS_ADDRESS=0.0.0.0:2381", // as in the stack
	} {
		if d.must(d.typed("--set=Settings=" + line)); strings.Contains(d.out.String(), "Warning") {
			t.Fatal(&d.out)
		}
	}
	d.expect(d.typed("--env=ETCD_APPLIANCE_CERT_FILE=/etc/etcd-appliance/etcd.pem"), "Warning +ETCD_APPLIANCE_CERT_FILE must match")
	key, err := kms.NewFromConfig(d.session.aws).CreateKey(t.Context(), &kms.CreateKeyInput{})
	d.must(err)
	d.expect(d.typed("--env=ETCD_APPLIANCE_ARCHIVE_KMS_KEY="+*key.KeyMetadata.Arn), "Warning [^\n]*kms:GenerateDataKey")
}

func TestVariables_ThatTheStackHasBlockNothing(t *testing.T) {
	d := newDesk(t)
	const settings = "ETCD_APPLIANCE_CLIENT_PORT=2479;ETCD_APPLIANCE_ARCHIVE=s3://other/prod;ETCD_APPLIANCE_ETCD_ARG=--max-request-bytes=10"
	d.must(d.session.Create(d.Context(), &Request{
		Name: "prod", Release: d.release, Force: true, Set: []string{"Tls=off", "Settings=" + settings},
	}))
	d.awaitHealthy()
	d.session.DryRun = true
	d.expect(d.typed("--instances=5"), "dry run")
	d.expect(d.typed("--env=ETCD_APPLIANCE_LOG_LEVEL=debug"), "dry run")
	d.expect(d.typed("--env=ETCD_APPLIANCE_ARCHIVE="), "dry run")
	d.expect(d.typed("--set=Settings="), "Warning +ETCD_APPLIANCE_CLIENT_PORT must match.*dry run")
	d.expect(d.typed("--env=ETCD_APPLIANCE_CLIENT_PORT=2579"), "!must match")
	if err := checkSettings("ETCD_APPLIANCE_TYPO=1;A=2", "ETCD_APPLIANCE_TYPO=1"); err != nil { // the template accepts any name
		t.Error(err)
	}
}

func TestUpdate_FailsIfItCannotReadTheStatus(t *testing.T) {
	d := newDesk(t)
	d.running("Tls=off")
	d.session.DryRun = true
	d.failing.Store("GetLogEvents", awsfake.Error("AccessDeniedException", "no"))
	d.expect(d.typed(""), "Nothing to change")
	d.expect(d.typed("--instance-type=m7i.large"), "!cannot read the status of prod.*--force")
	d.expect(d.typed("--instance-type=m7i.large --force"), "Unchecked +the cluster's health.*Warning +cannot read the status")
}
