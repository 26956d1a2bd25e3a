package archive

import (
	"slices"
	"testing"
	"time"
)

func TestIsObject_OnlyWhatTheArchiveWrites(t *testing.T) {
	const folder = "0123456789abcdef-002"
	for name, want := range map[string]bool{
		snapshotName(keptDir, folder, 1, time.Unix(1, 0)):              true,
		snapshotName(hourlyDir, folder, 1, time.Unix(1, 0)):            true,
		eventsName(folder, 1):                                          true,
		Current{1, time.Unix(1, 0)}.name():                             true,
		CopyName("a", true):                                            true,
		CopyName("a", false):                                           true,
		"verified/" + folder + "/1.json":                               true,
		"trust/key/1.json":                                             true,
		"kept/a.dismissed":                                             true,
		"check":                                                        true,
		"volumes/members/c1_i-a_eu-central-1a_vol-00000001":            true,
		"volumes/copies/c1-i-a-20270101T000000Z.tar.zst":               true,
		"volumes/copies/vol-00000001.json":                             true,
		accessCopiesOf(1) + "00000000000000000012.json.zst":            true,
		removalsDir + "revoked/app/20270101T000000.000Z/all/L2Ev.L2Ew": true,
		"access/notes.txt":                                             false,
		"volumes/kept/a.tar.zst":                                       false,
		"notes.txt":                                                    false,
		"events/check":                                                 false,
		"events/kept/a.tar.zst":                                        false,
		"events/" + eventsName(folder, 1):                              false,
	} {
		if got := IsObject(name); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}

func TestBucket_ListsNoFolderMarker(t *testing.T) {
	want := []Object{{Name: eventsName("c", 1)}}
	b := &Bucket{S3: &yearOld{names: []string{"events/c/", want[0].Name}}}
	if got, err := b.List(t.Context(), "events/", "", ""); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}
