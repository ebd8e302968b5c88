package autoscale

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/internal/trial"
)

// testDay has three hours of requests, each of which holds an instance for a minute. They come every 100 s, and every
// 16 s at the peak. That keeps 60 / 16 = 3.75 instances busy, so a fixed fleet needs 4.
type testDay struct {
	isFlat    bool // it has the peak's load throughout
	hasMargin bool
	todayGPUs float64 // of an autoscaler that meets the SLO, or 0 without one
	set       []string
	jobs      int
	store     *trial.Store
}

func (d testDay) open(t *testing.T) (*sweep.TrialBuilder, *config.Base) {
	const lengthMs = 3 * 3600e3
	text := []byte("timestamp_ms,input_tokens,output_tokens\n")
	for ms := 0.0; ms < lengthMs; {
		text = fmt.Appendf(text, "%.0f,10,1\n", ms)
		ms += 16_001
		if !d.isFlat {
			ms += float64(84e3 * math.Pow(math.Cos(math.Pi*ms/lengthMs), 4))
		}
	}
	path := filepath.Join(t.TempDir(), "day.csv")
	expect.NoError(t, os.WriteFile(path, text, 0o666))

	settings := []string{
		"latency={model: fixed, prefill_ms: 60000, decode_ms: 0}",
		"engine.max_num_seqs=1",
		"sla.ttft_ms=150000",
		"cluster.num_instances=4",
		"cluster.router.mode=least_tokens", // it draws nothing, so a seed moves only the scrapes
		startupKey + "=60000",
	}
	base, err := config.LoadBase(config.Sources{Trace: []string{path}, Set: append(settings, d.set...)})
	expect.NoError(t, err)

	builder := &sweep.TrialBuilder{Runner: trial.NewRunner(cmp.Or(d.jobs, 1), d.store), Target: study.Target{Attain: 0.95}}
	expect.NoError(t, builder.Open(base, nil))
	return builder, base
}

func (d testDay) tune(t *testing.T) *Result {
	builder, base := d.open(t)
	fixed, err := builder.Point(base.Without(scalingKey))
	expect.NoError(t, err)

	question := Question{UserConfig: base, Fixed: fixed, MeanInFlight: 2, SlowerFactor: 1.05, HasMargin: d.hasMargin}
	if d.todayGPUs > 0 {
		question.Today = &Today{Point: fixed, GPUs: d.todayGPUs}
	}
	result, err := Tune(t.Context(), builder, question)
	expect.NoError(t, err)
	return result
}

func TestAnAutoscalerIsRecommendedEvenWithoutASaving(t *testing.T) {
	wave := testDay{}.tune(t)
	flat := testDay{isFlat: true}.tune(t)

	expect.Equal(t, "on a wave", wave.Recommended && wave.Choice.Saving > 0.1, true)
	expect.Equal(t, "on a flat load", flat.Recommended && flat.Choice.Saving < 0.1, true)

	// The timeline lacks only the minute after the last arrival. One of 180 minutes on 4 GPUs is 0.022 on average.
	steps := wave.Choice.Timeline.GPUs
	if mean := lists.Sum(steps) / float64(len(steps)); math.Abs(mean-wave.Choice.GPUs) > 0.03 {
		t.Errorf("the timeline has %v GPUs on average, want %v", mean, wave.Choice.GPUs)
	}

	// A trial that is stopped early has no GPUs.
	stopped := lists.Filter(wave.Trials, func(tried study.ThresholdTrial) bool { return tried.GPUs == 0 })
	expect.Equal(t, "some trial stops early", stopped != nil, true)
}

func TestTodaysAutoscalerStaysUnlessATenthIsSaved(t *testing.T) {
	cheapestGPUs := math.Inf(1)
	for _, tried := range (testDay{}).tune(t).Trials {
		if tried.Passes {
			cheapestGPUs = min(cheapestGPUs, tried.GPUs)
		}
	}

	for name, c := range map[string]struct {
		todayGPUs          float64
		isKept, isSearched bool
	}{
		"a saving of 9 %":           {todayGPUs: cheapestGPUs / 0.91, isKept: true, isSearched: true},
		"a saving of 11 %":          {todayGPUs: cheapestGPUs / 0.89, isSearched: true},
		"today is near the minimum": {todayGPUs: 1.1, isKept: true},
	} {
		result := testDay{todayGPUs: c.todayGPUs}.tune(t)

		expect.Equal(t, name+": keeps today's", result.KeepsToday, c.isKept)
		expect.Equal(t, name+": recommended", result.Recommended, !c.isKept)
		expect.Equal(t, name+": has trials", len(result.Trials) > 0, c.isSearched)
	}
}

