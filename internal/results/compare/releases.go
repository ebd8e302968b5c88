package compare

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// mixesVersions reports whether different versions of Reprise simulated or measured the sides. A log's times are not
// from Reprise.
func (c *comparison) mixesVersions() bool {
	base, new := c.runsBySide[0][0], c.runsBySide[1][0]
	hasVersion := func(r *comparedRun) bool { return !r.IsLog() && r.Info.Tool.Version != "" }
	return hasVersion(base) && hasVersion(new) && base.Info.Tool != new.Info.Tool
}

// whyBaselineIsStale returns a reason to decide no gate if different releases wrote the sides, and measured them in
// different ways. A changed default can then hide a regression, or look like one. Otherwise it returns "". Within one
// release, such a difference is the user's own choice.
func (c *comparison) whyBaselineIsStale() string {
	for _, base := range c.runsBySide[0] {
		for _, new := range c.runsBySide[1] {
			baseVersion, newVersion := base.Info.Tool.Version, new.Info.Tool.Version
			if baseVersion == newVersion || baseVersion == "" || newVersion == "" || base.IsLog() || new.IsLog() {
				continue
			}

			if difference := c.describeMeasuringChange(base, new); difference != "" {
				return fmt.Sprintf("the sides are from Reprise %s and %s, and %s", baseVersion, newVersion, difference)
			}
		}
	}
	return ""
}

// describeMeasuringChange returns a clause with its remedy if two runs were measured in different ways, or else "". It
// never compares the lengths of their warm-ups or windows, because those depend on the servers' speed.
func (c *comparison) describeMeasuringChange(base, new *comparedRun) string {
	const remedy = "Run the baseline again with this release"
	hasWarmUp := func(r *comparedRun) bool { return r.Figure(summarykey.LoadWarmUpS) > 0 }

	switch {
	case hasWarmUp(base) != hasWarmUp(new):
		return "only one has a warm-up. " + remedy
	case base.Measured().Windowed != new.Measured().Windowed:
		return "only one is measured in a window. " + remedy
	case onlyOneHasPilotedStart(base, new):
		return "a pilot run has chosen the starting size of only one. " + remedy
	case base.hasGeneratedTraffic() && new.hasGeneratedTraffic() && !slices.Equal(c.seedsOf(0), c.seedsOf(1)):
		if seeds := c.seedsOf(0); len(seeds) == 1 {
			return fmt.Sprintf("their traffic has different seeds. %s, or give the new side --seed %d", remedy, seeds[0])
		}
		return "their traffic has different seeds. " + remedy
	}
	return ""
}

// onlyOneHasPilotedStart reports whether autoscaled pools with stated start-up times began at different sizes, of which a
// pilot run chose just one. Like a warm-up, a pilot spares the figures a cold start.
func onlyOneHasPilotedStart(base, new *comparedRun) bool {
	basePools := base.Deployments()
	newPools := new.Deployments()
	if !base.statesStartupTime() || !new.statesStartupTime() || len(basePools) != len(newPools) {
		return false
	}

	return !slices.EqualFunc(basePools, newPools, func(a, b metrics.Deployment) bool {
		return a.Instances == b.Instances || a.InstancesAssumed == b.InstancesAssumed
	})
}

// statesStartupTime reports whether the user has given a start-up time above 0, for the whole fleet or for some pool.
func (r *comparedRun) statesStartupTime() bool {
	for key := range Settings(r.Run) {
		if strings.HasSuffix(key, ".scaling.startup_ms") && r.Setting(key).Num > 0 && !r.isDerived(key) {
			return true
		}
	}
	return false
}

func (r *comparedRun) hasGeneratedTraffic() bool {
	return r.Summary.Get(summarykey.LoadAssumed).IsObject()
}

// seedsOf returns the distinct seeds of a side's runs in rising order.
func (c *comparison) seedsOf(side int) (seeds []int64) {
	for _, r := range c.runsBySide[side] {
		seeds = append(seeds, r.Info.Seed)
	}
	slices.Sort(seeds)
	return slices.Compact(seeds)
}
