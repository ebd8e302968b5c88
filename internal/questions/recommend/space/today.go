package space

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// todaysLabels returns the value that the user's own servers have on each axis, as far as their command, their
// files or an earlier run say it.
func (s *Scope) todaysLabels() Labels {
	own := Labels{}
	isKnown := func(key string) bool { return s.Base.Fleet() != nil || s.Base.Mentions(key) && !s.Base.Fixes(key) }
	today, err := s.AsDeployed()
	if err != nil || !isKnown(tunable.TensorParallel) {
		return own
	}
	own[PoolsAxis] = study.OnePool
	own[tunable.GPU] = today.Written().Latency.GPU
	own[tunable.Router] = s.ownRouter()
	for _, section := range []string{allPools, PrefillSection, DecodeSection} {
		for _, axis := range []string{tunable.TensorParallel, layoutAxis} {
			own[tunable.In(section, axis)] = s.ownLayout(section).label(axis)
		}
	}
	for _, key := range engineKeys(s.Fixed) {
		own[key] = s.ownValue(key)
	}
	return own
}

// changesOn reports whether a shape has another value on an axis than today's servers. The value "default" sets
// nothing, so it is no change.
func (sp *Space) changesOn(h *Shape, axis string) bool {
	return sp.today[axis] != "" && !h.Has(axis, sp.today[axis]) && !h.Has(axis, DefaultValue)
}

// Changes counts the axes on which a shape differs from today's servers.
func (h *Shape) Changes() int { return h.changes }

// NearerToToday returns the shapes that differ from one only by having more of today's values, those with the
// fewest changes first. Before them come those of [Space.withPrefixCaching], which need no servers to be given.
func (sp *Space) NearerToToday(best *Shape) []*Shape {
	nearer := lists.Filter(sp.shapes, func(h *Shape) bool {
		for axis, label := range h.labels {
			if !best.Has(axis, label) && (sp.today[axis] == "" || sp.changesOn(h, axis)) {
				return false
			}
		}
		return h.changes < best.changes
	})
	slices.SortStableFunc(nearer, func(a, b *Shape) int { return cmp.Compare(a.changes, b.changes) })
	return append(sp.withPrefixCaching(best), nearer...)
}
