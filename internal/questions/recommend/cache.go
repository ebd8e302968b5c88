package recommend

import (
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/run"
)

// heldCacheSizes returns the user's keys that keep the caches of a fleet small. No lever raises them, because only
// the user knows what else needs that memory.
func heldCacheSizes(s *space.Scope, best *search.Outcome) []string {
	const lowShare = 0.85
	var held []string
	switch cache := &s.Base.Written().Cluster.Cache; {
	case cache.L1GiB > 0:
		held = append(held, tunable.HostGiB)
	case cache.L1Ratio > 0:
		held = append(held, tunable.HostRatio)
	}
	if best.Point.Plan.Pools[0].Engine.GPUMemoryUtilization < lowShare {
		held = append(held, tunable.MemoryShare)
	}
	return slices.DeleteFunc(held, func(key string) bool { return best.NumGPUs() == 1 || !s.Base.Mentions(key) || s.IsOwnAxis(key) })
}

// cacheSettings returns what the keys of a file lack to give the KV caches of a point, or nil. It prefers a memory
// share to a size, which would stay the same if the file is run with another GPU or layout.
func cacheSettings(file *config.Base, p *sweep.Point) (set []keys.Assignment, key string) {
	agrees := func(set []keys.Assignment) bool {
		return slices.EqualFunc(poolsOfKeys(file, set), p.Plan.Pools, func(a, b run.Pool) bool {
			return a.Engine.NumGPUBlocks == b.Engine.NumGPUBlocks
		})
	}
	var sizes, shares []keys.Assignment
	for i, section := range p.Sections {
		e := p.Plan.Pools[i].Stated()
		sizes = append(sizes, space.Assign(tunable.In(section, tunable.Blocks), e.NumGPUBlocks),
			space.Assign(tunable.In(section, tunable.BlockSize), e.BlockSize))
	}
	if agrees(nil) || !agrees(sizes) {
		return nil, ""
	}
	for i, pool := range poolsOfKeys(file, sizes) {
		if share, exists := pool.ShareFor(pool.Engine.NumGPUBlocks); exists {
			shares = append(shares, space.Assign(tunable.In(p.Sections[i], tunable.MemoryShare), share))
		}
	}
	if agrees(shares) {
		return shares, tunable.MemoryShare
	}
	return sizes, tunable.Blocks
}

// poolsOfKeys returns the pools that follow from only the keys of a configuration and some more, or nil if those
// are invalid.
func poolsOfKeys(b *config.Base, more []keys.Assignment) []run.Pool {
	b, _ = b.With(more...) // valid assignments
	var alone config.Sources
	for _, l := range b.Leaves() {
		alone.Set = append(alone.Set, l.Path+"="+string(l.Value))
	}
	b, err := config.LoadBase(alone)
	if err != nil {
		return nil
	}
	point, err := b.Resolve()
	if err != nil {
		return nil
	}
	return point.Plan().Pools
}
