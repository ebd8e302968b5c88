package recommend

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// chatLog describes a log of requests with about 500 prompt and 120 output tokens, which arrive at random.
type chatLog struct {
	rate, seconds  int
	ttftMs, tpotMs float64 // of every request; 0 leaves the log without that time
	untimedEvery   int     // every row with such a number says "timeout" in place of its times
}

func (spec chatLog) write(t *testing.T) string {
	r := rand.New(rand.NewPCG(5, 1))
	arrivalsMs := make([]int, spec.rate*spec.seconds)
	for i := range arrivalsMs {
		arrivalsMs[i] = r.IntN(1000 * spec.seconds)
	}
	slices.Sort(arrivalsMs)

	var text strings.Builder
	text.WriteString("timestamp_ms,prompt_tokens,completion_tokens,ttft_ms,latency_ms\n")
	cell := func(ms float64, isKnown bool) string {
		if !isKnown {
			return ""
		}
		return fmt.Sprintf("%.0f", ms)
	}
	for i, arrivalMs := range arrivalsMs {
		promptTokens := 400 + r.IntN(201)
		outputTokens := 100 + r.IntN(41)
		latencyMs := spec.ttftMs + float64(spec.tpotMs*float64(outputTokens-1))
		times := cell(spec.ttftMs, spec.ttftMs > 0) + "," + cell(latencyMs, spec.tpotMs > 0)
		if spec.untimedEvery > 0 && (i+1)%spec.untimedEvery == 0 {
			times = "timeout,timeout"
		}
		fmt.Fprintf(&text, "%d,%d,%d,%s\n", arrivalMs, promptTokens, outputTokens, times)
	}

	path := filepath.Join(t.TempDir(), "log.csv")
	expect.NoError(t, os.WriteFile(path, []byte(text.String()), 0o666))
	return path
}

// onL40S asks for a fleet without a stated margin.
func onL40S(log string, change func(*Question), set ...string) questionArgs {
	return questionArgs{
		trace:  log,
		attain: 0.99,
		vary:   []string{"engine.tensor_parallel_size=1"},
		set:    append([]string{"latency={gpu: l40s, model_name: llama-3.1-8b}", "sla={ttft_ms: 2000, tpot_ms: 40}"}, set...),
		change: func(q *Question) {
			q.WantsDefaultMargin = true
			if change != nil {
				change(q)
			}
		},
	}
}

// onFourSlots is [onL40S] for servers that run four requests at a time. At 2 requests/s of a [chatLog], two of them have
// a p99 TTFT of about 1.9 s. That meets the SLO, but not if they are 15 % slower, which makes it 2.7 s.
func onFourSlots(log string, change func(*Question), set ...string) questionArgs {
	return onL40S(log, change, append([]string{"engine.max_num_seqs=4", "sla.ttft_ms=2300"}, set...)...)
}

func statingMargin(margin float64) func(*Question) {
	return func(q *Question) {
		q.WantsDefaultMargin = false
		q.Margin = margin
	}
}

func recommendationJSON(t *testing.T, r study.Recommendation) string {
	text, err := json.MarshalIndent(r, "", " ")
	expect.NoError(t, err)
	return string(text)
}

func TestServersWithoutAGPUGetNoDefaultMargin(t *testing.T) {
	withoutGPU := steadyQuestion(t)
	withoutGPU.change = func(q *Question) { q.WantsDefaultMargin = true }

	_, answer := withoutGPU.mustAnswer(t)

	expect.Equal(t, "margin", answer.Margin, 0)
}

func TestTheDefaultMarginActsAsAStatedOne(t *testing.T) {
	slow.Skip(t)
	log := chatLog{rate: 2, seconds: 300}.write(t)

	_, byDefault := onFourSlots(log, nil).mustAnswer(t)
	_, stated := onFourSlots(log, statingMargin(0.15)).mustAnswer(t)

	expect.Equal(t, "GPUs", byDefault.Best.GPUs, 3)
	expect.Equal(t, "answer", recommendationJSON(t, byDefault.Recommendation), recommendationJSON(t, stated.Recommendation))
}

