package states

import "testing"

func TestAdviseDiff_QuotesNameForShell(t *testing.T) {
	for name, want := range map[string]string{
		"20261217T103200Z-removed": "20261217T103200Z-removed",
		"old (copy) 1":             "'old (copy) 1'",
		"a'$(b)":                   `'a'\''$(b)'`,
		"-old":                     "-- -old",
	} {
		if got := adviseDiff(name); got != "run etcd-appliance kept diff "+want {
			t.Errorf("%s: %s", name, got)
		}
	}
}
