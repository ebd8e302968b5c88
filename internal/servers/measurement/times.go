package measurement

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// Times are the latencies of a request, or their medians, in ms. Unknown ones are NaN.
type Times struct{ TTFTMs, TPOTMs, E2EMs float64 }

func unknown() Times { return Times{math.NaN(), math.NaN(), math.NaN()} }

func (t Times) known() bool { return t.TTFTMs > 0 || t.E2EMs > 0 }

// Of returns the times of a simulated row, with NaN wherever t has NaN, so that the measured and the simulated
// medians cover the same requests.
func (t Times) Of(r *metrics.Row) Times {
	where := func(measured, simulated float64) float64 {
		if math.IsNaN(measured) {
			return measured
		}
		return simulated
	}
	return Times{where(t.TTFTMs, r.TTFTMs()), where(t.TPOTMs, r.TPOTMs()), where(t.E2EMs, r.E2EMs())}
}

// The usual range of the time per token. Each unit of time is a thousand times the next, so a time in
// the wrong unit lies outside.
const (
	shortestTokenMs = 1
	longestTokenMs  = 1000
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
func timesOf(n *trace.Node) (t Times, unusable string) {
	r := tasks.Recorded(n)
	switch {
	case r == nil:
		return unknown(), reasonUntimed
	case n.Details.Finish == trace.FinishFailed:
		return unknown(), reasonFailed
	case n.Details.Finish == trace.FinishCancelled:
		return unknown(), reasonCancelled
	case n.Details.Finish == tasks.FinishCutOff:
		return unknown(), reasonCutOff
	}
	since := func(ms float64) float64 { return math.Round((ms-r.StartMs)*1e3) / 1e3 } // Unix times are not exact below that
	return derive(since(r.FirstTokenMs), since(r.EndMs), n.OutputTokens)
}

// derive returns the times of a request from its TTFT, its total latency and its output tokens. If the last token
// came within 1 % of the first, at less than 1 ms a token, the answer was not streamed, and its TTFT is not used.
func derive(ttftMs, e2eMs float64, tokens int32) (t Times, unusable string) {
	t = unknown()
	if ttftMs > 0 {
		t.TTFTMs = ttftMs
	}
	if e2eMs > 0 {
		t.E2EMs = e2eMs
	}
	decodeMs := t.E2EMs - t.TTFTMs
	tokenMs := decodeMs / float64(tokens-1)
	atOnce := math.Abs(decodeMs) <= t.E2EMs/100 && tokenMs < shortestTokenMs
	switch {
	case !t.known():
		return t, reasonUntimed
	case decodeMs < -t.E2EMs/100:
		return unknown(), reasonReversed
	case tokens < 2:
	case atOnce:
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
	return fit.Quantile(known, q)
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
	recorded bool // Reprise took the times, so their unit is certain

	times    []Times
	tokensMs []float64 // the time per token of each, or NaN
	reversed int
	untimed  int
}

// add counts a request, and reports whether it has times.
func (c *timeSet) add(t Times, unusable string, tokens int32) bool {
	if unusable == reasonReversed {
		c.reversed++
	}
	if unusable == reasonUntimed {
		c.untimed++
	}
	if unusable != "" {
		return false
	}
	tokenMs := t.TPOTMs
	if math.IsNaN(tokenMs) && tokens > 1 {
		tokenMs = t.E2EMs / float64(tokens)
	}
	c.times = append(c.times, t)
	c.tokensMs = append(c.tokensMs, tokenMs)
	return true
}

// Doubt questions the unit or the clock of measured times.
type Doubt struct {
	Text       string // "" if the times are plausible
	Remedy     string // a sentence
	Impossible bool   // no server has such times, or they are too coarse to tell anything
	Coarse     bool   // it is about the clock
}

// Message returns the doubt as a statement with its remedy.
func (d Doubt) Message() *usererr.Error { return usererr.New("%s", d.Text).Remedy("%s", d.Remedy) }

// doubt questions the unit of the times if most first tokens come after the last, if the median token takes less
// than 1 ms or more than 1 s, or if the median TTFT is below 1 ms. Otherwise it checks the clock.
func (c *timeSet) doubt() Doubt {
	remedy := "Check the unit of the times, which a column's name states, as in ttft_ms or latency_s."
	if c.recorded {
		remedy = "Check that a real model answered, because a mock's times say nothing of a server."
	}
	ttftMs, tokenMs := Quantiles(c.times, 0.5).TTFTMs, quantile(c.tokensMs, 0.5, func(ms float64) float64 { return ms })
	switch {
	case c.reversed > len(c.times):
		return Doubt{Text: "most requests have their first token after their last", Remedy: remedy, Impossible: true}
	case tokenMs < shortestTokenMs || tokenMs > longestTokenMs:
		return Doubt{Text: "a token takes " + human.Duration(tokenMs) + ", which is implausible", Remedy: remedy}
	case ttftMs < shortestTokenMs:
		return Doubt{Text: "the first token takes only " + human.Duration(ttftMs), Remedy: remedy, Impossible: true}
	}
	return c.coarseness().doubt(Quantiles(c.times, 0.5))
}

// call is a call of a trace, with its recorded start.
type call struct {
	*trace.Node
	task    string
	startMs float64
}

// eachCall visits the calls whose start is known, in the order of their starts.
func eachCall(t trace.Trace, visit func(call) error) error {
	independent := t.Report().Independent
	var unsorted []call
	err := trace.Each(t, func(task *trace.Task) error {
		for i := range task.Nodes {
			c := call{&task.Nodes[i], task.ID, math.NaN()}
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
	slices.SortStableFunc(unsorted, func(a, b call) int { return cmp.Compare(a.startMs, b.startMs) })
	for i := 0; i < len(unsorted) && err == nil; i++ {
		err = visit(unsorted[i])
	}
	return err
}

// failures counts the requests of a log that failed without any output.
func failures(r *trace.Report) (n int) {
	for _, left := range r.LeftOut {
		if left.Reason == tasks.FailedRequest {
			n += left.Rows
		}
	}
	return n
}
