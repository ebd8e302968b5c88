package measurement

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// Times are the latencies of a request, or their medians, in ms. Unknown ones are NaN.
type Times struct{ TTFTMs, TPOTMs, E2EMs float64 }

func unknownTimes() Times { return Times{math.NaN(), math.NaN(), math.NaN()} }

func (t Times) hasTTFTOrE2E() bool { return t.TTFTMs > 0 || t.E2EMs > 0 }

// Of returns the times of a simulated row, with NaN wherever t has NaN, so that the measured and the simulated
// medians cover the same requests.
func (t Times) Of(r *metrics.Row) Times {
	ifMeasured := func(measured, simulated float64) float64 {
		if math.IsNaN(measured) {
			return measured
		}
		return simulated
	}
	return Times{
		ifMeasured(t.TTFTMs, r.TTFTMs()),
		ifMeasured(t.TPOTMs, r.TPOTMs()),
		ifMeasured(t.E2EMs, r.E2EMs()),
	}
}

// The usual range of the time per token. Each unit of time is a thousand times the next, so a time in
// the wrong unit lies outside.
const (
	minTokenMs = 1
	maxTokenMs = 1000
)

// Why a request's times are not used.
const (
	reasonFailed    = "failed"
	reasonCancelled = "cancelled"
	reasonCutOff    = "cut off by the end of the benchmark, so only load"
	reasonUntimed   = "no measured time"
	reasonReversed  = "first token after the last"
)

// timesOf returns the measured times of a call, or else the reason why it has none that can be used.
func timesOf(n *trace.Node) (t Times, skipReason string) {
	r := tasks.Recorded(n)
	switch {
	case r == nil:
		return unknownTimes(), reasonUntimed
	case n.Details.Finish == trace.FinishFailed:
		return unknownTimes(), reasonFailed
	case n.Details.Finish == trace.FinishCancelled:
		return unknownTimes(), reasonCancelled
	case n.Details.Finish == tasks.FinishCutOff:
		return unknownTimes(), reasonCutOff
	}

	// Round, because Unix times are not exact below a microsecond.
	since := func(ms float64) float64 { return math.Round((ms-r.StartMs)*1e3) / 1e3 }
	t, skipReason = deriveTimes(since(r.FirstTokenMs), since(r.EndMs), n.OutputTokens)

	// Hidden reasoning precedes the first token.
	if hidden := hiddenTokensOf(n); hidden > 0 && t.TPOTMs > 0 {
		row := metrics.Row{OutputTokens: n.OutputTokens, HiddenTokens: hidden, FirstMs: t.TTFTMs, LastMs: t.E2EMs}
		t.TPOTMs = row.TPOTMs()
	}
	return t, skipReason
}

// deriveTimes returns the times of a request from its TTFT, its total latency and its output tokens. If the last token
// came within 1 % of the first, at less than 1 ms a token, the answer was not streamed, and its TTFT is not used.
func deriveTimes(ttftMs, e2eMs float64, tokens int32) (t Times, skipReason string) {
	t = unknownTimes()
	if ttftMs > 0 {
		t.TTFTMs = ttftMs
	}
	if e2eMs > 0 {
		t.E2EMs = e2eMs
	}

	decodeMs := t.E2EMs - t.TTFTMs
	tokenMs := decodeMs / float64(tokens-1)
	notStreamed := math.Abs(decodeMs) <= t.E2EMs/100 && tokenMs < minTokenMs
	switch {
	case !t.hasTTFTOrE2E():
		return t, reasonUntimed
	case decodeMs < -t.E2EMs/100:
		return unknownTimes(), reasonReversed
	case tokens < 2:
	case notStreamed:
		t.TTFTMs = math.NaN()
	default:
		t.TPOTMs = tokenMs
	}
	return t, ""
}

// quantile returns a quantile of the values that are not NaN, or NaN.
func quantile[T any](list []T, q float64, value func(T) float64) float64 {
	var known []float64
	for _, item := range list {
		if v := value(item); !math.IsNaN(v) {
			known = append(known, v)
		}
	}
	return regression.Quantile(known, q)
}

// Quantiles returns a quantile of each time.
func Quantiles(list []Times, q float64) Times {
	return Times{
		quantile(list, q, func(t Times) float64 { return t.TTFTMs }),
		quantile(list, q, func(t Times) float64 { return t.TPOTMs }),
		quantile(list, q, func(t Times) float64 { return t.E2EMs }),
	}
}

