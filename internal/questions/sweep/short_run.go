package sweep

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/traces/repeats"
	"github.com/reprise-sim/reprise/workload"
)

// The schedule of a short run (docs/design/search.md, "Short tasks").
const (
	minShortWarmUpS, minShortWindowS   = 30, 120
	shortWarmUpTasks, shortWindowTasks = 2, 6 // that a user runs one after another
	minShortCalls                      = 3000
	minShortMisses                     = 30  // that the target allows in the window
	maxShortFraction                   = 0.5 // of the whole run
)

// ShortRun returns the excerpt of users who repeat short tasks, which is a run with a shorter warm-up and window. It
// returns the zero value for any other load, if the user has chosen the run's length, and if little would be saved.
// Assumed traffic has no excerpt, because its window is already as short as it can be.
func (tb *TrialBuilder) ShortRun(b *config.Base) Excerpt {
	cfg := b.Written()
	isSteady := cfg.Arrival.Users != nil && cfg.SLA != nil && tb.Target.WindowMs == nil
	if !isSteady || !hasDefaultLength(cfg) || isAssumed(tb.Trace(b)) {
		return Excerpt{}
	}

	// The whole run reports any error.
	arrival := cfg.Arrival
	seed := uint64(cfg.Seed)
	repeated, err := workload.Steady(tb.Trace(b), &arrival, new(cfg.Metrics), seed)
	if err != nil {
		return Excerpt{}
	}
	settlingS, _, err := workload.Settling(repeated, arrival, seed)
	if err != nil {
		return Excerpt{}
	}
	pace, err := repeats.PaceOf(repeated, arrival, seed)
	if err != nil || pace.TakesNoTime() {
		return Excerpt{}
	}

	taskS := pace.SlowestTaskS(cfg.SLA)
	users := float64(*arrival.Users) * *cmp.Or(arrival.Scale, new(1.0))
	calls := max(minShortCalls, math.Round(minShortMisses/(1-tb.Target.Attain)))
	short := Excerpt{
		WarmUpS: math.Ceil(max(minShortWarmUpS, shortWarmUpTasks*taskS, settlingS)),
		WindowS: math.Ceil(max(minShortWindowS, shortWindowTasks*taskS, calls*pace.CallIntervalS/users)),
	}

	short.TimeFraction = (short.WarmUpS + short.WindowS) / *arrival.Profile.DurationS
	if short.TimeFraction >= maxShortFraction {
		return Excerpt{}
	}
	return short
}
