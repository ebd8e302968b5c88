package report

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheOpeningCountsTheLoadsAndNamesOnlyALeaderAtMostOfThem(t *testing.T) {
	better := primaryFigure("p90 TPOT", "ms", 100, 60, compare.Faster)
	muchBetter := primaryFigure("p90 TPOT", "ms", 100, 50, compare.Faster)
	worse := primaryFigure("p90 TPOT", "ms", 100, 130, compare.Slower)
	equal := primaryFigure("p90 TPOT", "ms", 100, 101, compare.NotShown)

	for want, figureByLoad := range map[string][]compare.Figure{
		"b is better at both loads (p90 TPOT is 40 to 50 % lower).":                         {better, muchBetter},
		"b is better at 2 of 3 loads (p90 TPOT is 40 % lower), and worse at concurrency 3.": {better, better, worse},
		"a is better at all 3 loads (p90 TPOT is 30 % higher in b).":                        {worse, worse, worse},
		"Neither side clearly leads at any of the 3 loads.":                                 {equal, equal, equal},
		"Neither side leads at most of the 3 loads: one leads only at concurrency 2.":       {equal, worse, equal},
		"Neither side leads at most of the 2 loads: one leads at concurrency 1, and the other at concurrency 2.": {
			better, worse},
	} {
		var results []*compare.Result
		for i, f := range figureByLoad {
			r := repeatsOf(f)
			r.Base.Argument, r.New.Argument = "a", "b"
			r.Load = fmt.Sprint("concurrency ", i+1)
			results = append(results, r)
		}

		expect.Equal(t, "opening", inSentences(answerByLoad(results)), want)
	}
}

func TestALeadWithoutAVerdictSaysWhy(t *testing.T) {
	r := repeatsOf(primaryFigure("p90 TPOT", "ms", 100, 60, ""))
	r.Base.Runs, r.New.Runs = make([]string, 3), make([]string, 3)
	r.Load, r.NoVerdict = "concurrency 8", "too few runs"
	ahead := compare.LoadLead{Result: r, ForNew: r.Figures}
	better := compare.LoadLead{Result: r, ForNew: r.Figures, HasVerdict: true}
	names := namesOverLoads(r)

	expect.Equal(t, "no verdict", describeLeader(names, []compare.LoadLead{ahead, ahead}, nil, 2),
		"The new side is ahead at both loads (p90 TPOT is 40 % lower), but 3 runs of each side cannot rule out chance")
	expect.Equal(t, "some verdicts", describeLeader(names, []compare.LoadLead{better, ahead}, nil, 3),
		"The new side is better at 1 and ahead at 1 of 3 loads (p90 TPOT is 40 % lower); there is no verdict at concurrency 8")

	r.New.LessWork = "lost 3 calls"
	expect.Equal(t, "less work", whyNoSideLeads(names, []compare.LoadLead{ahead}),
		[]string{"At concurrency 8, the new side did less of the work, so its figures do not count."})
}
