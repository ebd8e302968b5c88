package recommend

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"
)

// serialQuestion asks for instances that serve one request at a time, each in a second.
func serialQuestion(log string, set ...string) questionArgs {
	common := []string{"latency={model: fixed, prefill_ms: 1000, decode_ms: 0}", "engine.max_num_seqs=1", "cluster.router.mode=round_robin"}
	return questionArgs{trace: log, set: append(common, set...), vary: []string{"engine.tensor_parallel_size=1"}, jobs: 1}
}

func evenLog(t *testing.T, calls, gapMs int) string {
	return writeRequestLog(t, calls, func(i int) (int, int, int) {
		return i * gapMs, 10 + i, 1
	})
}

func mustPrepareStudy(t *testing.T, a questionArgs) *Study {
	t.Helper()
	s, err := a.prepare(t)
	expect.NoError(t, err)
	return s
}

// ranOn returns a search of a question, and its run of so many instances.
func ranOn(t *testing.T, a questionArgs, instances int) (*search.Search, *search.Outcome) {
	t.Helper()
	sp := mustPrepareStudy(t, a).space
	s := search.New(sp)

	o, err := s.RunWhole(t.Context(), sp.Shapes()[0].WithCounts(instances))
	expect.NoError(t, err)
	return s, o
}

func wordsOf(found metrics.Findings) (text string) {
	for _, f := range found {
		text += fmt.Sprintln(f.Code, f.Weight, f.Text)
	}
	return text
}

func withCodes(codes ...string) *search.Outcome {
	var found metrics.Findings
	for _, code := range codes {
		found.Add(code, "It happened.")
	}
	return &search.Outcome{Trial: (&study.Trial{Summary: []byte("{}")}).WithFindings(found)}
}

func TestATraceShouldSpanTenMinutesAndTwentyCalls(t *testing.T) {
	s, run := ranOn(t, serialQuestion(evenLog(t, 2, 1000), "sla.ttft_ms=9000"), 1)
	confirmedFor := func(seconds float64) *study.Confirmation {
		return &study.Confirmation{Holds: true, SpanMs: 1000 * seconds}
	}

	for i, c := range []struct {
		spanS, callS, calls float64
		assumed             bool
		confirmed           *study.Confirmation
		want                string
	}{
		{spanS: 600, callS: 30, calls: 20},
		{spanS: 600, callS: 1, calls: 5, confirmed: confirmedFor(999)},
		{spanS: 599, callS: 1, calls: 20, want: "caution The arrivals span only*at least 10.0 min"},
		{spanS: 599, callS: 1, calls: 20, confirmed: &study.Confirmation{SpanMs: 1e9}, want: "caution The arrivals"},
		{spanS: 700, callS: 60, calls: 20, confirmed: confirmedFor(9999), want: "at least 20.0 min"},
		{spanS: 599, callS: 10, calls: 20, confirmed: confirmedFor(200), want: "note The trace spans only"},
		{spanS: 599, callS: 10, calls: 20, confirmed: confirmedFor(199), want: "caution The arrivals"},
		{spanS: 599, callS: 10, calls: 19, confirmed: confirmedFor(200), want: "only 19 requests"},
		{spanS: 200, callS: 10, calls: 20, assumed: true},
		{spanS: 199, callS: 10, calls: 20, assumed: true, want: "metrics.window_s to at least 200."},
		{spanS: 199, callS: 10, calls: 20, assumed: true, confirmed: confirmedFor(200)},
		{spanS: 0, callS: 10, calls: 20}, // a batch job
	} {
		best := &search.Outcome{
			Point: &sweep.Point{Plan: new(*run.Point.Plan)},
			Trial: &study.Trial{
				Score: study.Score{
					SpanMs: 1000 * c.spanS,
					Load:   &metrics.Load{Reached: true, Tasks: 9, SpanS: c.spanS},
				},
				Summary: fmt.Appendf(nil, `{%q: %v, %q: %v, "findings": [{"code": "overload"}, {"code": "common_start"}]}`,
					summarykey.P90E2EMs, 1000*c.callS, summarykey.NumRequests, c.calls),
			},
		}
		if c.assumed {
			best.Point.Plan.Assumed = &frommeans.Traffic{}
		}

		expect.Says(t, i, wordsOf(bestFleetFindings(s.Space(), best, c.confirmed)), c.want)
	}
}

func TestCalibrationDecidesOnlyBeyondTheModelsError(t *testing.T) {
	fleet := func(gpus float64) *study.Fleet { return &study.Fleet{GPUs: gpus} }
	for uncalibrated, want := range map[*study.Fleet]string{
		fleet(3): "3 GPUs instead of 5",
		fleet(4): "",
		fleet(6): "",
		fleet(7): "7 GPUs",
		nil:      "no size that was tried",
	} {
		var a Answer
		a.Best = fleet(5)
		a.Sensitivity = study.Sensitivity{Faster: fleet(4), Slower: fleet(6), Uncalibrated: uncalibrated}

		expect.Says(t, uncalibrated, wordsOf(calibrationFinding(&a)), want)
	}
}

