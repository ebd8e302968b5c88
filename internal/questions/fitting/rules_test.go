package fitting

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	want "github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/metrics"
)

// The tests of this package's rules give a fitter its simulations by hand.

func serversOf(t *testing.T, set ...string) *measuredFleet {
	t.Helper()
	base, err := config.LoadBase(config.Sources{Traceless: true, Set: smallServer(set...)})
	want.NoError(t, err)
	s, err := resolveFleet(base)
	want.NoError(t, err)
	return s
}

func timesWith(ttftMs, tpotMs float64) measurement.Times {
	return measurement.Times{TTFTMs: ttftMs, TPOTMs: tpotMs, E2EMs: math.NaN()}
}

// exactFit returns a fit of a summary whose TTFT of 100 ms and TPOT of 10 ms are simulated exactly.
func exactFit(s *measuredFleet) *fitter {
	l := &measurement.Load{
		Name:     "log",
		Medians:  timesWith(100, 10),
		Compared: 100,
		Cached:   math.NaN(),
	}
	return &fitter{
		measuredFleet:  s,
		loads:          []*measurement.Load{l},
		params:         onlyFactor(1),
		simulatedLoads: []simulatedLoad{{medians: l.Medians}},
	}
}

// pairsOf gives a fit 60 requests, of which each has a measured and a simulated time.
func pairsOf(f *fitter, of func(i int) timesPair) {
	l, now := f.loads[0], &f.simulatedLoads[0]
	for i := range 60 {
		p := of(i)
		p.arrivalMs = float64(i)
		now.pairs = append(now.pairs, p)
		now.times = append(now.times, p.simulated)
		l.Times = append(l.Times, p.measured)
	}
}

func textOf(found metrics.Findings) (text string) {
	for _, f := range found {
		text += fmt.Sprintln(f.Code, f.Text)
	}
	return text
}

func withDrafts(more ...string) []string {
	return append(more, "engine.speculative.method=eagle", "engine.speculative.num_speculative_tokens=2")
}

func TestAFitIsDoubtedOrRefusedBeyondItsLimits(t *testing.T) {
	s := serversOf(t, "latency.speedup=3")
	s.baseConfig = s.baseConfig.Without("latency") // so that no nearby description is simulated

	for i, c := range []struct {
		factor           float64
		change           func(*fitter, *measurement.Load)
		finding, refusal string
	}{
		{1.4, nil, "", ""},
		{2, nil, "Few servers are this far off. ", ""},
		{0.6, nil, "Few servers are this far off. ", ""},
		{0.5, nil, "Few servers are this far off. ", ""},
		{3, nil, "Few servers are this far off. ", ""},
		{2, func(f *fitter, _ *measurement.Load) { f.inRange = true }, "", ""},
		{2.02, func(f *fitter, _ *measurement.Load) { f.inRange = true }, "Few servers are this far off. ", ""},
		{0.49, nil, "", "take 0.49 times"},
		{3.05, nil, "", "take 3.05 times as long as predicted, so the stated configuration*speedup=0.98"},
		{16, nil, "", "take at least 16.00 times"},
		{1.0 / 16, nil, "", "take at most 0.06 times"},
		{0.6, func(_ *fitter, l *measurement.Load) { l.Cached = 0.5 }, "reuse_differs*50 % of the prompt", ""},
		{0.4, func(_ *fitter, l *measurement.Load) { l.Cached = 0.5 }, "reuse_differs", "the prompts hit the prefix cache"},
		{1.5, func(_ *fitter, l *measurement.Load) { l.Cached = 0.5 }, "Few servers", ""},
		{1, func(_ *fitter, l *measurement.Load) { l.Compared = 20 }, "", ""},
		{1, func(_ *fitter, l *measurement.Load) { l.Compared = 19 }, "only 19 requests", ""},
		{1, func(_ *fitter, l *measurement.Load) { l.Doubt.Text = "odd" }, "In log, odd.", ""},
		{4, func(_ *fitter, l *measurement.Load) { l.Doubt.Text = "odd" }, "", "log: odd"},
		{4, func(_ *fitter, l *measurement.Load) { l.Doubt = measurement.TimingWarning{Text: "odd", Coarse: true} }, "In log, odd.", "4.00 times"},
		{1, func(f *fitter, _ *measurement.Load) { f.simulatedLoads[0].medians.TPOTMs = 11.4 }, "", ""},
		{1, func(f *fitter, _ *measurement.Load) { f.simulatedLoads[0].medians.TPOTMs = 8 }, "", "best factor, 1.00, the median TPOT is still off by 20 %"},
		{1, func(f *fitter, _ *measurement.Load) { f.simulatedLoads[0].medians.TPOTMs, f.params.terms[0] = 12, 1.1 }, "", "with the best curve"},
		{1.1, func(f *fitter, _ *measurement.Load) { f.params.terms[terms.Decodes] = 2 }, "in prefill or decode alone", ""},
		{1, func(_ *fitter, l *measurement.Load) { l.Duplicates = 10 }, "", ""},
		{1, func(_ *fitter, l *measurement.Load) { l.Duplicates = 11 }, "11 of the 100 requests", ""},
		{1, func(_ *fitter, l *measurement.Load) { l.Duplicates, l.Doubt.Coarse = 11, true }, "", ""},
		{1, func(_ *fitter, l *measurement.Load) { l.Medians.TPOTMs = math.NaN() }, "has only the TTFT", ""},
		{1, func(f *fitter, _ *measurement.Load) { f.simulatedLoads[0].medians.TTFTMs = 71 }, "", ""},
		{1, func(f *fitter, _ *measurement.Load) { f.simulatedLoads[0].medians.TTFTMs = 69 }, "is 100 ms, but 69.0 ms in the corrected", ""},
	} {
		f := exactFit(s)
		f.params.factor = c.factor
		f.loads[0].Shares = true
		if c.change != nil {
			c.change(f, f.loads[0])
		}

		found, refusal := f.validateFit(t.Context())

		want.Says(t, i, textOf(found), c.finding)
		want.Says(t, i, refusal, c.refusal)
	}
}

