package templates

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Only a stack that gives certificates opens the port where applications get certificates, to each source of clients.
func TestStacks_OpenCertificatePortOnDemand(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		text string
		want int
	}{"cloudformation": {CloudFormation(), 4}, "senza": {Senza(), 1}} {
		_, resources, _ := strings.Cut(tt.text, "\nResources:\n")
		resources, _, _ = strings.Cut(resources, "\nOutputs:\n")
		var all map[string]struct {
			Condition  string    `yaml:"Condition"`
			Properties yaml.Node `yaml:"Properties"`
		}
		if err := yaml.Unmarshal([]byte(resources), &all); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		rules := 0
		for id, resource := range all {
			text, err := yaml.Marshal(&resource.Properties)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(string(text), "FromPort: 2382") {
				continue
			}
			if rules++; !strings.HasPrefix(resource.Condition, "Give") {
				t.Errorf("%s: %s has the condition %q", name, id, resource.Condition)
			}
		}
		if rules != tt.want || !strings.Contains(tt.text, `[GiveCertificates, "2382", ""]`) {
			t.Errorf("%s: %d rules for the port, want %d, and the setting of the daemon", name, rules, tt.want)
		}
	}
}
