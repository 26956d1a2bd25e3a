package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/smithy-go"

	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

func TestReport_HasNoTextOfAnError(t *testing.T) {
	const secret = "arn:aws:iam::123456789012:role/admin"
	denied := &smithy.OperationError{ServiceID: "EC2", OperationName: "TerminateInstances", Err: &smithy.GenericAPIError{Code: "UnauthorizedOperation", Message: secret}}
	for want, err := range map[string]error{
		"FAILED: EC2 TerminateInstances: UnauthorizedOperation\n": denied,
		"FAILED: see the output\n":                                errors.New(secret),
		"FAILED: interrupted\n":                                   errors.Join(errInterrupted, errors.New(secret)),
		"FAILED: resources remain\n":                              errors.Join(broken("resources remain"), errors.New(secret)),
		"create has exited with 1 instead of 0\n":                 mismatch{"create", 1, 0, ""},
	} {
		w := &walk{results: []result{{"replace", time.Minute, &writelog.Reading{Lost: 7, Wait: 1500 * time.Millisecond}, false}}}
		err = fmt.Errorf("%s: %w", secret, err)
		report := w.reportOf("etcd-appliance 1", &seen{}, err, leftovers{{"bucket", secret}}, err)
		if !strings.HasSuffix(report, want) || strings.Contains(report, secret) || !regexp.MustCompile(`\nreplace +FAILED +1m0s +7 +1.50 s\n`).MatchString(report) {
			t.Errorf("want %s and the step's figures, but nothing of the account:\n%s", want, report)
		}
	}
}

func TestJudge_FailsForEachSafeWriteThatIsLost(t *testing.T) {
	for _, c := range []struct {
		reading writelog.Reading
		safe    int
		passes  bool
	}{
		{writelog.Reading{Wait: time.Hour}, allWrites, true},
		{writelog.Reading{Lost: 1, FirstLost: 900}, allWrites, false},
		{writelog.Reading{Lost: 30, FirstLost: 100, Wait: time.Hour}, 100, true},
		{writelog.Reading{Lost: 1, FirstLost: 99}, 100, false},
	} {
		if err := judge(&c.reading, c.safe); (err == nil) != c.passes {
			t.Errorf("%+v with %d safe writes: got %v", c.reading, c.safe, err)
		}
	}
}

func TestSteps_AreDocumented(t *testing.T) {
	page, err := os.ReadFile(checkout + "/docs/dev/aws-test.md")
	must(t, err)
	for _, s := range allSteps {
		if !strings.Contains(string(page), "\n| `"+s.name+"` |") {
			t.Errorf("the page lacks the step %s", s.name)
		}
	}
}
