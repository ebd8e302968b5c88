package compare

import (
	"cmp"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// coverage says which requests of a run its figures cover, by the rules of [metrics.Measurement].
type coverage struct {
	metrics.Measurement
	served, lost []bool // by row: it completed inside the window; it was due but did not complete
	unlisted     int    // lost calls without a row
	cutOff       int64  // the calls among Lost that the two fields above leave out; see [comparison.excuseTimeLimit]
}

func (r *run) cover() {
	r.coverage = coverage{Measurement: r.Measured(), served: make([]bool, r.Requests.Len), lost: make([]bool, r.Requests.Len)}
	r.unlisted = int(r.Lost)
	arrival, end := r.Requests.Numbers("arrival_ms"), r.Requests.Numbers("end_ms")
	cutOffMs, windowEndMs := r.Figure(summarykey.TasksProfileCutOffMs), r.StartMs+float64(1000*runs.Number(r.Setting("metrics.window_s"))) // or NaN
	longestMs, oldestMs := 0.0, math.Inf(1)
	for i, completed := range r.Completed {
		if completed {
			longestMs = max(longestMs, end[i]-arrival[i])
		}
		if completed && !r.warmingUp(end[i]) {
			oldestMs = min(oldestMs, arrival[i])
		}
	}
	for i, completed := range r.Completed {
		switch {
		case completed:
			r.served[i] = r.Contains(end[i])
		case r.warmingUp(end[i]) && arrival[i] < oldestMs, arrival[i] > windowEndMs:
		case (end[i] >= cutOffMs || end[i] >= windowEndMs) && end[i]-arrival[i] <= longestMs:
		default:
			r.lost[i] = true
			r.unlisted = max(0, r.unlisted-1)
		}
	}
}

func (r *run) warmingUp(atMs float64) bool { return r.StartMs > 0 && atMs <= r.StartMs }

// latencies returns a latency by row: NaN outside the window, and ifLost for a lost request.
func (r *run) latencies(l *Latency, ifLost float64) []float64 {
	values := r.OfMeasured(l.Column)
	for i, lost := range r.lost {
		if lost {
			values[i] = ifLost
		}
	}
	return values
}

// makespans returns the makespan of each task, and ifLost for one that lost a call. A task that the
// planned end of the run cut off has none, unless an SLO counts it as a miss.
func (r *run) makespans(ifLost float64) []float64 {
	ids, lost := r.Requests.Texts("task_id"), map[string]bool{}
	for i := range r.lost {
		if r.lost[i] {
			lost[ids.At(i)] = true
		}
	}
	values := make([]float64, len(r.tasks))
	for i, t := range r.tasks {
		switch {
		case t.Completed:
			values[i] = t.MakespanMs
		case t.Judged, lost[ids.At(t.FirstRow)], r.unlisted > 0 && !r.Timed():
			values[i] = ifLost
		default:
			values[i] = math.NaN()
		}
	}
	return values
}

// shortfall is the part of some work that was not done.
type shortfall struct{ missed, due float64 }

// exceeds requires a larger amount and a larger share, since a faster system is given more work in a
// fixed time.
func (s shortfall) exceeds(other shortfall) bool {
	return s.missed > other.missed*(1+rounding) && !(s.missed/s.due <= other.missed/other.due)
}

// effort is the work of a side, as a mean over its runs.
type effort struct {
	calls, tokens shortfall // in the window
	refused       shortfall // rejected and failed calls of the whole run
}

func effortOf(side []*run) (e effort) {
	for _, r := range side {
		e.calls.missed += float64(r.Lost - r.cutOff + r.Clipped)
		e.calls.due += float64(r.Calls)
		e.refused.missed += r.Figure(summarykey.AccountingRejected) + r.Figure(summarykey.AccountingFailed)
		e.refused.due += r.Figure(summarykey.AccountingOffered)
		r.addTokens(&e.tokens)
	}
	for _, sum := range []*float64{&e.calls.missed, &e.calls.due, &e.tokens.missed, &e.tokens.due, &e.refused.missed, &e.refused.due} {
		*sum /= float64(len(side))
	}
	return e
}

// addTokens counts the tokens of lost calls, and those that completed calls still owe.
func (r *run) addTokens(s *shortfall) {
	input := r.Requests.Numbers("input_tokens")
	output := r.Requests.Numbers("output_tokens")
	wanted := r.Requests.Numbers("requested_output_tokens")
	forced := r.Info.Live == nil || r.Info.Live.Level > 0 // otherwise the model chose the lengths
	for i := range input {
		tokens := input[i] + wanted[i]
		switch {
		case math.IsNaN(tokens):
		case r.lost[i]:
			s.missed, s.due = s.missed+tokens, s.due+tokens
		case r.served[i] && forced && output[i] < wanted[i]:
			s.missed, s.due = s.missed+wanted[i]-output[i], s.due+tokens
		case r.served[i]:
			s.due += tokens
		}
	}
}

// weighWork notes which side did less of the work than the other. Counting lost calls as infinitely
// slow is not enough: dropping a few large ones makes all the others faster.
func (c *comparison) weighWork() {
	efforts := [2]effort{effortOf(c.sides[0]), effortOf(c.sides[1])}
	for i, side := range []*Side{&c.Base, &c.New} {
		mine, other := efforts[i], efforts[1-i]
		switch {
		case mine.calls.exceeds(other.calls):
			side.LessWork = fmt.Sprintf("lost or cut short %s of %s calls, against %s",
				human.Short(mine.calls.missed), human.Short(mine.calls.due), human.Short(other.calls.missed))
		case mine.tokens.exceeds(other.tokens):
			side.LessWork = fmt.Sprintf("left %s tokens unserved, against %s", human.Short(mine.tokens.missed), human.Short(other.tokens.missed))
		case mine.refused.exceeds(other.refused) && mine.calls.missed >= other.calls.missed:
			side.LessWork = fmt.Sprintf("rejected or failed %s calls in the whole run, against %s", human.Short(mine.refused.missed), human.Short(other.refused.missed))
		default:
			side.LessWork = c.fewerWithinLimit(i)
		}
	}
	c.New.LessWork = cmp.Or(c.shared.fewerTasks, c.New.LessWork, c.shared.fewerCalls)
}

// barred reports whether a side may not win. Missing tasks are no failed requests, so no option ignores them.
func (c *comparison) barred(s *Side) bool {
	return s.LessWork != "" && (c.options.Failures != FailuresIgnore || s.LessWork == c.shared.fewerTasks)
}

// withhold takes back a verdict in favour of a side that did less work.
func (c *comparison) withhold(e *Estimate) {
	switch {
	case e.Verdict.Better() && c.barred(&c.New):
		e.Verdict, e.Reason = Withheld, "new did less of the work"
	case e.Verdict.Worse() && c.barred(&c.Base):
		e.Verdict, e.Reason = Withheld, "base did less of the work"
	}
}
