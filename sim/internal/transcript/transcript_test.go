package transcript

import (
	"slices"
	"strings"
	"testing"
)

const page = "Text.\n\n```console repeated, exit 1\n$ etcd-appliance replace prod\nReplace it? [y/N] y\nDone.\napp# id\n```\n\n```sh\n$ no step\n```\n"

func TestParse_FindsStepsAndRendersThemAgain(t *testing.T) {
	blocks := Parse(page)
	if len(blocks) != 1 || len(blocks[0].Steps) != 2 || !slices.Equal(blocks[0].Directions, []string{"repeated", "exit 1"}) {
		t.Fatalf("got %+v", blocks)
	}
	step := blocks[0].Steps[0]
	if got := step.Screen("waiting for AWS (10s)\nReplace it? [y/N] Done.\n"); step.Input() != "y\n" || !slices.Equal(got, step.Output) {
		t.Errorf("the input is %q, and the screen %q", step.Input(), got)
	}
	blocks[0].Steps[1].Output = []string{"root"}
	if got, want := Render(page, blocks), strings.Replace(page, "app# id\n", "app# id\nroot\n", 1); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestMatch_IgnoresOnlyWhatVaries(t *testing.T) {
	for _, tt := range []struct {
		page, screen string
		want         bool
	}{
		{"took 1m46s, revision 3 at 03:00:29", "took 59s, revision 12 at 10:11:12", true},
		{"* i-0bd64a5d9adefe000  leader  3.7.4  0  10.0.0.11", "  i-063cbe1e459320dd7  follower  3.7.5  12  10.0.0.12", true},
		{"app  1  18 B  2027-02-04 15:20 UTC  9cb7326b  arn", "app  1  18 B  2027-02-05 09:00 UTC  98da311a  arn", true},
		{"a\n...\nd", "a\nb\nc\nd", true},
		{"a\n...\nb", "a\nb", true},
		{"a\nc", "a\nb\nc", false},
		{"a", "a\nb", false},
		{"...\nb\n...\na", "a\nb", false},
		{"3 of 3 members", "2 of 3 members", false},
		{"etcd 3.7.4", "etcd 3.6.4", false},
		{"about 236 USD", "about 240 USD", false},
		{"healthy", "unhealthy", false},
	} {
		if _, got := (Names{}).Match(lines(tt.page), lines(tt.screen)); got != tt.want {
			t.Errorf("%q and %q: got %t", tt.page, tt.screen, got)
		}
	}
}

func TestFill_UsesOnlyNamesThatWereShown(t *testing.T) {
	names := Names{}
	if _, err := names.Fill("revert --at '2026-12-17 10:32:00'"); err == nil {
		t.Error("no error for a time that no output has shown")
	}
	names.Match([]string{"2026-12-17 10:32:00 deleted"}, []string{"2027-01-05 03:03:34 deleted"})
	if got, err := names.Fill("revert --at '2026-12-17 10:32:00'"); err != nil || got != "revert --at '2027-01-05 03:03:34'" {
		t.Errorf("got %q, %v", got, err)
	}
}
