package archive

import (
	"os"
	"testing"
)

func TestCheckSpace(t *testing.T) {
	file, err := os.Create(t.TempDir() + "/file")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for _, c := range []struct {
		has, size int64
		spare     float64
		fits      bool
	}{{0, 1, 0, true}, {0, 1 << 60, 0, false}, {1 << 50, 1, 1, false}, {0, 28 << 10, 1, true}} {
		if err := checkSpace(file, c.has, c.size, c.spare); (err == nil) != c.fits {
			t.Errorf("%d bytes, and %v of the disk free: %v", c.size, c.spare, err)
		}
	}
}
