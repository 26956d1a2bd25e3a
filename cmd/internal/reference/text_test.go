package reference

import (
	"testing"

	"github.com/etcd-appliance/etcd-appliance/docs"
)

func TestText_RendersAsWritten(t *testing.T) {
	for plain, want := range map[string]string{
		"* is any text in <a> or data_kept":          `\* is any text in \<a> or data\_kept`,
		"# costs $5 or ~$6 [each]":                   `\# costs \$5 or \~\$6 \[each]`,
		"--at 90m, or --set=A (default: AWS_REGION)": "`--at` 90m, or `--set=A` (default: `AWS_REGION`)",
		"in /var/lib or s3://a_b/c. Use and/or":      "in `/var/lib` or `s3://a_b/c`. Use and/or",
		"`a_b --c` and ETCD_* and a ` sign":          "`a_b --c` and `ETCD_*` and a \\` sign",
		"See docs/dev/states.md#running.":            "See [dev/states.md](../dev/states.md#running).",
		"See " + docs.Reports + "#data_kept":         "See [reports.md](../reports.md#data_kept)",
	} {
		if got := Text(plain); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", plain, got, want)
		}
	}
}

func TestTable_KeepsEachCellWhole(t *testing.T) {
	if got, want := row([]string{Code("NAME|ID"), "a\nb"}), "| `NAME\\|ID` | a b |"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
