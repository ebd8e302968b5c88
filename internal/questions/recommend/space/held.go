package space

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// UsualValues returns the values to hold constant if no fleet is known: the router that usually needs the fewest
// GPUs, and the engine's defaults.
func (s *Scope) UsualValues() Labels {
	held := Labels{tunable.Router: s.likeliestRouter()}
	for _, key := range engineKeys(s.Fixed) {
		held[key] = DefaultValue
	}
	return held
}

// HeldValues returns the values that a short search holds constant: the router and the border of the best fleet,
// and the engine's settings of the best single pool. Either shape may be nil.
func (s *Scope) HeldValues(best, single *Shape) Labels {
	held := s.UsualValues()
	held[PoolsAxis] = study.OnePool
	if s.Base.Deployment() != nil && !s.choosesRouter() {
		held[tunable.Router] = s.ownRouter()
	}
	if single != nil {
		for _, key := range engineKeys(s.Fixed) {
			held[key] = cmp.Or(single.perRank[key], single.labels[key])
		}
	}
	if best != nil {
		held[tunable.Router] = best.labels[tunable.Router]
		if best.Kind == SeveralBuckets {
			held[PoolsAxis] = best.labels[PoolsAxis]
		}
	}
	return held
}

// HasHeldValues reports whether a shape has the held router and settings of the engine, except on one axis.
func (s *Scope) HasHeldValues(h *Shape, held Labels, except string) bool {
	hasRouter := except == tunable.Router || h.labels[tunable.Router] == held[tunable.Router]
	return hasRouter && s.hasHeldEngine(h, held, except)
}

// hasHeldEngine reports whether a shape has the held value on every engine axis except one. That always holds for
// a pair, whose engine axes are not varied.
func (s *Scope) hasHeldEngine(h *Shape, held Labels, except string) bool {
	return h.Kind == PairedPools || !slices.ContainsFunc(engineKeys(s.Fixed), func(key string) bool {
		return key != except && !h.Has(key, held[key]) && h.perRank[key] != held[key]
	})
}

// WithLevers lists the shapes of a short search that adds some levers to those that a fleet has already. They
// have the held values, but those of a cell for which mayLead holds have all values of the engine axes.
func (sp *Space) WithLevers(ctx context.Context, has, added []string, held Labels, mayLead func(Cell) bool) (*Space, error) {
	s, more := sp.scope, leversNamed(added)
	isReplaced := func(l *lever) bool {
		return slices.ContainsFunc(more, func(other *lever) bool { return other.Key == l.Key })
	}
	anyEngine := maps.Clone(held)
	maps.DeleteFunc(anyEngine, func(axis, _ string) bool { return slices.Contains(engineKeys(s.Fixed), axis) })
	other, err := s.newSpace(ctx, [][]*lever{append(slices.DeleteFunc(leversNamed(has), isReplaced), more...)}, anyEngine)
	if err != nil {
		return nil, err
	}
	other.shapes = lists.Filter(other.shapes, func(h *Shape) bool { return s.hasHeldEngine(h, held, "") || mayLead(h.Cell) })
	if checkPrices(slices.Concat(sp.shapes, other.shapes), len(s.Lab.Prices) > 0) != nil { // a lever lets a GPU without a price run
		other.shapes = lists.Filter(other.shapes, func(h *Shape) bool {
			return slices.ContainsFunc(sp.shapes, func(own *Shape) bool { return own.GPU == h.GPU })
		})
	}
	return other, nil
}
