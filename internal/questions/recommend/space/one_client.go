package space

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/tunable"
)

// HasOneClient reports whether the fleet is sized for one call at a time. Nothing then queues or delays that call, so
// prefill and decode pools gain nothing. A frontier has no SLO, and sets its loads itself.
func (s *Scope) HasOneClient() bool {
	c := s.Base.Written()
	a := &c.Arrival
	slots := float64(*cmp.Or(a.Users, a.Concurrency, a.MaxInFlight, new(0))) * *cmp.Or(a.Scale, new(1.0))
	isSerial := s.Traffic.Assumed || !s.Traffic.MultiStep
	return c.SLA != nil && slots == 1 && isSerial && !a.Capped()
}

// trimForOneClient leaves out what cannot help one client whose prompts share no prefix: further instances, other
// routers, and token budgets below the engine's default. These stay if the default would not start, and in
// a pipeline, whose stages overlap the chunks of a prompt.
func (sp *Space) trimForOneClient() {
	if !sp.scope.HasOneClient() || sp.scope.Traffic.sharesPrefixes {
		return
	}
	all := slices.Concat(sp.shapes, sp.advisory)
	for _, h := range all {
		h.oneClient = true
	}
	sp.shapes = slices.DeleteFunc(sp.shapes, func(h *Shape) bool {
		p := h.pools[0]
		key, _ := tunable.TokenBudget(p.Engine.Backend)
		isFaster := func(other *Shape) bool {
			hasMore := other.Has(key, DefaultValue) && other.pools[0].TokenBudget() > p.TokenBudget()
			return hasMore && maps.Equal(h.labels, other.labels.with(key, h.labels[key]))
		}
		return h.perRank[key] != "" && p.Latency.Pipeline <= 1 && slices.ContainsFunc(all, isFaster)
	})
}

// HasIdleInstances reports whether a pool has several instances, although one serves its only client as well.
func (c Candidate) HasIdleInstances() bool { return c.oneClient && slices.Max(c.Counts) > 1 }
