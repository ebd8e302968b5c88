package report

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// minNoticeableChange is the least relative change that an opening mentions without a statistical verdict.
const minNoticeableChange = 0.01

// answerOfTwo gives the answer on two sides, and what the change between them does to the cost.
func (rep *Report) answerOfTwo(c *compare.Result) page.Answer {
	answer := comparisonAnswer(c, namesOfOnlyPair(c))
	if effect := rep.priceEffect(c); effect != "" {
		answer.Reasons = append(answer.Reasons, rep.describeChange(c)+", "+effect+".")
	}
	return answer
}

// showsChanges reports whether there are comparisons, and few enough for a table of each on the first screen.
func (rep *Report) showsChanges() bool {
	return len(rep.comparisons) > 0 && len(rep.comparisons) < maxShownInFull
}

// changeSize returns the absolute logarithm of a figure's ratio, so that halving and doubling have the same size. A
// change from zero, or to or from infinity, has an infinite size.
func changeSize(f compare.Figure) float64 {
	switch {
	case f.Ratio.Known():
		return math.Abs(math.Log(float64(f.Ratio)))
	case f.Base.Known() && f.New.Known() && f.Base != f.New:
		return math.Inf(1)
	}
	return 0
}

// sortedByChange returns the figures of a comparison, the largest change first.
func sortedByChange(c *compare.Result) []compare.Figure {
	return slices.SortedStableFunc(slices.Values(c.Figures), func(a, b compare.Figure) int {
		return cmp.Compare(changeSize(b), changeSize(a))
	})
}

// largestChanges lists the primary figures, the attainment, and the rates and costs that moved, the largest change first.
// It leaves the other percentiles and the advice on more runs to the full comparison.
func largestChanges(c *compare.Result) page.Table {
	brief := *c
	brief.Figures = nil
	priced := slices.ContainsFunc(c.Figures, func(f compare.Figure) bool { return f.Summary == summarykey.ScalingUSD })
	for _, f := range sortedByChange(c) {
		repeatsCost := priced && f.Summary == summarykey.GPUHours
		moved := f.Common && f.Unit != "ms" && changeSize(f) >= minNoticeableChange && !repeatsCost
		if f.Primary || f.InSLO || moved || f.Summary == summarykey.Attainment {
			if f.Summary == summarykey.ScalingUSD {
				f.Label = "cost of the run"
			}
			f.Primary = true // they form one group
			f.RunsNeeded, f.LongerTrace = 0, 0
			brief.Figures = append(brief.Figures, f)
		}
	}

	t := figureTable(&brief, false)
	names := namesOf(c)
	t.Title = human.Join(" at ", "What changed most from "+names.base+" to "+names.new, c.Load)
	t.Head[1].Text, t.Head[2].Text = c.Base.Label(), c.New.Label()

	// The verdict goes before the interval, because a phone has no room for both.
	if last := len(t.Head) - 1; hasIntervals(&brief) {
		for _, row := range append([][]page.Cell{t.Head}, t.Rows...) {
			row[last-1], row[last] = row[last], row[last-1]
		}
	}

	if !c.SameWork {
		t.Note = human.Join(" ", t.Note, "The two sides did not do the same work.")
	}
	if c.NoVerdict != "" && c.Method != compare.Crossed {
		t.Note = human.Join(" ", t.Note, "There is no statistical verdict: "+withPeriod(c.NoVerdict))
	}
	return t
}

// withPeriod ends a clause or a sentence with one period.
func withPeriod(text string) string { return strings.TrimSuffix(text, ".") + "." }

// describeChange says what the new side has in place of the base side, or else names both.
func (rep *Report) describeChange(c *compare.Result) string {
	const maxLength = 90
	if len(rep.systems) == 2 {
		base := rep.systems[0].settings.String()
		changed := rep.systems[1].settings.String()
		switch {
		case changed == "" || len(base+changed) > maxLength:
		case base == "":
			return "With " + strings.Join(rep.systems[1].settings.parts(), ", ")
		default:
			return "With " + insteadOf(rep.systems[1].settings.parts(), rep.systems[0].settings.parts())
		}
	}
	names := namesOfOnlyPair(c)
	return "From " + names.base + " to " + names.new
}

