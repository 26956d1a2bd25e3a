package connect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/effects/authority"
)

// ErrNoCrossTrust means that no operator has connected the two CAs of a migration.
var ErrNoCrossTrust = errors.New("the existing cluster does not trust this group yet: run etcd-appliance migrate trust")

// maxCrossTrust is the size of some hundred certificates.
const maxCrossTrust = 1 << 20

// CrossTrustIn is the location of an archive that stores the trust between two CAs. The archive
// overwrites nothing, so the newest object counts.
type CrossTrustIn string

func crossFolder(key *authority.Key) string { return "trust/" + key.ID() + "/" }

// Write stores the trust for the instances of a cluster.
func (location CrossTrustIn) Write(ctx context.Context, archiveKey string, key *authority.Key, cluster string, trust authority.CrossTrust) error {
	text, err := key.Seal(ctx, cluster, trust)
	if err != nil {
		return ExplainKey(err)
	}
	name := crossFolder(key) + time.Now().UTC().Format("20060102T150405.000Z") + ".json"
	return LateArchive(string(location), archiveKey).Create(ctx, name, bytes.NewReader(text))
}

// Read returns the stored trust, or [ErrNoCrossTrust].
func (location CrossTrustIn) Read(ctx context.Context, key *authority.Key, cluster string) (authority.CrossTrust, error) {
	store := LateArchive(string(location), "")
	objects, err := store.List(ctx, crossFolder(key), "", "")
	if err != nil {
		return nil, fmt.Errorf("list %s in %s: %w", crossFolder(key), location, err)
	}
	if len(objects) == 0 {
		return nil, ErrNoCrossTrust
	}
	name := objects[len(objects)-1].Name
	body, err := store.Get(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("read %s in %s: %w", name, location, err)
	}
	defer body.Close()
	text, err := effects.ReadAtMost(body, maxCrossTrust)
	if err != nil {
		return nil, fmt.Errorf("read %s in %s: %w", name, location, err)
	}
	trust, err := key.Unseal(cluster, text)
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w: delete it, and run etcd-appliance migrate trust", name, location, err)
	}
	return trust, nil
}
