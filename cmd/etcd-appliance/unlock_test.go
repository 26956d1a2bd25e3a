package main

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects"
)

// records is a fake etcd with the records of upgrades.
type records struct {
	keys    []effects.EtcdKey
	deleted []effects.EtcdKey
	readErr error
	err     error
}

func (r *records) Keys(context.Context, []string, string) ([]effects.EtcdKey, error) {
	return r.keys, r.readErr
}

func (r *records) Swap(_ context.Context, _ []string, key effects.EtcdKey, _ ...string) (int64, error) {
	r.deleted = append(r.deleted, key)
	return 0, r.err
}

func unlocks(r *records, yes bool, answers string) (string, error) {
	var out bytes.Buffer
	u := unlocker{r, nil, &ui.Terminal{In: strings.NewReader(answers), Out: &out, Yes: yes}}
	err := u.run(context.Background())
	return out.String(), err
}

func TestUnlock_DeletesConfirmedRecords(t *testing.T) {
	lock := effects.EtcdKey{Key: effects.UpgradeLockKey, Revision: 7, Value: `{"owner":"i-1","member":"abc","from":"3.6","to":"3.7"}`}
	halt := effects.EtcdKey{Key: effects.UpgradeHaltKey, Revision: 5, Value: `{"owner":"i-2","member":"def","from":"3.6","to":"3.7","why":"panic"}`}
	odd := effects.EtcdKey{Key: effects.UpgradeLockKey, Revision: 9, Value: "hello"}
	for what, c := range map[string]struct {
		keys    []effects.EtcdKey
		yes     bool
		answers string
		says    []string
		deletes []int64 // revisions
	}{
		"no record":           {nil, false, "", []string{"No member holds the upgrade lock"}, nil},
		"lock, confirmed":     {[]effects.EtcdKey{lock}, false, "y\n", []string{"i-1 holds the upgrade lock (etcd 3.6 to 3.7, member abc)", "lock is released."}, []int64{7}},
		"lock, rejected":      {[]effects.EtcdKey{lock}, false, "n\n", []string{"Kept."}, nil},
		"lock, no answer":     {[]effects.EtcdKey{lock}, false, "", []string{"Kept."}, nil},
		"only halt confirmed": {[]effects.EtcdKey{lock, halt}, false, "\ny\n", []string{"Kept.", "failed on i-2", "panic", "halt is cleared"}, []int64{5}},
		"both with --yes":     {[]effects.EtcdKey{lock, halt}, true, "", []string{"lock is released.", "halt is cleared"}, []int64{7, 5}},
		"unreadable record":   {[]effects.EtcdKey{odd}, true, "", []string{"unreadable", `"hello"`}, []int64{9}},
	} {
		r := &records{keys: c.keys}
		out, err := unlocks(r, c.yes, c.answers)
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
		for _, want := range c.says {
			if !strings.Contains(out, want) {
				t.Errorf("%s: output does not contain %q:\n%s", what, want, out)
			}
		}
		var revisions []int64
		for _, k := range r.deleted {
			revisions = append(revisions, k.Revision)
		}
		if !slices.Equal(revisions, c.deletes) {
			t.Errorf("%s: deleted %v, want revisions %v", what, r.deleted, c.deletes)
		}
	}
	if _, err := unlocks(&records{keys: []effects.EtcdKey{lock}, err: effects.ErrChanged}, true, ""); err == nil || !strings.Contains(err.Error(), "has changed in the meantime") {
		t.Errorf("changed record: %v", err)
	}
	if _, err := unlocks(&records{readErr: errors.New("no quorum")}, true, ""); err == nil || cli.HintOf(err) == "" {
		t.Errorf("unreadable lock: %v, want an error with a hint", err)
	}
}

func TestUnlock_EscapesWhatEtcdContains(t *testing.T) {
	out, err := unlocks(&records{keys: []effects.EtcdKey{
		{Key: effects.UpgradeLockKey, Revision: 7, Value: `{"owner":"i-1\u001b[2K","member":"abc","from":"3.6","to":"3.7"}`},
		{Key: effects.UpgradeHaltKey, Revision: 8, Value: `{"owner":"i-2","member":"abc","from":"3.6","to":"3.7","why":"panic\u001b[1A` + strings.Repeat("x", 200) + `"}`},
	}}, false, "")
	if err != nil || strings.Contains(out, "\x1b") || !strings.Contains(out, `"i-1\x1b[2K" holds`) || !strings.Contains(out, strings.Repeat("x", 200)) {
		t.Errorf("%q, %v", out, err)
	}
}
