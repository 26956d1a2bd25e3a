package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/compat"
)

// compatValues stand for the types of the settings, which have no name: a flag only has a parser.
const compatValues = `true 7 2381 0s 5m 5min 7d 3.7 3.7.1 off /a/path a.example.org Z3M3LMPEXAMPLE 127.0.0.1:2381
	s3://bucket/folder alias/etcd eu-central-1,eu-west-1 sg-0123456789abcdef0 --quota-backend-bytes=8G
	halt new restore wait recover private public json console auto trace debug info warn error`

func TestCompat_Settings(t *testing.T) {
	var lines []string
	flags, file := Flags(&Config{}), filepath.Join(t.TempDir(), "config.yaml")
	flags.VisitAll(func(f *pflag.Flag) {
		add := func(format, text string) { lines = append(lines, f.Name+" "+fmt.Sprintf(format, text)) }
		fromEnv(func(name string) (string, bool) {
			if name != "" {
				add("has the variable %s", name)
			}
			return "", false
		}, environment{})(f)

		if err := os.WriteFile(file, []byte(f.Name+": x\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if inFile, err := fromFile(file, flags); err == nil {
			if _, found := inFile(f); found {
				add("has the YAML key %s", f.Name)
			}
		}

		if f.Value.Set("any-word") == nil {
			add("accepts %s", "any-word")
			return
		}
		for value := range strings.FieldsSeq(compatValues) {
			if f.Value.Set(value) == nil {
				add("accepts %s", value)
			}
		}
	})
	compat.Check(t, "settings", lines)
}