func TestARefusalCarriesItsFactorUnlessThatIsOnlyABound(t *testing.T) {
	s := serversOf(t)
	for _, c := range []struct {
		factor, simulatedTPOTMs float64
		hasFactor               bool
	}{{3.05, 10, true}, {1.1, 8, true}, {maxSearchFactor, 10, false}} {
		f := exactFit(s)
		f.params.factor = c.factor
		f.simulatedLoads[0].medians.TPOTMs = c.simulatedTPOTMs

		_, err := f.validateFit(t.Context())
		refusal, hasFactor := errors.AsType[*FactorError](err)
		if err == nil || hasFactor != c.hasFactor || (hasFactor && refusal.Factor != c.factor) {
			t.Errorf("%+v: got %#v", c, err)
		}
	}
}

func TestFiveSignsShowPromptsThatWereTooFast(t *testing.T) {
	s := serversOf(t)
	for i, c := range []struct {
		at     parameters
		ttftMs float64 // measured, against 100
		want   bool
	}{
		{onlyFactor(1), 78, false},
		{onlyFactor(1), 76, true},
		{onlyFactor(0.9), 88, true},
		{onlyFactor(0.95), 88, false},
		{onlyFactor(0.8), 90, false},
		{onlyFactor(0.89).withFront(0.9, 0), 100, true},
		{onlyFactor(0.9).withFront(0.9, 0), 100, false},
		{onlyFactor(0.89).withFront(1, 0), 100, false},
		{onlyFactor(0.89).withFront(0.9, 1), 100, false},
		{parameters{factor: 1, terms: terms.Terms{2, 1, 0.7}}, 100, true},
		{parameters{factor: 1, terms: terms.Terms{2, 1, 0.72}}, 100, false},
		{parameters{factor: 1, terms: terms.Terms{0.7, 1, 0.6}}, 100, false},
	} {
		f := exactFit(s)
		f.params = c.at
		f.loads[0].Medians.TTFTMs = c.ttftMs
		want.Same(t, i, f.promptsTooFast(0), c.want)
	}

	for i, c := range []struct {
		servers *measuredFleet
		change  func(*measurement.Load)
		want    string
	}{
		{s, func(*measurement.Load) {}, "served faster than its TPOT suggests"},
		{s, func(l *measurement.Load) { l.Cached = 0 }, "served faster"},
		{s, func(l *measurement.Load) { l.Cached = 0.1 }, ""},
		{s, func(l *measurement.Load) { l.Shares = true }, ""},
		{s, func(l *measurement.Load) { l.Medians.TPOTMs = 0 }, ""},
		{serversOf(t, "engine.enable_prefix_caching=false"), func(*measurement.Load) {}, ""},
	} {
		f := exactFit(c.servers)
		f.loads[0].Medians.TTFTMs = 50
		c.change(f.loads[0])

		var found metrics.Findings
		f.warnOfCacheHits(0, &found)
		want.Says(t, i, textOf(found), c.want)
	}
}

