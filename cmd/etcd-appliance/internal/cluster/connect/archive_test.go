package connect

import (
	"strings"
	"testing"
)

func TestExistingArchive_FindsFolderOfFirstRelease(t *testing.T) {
	createBucket(t, "backups")
	for _, folder := range []string{"a", "b c", "a#literal"} {
		store, err := Archive(t.Context(), "s3://backups/"+folder, "")
		if err == nil {
			err = store.Create(t.Context(), "events/7/1.zst", strings.NewReader("x"))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for folder, want := range map[string]string{
		"a#1": "a/", "a?x=1": "a/", "b%20c": "b c/", "a#literal": "a#literal/", "new#1": "new#1/", "100%": "100%/",
	} {
		if store, err := ExistingArchive(t.Context(), "s3://backups/"+folder, ""); err != nil || store.Prefix != want {
			t.Errorf("%s: opens %+v, want %s: %v", folder, store, want, err)
		}
	}
}
