package compare

import (
	"fmt"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// replaysWithDrafts returns replays of 1,000 output tokens, with the accepted drafts of each. earlier is the list that all have.
func replaysWithDrafts(t *testing.T, scale float64, earlier string, accepted ...int) (side []*runs.Run) {
	for i, f := range liveRepeats(len(accepted), runFixture{scale: scale}) {
		r := f.open(t)
		r.Live = gjson.Parse(fmt.Sprintf(`{"drafts":{"accepted_tokens":%d,"output_tokens":1000,"earlier":[%s]}}`, accepted[i], earlier))
		side = append(side, r)
	}
	return side
}

func TestAServerThatHasLearntTheOutputsGetsNoVerdict(t *testing.T) {
	const recording = `{"in":"the recording","accepted_tokens":0,"output_tokens":1000}`
	gate := Options{Gates: []Gate{{"p90_tpot", 0.05}}}
	plain := replaysWithDrafts(t, 1, "", 0, 0, 0, 0, 0)

	for name, learnt := range map[string][]*runs.Run{
		"from the recording":    replaysWithDrafts(t, 0.2, recording, 950, 950, 950, 950, 950),
		"from separate replays": replaysWithDrafts(t, 0.2, "", 0, 950, 950, 950, 950),
	} {
		bothOrders := [][2][]*runs.Run{{learnt, plain}, {plain, learnt}}
		for i, sides := range bothOrders {
			r, err := Runs(sides[0], sides[1], gate)
			expect.NoError(t, err)

			expect.Says(t, name, r.NoVerdict, "the "+sideNames[i]+" server has learnt")
			for _, f := range r.Figures {
				hasVerdict := f.Verdict.Better() || f.Verdict.Worse()
				expect.Same(t, name+": "+f.Key, hasVerdict, false)
			}
			expect.Equal(t, "failed gates", len(r.Regressions), 0)
			expect.Equal(t, "unchecked gates", len(r.Unchecked), 1)
			expect.Same(t, "a finding that no run has", r.Findings.Has("warm_cache"), name == "from separate replays")
		}
	}
}

func TestSpeculationThatIsAlwaysAsGoodKeepsItsVerdict(t *testing.T) {
	plain := replaysWithDrafts(t, 1, "", 0, 0, 0, 0, 0)
	speculating := replaysWithDrafts(t, 0.5, "", 590, 600, 610, 600, 600)

	r, err := Runs(plain, speculating, Options{})

	expect.NoError(t, err)
	expect.Same(t, "verdict", r.Figures[0].Verdict, Faster)
	expect.Same(t, "shares", []float64{*r.Base.DraftShare, *r.New.DraftShare}, "[0 0.6]")
}
