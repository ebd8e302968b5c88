package recommend

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// The servers run one request at a time, and the requests arrive evenly. So the capacity is the inverse of a request's
// time, which grows with the passes that its 300 tokens take. A pass takes about 4 % longer for each draft token.
func TestTheNumberOfDraftsFollowsTheCapacities(t *testing.T) {
	slow.Skip(t)
	for _, c := range []struct {
		name, length string
		gapMs        int
		want         search.DraftChoice
	}{
		{name: "each draft adds much", length: "1.95@1", gapMs: 2000, want: search.DraftChoice{NumDrafts: 3}},
		{name: "more drafts add little", length: "1.9@3", gapMs: 3500, want: search.DraftChoice{NumDrafts: 3}},
		{name: "the gain is small", length: "1.22@1", gapMs: 5000, want: search.DraftChoice{NumDrafts: 1, GainsLittle: true}},
		{name: "no number gains", length: "1.01@2", gapMs: 6000, want: search.DraftChoice{NumDrafts: 2, GainsLittle: true}},
	} {
		s := questionArgs{
			trace: writeRequestLog(t, 40, func(i int) (ms, input, output int) { return i * c.gapMs, 20, 300 }),
			set: []string{
				hardwareOf("h200-sxm", "qwen3.6-27b"), "engine.max_num_seqs=1", "sla.ttft_ms=2000",
				tunable.AcceptanceLength + "=" + c.length,
			},
			vary: oneRouterAndBudget,
			change: func(q *Question) {
				q.MaxGPUs = 1
				q.Levers = []string{tunable.MTP.Name}
			},
		}.mustPrepare(t)

		choice, err := search.ChooseDrafts(t.Context(), s.space, s.Effort)

		expect.NoError(t, err)
		c.want.GuessedGPUs = 1
		expect.Equal(t, c.name, choice, c.want)
	}
}
