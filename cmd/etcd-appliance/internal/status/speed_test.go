package status

import "testing"

func TestSpeed_NamesWhatIsSlow(t *testing.T) {
	for want, s := range map[string]Speed{
		"": {Over: 60},
		"disk write 1.2ms, database commit 6ms, round trip to the leader 700µs":                     {Write: 0.00123, Commit: 0.006, RoundTrip: 0.0007},
		"disk write 45ms (SLOW), database commit 60ms (SLOW), round trip to the leader 81ms (SLOW)": {Write: 0.045, Commit: 0.06, RoundTrip: 0.081},
		"disk write 1ms, 20 % of writes are SLOW: run etcd-appliance slow to see why":               {Write: 0.001, Slow: 0.2},
	} {
		if got := s.String(); got != want {
			t.Errorf("%+v: %q, want %q", s, got, want)
		}
	}
}
