package localcloud

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
)

// A server that its daemon has just started must end with its instance.
func TestMark_OfProcessThatHasJustStarted(t *testing.T) {
	want := "i-1@" + strconv.Itoa(os.Getpid())
	for range 200 {
		cmd := exec.Command("sleep", "60")
		cmd.Env = []string{marker + "=" + want}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		got, _ := mark(cmd.Process.Pid)
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if got != want {
			t.Fatalf("got %q", got)
		}
	}
}