func TestAFleetIsFragileIfOneMoreInstanceFails(t *testing.T) {
	for instances, want := range map[int]string{2: "its attainment is 75.0 %", 3: ""} {
		s, best := ranOn(t, serialQuestion(evenLog(t, 4, 1), "sla.ttft_ms=1500"), instances)

		found, err := checkFragility(t.Context(), s, best)
		expect.NoError(t, err)
		expect.Says(t, instances, wordsOf(found), want)
	}
}

func TestALargerFleetThatHasPassedIsNotRunAgain(t *testing.T) {
	s, best := ranOn(t, serialQuestion(evenLog(t, 4, 1), "sla.ttft_ms=1500"), 4)
	larger, err := s.Try(t.Context(), best.WithOneMore())
	expect.NoError(t, err)
	expect.Equal(t, "five instances pass", larger.Passed, true)

	found, err := checkFragility(t.Context(), s, best)

	expect.NoError(t, err)
	_, numTrials := s.Space().Scope().Lab.Runner.Reused()
	expect.Equal(t, "findings", len(found), 0)
	expect.Equal(t, "trials", numTrials, 2)
}

func TestALargerFleetThatHasMissedStillMakesAFleetFragile(t *testing.T) {
	s, best := ranOn(t, serialQuestion(evenLog(t, 4, 1), "sla.ttft_ms=1500"), 2)
	_, err := s.Try(t.Context(), best.WithOneMore())
	expect.NoError(t, err)

	found, err := checkFragility(t.Context(), s, best)

	expect.NoError(t, err)
	expect.Equal(t, "fragile", found.Has("fragile"), true)
}

func TestSacrificedPromptsGetTheAdviceOfTheirTraffic(t *testing.T) {
	s, _ := ranOn(t, serialQuestion(evenLog(t, 2, 1000), "sla.ttft_ms=9000"), 1)
	for want, load := range map[string]*metrics.Load{
		"attainment of only 10.0 %*give them a class": {},
		frommeans.SpreadAdvice.Text:                   {Assumed: &metrics.Assumed{}},
	} {
		score := study.Score{Result: slo.Result{Attainment: new(0.95)}, LongPrompts: new(0.1), Load: load}
		best := &search.Outcome{Trial: &study.Trial{Score: score, Summary: []byte(`{"num_requests": 1000}`)}}

		expect.Says(t, "advice", wordsOf(longPromptFindings(s.Space().Scope(), best)), want)
	}
}

// Three slots start together. On one instance two of them wait, but later a call takes a place that was just left.
func TestACheaperFleetThatFailsOnlyAtTheStartIsNamed(t *testing.T) {
	log := writeRequestLog(t, 3, func(int) (int, int, int) { return 0, 10, 1 })
	s, best := ranOn(t, serialQuestion(log, "sla.ttft_ms=1500", "arrival={mode: concurrency, concurrency: 3}"), 3)

	found, err := checkCommonStart(t.Context(), s, best)

	expect.Says(t, err, wordsOf(found), "a cheaper fleet of 2 GPUs")
}

// Three slots start together on one instance. With one place two of them wait, and with two places only one does.
func TestTheStartIsQuotedFromTheNearestMissOfEqualCost(t *testing.T) {
	log := writeRequestLog(t, 3, func(int) (int, int, int) { return 0, 10, 1 })
	question := serialQuestion(log, "sla.ttft_ms=1500", "arrival={mode: concurrency, concurrency: 3}")
	question.vary = append(question.vary, "engine.max_num_seqs=1,2")
	s, best := ranOn(t, question, 2)

	found, err := checkCommonStart(t.Context(), s, best)

	expect.Says(t, err, wordsOf(found), "a cheaper fleet of 1 GPU*1 of the 3 requests")
}

func TestLockStepIsNamedOnlyIfItMaySinkTheSmallerFleet(t *testing.T) {
	smaller := withCodes("rejected", "lock_step")
	expect.Same(t, "named", wordsOf(lockStepFindings(smaller, withCodes())), "lock_step caution With one instance fewer: It happened.\n")
	expect.Same(t, "on the best too", len(lockStepFindings(smaller, smaller)), 0)

	smaller.Passed = true
	expect.Same(t, "it passes", len(lockStepFindings(smaller, withCodes())), 0)
}

