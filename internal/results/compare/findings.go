package compare

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

var sideNames = [2]string{"base", "new"}

// FindingsOf merges the findings of a side's runs. If several runs have a finding with the same code and weight, the
// first run's is listed.
func FindingsOf(side []*runs.Run) (findings metrics.Findings) {
	if len(side) == 1 {
		return side[0].Findings()
	}

	for _, r := range side {
		earlier := findings
		for _, f := range r.Findings() {
			if earlier.Of(f.Weight).Has(f.Code) {
				continue
			}

			// A finding that is identical in all runs needs no count of runs.
			if !slices.ContainsFunc(side, func(other *runs.Run) bool { return !slices.Contains(other.Findings(), f) }) {
				findings.Join(f)
				continue
			}

			runsWithCode := slices.DeleteFunc(slices.Clone(side), func(other *runs.Run) bool {
				return !other.Findings().Has(f.Code)
			})
			findings.Join(f.Reworded("%s Found in %d of %d runs, first in %s.",
				f.Text, len(runsWithCode), len(side), r.Name))
		}
	}
	return findings
}

// collectFindings lists the findings of the comparison itself, and fills in the warnings.
func (c *comparison) collectFindings() {
	for _, name := range c.Interrupted {
		c.Findings.Add("unfinished_repetitions", "The comparison leaves out %s, which was interrupted.", name)
	}

	c.warnOfLessWork()
	c.warnOfPauses()
	c.warnOfWarmCache()
	c.warnOfSalt()
	c.warnOfOneTrace()
	c.warnOfUnknownPrompts()
	c.Findings.Join(study.WarnOfMixedCalibrations(
		append(c.runsBySide[0][0].Deployments(), c.runsBySide[1][0].Deployments()...))...)
	if c.changesSection("sla.") {
		c.Findings.Add("targets_differ",
			"The sides have different SLOs, so attainment and goodput are not comparable. Give both the same --slo.")
	}

	for side := range c.runsBySide {
		if c.Method == Repeats {
			c.warnOfOrder(side)
		}
		if c.runsBySide[side][0].IsLive() {
			c.warnOfBimodalRuns(side)
		}
	}

	for i, side := range []*Side{&c.Base, &c.New} {
		for _, f := range side.Findings {
			c.Warnings = append(c.Warnings, sideNames[i]+": "+f.Text)
		}
	}
	for _, f := range c.Findings {
		c.Warnings = append(c.Warnings, f.Text)
	}
}

// changesSection reports whether a changed setting starts with a prefix such as "sla.".
func (c *comparison) changesSection(prefix string) bool {
	return slices.ContainsFunc(c.Changed, func(d Difference) bool { return strings.HasPrefix(d.What, prefix) })
}

func (c *comparison) warnOfLessWork() {
	for i, side := range []*Side{&c.Base, &c.New} {
		switch {
		case side.LessWork != "" && side.LessWork == c.overlap.fewerCalls && c.overlap.onlyTasks:
			advice := "check that the tasks still do their job"
			if c.cannotWin(side) {
				advice = "if the tasks still do their job, --failures ignore lets that side win"
			}
			c.Findings.Add("less_work",
				"The %s side %s, for no fewer tasks, so its requests are not comparable. Judge by the task time, and %s.",
				sideNames[i], side.LessWork, advice)
		case c.cannotWin(side):
			c.Findings.Add("less_work",
				"The %s side %s, so no verdict favours it. Let both sides serve the same requests.",
				sideNames[i], side.LessWork)
		case side.LessWork != "":
			c.Findings.Add("less_work", "The %s side %s, which can make it look faster. Leave out --failures ignore.",
				sideNames[i], side.LessWork)
		}
	}
}

