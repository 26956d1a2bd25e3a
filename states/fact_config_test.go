package states

import "testing"

func TestValidate_PortLimits(t *testing.T) {
	for _, c := range []struct {
		client, peer int
		fine         bool
	}{{1, 65535, true}, {65535, 1, true}, {0, 2380, false}, {2379, 0, false}, {65536, 2380, false}, {2379, 65536, false}, {2379, 2379, false}} {
		config := Config{ClientPort: c.client, PeerPort: c.peer, OnTotalLoss: HaltOnTotalLoss}
		if err := config.Validate(); (err == nil) != c.fine {
			t.Errorf("ports %d and %d: %v", c.client, c.peer, err)
		}
	}
}