func TestAQueueThatTheSimulationLacksOverstatesTheCapacity(t *testing.T) {
	s := serversOf(t)
	for _, c := range []struct {
		queueMs, ttftMs, outputRate float64 // simulated, against a TTFT of 2 s and 800 tokens/s
		want                        string
	}{
		{900, 1000, 1000, "overstates the capacity*about 8 requests at a time"},
		{900, 1000, 900, "do not rely on simulated TTFTs"}, {500, 1000, 1000, "do not rely on simulated TTFTs"}, {900, 1600, 1000, ""},
	} {
		f := exactFit(s)
		f.loads[0].Medians.TTFTMs = 2000
		f.loads[0].Figures.OutputRate = 800
		f.simulatedLoads[0] = simulatedLoad{
			medians:    timesWith(c.ttftMs, 10),
			queueMs:    c.queueMs,
			outputRate: c.outputRate,
		}

		var found metrics.Findings
		f.warnOfLoad(0, &found)
		want.Says(t, c, textOf(found), c.want)
	}

	want.Same(t, "a wait for a pass", (&simulatedLoad{queueMs: 100, medians: timesWith(101, 1)}).mostlyQueued(), false)
}

func TestASpeedThatChangesWithinALoadIsNamed(t *testing.T) {
	s := serversOf(t)
	for _, c := range []struct {
		first, last float64 // the measured TPOT of two fifths; the others have 10 ms
		scatterMs   float64
		want        string
	}{
		{10, 9, 0, ""}, {10.5, 9, 0, "from 1.80 to 2.10, the first 2.10"}, {20, 9.5, 0, ""},
		{10.5, 9, 50, "changes within"}, {10.5, 9, 51, ""}, {12.5, 9, 51, "changes within"},
	} {
		f := exactFit(s)
		f.params.factor = 2
		pairsOf(f, func(i int) timesPair {
			return timesPair{measured: timesWith(200+float64(i%3-1)*c.scatterMs, []float64{c.first, 10, 10, 10, c.last}[i/12]), simulated: timesWith(100, 10)}
		})

		var found metrics.Findings
		f.warnOfLoad(0, &found)
		want.Says(t, c, textOf(found), c.want)
	}
}

func TestTheRiseOfTheTTFTWithThePromptIsComparedWhereItShows(t *testing.T) {
	s := serversOf(t)
	// The measured TTFT rises by 60 ms, which is 1.5 times a simulated rise of 40.
	for _, c := range []struct {
		longest                 int32   // against 1,000
		riseMs, queueMs, cached float64 // simulated, at a median TTFT of 100 ms
		want                    float64
	}{
		{2000, 40, 0, 0.1, 1.5},
		{1500, 40, 0, 0, math.NaN()},
		{2000, 25, 0, 0, math.NaN()},
		{2000, 40, 101, 0, math.NaN()},
		{2000, 40, 0, 0.11, math.NaN()},
	} {
		f := exactFit(s)
		pairsOf(f, func(i int) timesPair {
			third := float64(i%3) / 2
			return timesPair{
				inputTokens: 1000 + int32(third*float64(c.longest-1000)),
				measured:    timesWith(90+60*third, 10),
				simulated:   timesWith(80+c.riseMs*third, 10),
			}
		})
		now := &f.simulatedLoads[0]
		now.queueMs, now.cachedFraction = c.queueMs, c.cached

		want.Same(t, c, now.promptRatio(f.loads[0]), c.want)

		var found metrics.Findings
		f.warnOfLoad(0, &found)
		want.Same(t, c, strings.Contains(textOf(found), "grows 1.5 times as fast"), c.want == 1.5)
	}
}

