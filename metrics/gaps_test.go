package metrics

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics/column"
)

// formatMoments prints a count, a mean and a standard deviation without their rounding errors.
func formatMoments(m Moments) string { return fmt.Sprintf("%d %.6g %.6g", m.N, m.Mean, m.Std()) }

func TestGapsAndRatesAreTheSameHoweverTheyAreAdded(t *testing.T) {
	// Gaps of 10, 0, 40, 10 and 40 ms, which are rates of 100, 25, 100 and 25 a second.
	ends := []float64{110, 110, 150, 160, 200}
	for name, add := range map[string]func(*Gaps){
		"singly": func(g *Gaps) {
			for _, ms := range []float64{10, 0, 40, 10, 40} {
				g.Add(ms)
			}
		},
		"as passes": func(g *Gaps) {
			g.addPasses(100, ends, []int32{1, 1, 1, 1, 1})
		},
		"with weights": func(g *Gaps) {
			g.addPasses(0, []float64{10, 10, 17, 57}, []int32{2, 1, 0, 2})
		},
		"in every other pass": func(g *Gaps) {
			log := passesEvery10Ms(1, 0)
			for _, ms := range ends {
				log.Extend([]float64{ms, ms + 0.5}, 0)
			}
			g.addStrided(100, tokenRun{firstPass: 1, numTokens: 5, stride: 2}, log)
		},
	} {
		var g Gaps
		add(&g)

		const gaps, rates = "5 20 16.7332", "4 62.5 37.5" // √(1400/5)
		expect.Same(t, name, formatMoments(g.Totals().Moments())+", "+formatMoments(g.Totals().Rates()), gaps+", "+rates)

		c := column.New(column.NewSpill(t.TempDir()))
		expect.NoError(t, g.moveTo(c, nil))
		m, err := columnGapMoments([]*column.Column{c})
		expect.NoError(t, err)
		expect.Same(t, name+", collected", formatMoments(m.gap)+", "+formatMoments(m.rate), gaps+", "+rates)

		_, rate, _ := gapDistributions(m, []*column.Column{c})
		expect.Same(t, name+", extreme rates", fmt.Sprint(rate.Min, rate.Max), "25 100")
	}
}

func TestGapsOfZeroHaveNoRate(t *testing.T) {
	var g Gaps
	g.addZeros(3, 5)
	c := column.New(column.NewSpill(t.TempDir()))
	expect.NoError(t, g.moveTo(c, nil))

	itl, rate, err := gapDistributions(g.nonAdjacent, []*column.Column{c})
	expect.Same(t, "gaps and rates", fmt.Sprint(itl.N, itl.Max, rate.N, rate.Max, err), "3 0 0 NaN <nil>")
}

func TestOnlyLargerStorageThatIsEmptyIsInherited(t *testing.T) {
	for _, c := range []struct{ length, capacity, want int }{
		{0, 64, 64},
		{1, 64, 8},
		{0, 4, 8},
	} {
		g := &Gaps{
			gapsMs: append(make([]float64, 0, 8), 7),
			endsMs: []float64{9},
		}

		g.Inherit(&Gaps{gapsMs: make([]float64, c.length, c.capacity)})
		g.Inherit(nil)

		expect.Same(t, c, fmt.Sprint(cap(g.gapsMs), g.gapsMs, g.endsMs), fmt.Sprint(c.want, " [7] [9]"))
	}
}

func TestAFoldedLogKeepsItsLastEndAndCountsInItsOwnChunks(t *testing.T) {
	log := passesEvery10Ms(4*logChunkLen, 1)
	log.Pin(logChunkLen + 5)

	var g Gaps
	log.Fold(&g, false)
	expect.Same(t, "up to the pin", fmt.Sprint(g.Moments().N, log.End(logChunkLen-1)), fmt.Sprint(logChunkLen, 10*logChunkLen))

	log.Unpin(logChunkLen + 5)
	log.Fold(&g, false)
	expect.Same(t, "all but two chunks", g.Moments().N, 2*logChunkLen)

	const late = 3*logChunkLen + 7
	log.Discard(late)
	log.Discard(late + 1)
	log.addContinued(late)
	log.Delay(late, 5)
	expect.Same(t, "delayed", []float64{log.End(late - 1), log.End(late), log.End(log.Len() - 1)}, []float64{10 * late, 10*late + 15, 40*logChunkLen + 5})

	log.Fold(&g, true)
	expect.Same(t, "one token less", g.Moments().N, 4*logChunkLen-1)
}

func TestTheRunsOfAnOpenRowListEachTokenOfItsBursts(t *testing.T) {
	log := passesEvery10Ms(9, 0)
	var r Row
	for _, b := range [][2]int32{{0, 1}, {1, 3}, {2, 1}, {3, 1}, {5, 2}, {7, 1}} {
		r.Burst(int(b[0]), b[1], 0, 0, log, true)
	}

	var runs []string
	r.Runs(func(from int, n int32) {
		runs = append(runs, fmt.Sprint(from, "+", n))
	})
	expect.Same(t, "runs", runs, "[0+2 1+1 1+1 2+2 5+1 5+1 7+1]")
}

