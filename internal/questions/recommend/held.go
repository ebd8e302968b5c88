package recommend

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/tunable"
)

// usualValues returns the router that usually needs the fewest GPUs, and the engine's defaults.
func (s *Scope) usualValues() labels {
	held := labels{tunable.Router: s.likeliestRouter()}
	for _, key := range engineKeys(s.fixed) {
		held[key] = defaultValue
	}
	return held
}

// heldValues returns the values that a short search holds constant: the router and the border of the best fleet,
// and the engine's settings of the best single pool. Either shape may be nil.
func (s *Scope) heldValues(best, single *shape) labels {
	held := s.usualValues()
	held[poolsAxis] = study.OnePool
	if s.Base.Deployment() != nil {
		held[tunable.Router] = s.ownRouter()
	}
	if single != nil {
		for _, key := range engineKeys(s.fixed) {
			held[key] = cmp.Or(single.perRank[key], single.labels[key])
		}
	}
	if best != nil {
		held[tunable.Router] = best.labels[tunable.Router]
		if best.kind == severalBuckets {
			held[poolsAxis] = best.labels[poolsAxis]
		}
	}
	return held
}

// hasHeldValues reports whether a shape has the held router and settings of the engine, except on one axis.
func (s *Scope) hasHeldValues(h *shape, held labels, except string) bool {
	hasRouter := except == tunable.Router || h.labels[tunable.Router] == held[tunable.Router]
	return hasRouter && s.hasHeldEngine(h, held, except)
}

// hasHeldEngine reports whether a shape has the pinned value of each engine axis but one. A pair has no others.
func (s *Scope) hasHeldEngine(h *shape, held labels, except string) bool {
	return h.kind == pairedPools || !slices.ContainsFunc(engineKeys(s.fixed), func(key string) bool {
		return key != except && !h.has(key, held[key]) && h.perRank[key] != held[key]
	})
}

// withLevers lists the shapes of a short search that adds some levers to those that a fleet has already. They
// have the held values, but those of a cell for which mayLead holds have all values of the engine axes.
func (sp *space) withLevers(ctx context.Context, has, added []string, held labels, mayLead func(cell) bool) (*space, error) {
	s, more := sp.scope, leversNamed(added)
	isReplaced := func(l *lever) bool {
		return slices.ContainsFunc(more, func(other *lever) bool { return other.Key == l.Key })
	}
	anyEngine := maps.Clone(held)
	maps.DeleteFunc(anyEngine, func(axis, _ string) bool { return slices.Contains(engineKeys(s.fixed), axis) })
	other, err := s.newSpace(ctx, [][]*lever{append(slices.DeleteFunc(leversNamed(has), isReplaced), more...)}, anyEngine)
	if err != nil {
		return nil, err
	}
	other.shapes = where(other.shapes, func(h *shape) bool { return s.hasHeldEngine(h, held, "") || mayLead(h.cell) })
	if checkPrices(slices.Concat(sp.shapes, other.shapes), len(s.lab.Prices) > 0) != nil { // a lever lets a GPU without a price run
		other.shapes = where(other.shapes, func(h *shape) bool {
			return slices.ContainsFunc(sp.shapes, func(own *shape) bool { return own.GPU == h.GPU })
		})
	}
	return other, nil
}
