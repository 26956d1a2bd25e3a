package main

import "testing"

// TestPlantedBugsApply lists every text that a bug replaces and that is no longer in the source. Adjust the text in the .txt file.
func TestPlantedBugsApply(t *testing.T) {
	for _, b := range readBugs() {
		if _, err := b.files("../.."); err != nil {
			t.Error(err)
		}
	}
}