func TestWithoutAFleetTheDefaultMarginGivesWayToNone(t *testing.T) {
	slow.Skip(t)
	log := chatLog{rate: 2, seconds: 300}.write(t)

	_, dropped := onFourSlots(log, func(q *Question) { q.MaxGPUs = 2 }).mustAnswer(t)
	_, stated := onFourSlots(log, func(q *Question) {
		statingMargin(0)(q)
		q.MaxGPUs = 2
	}).mustAnswer(t)

	expect.Equal(t, "dropped", *dropped.DroppedMargin, study.DroppedMargin{Margin: 0.15, Reason: study.NoFleetHolds})
	dropped.DroppedMargin = nil
	expect.Equal(t, "answer", recommendationJSON(t, dropped.Recommendation), recommendationJSON(t, stated.Recommendation))
}

func TestTooFewGPUsNeedAFleetWithTheDefaultMargin(t *testing.T) {
	slow.Skip(t)
	numVerdicts := 0
	s, answer := onFourSlots(chatLog{rate: 2, seconds: 300}.write(t), func(q *Question) {
		q.MaxGPUs, q.UserMaxGPUs = 1, 1
		q.RuledOut = func(*study.Recommendation) { numVerdicts++ }
	}).mustAnswer(t)

	expect.NoError(t, s.FillShortfall(t.Context(), answer))

	expect.Equal(t, "verdicts", numVerdicts, 1)
	expect.Equal(t, "margin of the verdict", answer.Margin, 0)
	expect.Equal(t, "needed GPUs", *answer.Shortfall.NeededGPUs, 3)
	expect.Equal(t, "their margin", answer.Shortfall.NeededMargin, 0.15)
	expect.Equal(t, "a load is served", answer.Shortfall.ServedLoad != nil, true)
}

func TestAFleetThatMeetsTheSLOInItsLogNeedsNoMargin(t *testing.T) {
	slow.Skip(t)
	healthy := chatLog{rate: 2, seconds: 300, ttftMs: 100, tpotMs: 24}.write(t)

	for _, c := range []struct {
		name, log string
		set       []string
		wantGPUs  float64
	}{
		{name: "the log meets the SLO", log: healthy, wantGPUs: 2},
		{name: "another load", log: healthy, set: []string{"arrival.speedup=1.01"}, wantGPUs: 3},
		{name: "the log misses it", log: chatLog{rate: 2, seconds: 300, ttftMs: 2400, tpotMs: 24}.write(t), wantGPUs: 3},
		{name: "a fifth has no time", log: chatLog{rate: 2, seconds: 300, ttftMs: 103, tpotMs: 24, untimedEvery: 5}.write(t), wantGPUs: 3},
		{name: "the log lacks a limited time", log: chatLog{rate: 2, seconds: 300, ttftMs: 100}.write(t), wantGPUs: 3},
		{name: "today's fleet misses the SLO as predicted", log: healthy, set: []string{"cluster.num_instances=1"}, wantGPUs: 3},
	} {
		var announcedGPUs []float64
		announce := func(fleet *study.Fleet) { announcedGPUs = append(announcedGPUs, fleet.GPUs) }
		set := append([]string{"cluster.num_instances=2"}, c.set...)

		_, answer := onFourSlots(c.log, func(q *Question) { q.Better, q.Answered = announce, announce }, set...).mustAnswer(t)

		expect.Equal(t, c.name+": GPUs", answer.Best.GPUs, c.wantGPUs)
		expect.Equal(t, c.name+": the margin is dropped", answer.DroppedMargin != nil, c.wantGPUs == 2)
		expect.Equal(t, c.name+": announced GPUs", slices.Compact(announcedGPUs), []float64{c.wantGPUs})
	}
}

// Today's two servers lack only the margin. But the search may choose only a costlier GPU, of which one is enough at
// either speed.
func TestAMarginThatCostsNothingIsKept(t *testing.T) {
	slow.Skip(t)
	healthy := chatLog{rate: 2, seconds: 300, ttftMs: 100, tpotMs: 24}.write(t)
	question := onFourSlots(healthy, nil, "cluster.num_instances=2")
	question.vary = []string{"latency.gpu=h100-sxm"}
	question.prices = map[string]float64{"l40s": 1, "h100-sxm": 9}

	_, answer := question.mustAnswer(t)

	expect.Equal(t, "GPUs", answer.Best.GPUs, 1)
	expect.Equal(t, "today lacks the margin", answer.Baseline.LacksMargin, true)
	expect.Equal(t, "margin", answer.Margin, 0.15)
}
