package relay

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// ErrOlderRelease means that an instance has refused a command line that this program accepts.
var ErrOlderRelease = errors.New("lacks what this command needs")

// lacking matches how the released programs refuse what came after them. They have no other way to
// say so, and their texts cannot change.
var lacking = regexp.MustCompile(`etcd-appliance: ((?:unknown (?:command|flag)|` + noQuery + `)\b.*)`)

// noQuery passes between releases, so it must stay.
const noQuery = "this release has no query"

// olderRelease returns [ErrOlderRelease], with the name of the instance's release, if that explains
// what a failed command has printed. Otherwise it returns nil.
func olderRelease(ctx context.Context, shell Shell, instance, printed string) error {
	m := lacking.FindStringSubmatch(printed)
	if m == nil {
		return nil
	}
	version, _ := shell(ctx, instance, functions+call("release")) // the error is still right without the name
	return cli.WithHint(fmt.Errorf("%s runs %s, which %w (%s)", instance, releaseIn(version), ErrOlderRelease, m[1]),
		"install this release on the instances with etcd-appliance update --release self, or use the program of their release")
}

// releaseIn names the release in the output of the command version.
func releaseIn(version string) string {
	if words := strings.Fields(version); len(words) > 1 {
		return "release " + cli.Escaped(words[1])
	}
	return "an older release"
}
