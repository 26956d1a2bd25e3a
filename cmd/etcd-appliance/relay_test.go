package main

import (
	"slices"
	"strings"
	"testing"
)

func TestRelay_SendsNoSecretAndNoLocalFile(t *testing.T) {
	for _, c := range []struct{ typed, sent, refusal string }{
		{typed: "revert --stack prod --instance i-a --prefix /a,b --prefix /c --at 10m --apply", sent: "revert --apply --at=10m --prefix=/a,b --prefix=/c"},
		{typed: "kept diff -- -name", sent: "kept diff -- -name"},
		{typed: "restore --cluster s3://backups/prod", sent: "restore --cluster s3://backups/prod"},
		{typed: "allow arn:aws:iam::123456789012:role/app --user app", sent: "allow --user=app arn:aws:iam::123456789012:role/app"},
		{typed: "revert --user root:secret", refusal: "password"},
		{typed: "revert --key key.pem", refusal: "--key names a file"},
		{typed: "restore --cluster snapshot.db", refusal: "file on this machine"},
		{typed: "roll --to 3.7 --replace", sent: "roll --to=3.7 --replace"},
		{typed: "rekey --key-file key.pem", refusal: "--key-file names a file"},
		{typed: "migrate leave", refusal: "your own AWS permissions"},
		{typed: "revert --prefix " + strings.Repeat("'", 9000), refusal: "longer than"},
	} {
		cmd, words, err := newRootCommand().Find(strings.Fields(c.typed))
		if err != nil || cmd.ParseFlags(words) != nil {
			t.Fatalf("%.100s: %v", c.typed, err)
		}
		args := cmd.Flags().Args()
		why, line := unrelayable(cmd, args), lineOf(cmd, args)
		if !strings.Contains(why, c.refusal) || c.refusal == "" && (why != "" || !slices.Equal(line, strings.Fields(c.sent))) {
			t.Errorf("%.100s: sends %.100q, and refuses because %q", c.typed, line, why)
		}
	}
}