// timeSet holds the times of the requests that are compared, and the counts that show a wrong unit or clock.
type timeSet struct {
	isRecording bool // Reprise took the times, so their unit is certain

	times       []Times
	perTokenMs  []float64 // the time per token of each, or NaN
	numReversed int
	numUntimed  int
}

// add counts a request, and returns true if it has usable times.
func (s *timeSet) add(t Times, skipReason string, tokens int32) bool {
	if skipReason == reasonReversed {
		s.numReversed++
	}
	if skipReason == reasonUntimed {
		s.numUntimed++
	}
	if skipReason != "" {
		return false
	}

	tokenMs := t.TPOTMs
	if math.IsNaN(tokenMs) && tokens > 1 {
		tokenMs = t.E2EMs / float64(tokens)
	}
	s.times = append(s.times, t)
	s.perTokenMs = append(s.perTokenMs, tokenMs)
	return true
}

// TimingWarning says that the unit or the clock of measured times looks wrong.
type TimingWarning struct {
	Text       string // "" if the times are plausible
	Remedy     string // a sentence
	Impossible bool   // no server has such times, or they are too coarse to tell anything
	Coarse     bool   // the warning is about the clock's resolution, not the unit
}

// Message returns the warning as a statement with its remedy.
func (w TimingWarning) Message() *usererr.Error {
	return usererr.New("%s", w.Text).Remedy("%s", w.Remedy)
}

// warning questions the unit of the times if most first tokens come after the last, if the median token takes less
// than 1 ms or more than 1 s, or if the median TTFT is below 1 ms. Otherwise it checks the clock.
func (s *timeSet) warning() TimingWarning {
	remedy := "Check the unit of the times, which a column's name states, as in ttft_ms or latency_s."
	if s.isRecording {
		remedy = "Check that a real model answered, because a mock's times say nothing of a server."
	}

	medians := Quantiles(s.times, 0.5)
	tokenMs := quantile(s.perTokenMs, 0.5, func(ms float64) float64 { return ms })
	switch {
	case s.numReversed > len(s.times):
		return TimingWarning{
			Text:       "most requests have their first token after their last",
			Remedy:     remedy,
			Impossible: true,
		}
	case tokenMs < minTokenMs || tokenMs > maxTokenMs:
		return TimingWarning{
			Text:   "a token takes " + human.Duration(tokenMs) + ", which is implausible",
			Remedy: remedy,
		}
	case medians.TTFTMs < minTokenMs:
		return TimingWarning{
			Text:       "the first token takes only " + human.Duration(medians.TTFTMs),
			Remedy:     remedy,
			Impossible: true,
		}
	}
	return s.coarseness().warning(medians)
}

// timedCall is a call of a trace, with its recorded start.
type timedCall struct {
	*trace.Node
	taskID  string
	startMs float64
}

// eachCall visits the calls whose start is known, in the order of their starts.
func eachCall(t trace.Trace, visit func(timedCall) error) error {
	// Independent calls already come in order. The calls of other traces are collected and sorted first.
	independent := t.Report().Independent
	var unsorted []timedCall
	err := trace.Each(t, func(task *trace.Task) error {
		for i := range task.Nodes {
			c := timedCall{&task.Nodes[i], task.ID, math.NaN()}
			if r := tasks.Recorded(c.Node); independent {
				c.startMs = task.ReleaseMs
			} else if r != nil {
				c.startMs = r.StartMs
			}

			switch {
			case c.Kind != trace.LLM || math.IsNaN(c.startMs):
			case independent:
				return visit(c)
			default:
				unsorted = append(unsorted, c)
			}
		}
		return nil
	})

	slices.SortStableFunc(unsorted, func(a, b timedCall) int { return cmp.Compare(a.startMs, b.startMs) })
	for i := 0; i < len(unsorted) && err == nil; i++ {
		err = visit(unsorted[i])
	}
	return err
}

// numFailedRequests counts the requests of a log that failed without any output.
func numFailedRequests(r *trace.Report) (n int) {
	for _, leftOut := range r.LeftOut {
		if leftOut.Reason == tasks.FailedRequest {
			n += leftOut.Rows
		}
	}
	return n
}
