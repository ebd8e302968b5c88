package recommend

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
)

// cardOf writes a fitted model that was measured on Llama 3.1 8B with two H100s, and returns the settings that use it.
func cardOf(t *testing.T, base, weights string) []string {
	path := filepath.Join(t.TempDir(), "fit.json")
	text := fmt.Sprintf(`{"schema": "reprise.latency", "version": 1, "base": %q, "parts": ["passes", "base", "decodes", "prompts"], "weights": [%s],
		"settings": {"gpu": "h100-sxm", "model_name": "llama-3.1-8b"}, "deployment": {"Backend": "vllm", "TensorParallel": 2, "DataParallel": 1}}`, base, weights)
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return []string{"latency.model=fitted", "latency.path=" + path}
}

func TestAFitSuppliesWhatItMeasuredAndFixesWhatItCannotFollow(t *testing.T) {
	sums, factor := cardOf(t, "sums", "1, 1, 1, 1"), cardOf(t, "factor", "1, 1, 1, 1")
	for i, c := range []struct {
		set, gpus  []string
		axis, want string
	}{
		{sums, []string{"h100"}, "seed=1", "h100-sxm llama-3.1-8b true"},
		{append(sums, "latency.gpu=h200"), nil, "seed=1", "h200 llama-3.1-8b true"},
		{sums, []string{"h100", "h200"}, "seed=1", "measured on one GPU type"},
		{sums, []string{"h100", "h200"}, "latency.path=a,b", "  false"},
		{sums, nil, "engine.tensor_parallel_size=1,2", "do not depend on it"},
		{factor, []string{"h100", "h200"}, "engine.tensor_parallel_size=1,2", "h100-sxm llama-3.1-8b false"},
		{append(factor, "latency.model_name=qwen3-8b"), nil, "seed=1", "h100-sxm qwen3-8b false"},
	} {
		base, err := config.LoadBase(config.Sources{Traceless: true, Set: c.set})
		expect.NoError(t, err)
		axis, err := keys.ParseAxis("--vary", c.axis)
		expect.NoError(t, err)
		base, err = asFitted(base, c.gpus, sweep.Grid{axis})
		if err != nil {
			expect.Says(t, i, err, c.want)
			continue
		}
		l := base.Written().Latency
		expect.Same(t, i, fmt.Sprint(l.GPU, " ", l.ModelName, " ", base.Mentions(tunable.TensorParallel)), c.want)
	}
}

func TestTermsCoverOnlyTheMeasuredLayout(t *testing.T) {
	const slowPrompts, measured = "1, 1, 1, 2", "llama-3.1-8b on h100-sxm TP2"
	log := requests(t, 2, func(i int) (int, int, int) { return 4_000_000 * i, 100, 2 })
	question := func(weights, layouts string) ask {
		return ask{trace: log, set: append(cardOf(t, "factor", weights), "sla.ttft_ms=900"), vary: []string{tunable.TensorParallel + "=" + layouts}, jobs: 1}
	}
	for _, c := range [][3]string{{slowPrompts, "1,2", measured + "true"}, {slowPrompts, "1", measured + "false"}, {slowPrompts, "2", "true"}, {"2, 1, 1, 1", "1,2", "false"}} {
		expect.Same(t, c, fmt.Sprint(partlyCovered(prepared(t, question(c[0], c[1])).space)), c[2])
	}
	if testing.Short() {
		return
	}
	// One instance is enough, so the smaller layout wins.
	brief := question(slowPrompts, "2,4")
	brief.change = func(q *Question) { q.Large = true }
	_, a := brief.answer(t)
	expect.Same(t, "GPUs, covered, uncorrected", fmt.Sprint(a.Best.GPUs, a.Coverage.Covers, a.Uncorrected()), "2 true false")
}

