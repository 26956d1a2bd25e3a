package ui

import "testing"

func TestRevision_IsDecimal(t *testing.T) {
	const refused = -1
	for text, want := range map[string]Revision{
		"70": 70, "0070": 70, "00000000000000000089": 89, "0": 0, "000": 0, "-1": refused, "": refused, "7e1": refused,
	} {
		got := Revision(refused)
		if err := got.Set(text); got != want || (err != nil) != (want == refused) {
			t.Errorf("%q is %d: %v", text, got, err)
		}
	}
}
