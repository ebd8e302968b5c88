package space

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/run"
)

// engineAxis is a setting of the engine that the default search varies. "Where an axis goes" in package
// recommend lists the steps that a new row of [engineAxes] needs.
type engineAxis struct {
	// key returns the setting's key under an engine. shared means that the key's value is divided among the
	// data-parallel ranks.
	key    func(backend string) (key string, shared bool)
	values []int // for one rank, beside the engine's default
	// late lists the values that are tried only once some fleet is known to pass. List those that rarely pass
	// where the other values fail, because the first doubling of the GPUs then needs fewer trials.
	late []int
	// unit, if not 0, lets the search try a value between two neighbours that miss different bounds. That
	// value is a multiple of unit.
	unit  int
	inUse func(*run.Pool) int // the value that a resolved pool has
}

var engineAxes = []engineAxis{
	// The token budget. Its smallest value and the default are far apart, so another rarely passes where both
	// fail, and the others are late.
	{key: tunable.TokenBudget, values: tunable.TokenBudgets(), late: tunable.TokenBudgets()[1:], unit: 256, inUse: (*run.Pool).TokenBudget},
}

// engineDefaults is the origin of the axes that [engineGrid] returns.
const engineDefaults = "the engine's default axes"

func (a engineAxis) keyIn(b *config.Base) string {
	key, _ := a.key(b.Written().Engine.Backend)
	return key
}

// engineKeys returns the key of each engine axis.
func engineKeys(b *config.Base) (list []string) {
	for _, a := range engineAxes {
		list = append(list, a.keyIn(b))
	}
	return list
}

// engineGrid returns the engine axes that a configuration leaves open, with their values for one rank. The
// engine's default comes before the last value. The two are often equal, and of equal shapes the first one stays.
func engineGrid(b *config.Base) (g sweep.Grid) {
	for _, a := range engineAxes {
		if key := a.keyIn(b); !b.Fixes(key) {
			axis := axisOf(key, a.values...)
			axis.At = engineDefaults
			axis.Values = slices.Insert(axis.Values, len(a.values)-1, keys.Value{Label: DefaultValue})
			g = append(g, axis)
		}
	}
	return g
}

// perRank returns the values that a choice has on the axes of [engineGrid]. Values that the user has listed are
// not among them, so those stay as written.
func perRank(b *config.Base, c gridPoint) Labels {
	values := Labels{}
	for _, key := range engineKeys(b) {
		if c.labels[key] == DefaultValue || slices.ContainsFunc(c.set, func(a keys.Assignment) bool { return a.Key == key }) {
			values[key] = c.labels[key]
		}
	}
	return values
}

// forRanks returns the choice that gives each rank of a pool some values. For example, SGLang divides its token
// budget among the ranks, so 2,048 tokens for each of 8 ranks become 16,384. The common keys of b must describe
// the pool, whose own keys are in section.
func forRanks(values Labels, b *config.Base, section string) gridPoint {
	c, e := gridPoint{labels: Labels{}}, &b.Written().Engine
	for _, a := range engineAxes {
		key, shared := a.key(e.Backend)
		if values[key] == "" {
			continue
		}
		c.labels[key] = values[key]
		if n, err := strconv.Atoi(values[key]); err == nil && shared && e.DPSize > 1 {
			c.labels[key] = strconv.Itoa(n * e.DPSize)
			c.set = append(c.set, Assign(tunable.In(section, key), n*e.DPSize))
		}
	}
	return c
}

// isLate reports whether a choice has an engine value that is tried only once a fleet is known to pass.
func (f *commonChoice) isLate() bool {
	return slices.ContainsFunc(engineAxes, func(a engineAxis) bool {
		n, _ := strconv.Atoi(f.perRank[a.keyIn(f.base)]) // the default is no number, and not late
		return slices.Contains(a.late, n)
	})
}