func TestTheChoiceMeetsTheSLOWithOtherSeeds(t *testing.T) {
	slow.Skip(t)

	// With so few scrapes, their moments decide how late the pool grows.
	for seed := range 3 {
		day := testDay{set: []string{fmt.Sprint("seed=", 10*seed), scalingKey + ".hpa.scrape_interval_seconds=240"}}
		builder, _ := day.open(t)
		chosen := day.tune(t).Point.Base
		expect.NoError(t, builder.Open(chosen, nil))

		for other := 10*seed + 1; other <= 10*seed+3; other++ {
			reseeded, err := chosen.With(assignJSON("seed", other))
			expect.NoError(t, err)
			ran, _, err := sweep.Traffic{}.Run(t.Context(), builder, reseeded, false)

			expect.NoError(t, err)
			expect.Equal(t, fmt.Sprint("meets with the seed ", other), ran.Meets(&builder.Target), true)
		}
	}
}

// With so few scrapes, their moments decide how late the pool grows. The seeds are simulated here one by one.
func TestTodaysAutoscalerStaysOnlyIfItMeetsTheSLOWithOtherSeeds(t *testing.T) {
	const scaling = scalingKey + `={policy: hpa, max: 8, startup_ms: 60000, hpa: {scrape_interval_seconds: 240,
		triggers: [{query: 'sum(vllm:num_requests_running) + sum(vllm:num_requests_waiting)', threshold: %v}]}}`

	seen := map[bool]bool{}
	for _, threshold := range []float64{1.5, 2} {
		builder, base := testDay{set: []string{"seed=0", fmt.Sprintf(scaling, threshold)}}.open(t)
		var wantMissedSeed *int64
		for seed := int64(3); seed > 0; seed-- {
			reseeded, err := base.With(assignJSON("seed", seed))
			expect.NoError(t, err)
			ran, _, err := sweep.Traffic{}.Run(t.Context(), builder, reseeded, false)
			expect.NoError(t, err)
			if !ran.Meets(&builder.Target) {
				wantMissedSeed = new(seed)
			}
		}
		today, err := builder.Point(base)
		expect.NoError(t, err)
		fixed, err := builder.Point(base.Without(scalingKey))
		expect.NoError(t, err)

		// Nothing can save a tenth against the minimum of 1 GPU.
		question := Question{UserConfig: base, Fixed: fixed, MeanInFlight: 2, Today: &Today{Point: today, GPUs: 1}}
		result, err := Tune(t.Context(), builder, question)

		expect.NoError(t, err)
		name := fmt.Sprint("the threshold ", threshold)
		expect.Equal(t, name+": missed seed", result.TodayMissedSeed, wantMissedSeed)
		expect.Equal(t, name+": keeps today's", result.KeepsToday, wantMissedSeed == nil)
		expect.Equal(t, name+": tuned", result.Recommended, wantMissedSeed != nil)
		seen[result.KeepsToday] = true
	}
	expect.Equal(t, "both answers occur", len(seen), 2)
}

func TestNeitherJobsNorStoredTrialsChangeTheAnswer(t *testing.T) {
	answerOf := func(d testDay) string {
		text, err := json.Marshal(d.tune(t).Autoscaler)
		expect.NoError(t, err)
		return string(text)
	}
	storeDir := t.TempDir()
	want := answerOf(testDay{store: &trial.Store{Dir: storeDir}})

	expect.Equal(t, "with 4 jobs", answerOf(testDay{jobs: 4}), want)
	expect.Equal(t, "resumed", answerOf(testDay{store: &trial.Store{Dir: storeDir}}), want)
}

func TestWithAMarginTheSearchRunsOnSlowerServers(t *testing.T) {
	result := testDay{hasMargin: true}.tune(t)

	choice := result.Choice
	isChosen := func(tried study.ThresholdTrial) bool { return tried.TriggerValues == choice.TriggerValues }
	chosen := lists.Filter(result.Trials, isChosen)
	expect.Equal(t, "the trial's GPUs", chosen[0].GPUs, choice.Slower.GPUs)
	expect.Equal(t, "fewer at the predicted speed", choice.GPUs < choice.Slower.GPUs, true)
	expect.Equal(t, "both pass", choice.Meets && choice.Slower.Meets, true)
}

func TestABoundThatDecidesIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		setting         string
		wantRecommended bool
		wantBound       study.PoolBound
	}{
		"a minimum of 5 costs 25 % more": {setting: "min=5", wantBound: study.LowerBound},
		"a lower minimum may save more":  {setting: "min=2", wantBound: study.LowerBound, wantRecommended: true},
		"a maximum of 2 misses the SLO":  {setting: "max=2", wantBound: study.UpperBound},
	} {
		result := testDay{set: []string{scalingKey + "." + c.setting}}.tune(t)

		expect.Equal(t, name+": recommended", result.Recommended, c.wantRecommended)
		expect.Equal(t, name+": bounds", result.LimitedBy, []study.PoolBound{c.wantBound})
	}
}

