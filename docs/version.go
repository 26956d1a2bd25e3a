package docs

import (
	"cmp"
	"regexp"
	"runtime/debug"
	"strings"
)

// stamped is set by the build, with -ldflags -X. go install stores the version in the binary instead.
var stamped = "dev"

// Version is the version of the program, and so of its manual.
var Version = ownVersion()

func ownVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return versionOf(stamped, info)
	}
	return stamped
}

func versionOf(stamped string, info *debug.BuildInfo) string {
	if stored := info.Main.Version; stamped == "dev" && stored != "" && stored != "(devel)" {
		return stored
	}
	return stamped
}

var (
	// commit ends a pseudo-version of Go, and the output of git describe.
	commit  = regexp.MustCompile(`(?:^|-g?)([0-9a-f]{7,40})$`)
	release = regexp.MustCompile(`^v?([0-9]+\.[0-9]+)(\.[0-9]+(?:-[0-9a-z.]+)?)?$`)
)

// refOf returns the commit or the tag of a version, or the main branch if it names none.
func refOf(version string) string {
	version = strings.TrimSuffix(strings.TrimSuffix(version, "-dirty"), "+dirty")
	if m := commit.FindStringSubmatch(version); m != nil {
		return m[1]
	}
	if m := release.FindStringSubmatch(version); m != nil {
		return "v" + m[1] + cmp.Or(m[2], ".0")
	}
	return "main"
}
