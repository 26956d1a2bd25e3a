package states

import "testing"

func TestActivity_HasOwnWordsForEachState(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range States() {
		if words := s.Activity(); words == string(s) || seen[words] {
			t.Errorf("%s is shown as %q", s, words)
		}
		seen[s.Activity()] = true
	}
	if got := State("Later").Activity(); got != "Later" {
		t.Errorf("a state of a later release is shown as %q", got)
	}
}