// defaultsInUse returns the engine's default for each axis on which a shape has that, if all its pools agree.
func (s *Scope) defaultsInUse(own Labels, b *config.Base, pools []*run.Pool) gridPoint {
	c := gridPoint{labels: Labels{}}
	for _, a := range engineAxes {
		key, value := a.keyIn(b), a.inUse(pools[0])
		differs := func(other *run.Pool) bool { return a.inUse(other) != value }
		if s.Axes == nil && own[key] == DefaultValue && !slices.ContainsFunc(pools, differs) {
			c.labels[key] = strconv.Itoa(value)
			c.set = append(c.set, Assign(key, value))
		}
	}
	return c
}

// Tuned counts the engine axes on which a shape leaves the engine's default.
func (h *Shape) Tuned() int { return h.tuned }

// NearerToDefaults returns the shapes that are simpler than one by keeping more of the engine's defaults, the most
// similar first. They have its GPU and its router. Only a single pool may have another layout, since pairs are many.
func (sp *Space) NearerToDefaults(other *Shape) []*Shape {
	list := lists.Filter(sp.shapes, func(h *Shape) bool {
		isNear := h.Kind == OnePool && h.Has(tunable.Router, other.labels[tunable.Router]) || h.Differences(other) == 1
		return h.Cell == other.Cell && isNear && h.tuned < other.tuned && BySimplicity(h, other) < 0
	})
	slices.SortStableFunc(list, func(a, b *Shape) int { return a.Differences(other) - b.Differences(other) })
	return list
}

// Gap holds a shape whose value on an engine axis lies between those of two others, which are equal otherwise. The
// search tries it only if the two miss different bounds, and the proof leaves it out.
type Gap struct{ Below, Between, Above *Shape }

// fillGaps adds a gap between each two neighbouring values of a default engine axis. Its value is their geometric
// mean, rounded to the axis's unit: 1,024 lies between 512 and 2,048.
func (b *builder) fillGaps() {
	for _, a := range engineAxes {
		key, value := a.keyIn(b.scope.Fixed), func(h *Shape) int { return a.inUse(h.pools[0]) }
		varied := lists.Filter(slices.Concat(b.space.shapes, b.space.advisory), func(h *Shape) bool {
			return b.scope.Axes == nil && a.unit > 0 && h.Kind != PairedPools && h.labels[key] != ""
		})
		for _, row := range GroupBy(varied, func(h *Shape) string { return fmt.Sprint(h.labels.with(key, "")) }) {
			slices.SortStableFunc(row, func(a, b *Shape) int { return value(a) - value(b) })
			for i, above := range row[1:] {
				low, high := max(0, value(row[i])), value(above)
				middle := a.unit * int(math.Round(math.Sqrt(float64(low*high))/float64(a.unit)))
				if low < middle && middle < high {
					b.space.gaps = append(b.space.gaps, Gap{row[i], b.withValue(above, key, middle), above})
				}
			}
		}
	}
}

// between returns the shapes in the gaps.
func (sp *Space) between() (list []*Shape) {
	for _, g := range sp.gaps {
		list = append(list, g.Between)
	}
	return list
}

// withValue returns a new shape that differs from another in the value of a key.
func (b *builder) withValue(other *Shape, key string, value int) *Shape {
	h, s := *other, b.scope
	h.labels = other.labels.with(key, strconv.Itoa(value))
	h.aliases = nil
	h.index = b.next
	b.next++
	h.setup = sync.OnceValues(func() (*setup, error) {
		u, err := other.AuxiliaryWith(Assign(key, value)).setup()
		if err != nil {
			return nil, err
		}
		return s.resolve(&h, u.base)
	})
	return &h
}

// AtEngineDefault returns the keys of the engine axes on which the i-th pool of a point has the engine's default.
func (s *Scope) AtEngineDefault(p *sweep.Point, i int) (list []string) {
	for _, a := range engineAxes {
		key := a.keyIn(s.Fixed)
		without, err := s.Lab.Point(p.Base.Without(key))
		if err == nil && a.inUse(&without.Plan.Pools[i]) == a.inUse(&p.Plan.Pools[i]) {
			list = append(list, key)
		}
	}
	return list
}
