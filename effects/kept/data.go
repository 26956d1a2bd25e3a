package kept

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
	"github.com/etcd-appliance/etcd-appliance/effects/etcdproc"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// compareTimeout is more than a comparison of the largest database takes. A damaged one can lead
// bbolt in a circle.
const compareTimeout = time.Hour

// Data is the daemon's port to the directories in set-aside/ and kept/.
type Data struct {
	*datadir.Dir
	Program string                         // this one
	Flags   func(endpoint string) []string // with which it connects to a member
}

// Compare runs kept diff in a separate process: a damaged database can crash the program that
// reads it, and the memory for its keys is free afterwards.
func (d Data) Compare(ctx context.Context, a states.AsideData, endpoint string) (archive.Finding, error) {
	bounded, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	arguments := slices.Concat([]string{"kept", "diff", "--json", "--limit=0"}, d.Flags(endpoint), []string{d.AsidePath(a)})
	out, err := etcdproc.LowPriority(exec.CommandContext(bounded, d.Program, arguments...))
	lines := strings.Split(strings.TrimSpace(out), "\n")
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return archive.Finding{}, ctx.Err()
	case errors.As(err, &exit) && exit.ExitCode() != 1: // 1 is an error that the program reports itself
		return archive.Finding{Unknown: "the comparison crashed: " + err.Error()}, nil
	case err != nil:
		return archive.Finding{}, fmt.Errorf("%w: %s", err, lines[0])
	}
	var result struct{ Finding *archive.Finding }
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &result); err != nil || result.Finding == nil {
		return archive.Finding{}, fmt.Errorf("the comparison printed no result: %q", lines[len(lines)-1])
	}
	return *result.Finding, nil
}

// IsAlone reports whether the database lists a single member.
func (d Data) IsAlone(a states.AsideData) bool {
	return archive.ListsOneMember(filepath.Join(datadir.EtcdDirIn(d.AsidePath(a)), "member", "snap", "db"))
}

// Pack writes a directory as [Pack] does.
func (d Data) Pack(a states.AsideData, to io.Writer) error { return Pack(d.AsidePath(a), to) }
