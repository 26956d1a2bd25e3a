package archive

import (
	"bytes"
	"syscall"
	"testing"
)

func TestMoveFile_FreesWhatItHasCopied(t *testing.T) {
	spool, err := TempFile(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer spool.Close()
	want := bytes.Repeat([]byte("abc"), spoolCheck/2)
	if _, err := spool.Write(want); err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if err := moveFile(&got, spool, int64(len(want))); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("copied %d of %d bytes, or other ones: %v", got.Len(), len(want), err)
	}
	var s syscall.Stat_t
	if err := syscall.Fstat(int(spool.file.Fd()), &s); err != nil || s.Blocks*512 > spoolCheck {
		t.Errorf("the file still takes %d bytes: %v", s.Blocks*512, err)
	}
}
