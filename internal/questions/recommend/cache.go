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

// cacheLimitingKeys returns the user's keys that keep the caches of a fleet small. No lever raises them, because only
// the user knows what else needs that memory.
func cacheLimitingKeys(scope *space.Scope, best *search.Outcome) []string {
	const lowUtilization = 0.85
	var limitingKeys []string
	switch cache := &scope.Base.Written().Cluster.Cache; {
	case cache.L1GiB > 0:
		limitingKeys = append(limitingKeys, tunable.HostGiB)
	case cache.L1Ratio > 0:
		limitingKeys = append(limitingKeys, tunable.HostRatio)
	}
	if best.Point.Plan.Pools[0].Engine.GPUMemoryUtilization < lowUtilization {
		limitingKeys = append(limitingKeys, tunable.GPUMemoryUtilization)
	}
	return slices.DeleteFunc(limitingKeys, func(key string) bool {
		return best.NumGPUs() == 1 || !scope.Base.Mentions(key) || scope.IsOwnAxis(key)
	})
}

// cacheSettings returns the assignments that a configuration file needs to reproduce the KV cache sizes of a point, or
// nil, and the main key that they set. It prefers a memory utilization to a block count, which would not adapt if the
// file were run with another GPU or layout.
func cacheSettings(file *config.Base, point *sweep.Point) (set []keys.Assignment, key string) {
	givesSameCaches := func(set []keys.Assignment) bool {
		return slices.EqualFunc(poolsOfKeys(file, set), point.Plan.Pools, func(a, b run.Pool) bool {
			return a.Engine.NumGPUBlocks == b.Engine.NumGPUBlocks
		})
	}

	var sizes, utilizations []keys.Assignment
	for i, section := range point.Sections {
		e := point.Plan.Pools[i].Stated()
		sizes = append(sizes, space.Assign(tunable.PoolKey(section, tunable.Blocks), e.NumGPUBlocks),
			space.Assign(tunable.PoolKey(section, tunable.BlockSize), e.BlockSize))
	}

	// Nothing is added if the file gives the same caches already, or if even explicit sizes would not.
	if givesSameCaches(nil) || !givesSameCaches(sizes) {
		return nil, ""
	}

	for i, pool := range poolsOfKeys(file, sizes) {
		if utilization, exists := pool.ShareFor(pool.Engine.NumGPUBlocks); exists {
			utilizations = append(utilizations,
				space.Assign(tunable.PoolKey(point.Sections[i], tunable.GPUMemoryUtilization), utilization))
		}
	}
	if givesSameCaches(utilizations) {
		return utilizations, tunable.GPUMemoryUtilization
	}
	return sizes, tunable.Blocks
}

// poolsOfKeys resolves the pools from a configuration's keys and the extra assignments alone, as if they were read from
// a file. It returns nil if the keys are invalid.
func poolsOfKeys(b *config.Base, extra []keys.Assignment) []run.Pool {
	b, _ = b.With(extra...) // valid assignments
	var sources config.Sources
	for _, l := range b.Leaves() {
		sources.Set = append(sources.Set, l.Path+"="+string(l.Value))
	}

	b, err := config.LoadBase(sources)
	if err != nil {
		return nil
	}
	point, err := b.Resolve()
	if err != nil {
		return nil
	}
	return point.Plan().Pools
}
