package trial

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/models/work"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestOnlyAWholeLogThatHasNotReachedItsLoadIsRepeated(t *testing.T) {
	type change = func(*simulate.Plan, *metrics.Load)
	measuring := func(seconds float64) change {
		return func(p *simulate.Plan, l *metrics.Load) {
			p.Window.Seconds = &seconds
			l.WarmUpS, l.WindowS = new(5.0), &seconds
		}
	}

	for name, c := range map[string]struct {
		change     change
		isRepeated bool
	}{
		"a log of 20 s":           {change: func(*simulate.Plan, *metrics.Load) {}, isRepeated: true},
		"a shorter limit on E2E":  {change: func(p *simulate.Plan, _ *metrics.Load) { p.SLA.E2EMs = new(20e3) }, isRepeated: true},
		"a window to its end":     {change: measuring(15), isRepeated: true},
		"a window before its end": {change: measuring(14)},
		"a longer limit on E2E":   {change: func(p *simulate.Plan, _ *metrics.Load) { p.SLA.E2EMs = new(21e3) }},
		"a reached load":          {change: func(_ *simulate.Plan, l *metrics.Load) { l.Reached = true }},
		"a part":                  {change: func(_ *simulate.Plan, l *metrics.Load) { l.Part = &metrics.LogPart{} }},
		"a batch job":             {change: func(_ *simulate.Plan, l *metrics.Load) { l.SpanS = 0 }},
		"agents":                  {change: func(_ *simulate.Plan, l *metrics.Load) { l.SingleCalls = false }},
		"a rate":                  {change: func(_ *simulate.Plan, l *metrics.Load) { l.Rate = new(5.0) }},
		"a scale":                 {change: func(_ *simulate.Plan, l *metrics.Load) { l.Scale = 2 }},
		"faults":                  {change: func(p *simulate.Plan, _ *metrics.Load) { p.Faults = []fleet.Fault{{}} }},
		"an autoscaler":           {change: func(p *simulate.Plan, _ *metrics.Load) { p.Pools[0].Scaling.Policy = fleet.Program }},
		"a replay's prediction":   {change: func(p *simulate.Plan, _ *metrics.Load) { p.PredictsReplay = true }},
		"synthetic times":         {change: func(p *simulate.Plan, _ *metrics.Load) { p.Pools[0].GPU = nil }},
	} {
		pool := simulate.Pool{Scaling: fleet.Scaling{Policy: fleet.None}}
		pool.GPU, pool.Sharded = &hardware.GPU{}, &work.Deployment{}
		plan := &simulate.Plan{Pools: []simulate.Pool{pool}, SLA: &metrics.SLA{TTFTMs: new(4000.0)}}
		load := &metrics.Load{Scale: 1, Speedup: 1, SingleCalls: true, Tasks: 100, SpanS: 20}

		c.change(plan, load)

		expect.Equal(t, name, isShortLog(plan, load), c.isRepeated)
	}
}

func TestAnEarlyStageHasAtMostHalfOfTheCopies(t *testing.T) {
	for numCopies, want := range map[int][]int{3: {3}, 5: {5}, 6: {3, 6}, 17: {3, 17}, 18: {3, 9, 18}} {
		expect.Equal(t, "stages", StagesUpTo(numCopies), want)
	}
}

func TestLongAnswersAreRepeatedLessOften(t *testing.T) {
	expect.Equal(t, "200 short answers", LimitCopies(5000, 200, 200*1000), 1000)
	expect.Equal(t, "200 answers of 100,000 tokens", LimitCopies(5000, 200, 200*100_000), 50)
}