func TestAResultThatContradictsTheDescriptionIsNamed(t *testing.T) {
	s := serversOf(t, withDrafts("engine.tensor_parallel_size=2", "engine.dp_size=2", "cluster.num_instances=3", "engine.max_num_seqs=8")...)
	reported := func(page string) measurement.Load {
		return measurement.Load{Server: serverinfo.ReadReport(gjson.Parse(page), gjson.Result{})}
	}
	vllm := func(arguments string) measurement.Load {
		return reported(`{"vllm_config": {"model_config": {` + arguments + `}}}`)
	}

	for i, c := range []struct {
		load measurement.Load
		want string
	}{
		{measurement.Load{}, ""},
		{measurement.Load{Server: vllm(`"model": "llama-3.1-8b", "tensor_parallel_size": 2`).Server, Drafts: measurement.Drafts{Tokens: 2}}, ""},
		{vllm(`"model": "mine", "max_num_seqs": 8`), ""},
		{vllm(`"max_num_seqs": 9`), "--max-num-seqs 9, but the configuration has 8"},
		{vllm(`"tensor_parallel_size": 1`), "--tp 1, but the configuration has 2"},
		{reported(`{"tp_size": 1}`), "--engine sglang"},
		{vllm(`"data_parallel_size": 6`), ""},
		{vllm(`"data_parallel_size": 7`), "--instances 7, but the configuration has 3"},
		{reported(`{"prefill": [{}], "decode": [{}]}`), "prefill and decode workers"},
		{vllm(`"model": "qwen3-32b"`), "--model qwen3-32b"},
		{measurement.Load{Drafts: measurement.Drafts{Tokens: 3}}, "num_speculative_tokens 3"},
	} {
		var found metrics.Findings
		s.compareServer(&c.load, &found)
		want.Says(t, i, textOf(found), c.want)
	}
}

func TestNearbyDescriptionsDifferInOneThing(t *testing.T) {
	for set, names := range map[string]string{
		"engine.tensor_parallel_size=4": "*TP2 TP8 FP8 weights",
		"latency.weights=fp8":           "h100-pcie* TP2 bf16 weights",
		"latency.gpu=rtx-4090":          "rtx-5090",
		"latency.gpu=a10":               "a10g TP2 FP8",
	} {
		s, got := serversOf(t, set), ""
		for _, n := range s.nearbyConfigs() {
			got += n.name + " "
			if n.key == tunable.TensorParallel {
				want.Same(t, set, fmt.Sprint("TP", n.value), n.name)
			}
			want.Same(t, n.name, n.name == s.plan.Pools[0].GPU.Name || n.name == "TP0" || n.name == "rtx-4080", false)
		}

		want.Says(t, set, got, names)
	}
}

// With two drafts that are each accepted in half of the cases, a pass gives 1 + 1/2 + 1/4 tokens.
func TestDraftsAreSimulatedAsTheyWereMeasured(t *testing.T) {
	none, guessed := serversOf(t), serversOf(t, withDrafts()...)
	stated := serversOf(t, withDrafts("engine.speculative.acceptance=[0.9,0.9]")...)

	for i, c := range []struct {
		servers                 *measuredFleet
		drafts                  measurement.Drafts
		refusal, finding, rates string
	}{
		{none, measurement.Drafts{ChunkTokens: 1.2}, "", "", ""},
		{none, measurement.Drafts{ChunkTokens: 1.3}, "", "came 1.3 at a time", ""},
		{none, measurement.Drafts{Used: true}, "was measured with speculative decoding", "", ""},
		{guessed, measurement.Drafts{Used: true, ChunkTokens: 1.2}, "", "does not say how many", "[]"},
		{guessed, measurement.Drafts{ChunkTokens: 1.75}, "", "got 1.75 tokens", "[0.50 0.50]"},
		{guessed, measurement.Drafts{AcceptanceLength: 3, ChunkTokens: 1.75}, "", "got 3.00 tokens", "[1.00 1.00]"},
		{stated, measurement.Drafts{ChunkTokens: 1.75}, "", "", "[0.90 0.90]"},
		{stated, measurement.Drafts{AcceptanceLength: 1.75}, "", "", "[0.50 0.50]"},
		{stated, measurement.Drafts{AcceptanceLength: 3.1}, "more than 2 draft tokens", "", "[1.00 1.00]"},
	} {
		l := &measurement.Load{Drafts: c.drafts}
		want.Says(t, i, c.servers.validateDrafts(l), c.refusal)

		var found metrics.Findings
		c.servers.warnOfDrafts(l, &found)
		want.Says(t, i, textOf(found), c.finding)

		if s := withAcceptance(c.servers.plan.Pools, c.drafts)[0].Engine.Speculative; s != nil {
			want.Same(t, i, fmt.Sprintf("%.2f", s.Acceptance.Rates), c.rates)
		}
	}
}