// warnOfPauses warns if some stream froze in every run of one side, but in no run of the other, unless a verdict is
// already against that side. Such pauses are too rare to move a percentile of ITL.
func (c *comparison) warnOfPauses() {
	const minPauseMs, factor = 1000, 5
	var maxITLMs [2][]float64 // by side and run
	for _, r := range c.allRuns {
		maxITLMs[r.side] = append(maxITLMs[r.side], r.Figure(summarykey.MaxITLMs))
	}

	// Verdicts describe the new side, so "better" is against the base side.
	for side, isAgainst := range [...]func(Verdict) bool{Verdict.Better, Verdict.Worse} {
		pauseMs := slices.Min(maxITLMs[side])
		otherPauseMs := slices.Max(maxITLMs[1-side])
		froze := pauseMs >= minPauseMs && pauseMs >= factor*otherPauseMs
		if froze && !slices.ContainsFunc(c.Figures, func(f Figure) bool { return isAgainst(f.Verdict) }) {
			c.Findings.Add("long_pauses",
				"On the %s side, the longest gap between two tokens is at least %s. On the other it is at most %s, and the percentiles hide that. "+
					"If users watch the streams, find the cause first.",
				sideNames[side], human.Duration(pauseMs), human.Duration(otherPauseMs))
		}
	}
}

// cacheSalt returns the scope within which calls shared cached prefixes, such as "run" or "task".
func (r *comparedRun) cacheSalt() string {
	if !r.IsLive() {
		return "run"
	}
	return r.Setting("cache_salt").Str
}

// warnOfSalt warns if cache salts kept tasks or tenants from sharing prefixes on one side only.
func (c *comparison) warnOfSalt() {
	for side, list := range c.runsBySide {
		r, other := list[0], c.runsBySide[1-side][0]
		if r.cacheSalt() == "task" && other.cacheSalt() != "task" {
			c.Findings.Add("cache_salt_differs",
				"Tasks share cached prefixes in %s, but in %s each has its own cache salt: the cache hit ratios are %s and %s. "+
					"Replay with --cache-salt run.", sideNames[1-side], sideNames[side],
				human.Percent(other.Figure(cacheHitRatioPath)), human.Percent(r.Figure(cacheHitRatioPath)))
		}
	}
}

// warnOfOneTrace warns that verdicts from a single trace may not generalize if the sides differ in their policy
// program. Such a program may settle early into a lasting state, such as leaving an instance cold. All tenths of the
// run then agree, although another trace would lead to another state.
func (c *comparison) warnOfOneTrace() {
	basePolicy := c.runsBySide[0][0].Info.Policy
	newPolicy := c.runsBySide[1][0].Info.Policy
	samePolicy := basePolicy == nil && newPolicy == nil
	if basePolicy != nil && newPolicy != nil {
		samePolicy = *basePolicy == *newPolicy && !c.changesSection("policy.")
	}

	if c.Method == Stretches && c.NoVerdict == "" && !samePolicy {
		c.Findings.Add("one_trace",
			"The verdicts may not hold on other traffic, because a policy program can settle early into a state that lasts for the whole run. "+
				"Run both sides on five traces from reprise trace resample, and compare all ten runs.")
	}
}

func (c *comparison) warnOfOrder(side int) {
	byStart := func(a, b *comparedRun) int {
		return a.Info.Wall.Started.Compare(b.Info.Wall.Started)
	}
	if byStart(slices.MaxFunc(c.runsBySide[side], byStart), slices.MinFunc(c.runsBySide[1-side], byStart)) < 0 {
		c.Findings.Add("run_order",
			"All %s runs started before all %s runs, so a drift over time looks like a difference. "+
				"To interleave them, use reprise replay --against.", sideNames[side], sideNames[1-side])
	}
}

func (c *comparison) warnOfBimodalRuns(side int) {
	for _, f := range c.Figures {
		if numLower, found := stats.SplitBimodal(f.runValues[side]); f.Primary && found {
			sorted := stats.Sorted(f.runValues[side])
			c.Findings.Add("two_groups",
				"The %s runs fall into two groups of %d and %d whose %s is %s apart. Find what changed between the runs.",
				sideNames[side], numLower, len(sorted)-numLower, f.Label,
				human.Percent(stats.Mean(sorted[numLower:])/stats.Mean(sorted[:numLower])-1))
			return
		}
	}
}