func TestOnlyAFirstBurstOfSeveralTokensHoldsTheSecondToken(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*Row)
		want   string // the second token's time, and the gaps
	}{
		"the first":     {func(*Row) {}, "20 1"},
		"after a token": {func(r *Row) { r.Tokens(0, 1) }, "20 2"},
		"after a crash": {func(r *Row) { r.OutputTokens, r.FirstMs, r.LastMs = 1, 5, 5 }, "20 2"},
	} {
		for status, counts := range map[Status]bool{Completed: true, Cancelled: false} {
			log := passesEvery10Ms(2, 0)
			var r Row
			var gaps Gaps
			c.before(&r)

			r.Burst(1, 2, 0, 0, log, false)
			r.End(status, "", 20, log, &gaps, false)
			log.Fold(&gaps, true)

			if counts {
				expect.Same(t, name, fmt.Sprint(r.SecondMs, gaps.Moments().N), c.want)
			} else {
				expect.Same(t, "a cancelled request has no gaps", gaps.Moments().N, 0)
			}
		}
	}
}

func TestACancelledRequestKeepsOnlyTheRoundsThatHadEnded(t *testing.T) {
	log := passesEvery10Ms(9, 0)
	var r Row
	r.Burst(0, 1, 0, 0, log, false)
	r.BurstsEvery(2, 2, 4, 4, 0, log)

	r.End(Cancelled, "", 69, log, new(Gaps), false)

	expect.Same(t, "tokens at 10, 30 and 50", fmt.Sprint(r.OutputTokens, r.SecondMs, r.LastMs, r.Bursts.Verifications), "3 30 50 0")
}

func TestTheGapsOfLostTokensCountOnlyIfTheRequestResumes(t *testing.T) {
	for resumes, want := range map[bool]int64{true: 2, false: 0} {
		log := passesEvery10Ms(1, 0)
		log.Extend([]float64{20, 30, 40, 50}, 1)
		var r Row
		var gaps Gaps
		r.Tokens(0, 5)

		r.Lose(0, 30, resumes, log, &gaps, false)
		log.Fold(&gaps, true)

		expect.Same(t, resumes, fmt.Sprint(r.OutputTokens, gaps.Moments().N), fmt.Sprint(3, want))
	}
}

func TestACrashBeforeTheAdmissionOrTheFirstTokenLeavesNothingOfThem(t *testing.T) {
	for _, c := range []struct {
		admissions, tokens int32
		want               string // blocks on the GPU, the submission, and whether the first hand-off is kept
	}{{0, 0, "-1 NaN false"}, {1, 0, "3 5 false"}, {1, 1, "3 5 true"}} {
		first := NewHandoff()
		r := Row{
			Admissions:   c.admissions,
			OutputTokens: c.tokens,
			SubmitMs:     5,
			Tiers:        Tiers{L0: 3},
			Handoff:      first,
		}

		for range 2 {
			r.Lose(0, 20, true, nil, nil, false)
			r.Retry()
			r.Handoff = NewHandoff()
		}
		r.restoreHandoff()

		expect.Same(t, c, fmt.Sprint(r.Tiers.L0, r.SubmitMs, r.Handoff == first), c.want)
	}
}

func TestARecomputationThatACrashCutsShortCountsOnce(t *testing.T) {
	at := func(ms float64) Mark { return Mark{AtNs: Nanoseconds(ms)} }
	r := Row{OutputTokens: 1}
	r.LoseParts(at(1))
	expect.Same(t, "without measuring", r.Parts, Parts{})

	r.Parts.Admit(at(0))
	r.Parts.Computed(at(0), 8, true)
	r.Parts.Preempt(at(10))
	r.Parts.Computed(at(30), 9, true) // this pass is lost at 25
	r.LoseParts(at(25))
	r.Parts.Complete(at(50))

	expect.Same(t, "own, others, decode, recompute", fmt.Sprint(r.Parts.Ms()), "0 0 10 40")
}

func TestTPOTNeedsTwoTokensWithTheirOwnTimes(t *testing.T) {
	for want, tokens := range map[string][]float64{
		"NaN": {5},
		"3":   {5, 8},
		"0":   {5, 5, 5},
	} {
		var r Row
		r.EndAt(Completed, "", 8, tokens, new(Gaps), false)
		expect.Same(t, tokens, r.TPOTMs(), want)
	}

	var r Row
	r.reset(Label{}, 0, 8, 3)
	r.OutputTokens, r.FirstMs, r.LastMs = 3, 5, 5
	expect.Same(t, "one chunk", r.TPOTMs(), "NaN")

	r.LastMs = 9
	expect.Same(t, "two chunks", r.TPOTMs(), 2)
}

func TestTokensOfOneStrideAreJoinedAndKeepTheirTimes(t *testing.T) {
	passes := []int{0, 2, 4, 6, 8, 11, 14, 15, 17, 19}
	for _, gaps := range []*Gaps{new(Gaps), nil} {
		log := passesEvery10Ms(20, 0)
		var r Row
		for _, pass := range passes {
			r.Burst(pass, 1, 0, 0, log, false)
		}
		expect.Equal(t, "runs", r.earlierRuns[2:], []tokenRun{
			{firstPass: 4, numTokens: 3, stride: 2},
			{firstPass: 11, numTokens: 1},
			{firstPass: 14, numTokens: 2},
			{firstPass: 17, numTokens: 1},
		})

		r.End(Completed, "", 200, log, gaps, false)
		log.Fold(gaps, true)
		expect.Equal(t, "tokens", r.OutputTokens, 10)
		expect.Equal(t, "times",
			[]float64{r.FirstMs, r.SecondMs, r.LastMs},
			[]float64{10, 30, 200})
		if gaps != nil {
			expect.Equal(t, "gaps", gaps.gapsMs,
				[]float64{20, 20, 20, 20, 30, 30, 20, 20, 10})
		}
	}
}
