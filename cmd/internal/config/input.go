package config

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
)

const (
	maxSettings = 64 << 10 // bytes of a settings file: four times the user data of an EC2 instance
	maxRemarks  = 20
)

// drained has what pipes have delivered, by path: a command reads its settings several times.
var drained sync.Map

// readSettings reads a file with settings, which can be a pipe.
func readSettings(path string) ([]byte, error) {
	read := func() ([]byte, error) { return datadir.ReadFileUpTo(path, maxSettings) }
	if info, err := os.Stat(path); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return read()
	}
	once, _ := drained.LoadOrStore(path, sync.OnceValues(read))
	return once.(func() ([]byte, error))()
}

var sizeValue = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?)\s*([KMGT])I?B?$`)

// withoutUnit converts a size to bytes and a duration to milliseconds, where an argument of etcd takes
// only a number. It leaves any other value for etcd to judge: a typo must not stop the daemon.
func withoutUnit(arg string) string {
	flag, value, _ := strings.Cut(arg, "=")
	name := strings.TrimLeft(flag, "-")
	if size := sizeValue.FindStringSubmatch(strings.ToUpper(value)); size != nil && strings.HasSuffix(name, "-bytes") {
		n, _ := strconv.ParseFloat(size[1], 64) // too many digits are infinite
		if n = math.Ldexp(n, 10*(1+strings.Index("KMGT", size[2]))); n < math.MaxInt64 {
			return fmt.Sprintf("%s=%.0f", flag, math.Ceil(n))
		}
	}
	if name == "heartbeat-interval" || name == "election-timeout" {
		if d, err := time.ParseDuration(strings.ReplaceAll(value, " ", "")); err == nil && d%time.Millisecond == 0 {
			return fmt.Sprintf("%s=%d", flag, d.Milliseconds())
		}
	}
	return arg
}

// QueryWarning returns a warning if an archive URL has options, as other tools accept them. It is
// not an error, because archives exist in such folders.
func QueryWarning(location string) string {
	_, query, _ := strings.Cut(location, "?")
	option, _, found := strings.Cut(query, "=")
	if !found {
		return ""
	}
	return fmt.Sprintf("?%s=... is part of the folder name: an archive URL has no options, so set AWS_ENDPOINT_URL_S3 or AWS_REGION instead", option)
}

// misread returns a warning for each input that does not mean what it seems to.
func (c *Config) misread() (warnings []string) {
	source, _ := c.RestoreSource()
	for _, location := range []string{c.Archive, source} {
		if warning := QueryWarning(location); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	for _, files := range []tlsfiles.Files{c.TLS.Clients, c.TLS.Peers} {
		if err := files.Skipped(); err != nil {
			warnings = append(warnings, err.Error())
		}
	}
	return slices.Compact(warnings)
}
