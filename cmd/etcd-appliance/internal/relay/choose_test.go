package relay

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestRank_AvoidsAnInstanceThatIsTerminating(t *testing.T) {
	var leaving, staying candidate
	for c, status := range map[*candidate]string{&leaving: `{"ready": true, "terminating": true}`, &staying: `{"ready": true}`} {
		if err := json.Unmarshal([]byte(status), c); err != nil {
			t.Fatal(err)
		}
	}
	if a, b := (Needs{}).rank(&leaving), (Needs{}).rank(&staying); slices.Compare(a, b) >= 0 {
		t.Errorf("the terminating instance ranks %v, and the other %v", a, b)
	}
}