func TestTheTPOTIsPrimaryIfAQuarterOfTheRequestsHaveOne(t *testing.T) {
	whole, total := measurement.Times{TTFTMs: 1, TPOTMs: 1, E2EMs: 2}, measurement.Times{E2EMs: 2}
	for name, list := range map[string][]measurement.Times{
		tpot.name: {whole, total, total, total},
		e2e.name:  {whole, total, total, total, total},
		ttft.name: {whole, {}, {}, {}, {}},
	} {
		want.Same(t, len(list), primaryMetric(&measurement.Load{Times: list, Medians: whole}).name, name)
	}
}

func TestTheTimePerRequestIsWhatTheEngineLeavesOfTheTTFT(t *testing.T) {
	s := serversOf(t)
	summary := exactFit(s)
	summary.simulatedLoads[0] = simulatedLoad{medians: timesWith(70, 10), frontMs: 5}
	want.Near(t, "of a summary", summary.residualMs(0), 100-(70-5))
	want.Near(t, "at most its TTFT", summary.requestTimeBoundMs(0), 100)
	want.Near(t, "of its images", summary.imageResidualMs(0), 30)

	for simulatedMs, mostMs := range map[float64]float64{
		45:  60 - 40/2,
		200: 60 / 2,
		1:   60,
	} {
		f := exactFit(s)
		pairsOf(f, func(int) timesPair {
			return timesPair{measured: timesWith(60, 10), simulated: timesWith(simulatedMs, 10)}
		})
		f.simulatedLoads[0].frontMs = 5

		want.Near(t, simulatedMs, f.residualMs(0), 60-(simulatedMs-5))
		want.Near(t, simulatedMs, f.requestTimeBoundMs(0), mostMs)
	}
}

func TestWhatRequestsWithoutImagesLackTooIsNoTimeOfImages(t *testing.T) {
	s := serversOf(t, "latency.request_us=7000")
	for plain, ms := range map[int]float64{10: 50 - 20, 9: 50} {
		f := exactFit(s)
		pairsOf(f, func(i int) timesPair {
			if i < plain {
				return timesPair{measured: timesWith(120, 10), simulated: timesWith(100, 10)}
			}
			return timesPair{measured: timesWith(150, 10), simulated: timesWith(100, 10), hasImages: true}
		})
		want.Near(t, plain, f.imageResidualMs(0), ms)
	}

	want.Near(t, "the wait for others", imageWaitMs(&metrics.Row{Images: &metrics.Images{QueueMs: 9, HostMs: 2}}), 7)

	s.plan.Pools[0].ImageTokens = 100
	want.Same(t, "three images", s.statedImages(&config.Trace{Images: new(3)}), measurement.Images{Count: 3, Tokens: 300})
}

func TestACardHoldsTheFitInItsUnits(t *testing.T) {
	f := exactFit(serversOf(t, "latency.request_us=7000"))
	f.loads[0].Cached = 0.25
	f.loads[0].LeftOut = map[string]int{"a": 1, "b": 2}
	f.simulatedLoads[0] = simulatedLoad{medians: timesWith(110, 11), cachedFraction: math.NaN()}
	f.knobNames = []string{"passes"}
	f.solution = &fit.Found{Effects: []float64{0.5}}

	r := f.buildCard(f.simulatedLoads).Requests

	want.Same(t, "the described time", fmt.Sprint(r.RequestUs, r.Knobs[1].Value, r.Knobs[1].Prior, r.Knobs[1].Told, r.Knobs[0].Effect), "7000 0.7 0.7 false 50")
	want.Same(t, "the load", fmt.Sprint(r.Points[0].CachedMeasured, r.Points[0].CachedPredicted, r.Points[0].LeftOut, r.Points[0].Measured.E2EMs), "25 -1 3 0")
	want.Same(t, "both are a tenth too long", fmt.Sprintf("%.3v", r.InSample), fmt.Sprintf("%.3v", fit.SumUp([]float64{0.1, 0.1})))

	f.params = f.params.withFront(30, 2)
	f.loads[0].Digest = "one"
	card := f.buildCard(f.simulatedLoads)
	r = card.Requests
	want.Same(t, "a fitted time", fmt.Sprintln(r.RequestUs, r.PromptTokenUs, r.Knobs[1].Value, r.Knobs[1].Told, len(card.Weights), card.Digest), "30000 2 3 true 1 one\n")
}

