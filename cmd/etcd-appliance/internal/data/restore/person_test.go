package restore

import (
	"testing"
)

func TestRestoreCluster_TakesTheURLOfTheDaemonInAnyForm(t *testing.T) {
	for given, want := range map[string]bool{
		"s3://b/x": true, "s3://b/x/": true, "s3://b//x": true, "s3://b/x//": true, "s3://b": false, "s3://b/y": false, "s3://c/x/": false, "b/x": false,
	} {
		if got := sameArchive(given, "s3://b/x/"); got != want {
			t.Errorf("%s: %v", given, got)
		}
	}
}
