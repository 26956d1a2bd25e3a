package states

import (
	"slices"
	"time"
)

const (
	cacheFrom  = 256 << 20        // a smaller database is not worth reading in advance
	cacheEvery = 15 * time.Second // the kernel can drop unused pages again while the transfer lasts
)

// prepareComparison lets a follower read its database while a learner receives the leader's. etcd maps
// the file with MADV_RANDOM, so it hashes what is not cached page by page, and applies nothing meanwhile.
func (t *turn) prepareComparison(v *verdict) {
	isDue := t.Local().Database.Size >= cacheFrom && t.Now.Sub(t.Upkeep.CachedAt) >= cacheEvery
	if isDue && slices.ContainsFunc(t.Cluster.Members, func(m Member) bool { return m.Learner }) {
		v.commands = append(v.commands, CacheDatabase{})
	}
}
