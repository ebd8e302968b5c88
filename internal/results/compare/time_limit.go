package compare

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// excuseTimeLimit keeps a time limit from deciding a comparison. Which calls are open when a run's time is up is
// chance, so they count neither as infinitely slow nor as less work. A limit that only some runs have is a way
// of dropping work like any other.
func (c *comparison) excuseTimeLimit() {
	const key = "limits.max_sim_time_ms"
	if slices.ContainsFunc(c.all, func(r *run) bool { return r.Setting(key).Num != c.all[0].Setting(key).Num }) {
		return
	}
	for _, r := range c.all {
		if r.Lost > 0 {
			r.excuseCutOff()
		}
	}
}

// excuseCutOff moves the calls that the time limit cut or left unsent from the lost ones to [coverage].cutOff.
// A call that the server had stalled or starved stays lost: it had taken longer than every completed call, by more
// than its own tokens explain. In a batch job, calls wait that long by design.
func (r *run) excuseCutOff() {
	const slack = 2 // a longer context makes each token slower
	arrival, end := r.Requests.Numbers("arrival_ms"), r.Requests.Numbers("end_ms")
	tokens, tpot := r.Requests.Numbers("output_tokens"), r.Requests.Numbers(TPOT.Column)
	var longestMs, slowestTokenMs float64
	for i, completed := range r.Completed {
		if completed {
			longestMs = max(longestMs, end[i]-arrival[i])
		}
		if completed && tpot[i] > slowestTokenMs {
			slowestTokenMs = tpot[i]
		}
	}
	reasons, mayWait := r.Requests.Texts("reason"), r.IsBatchJob()
	for i, lost := range r.lost {
		isInTime := end[i]-arrival[i] <= longestMs+float64(slack*tokens[i]*slowestTokenMs)
		if lost && reasons.At(i) == string(metrics.TimeCap) && (isInTime || mayWait) {
			r.lost[i] = false
			r.cutOff++
		}
	}
	if !r.Timed() { // a timed run has not counted them
		unsent := min(r.unlisted, int(r.Summary.Get(summarykey.AccountingReasons).Get("not_released."+string(metrics.TimeCap)).Int()))
		r.unlisted -= unsent
		r.cutOff += int64(unsent)
	}
}

// fewerWithinLimit says how a side did less of the work if the time limit stopped it far behind the other side, and
// otherwise returns "". In a timed run the number of calls is a result.
func (c *comparison) fewerWithinLimit(side int) string {
	wasStopped := slices.ContainsFunc(c.sides[side], func(r *run) bool { return r.cutOff > 0 && !r.Timed() })
	completed := c.meanOfSides(summarykey.AccountingCompleted)
	mine, other := completed[side], completed[1-side]
	if wasStopped && mine+1 < minPaired*other { // one call decides nothing, however few there are
		return fmt.Sprintf("completed %s calls within the time limit, against %s", human.Short(mine), human.Short(other))
	}
	return ""
}

// asGated returns a figure as a gate judges it. The attainment then leaves out the calls that were cut off.
func (c *comparison) asGated(key string) *Figure {
	f := *c.figure(key)
	if key == attainment && slices.ContainsFunc(c.all, func(r *run) bool { return r.cutOff > 0 }) {
		counted := c.meanOf(func(r *run) float64 { return float64(r.Calls-r.cutOff) / float64(r.Calls) })
		f.Base = min(1, f.Base/Number(counted[0]))
		f.New = min(1, f.New/Number(counted[1]))
		f.Ratio = valuesOf(float64(f.Base), float64(f.New)).Ratio
	}
	return &f
}
