package search

import (
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestSlowerServersNeedMoreThanTheWorkOfOneGPUFewer(t *testing.T) {
	_, oneGPU, twoGPUs := burstQuestion(t, 1)

	for name, c := range map[string]struct {
		fleet          space.Candidate
		slowdown, want float64
	}{
		"one GPU may be nearly idle":   {fleet: oneGPU.WithCounts(1), slowdown: 1.25, want: 1},
		"over 8 GPUs become over 10":   {fleet: oneGPU.WithCounts(9), slowdown: 1.25, want: 11},
		"GPUs count, not instances":    {fleet: twoGPUs.WithCounts(7), slowdown: 1.25, want: 17},
		"a lost margin gives no bound": {fleet: oneGPU.WithCounts(9), slowdown: 1},
	} {
		expect.Near(t, name, minCostAt(c.slowdown, c.fleet), c.want)
	}
}

func TestOnlyABriefAnswerOnHeavyTrafficKeepsItsLayouts(t *testing.T) {
	q, oneGPU, twoGPUs := burstQuestion(t, 1)
	settled := settledOn(q)
	settled.effort.Margin = 0.15 // it explains 14 GPUs in place of 12, but not in place of 11
	passing := func(shape *space.Shape, instances int) *Outcome {
		return outcomeAttaining(shape.WithCounts(instances), 1)
	}
	best := passing(oneGPU, 14) // servers that are 25 % slower need at least 17 GPUs

	for name, c := range map[string]struct {
		cheapest                             *Outcome
		isFull, isLight, losesMargin, isKept bool
		promptTokens                         float64
	}{
		"within a quarter of the bound":  {cheapest: passing(oneGPU, 21), isKept: true},
		"further from the bound":         {cheapest: passing(oneGPU, 22)},
		"another shape":                  {cheapest: passing(twoGPUs, 9)},
		"no fleet":                       {},
		"a full answer":                  {cheapest: passing(oneGPU, 18), isFull: true},
		"light traffic":                  {cheapest: passing(oneGPU, 18), isLight: true},
		"few calls with long prompts":    {cheapest: passing(oneGPU, 18), isLight: true, promptTokens: 101e6, isKept: true},
		"a lost margin":                  {cheapest: passing(oneGPU, 12), losesMargin: true, isKept: true},
		"a lost margin on light traffic": {cheapest: passing(oneGPU, 12), losesMargin: true, isLight: true},
		"a lost margin that saves more":  {cheapest: passing(oneGPU, 11), losesMargin: true},
		"a lost margin in another shape": {cheapest: passing(twoGPUs, 6), losesMargin: true},
	} {
		settled.isBrief = !c.isFull
		settled.promptTokensPerCopy = c.promptTokens
		settled.callsPerCopy = 10_001
		if c.isLight {
			settled.callsPerCopy = 10_000
		}
		speed := OtherSpeed{Slowdown: 1.25}
		if c.losesMargin {
			speed.Slowdown = 1
		}

		expect.Equal(t, name, settled.keepsLayouts(speed, best, c.cheapest), c.isKept)
	}
}

func TestTheWiderSearchRepeatsNoSinglePool(t *testing.T) {
	q, oneGPU, twoGPUs := burstQuestion(t, 1)
	settled := settledOn(q)
	_, pair := pairShape(t)
	best := outcomeAttaining(oneGPU.WithCounts(4), 1)

	shapes := settled.withoutSizedShapes([]*space.Shape{oneGPU, twoGPUs, pair}, best)

	expect.Equal(t, "only the pair is left", slices.Equal(shapes, []*space.Shape{pair}), true)
}