func TestTheFigureFurthestBeyondAQuarterIsNamed(t *testing.T) {
	outcome := func(predicted fit.Medians) *Outcome {
		p := fit.PointCard{Data: "runs/a", Measured: fit.Medians{TTFTMs: 100, TPOTMs: 100}, Predicted: predicted}
		return &Outcome{Card: &fit.Card{Requests: &fit.RequestCard{Points: []fit.PointCard{p}}}}
	}

	want.Same(t, "a quarter, and unknown figures", outcome(fit.Medians{TTFTMs: 125, E2EMs: 9}).Misfit(), "")
	want.Same(t, "one", outcome(fit.Medians{TTFTMs: 100, TPOTMs: 150}).Misfit(), "The fit leaves the TPOT of a 50 % off: it predicts 150 ms, but you measured 100 ms.")

	both := outcome(fit.Medians{TTFTMs: 50, TPOTMs: 150})
	want.Says(t, "two", both.Misfit(), "the TTFT of a 50 % off*In all, 2 figures are over 25 % off.")

	both.Refusal = errors.New("no")
	want.Same(t, "refused", both.Misfit(), "")
}

func TestARobustSlopeIgnoresAnOutlierAndHasNoNegativeIntercept(t *testing.T) {
	x := []float64{1, 2, 3, 4, 5}
	want.Near(t, "5 + 2x", robustSlope(x, []float64{7, 9, 90, 13, 15}, 4), 2)
	want.Near(t, "too steep", robustSlope(x, []float64{9, 18, 27, 36, 45}, 4), 4)
	want.Near(t, "3x − 2, through the origin and its weighted median", robustSlope(x, []float64{1, 4, 7, 10, 13}, 4), 2.5)
}

func TestAFitSimulatesItsParametersInTheirUnits(t *testing.T) {
	s := serversOf(t, "latency.speedup=3", "latency.image_ms=10")
	plan, err := s.correctedPlan(onlyFactor(2).withFront(5, 4), true)
	want.NoError(t, err)

	l := plan.Pools[0].Latency
	want.Same(t, "settings", fmt.Sprintln(l.Speedup, *l.ImageMs, *l.RequestUs, *l.PromptTokenUs, l.Routing), "1.5 5 5000 4 random\n")

	s.sentTokenIDs = true
	plan, err = s.correctedPlan(onlyFactor(1), false)
	want.NoError(t, err)
	want.Near(t, "token ids", *plan.Pools[0].Latency.PromptTokenUs, 1000*s.configuredFront().IDMs)

	// Only experts without a stated routing are routed at random.
	const moe = "latency.model_name=qwen3-30b-a3b"
	random := &measurement.Load{RandomTokens: true}
	want.Same(t, "only experts without a stated routing", fmt.Sprint(serversOf(t, moe).routesAtRandom(random), serversOf(t, moe).routesAtRandom(&measurement.Load{}),
		s.routesAtRandom(random), serversOf(t, moe, "latency.routing=uniform").routesAtRandom(random)), "true false false false")
}

func TestAnAlternativeDiffersOnlyInItsSetting(t *testing.T) {
	servers := serversOf(t).withImageMs(123)
	servers.sentTokenIDs = true

	other, err := servers.withSettings(keys.Assign("the test", "latency.weights", "fp8"))
	want.NoError(t, err)
	want.Equal(t, "token ids", other.sentTokenIDs, true)
	want.Near(t, "the fitted time of images", other.imageMs(), 123)

	other, err = servers.withSettings(keys.Assign("the test", "latency.image_ms", "7"))
	want.NoError(t, err)
	want.Near(t, "an assigned time of images", other.imageMs(), 7)
}

