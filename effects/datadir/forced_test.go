package datadir

import (
	"bytes"
	"testing"
)

func TestIsLogDamaged_TellsDamageFromInterruptedWrite(t *testing.T) {
	flipped, written := twoWrites(), bytes.TrimRight(twoWrites(), "\x00")
	flipped[frameSize+1] ^= 0xff
	for name, c := range map[string]struct {
		log  []byte
		want bool
	}{
		"intact":      {twoWrites(), false},
		"interrupted": {written[:len(written)-2], false},
		"flipped":     {flipped, true},
	} {
		d := open(t, t.TempDir())
		write(t, string(c.log), d.EtcdDir(), "member", "wal", walName)
		if got := d.IsLogDamaged(); got != c.want {
			t.Errorf("%s: damaged %v", name, got)
		}
	}
}