// insteadOf contrasts two lists of settings. If each has one entry,
// their common last words appear once: "2 instances instead of 4".
func insteadOf(changed, base []string) string {
	if len(changed) == 1 && len(base) == 1 {
		now, before := strings.Fields(changed[0]), strings.Fields(base[0])
		for len(now) > 1 && len(before) > 1 && now[len(now)-1] == before[len(before)-1] {
			now = now[:len(now)-1]
			before = before[:len(before)-1]
		}
		base = []string{strings.Join(before, " ")}
	}
	return strings.Join(changed, " and ") + " instead of " + strings.Join(base, " and ")
}

// isExact reports whether two simulations show exactly what happens on their trace, although the trace allows no
// verdict on other traffic.
func isExact(c *compare.Result) bool {
	sameWork := c.SameWork &&
		c.Base.Completed == c.New.Completed &&
		c.Base.LessWork+c.New.LessWork == ""
	return c.NoVerdict != "" && c.Method == compare.Stretches && sameWork
}

// changesLoad reports whether the sides were offered different traffic. Neither is then the better system.
func changesLoad(c *compare.Result) bool {
	return slices.ContainsFunc(c.Changed, func(d compare.Difference) bool { return topicOf(d.What) == "load" })
}

// hasMoved reports whether a figure changed noticeably, and in the same direction in paired runs.
func hasMoved(c *compare.Result, f *compare.Figure) bool {
	mayBeChance := c.Pairing != nil && f.Low <= 1 && f.High >= 1
	return math.Abs(float64(f.Ratio)-1) >= minNoticeableChange && !mayBeChance
}

// priceEffect describes the change of the hourly price if both fleets have a price and a fixed size. The total cost of
// such a run would also count the time in which its queues drain.
// For other fleets, and for a batch job, it returns [costEffect].
func (rep *Report) priceEffect(c *compare.Result) string {
	if len(rep.systems) != 2 ||
		rep.anyRun((*run).wasResized) ||
		rep.anyRun((*run).IsBatchJob) {
		return costEffect(c)
	}
	base, _ := rep.meanCosts(rep.systems[0].runs)
	changed, _ := rep.meanCosts(rep.systems[1].runs)
	switch {
	case !(base > 0 && changed > 0):
		return costEffect(c)
	case math.Abs(changed/base-1) < minNoticeableChange:
		return ""
	}
	return "the hourly price " + describeRatio(changed/base)
}

// costEffect describes the change of the run's cost, or else of its GPU time. It returns "" if the work differs, or if
// neither changed noticeably.
func costEffect(c *compare.Result) (text string) {
	for _, f := range c.Figures {
		switch {
		case !c.SameWork, !hasMoved(c, &f):
		case f.Summary == summarykey.ScalingUSD:
			return "the cost of the run " + describeCostChange(c, &f)
		case f.Summary == summarykey.GPUHours:
			text = "the GPU time " + describeCostChange(c, &f)
		}
	}
	return text
}

// describeCostChange is [describeRatio] for a figure, with the doubt of a change that the prediction cannot show.
func describeCostChange(c *compare.Result, f *compare.Figure) string {
	if c.WithinModelError(f) {
		return describeRatio(float64(f.Ratio)) + withinPredictionError
	}
	return describeRatio(float64(f.Ratio))
}

// describeRatio turns new ÷ old into a phrase such as "rises by 20 %".
func describeRatio(ratio float64) string {
	switch {
	case ratio >= 2.5:
		return "grows to " + human.Fixed(ratio, 1) + " times as much"
	case ratio > 1:
		return "rises by " + human.Percent(math.Round(100*(ratio-1))/100)
	}
	return "falls by " + human.Percent(math.Min(99, math.Round(100*(1-ratio)))/100)
}