func TestOnlyOneKindOfRealServerCanBeCorrected(t *testing.T) {
	const pair = "latency.gpu=h100 latency.model_name=llama-3.1-8b cluster.prefill.num_instances=1 cluster.decode.num_instances=2 "
	// A text is the error, or the stated instances, whether they are coupled and whether their pools differ.
	for set, text := range map[string]string{
		"":                                       "the model and the GPU*were not given",
		pair + "cluster.decode.latency.gpu=h200": "differ in GPU, model or engine",
		pair:                                     "3 true false",
		pair + "cluster.decode.engine.tensor_parallel_size=2": "3 true true",
		"latency.gpu=h100 latency.model_name=llama-3.1-8b":    "0 false false",
	} {
		base, err := config.LoadBase(config.Sources{Traceless: true, Set: strings.Fields(set)})
		want.NoError(t, err)

		s, err := resolveFleet(base)
		if err != nil {
			want.Says(t, set, err, text)
			continue
		}
		want.Same(t, set, fmt.Sprint(s.statedInstances, s.instancesCoupled, slices.ContainsFunc(s.plan.Pools, s.differsFromFirst)), text)
	}
}

func TestAFileIsOpenedWithoutASharedPrefixOnlyIfItIsABenchmarks(t *testing.T) {
	settings := config.Defaults().Trace
	settings.SharedPrefix = 100

	result := writeTempFile(t, "result.json", `{"input_lens":[500],"output_lens":[3],"start_times":[7],"ttfts":[0.08],"itls":[[0.02,0.02]]}`)
	_, err := Opener(settings)(result, false)
	want.Says(t, "a benchmark", err, "")

	blocks := writeTempFile(t, "trace.jsonl", `{"timestamp":0,"input_length":600,"output_length":3,"hash_ids":[1,2]}`)
	_, err = Opener(settings)(blocks, false)
	want.Says(t, "a trace with its own prefixes", err, "prefix")

	settings.SharedPrefix = 0
	for asLog, refusal := range map[bool]string{false: "", true: "belongs to the format mooncake"} {
		_, err = Opener(settings)(blocks, asLog)
		want.Says(t, asLog, err, refusal)
	}
}

func TestATTFTCountsUnlessItIsUnknownADrawnQueueOrFarOff(t *testing.T) {
	s := serversOf(t, "latency.request_us=0") // so that only the loads are judged
	for i, c := range []struct {
		measured        measurement.Times
		rebuilt, queued bool
		simulatedMs     float64
		want            bool
	}{
		{timesWith(1000, 10), true, false, 1000, true},
		{timesWith(1000, 10), false, true, 2000, true},
		{timesWith(1000, 10), true, true, 1000, false},
		{timesWith(1000, 10), false, false, 1290, true},
		{timesWith(1000, 10), false, false, 1310, false},
		{timesWith(math.NaN(), 10), false, false, 1000, false},
		{measurement.Times{TTFTMs: 1000, E2EMs: 2000}, false, false, 1000, false},
	} {
		f := exactFit(s)
		f.usesTTFT = []bool{false}
		f.loads[0].Medians, f.loads[0].Rebuilt = c.measured, c.rebuilt
		f.simulatedLoads[0].medians.TTFTMs = c.simulatedMs
		if c.queued {
			f.simulatedLoads[0].queueMs = c.simulatedMs
		}

		mostMs, err := f.estimateRequestTime(t.Context())

		want.NoError(t, err)
		want.Same(t, i, fmt.Sprint(f.usesTTFT[0], mostMs), fmt.Sprint(c.want, 0))
	}
}

func TestALoadWithinTheRangeOfRealServersIsNotDoubted(t *testing.T) {
	f := exactFit(serversOf(t))
	passes, _ := f.passRange(f.loads[0])
	f.params.factor = 1.01 * passes.High
	for ratio, isNormal := range map[float64]bool{
		0.99 * passes.High: true,
		1.01 * passes.High: false,
		0.99 * passes.Low:  false,
	} {
		want.Equal(t, ratio, f.isInRange([]simulatedLoad{{medians: timesWith(100, 10/ratio)}}), isNormal)
	}

	f.params.factor = 1.5
	f.inRange = true
	found, _ := f.validateFit(t.Context())
	want.Equal(t, "doubted", found.Has("description_in_doubt"), false)
}
