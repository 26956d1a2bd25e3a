package check

import "testing"

// mostExcuses may only fall. A rare violation without a harm is counted by the soak, and any other
// needs a fix.
const mostExcuses = 72

func TestExcuses_OnlyBecomeFewer(t *testing.T) {
	switch n := len(allExcuses); {
	case n > mostExcuses:
		t.Errorf("there are %d excuses, and their number may only fall from %d", n, mostExcuses)
	case n < mostExcuses:
		t.Errorf("there are only %d excuses: lower mostExcuses", n)
	}
}
