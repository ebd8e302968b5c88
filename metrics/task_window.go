package metrics

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
)

// Window holds the keys of `metrics:`: the part of a run that latencies, rates, shares and task
// figures cover. The zero value is the whole run.
type Window struct {
	WarmUp  *WarmUp  `yaml:"warm_up" json:"warm_up" doc:"unmeasured start; caches and running tasks carry over" null:"none"`
	Seconds *float64 `yaml:"window_s" json:"window_s" doc:"measured time after the warm-up" null:"until the run ends"`
}

// WarmUp says when the window starts. Exactly one field is set.
type WarmUp struct {
	Tasks   *int     `yaml:"tasks,omitempty" json:"tasks,omitempty" doc:"length in finished tasks"`
	Seconds *float64 `yaml:"seconds,omitempty" json:"seconds,omitempty" doc:"length in seconds"`
}

// Validate reports every invalid setting as a [setting.Error].
func (w Window) Validate() error {
	const longest = 1e12
	var p setting.Problems
	if s := w.Seconds; s != nil {
		p.Check(*s > 0 && *s <= longest, "window_s", *s, "above 0 and at most 1,000,000,000,000 seconds")
	}
	if w.WarmUp == nil {
		return p.Err()
	}
	n, s := w.WarmUp.Tasks, w.WarmUp.Seconds
	if n == nil && s == nil {
		needs := usererr.Needs(usererr.This, "a number of tasks or of seconds").
			Remedy("Add one, such as %s, or remove the section.", usererr.Sibling("warm_up.tasks").To(100))
		p.Add(invalid.Setting("warm_up", "empty", needs))
	}
	if n != nil {
		p.Check(*n >= 0, "warm_up.tasks", *n, "at least 0 tasks")
	}
	if s != nil {
		p.Check(*s >= 0 && *s <= longest, "warm_up.seconds", *s, "from 0 to 1,000,000,000,000 seconds")
	}
	if s != nil && n != nil {
		conflict := usererr.Conflict(usererr.This, usererr.Sibling("warm_up.tasks")).Because("both end the warm-up").
			Remedy("Remove one of them.")
		p.Add(invalid.Setting("warm_up.seconds", *s, conflict))
	}
	return p.Err()
}

// interval is a window on the clock of a run.
type interval struct {
	startMs, lengthMs float64
	exclusive         bool // an end at exactly startMs belongs to the warm-up
	limited           bool // it is not the whole run
	priming, primed   bool // a snapshot has sent priming calls; they have ended

	// While awaited > 0, the start is unknown: it is the end of the awaited-th task. Ends arrive out
	// of order, but once that many are known, their maximum is an upper bound.
	awaited int
	endsMs  []float64
	boundMs float64
}

func newInterval(w Window) interval {
	v := interval{lengthMs: math.Inf(1), boundMs: math.Inf(1), limited: w != Window{}}
	if w.Seconds != nil {
		v.lengthMs = *w.Seconds * 1000
	}
	if u := w.WarmUp; u != nil && u.Tasks != nil {
		v.awaited = *u.Tasks
	} else if u != nil {
		v.startMs = *u.Seconds * 1000
	}
	v.exclusive = v.awaited > 0 || v.startMs > 0
	return v
}

// ended records the end of a task.
func (v *interval) ended(atMs float64) {
	if v.awaited == 0 {
		return
	}
	v.endsMs = append(v.endsMs, atMs)
	if len(v.endsMs) == v.awaited {
		v.boundMs = slices.Max(v.endsMs)
	}
}

// known reports whether the start is known, given all ends before nowMs. With too few tasks at the
// end of the run (+Inf), the window never starts.
func (v *interval) known(nowMs float64) bool {
	v.primed = v.primed || math.IsInf(nowMs, 1)
	switch {
	case v.awaited == 0:
	case v.boundMs < nowMs:
		slices.Sort(v.endsMs)
		v.startMs, v.awaited = v.endsMs[v.awaited-1], 0
	case math.IsInf(nowMs, 1):
		v.startMs, v.awaited = nowMs, 0
	}
	return v.awaited == 0
}

// started reports whether the start has become known and will not move any more.
func (v *interval) started() bool { return v.awaited == 0 && (v.primed || !v.priming) }

func (v *interval) endMs() float64 { return v.startMs + v.lengthMs }

// precedes reports whether atMs belongs to the warm-up.
func (v *interval) precedes(atMs float64) bool { return v.exclusive && atMs <= v.startMs }

func (v *interval) contains(atMs float64) bool { return !v.precedes(atMs) && atMs <= v.endMs() }
