package space

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// Only returns the space with those of its shapes that keep accepts.
func (sp *Space) Only(keep func(*Shape) bool) *Space {
	part := *sp
	part.shapes = lists.Where(sp.shapes, keep)
	part.advisory = lists.Where(sp.advisory, keep)
	part.gaps = slices.DeleteFunc(slices.Clone(sp.gaps), func(g Gap) bool { return !keep(g.Between) })
	return &part
}
