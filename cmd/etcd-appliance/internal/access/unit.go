package access

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/etcd-appliance/etcd-appliance/effects/issued"
)

// ChooseUnit names the units so that, in a directory, they replace only those that renew the same
// files. It returns that former renewal, which is empty if there is none, and keeps its owner
// unless this one has another.
func (r *Renewal) ChooseUnit(unitDir string) (former Renewal, err error) {
	usual := issued.Unit(r.User)
	further := fmt.Sprintf("%s-%.4x", usual, sha256.Sum256([]byte(r.User+" "+filepath.Clean(r.Dir))))
	r.name = usual
	// The further units come first, because they outlast a removal of the usual ones.
	for _, name := range []string{further, usual} {
		text, err := os.ReadFile(filepath.Join(unitDir, name+".service"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return Renewal{}, err
		}
		if former = parseService(text); r.hasFilesOf(&former) {
			r.name = name
			r.Owner = cmp.Or(r.Owner, former.Owner)
			return former, nil
		}
		r.name = further
	}
	return Renewal{}, nil
}

// parseService returns the flags of a service that say which files it writes, and from where.
func parseService(text []byte) Renewal {
	flag := func(name string) string {
		if found := regexp.MustCompile(`(?m)^ExecStart=.* --` + name + `[= ](\S+)`).FindSubmatch(text); found != nil {
			return string(found[1])
		}
		return ""
	}
	return Renewal{User: flag("user"), Dir: flag("dir"), From: flag("from"), Owner: flag("owner")}
}

func (r *Renewal) hasFilesOf(other *Renewal) bool {
	if cmp.Or(r.User, issued.Nameless) != cmp.Or(other.User, issued.Nameless) {
		return false
	}
	mine, _ := os.Stat(r.Dir) // in an image, it need not exist yet
	theirs, _ := os.Stat(other.Dir)
	return filepath.Clean(r.Dir) == filepath.Clean(other.Dir) || os.SameFile(mine, theirs)
}
