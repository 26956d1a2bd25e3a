package preflight

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// Report prints the checks, and returns an error if one fails.
func Report(w io.Writer, checks []Check, asJSON bool) error {
	failed := 0
	for _, check := range checks {
		if check.Status == Fail {
			failed++
		}
	}
	if asJSON {
		text, err := json.MarshalIndent(checks, "", "  ")
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s\n", text)
	} else {
		for _, check := range checks {
			fmt.Fprintln(w, cli.Escaped(check.String()))
		}
	}
	if failed > 0 {
		return cli.Problem(errors.New(cli.Plural(failed, "check failed", "checks failed")))
	}
	return nil
}
