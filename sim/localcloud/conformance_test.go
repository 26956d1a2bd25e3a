package localcloud_test

import (
	"slices"
	"testing"
)

// conformance is a behaviour of AWS, tested through the real clients of the SDK.
type conformance struct {
	name string
	// run calls AWS and returns a summary of the results.
	run func(*testing.T, *backend) string
	// want is the result on AWS, by its documentation or by reports of its users.
	want string
	// StricterThanMoto is set if moto behaves differently: it is the reason, and
	// wantMoto is the result there. Any other difference fails the test, and so does
	// one that no longer exists.
	StricterThanMoto string
	wantMoto         string
}

// TestConformance runs the same suite against the local cloud and against moto, so
// that an independent emulator checks our assumptions about AWS.
func TestConformance(t *testing.T) {
	t.Parallel()
	suites := map[string][]conformance{"ec2": slices.Concat(ec2Cases, securityGroupCases, userDataCases), "autoscaling": slices.Concat(autoScalingCases, replaceCases), "route53": route53Cases, "s3": s3Cases, "kms": kmsCases, "sts": stsCases, "logs": logCases}
	for _, open := range []struct {
		name string
		open func(*testing.T) *backend
	}{{"ours", ours}, {"moto", moto}} {
		t.Run(open.name, func(t *testing.T) {
			b := open.open(t)
			for _, service := range []string{"ec2", "autoscaling", "route53", "s3", "kms", "sts", "logs"} {
				for _, c := range suites[service] {
					t.Run(service+"/"+c.name, func(t *testing.T) { c.check(t, b) })
				}
			}
		})
	}
}

func (c conformance) check(t *testing.T, b *backend) {
	want := c.want
	if b.name == "moto" && c.StricterThanMoto != "" {
		want = c.wantMoto
		t.Logf("moto differs: %s", c.StricterThanMoto)
	}
	expect(t, c.name, c.run(t, b), want)
}
