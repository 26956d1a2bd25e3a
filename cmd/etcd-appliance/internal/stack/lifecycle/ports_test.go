package lifecycle

import "testing"

func TestUpdate_NamesTheClientsThatSeparatePortsAffect(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.expect(d.update(set("SeparatePorts=on")), "Warning +port 2379 stops serving HTTP.*updated and healthy")
}