func TestAnAnswerThatWasSizedAgainKeepsTheRankingsRivals(t *testing.T) {
	fleet := func(layout string, gpus float64) *study.Fleet {
		return &study.Fleet{GPUs: gpus, Deployments: []metrics.Deployment{{GPU: "g", Layout: layout}}}
	}
	other := func(axis, value string, f *study.Fleet) study.Alternative {
		return study.Alternative{Axis: axis, Value: []byte(value), Fleet: f}
	}
	ranked := &Answer{Recommendation: study.Recommendation{
		Best: fleet("TP1", 3), Search: study.Search{Trials: 10, Proven: true}, Findings: withCodes("fit_assumed", "rejected", "fit_not_applied").Findings(),
		Comparisons:  []study.Comparison{{GPU: "g", Pools: "one", MaxGPUs: 1}, {GPU: "g", Pools: "split", MaxGPUs: 2}, {GPU: "h", Pools: "one", MaxGPUs: 3}},
		Alternatives: []study.Alternative{other("tp", "2", fleet("TP2", 4)), other("router", "a", fleet("TP1", 5)), other("router", "b", fleet("TP1", 6)), other("tp", "a", nil)},
		CheaperIf:    []study.Saving{{Levers: []string{"fp8"}}},
	}}
	for gpus, proven := range map[float64]bool{3: true, 4: false} {
		a := &Answer{Recommendation: study.Recommendation{
			Best: fleet("TP1", gpus), Search: study.Search{Trials: 5, Proven: true},
			Comparisons:  []study.Comparison{{GPU: "g", Pools: "one", MaxGPUs: 9}, {GPU: "g", Pools: "split"}},
			Alternatives: []study.Alternative{other("tp", "2", nil), other("router", "a", fleet("TP1", 7))},
			CheaperIf:    []study.Saving{{Levers: []string{"mtp"}}, {Levers: []string{"fp8"}}},
		}}
		a.addRivals(ranked)
		var sizes []float64
		for _, c := range a.Comparisons {
			sizes = append(sizes, float64(c.MaxGPUs))
		}
		for _, c := range a.Alternatives {
			sizes = append(sizes, cmp.Or(c.Fleet, &study.Fleet{}).GPUs)
		}
		expect.Same(t, "comparisons and alternatives", sizes, []float64{9, 2, 3, 4, 7, 0})
		expect.Same(t, "the rest", fmt.Sprint(a.CheaperIf, a.Search.Trials, a.Search.Proven, a.Findings.Codes()), fmt.Sprint("[{[fp8] <nil>}] 15 ", proven, " [fit_assumed fit_not_applied]"))
	}
}

func TestAnAnswerIsUncorrectedIfItsFitDoesNotCoverIt(t *testing.T) {
	for code, want := range map[string]bool{"fit_assumed": true, "fit_not_applied": true, "rejected": false} {
		expect.Same(t, code, (&Answer{trial: withCodes(code).Trial}).Uncorrected(), want)
	}
	expect.Same(t, "no fleet", new(Answer).Uncorrected(), false)
	expect.Same(t, "another layout", (&Answer{Recommendation: study.Recommendation{Coverage: &study.Coverage{}}}).Uncorrected(), true)
}

func TestARankedFleetIsNoAnswerUntilItIsSizedWithTheTerms(t *testing.T) {
	log := requests(t, 2, func(i int) (int, int, int) { return 4_000_000 * i, 100, 2 })
	for layouts, want := range map[string]bool{"2,4": false, "1,2": true} { // the smaller wins, and 2 was measured
		s := prepared(t, ask{trace: log, set: append(cardOf(t, "factor", "1, 1, 1, 2"), "sla.ttft_ms=900"), vary: []string{tunable.TensorParallel + "=" + layouts},
			jobs: 1, change: func(q *Question) { q.Large = true }})
		_, err := s.rank(t.Context())
		expect.NoError(t, err)
		best, confirmed := s.SoFar()
		expect.Same(t, layouts, confirmed, want)
		expect.Says(t, layouts, best.System, "by the factor alone")
	}
}