func TestABoundDecidesFromATenthOfTheTimeOn(t *testing.T) {
	builder, base := testDay{}.open(t)
	fixed, err := builder.Point(base.Without(scalingKey))
	expect.NoError(t, err)
	tuner := &tuner{Question: Question{Fixed: fixed}}

	// An instance has one GPU. The pool has 4, apart from a single step. Its maximum is 8.
	for name, c := range map[string]struct {
		minimum, numSteps int
		gpusInOneStep     float64
		want              []study.PoolBound
	}{
		"a tenth at the minimum":    {minimum: 2, numSteps: 10, gpusInOneStep: 2, want: []study.PoolBound{study.LowerBound}},
		"a tenth at the maximum":    {minimum: 2, numSteps: 10, gpusInOneStep: 8, want: []study.PoolBound{study.UpperBound}},
		"an eleventh is too little": {minimum: 2, numSteps: 11, gpusInOneStep: 2},
		"no minimum is below 1":     {minimum: 1, numSteps: 10, gpusInOneStep: 1},
	} {
		gpusByStep := slices.Repeat([]float64{4}, c.numSteps)
		gpusByStep[0] = c.gpusInOneStep
		result := &Result{Autoscaler: study.Autoscaler{
			MinInstances: c.minimum,
			MaxInstances: 8,
			Choice:       &study.ScaledFleet{Timeline: study.Timeline{GPUs: gpusByStep}},
		}}

		expect.Equal(t, name, tuner.decidingBounds(result), c.want)
	}
}

func TestATrialKeepsTheUsersOtherSettings(t *testing.T) {
	const userSettings = `{policy: hpa, min: 2, max: 7, startup_ms: 5, hpa: {
		tolerance: 0,
		scrape_interval_seconds: 60,
		triggers: [{query: 'sum(llm_d_epp_inflight_requests{a="<b>"})', threshold: 3}],
		behavior: {
			scale_down: {stabilization_window_seconds: 0},
			scale_up: {policies: [{type: Pods, value: 1, period_seconds: 90}]}}}}`
	builder, base := testDay{set: []string{scalingKey + "=" + userSettings}}.open(t)
	fixed, err := builder.Point(base.Without(scalingKey))
	expect.NoError(t, err)
	tuner, err := newTuner(builder, Question{UserConfig: base, Fixed: fixed})
	expect.NoError(t, err)

	// These are the user's own threshold, minimum and window, so nothing may change.
	tried, err := tuner.configOf(study.TriggerValues{Threshold: 3, MinInstances: 2})

	expect.NoError(t, err)
	if !reflect.DeepEqual(tried.Written().Cluster.Scaling, base.Written().Cluster.Scaling) {
		t.Errorf("got\n%s\nwant\n%s", tried.YAML(""), base.YAML(""))
	}
}

func TestTheKeysOfOtherPoliciesAreNamed(t *testing.T) {
	_, base := testDay{set: []string{scalingKey + "={policy: queue, max: 9, cooldown_ms: 5}"}}.open(t)

	expect.Equal(t, "keys", UnusedKeys(base), []string{"cluster.scaling.policy", "cluster.scaling.cooldown_ms"})
}

func TestOnlyTwoHoursOfLoggedArrivalsAreTuned(t *testing.T) {
	// The log's last request comes 674 × 16.001 s = 179.7 minutes after its first.
	for name, c := range map[string]struct{ setting, wantError string }{
		"119.8 minutes are enough":        {setting: "arrival.speedup=1.5"},
		"more traffic keeps the span":     {setting: "arrival.scale=2"},
		"twice the speed halves the span": {setting: "arrival.speedup=2", wantError: "span 89.9"},
		"225 gaps of 16 s are an hour":    {setting: "limits.requests=226", wantError: "span 60.0"},
		"a time limit ends the run":       {setting: "limits.max_sim_time_ms=3600000", wantError: "span 60.0"},
		"a profile ends the run":          {setting: "arrival.profile.duration_s=3600", wantError: "span 60.0"},
		"a rate replaces the arrivals":    {setting: "arrival.rate=1", wantError: "its own arrival times"},
		"users replace the arrivals":      {setting: "arrival.users=3", wantError: "its own arrival times"},
	} {
		builder, base := testDay{isFlat: true, set: []string{c.setting}}.open(t)

		err := cmp.Or(CheckSettings(base), CheckLog(base, builder.Trace(base)))

		expect.Says(t, name, err, c.wantError)
	}
}
