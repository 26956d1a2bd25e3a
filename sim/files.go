package sim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"github.com/etcd-appliance/etcd-appliance/sim/fault"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/sim/scenario"
)

// ReadPlan reads a plan file. An unknown field is an error: the plan would be another than its author meant.
func ReadPlan(path string) (plan.Plan, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return plan.Plan{}, err
	}
	var p plan.Plan
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&p); err != nil {
		return plan.Plan{}, fmt.Errorf("%s: %w", path, err)
	}
	for _, e := range p.Only {
		if _, err := fault.KindNamed(string(e.Kind)); err != nil {
			return plan.Plan{}, fmt.Errorf("%s: %w", path, err)
		}
	}
	for _, line := range p.Script {
		if err := scenario.CheckStep(line); err != nil {
			return plan.Plan{}, fmt.Errorf("%s: %q: %w", path, line, err)
		}
	}
	return p, nil
}