func TestALoadIsUntriedUnlessItWasReachedOrMissesAnyway(t *testing.T) {
	target := &study.Target{SLA: &metrics.SLA{}, Attain: 0.9}
	trialWith := func(attainment float64, reached bool) *study.Trial {
		return &study.Trial{
			Status: study.OK,
			Score:  study.Score{Result: slo.Result{Lowest: &attainment}, Load: &metrics.Load{Reached: reached}},
		}
	}

	for trial, want := range map[*study.Trial]string{
		trialWith(1, true):  "",
		trialWith(0, false): "",
		trialWith(1, false): "load_not_reached",
		{Reason: "no"}:      "could not run: no.",
	} {
		expect.Says(t, trial, wordsOf(whyInconclusive(trial, target)), want)
	}
}

func TestAMarginThatCannotBeTriedIsLeftOut(t *testing.T) {
	s, best := ranOn(t, serialQuestion(evenLog(t, 20, 0), "sla.ttft_ms=90000", "arrival={mode: concurrency, concurrency: 20}"), 1)
	best.Load.Reached = true
	var a Answer
	a.Target = s.Space().Scope().Lab.Target

	found, err := searchHeadroom(t.Context(), search.TrafficSources{Checks: s}, search.AllLoads(best), best, &a)

	expect.Says(t, err, wordsOf(found), "With 5 % more traffic: ")
	expect.Equal(t, "headroom", a.Headroom, nil)
	expect.Equal(t, "bound", a.HeadroomIsBound, false)
	expect.Equal(t, "loads", len(a.Loads), 0)
}

func TestTheNextLoadFollowsTheUnusedGPUs(t *testing.T) {
	s := mustPrepareStudy(t, serialQuestion(evenLog(t, 2, 1000), "sla.ttft_ms=9000")) // with 8 GPUs

	for _, c := range []struct {
		gpus        int
		fails, want float64
		overshot    bool
	}{
		{gpus: 2, fails: math.Inf(1), want: 400, overshot: false},
		{gpus: 8, fails: math.Inf(1), want: 120, overshot: false},
		{gpus: 2, fails: 460, want: 400, overshot: true},
		{gpus: 2, fails: 460, want: 0, overshot: false},
		{gpus: 2, fails: 130, want: 0, overshot: true},
	} {
		b := sweep.NewBracket(sweep.Users)
		b.Meets, b.Fails = 100, c.fails
		fits := &loadAttempt{
			load:           100,
			confirmedFleet: &search.Outcome{Candidate: s.space.Shapes()[0].WithCounts(c.gpus)},
		}

		expect.Near(t, c, s.proposeLoad(b, fits, c.overshot), c.want)
	}
}

func TestOnlyCallsThatStartTogetherWithADeadlineAreAJob(t *testing.T) {
	for _, c := range []struct {
		gapMs int
		set   string
		want  float64
	}{
		{gapMs: 0, set: "sla.e2e_ms=9000", want: 1},
		{gapMs: 0, set: "sla.makespan_ms=9000", want: 1},
		{gapMs: 0, set: "sla.ttft_ms=9000 arrival.concurrency=1 arrival.mode=concurrency", want: 0.9},
		{gapMs: 1000, set: "sla.e2e_ms=9000", want: 0.9},
		{gapMs: 1000, set: "sla.e2e_ms=9000 arrival.process=burst", want: 1},
	} {
		question := serialQuestion(evenLog(t, 3, c.gapMs), strings.Fields(c.set)...)

		s := mustPrepareStudy(t, question)

		expect.Near(t, c, s.trialBuilder.Target.Attain, c.want)
	}
}

func TestAMissingPriceIsAskedForBesideTheGivenOnes(t *testing.T) {
	question := questionArgs{trace: evenLog(t, 4, 1000), vary: []string{"engine.tensor_parallel_size=1"}}
	question.set = []string{hardwareOf("l40s", "llama-3.1-8b"), "sla.ttft_ms=9000", "cluster.usd_per_gpu_hour=1"}
	question.prices = map[string]float64{"h200-sxm": 3}

	prices := knownPrices(mustPrepareStudy(t, question).space)

	expect.Equal(t, "the flag's and the configuration's", pricesWith(prices, "a10"), "h200-sxm=3,l40s=1,a10=PRICE")
}

func TestOnlyCallsThatWaitForOthersAreComparedWithFourTimesTheFleet(t *testing.T) {
	s, best := ranOn(t, serialQuestion(evenLog(t, 4, 1), "sla.ttft_ms=9000"), 1)
	for waits, want := range map[bool]string{false: "", true: "take 2.50 s on average, and 1.00 s on four times"} {
		s.Space().Scope().Traffic.ClosedLoop = waits

		found, err := checkClosedLoop(t.Context(), s, best)
		expect.NoError(t, err)
		expect.Says(t, waits, wordsOf(found), want)
	}
}
