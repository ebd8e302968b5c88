package fleet

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/metrics"
)

// MaxWindows limits the windows of an [Attainment].
const MaxWindows = 100_000

// Attainment counts, for each window of arrival, the requests of a run that met an SLA.
type Attainment struct {
	SLA      *metrics.SLA
	WindowMs float64
	Overflow bool // a request arrived after the last window
	windows  []tally
}

type tally struct{ requests, good int64 }

// share returns good ÷ requests, or nil without requests.
func (t tally) share() *float64 {
	if t.requests == 0 {
		return nil
	}
	return new(float64(t.good) / float64(t.requests))
}

// Row counts an ended request. An incomplete request misses the SLA, but a request cut short by the
// run's time limit is ignored.
func (a *Attainment) Row(r *metrics.Row) {
	a.Overflow = a.Overflow || r.ArrivalMs/a.WindowMs >= MaxWindows
	if a.Overflow || r.Reason == metrics.TimeCap {
		return
	}
	i := int(r.ArrivalMs / a.WindowMs)
	for len(a.windows) <= i {
		a.windows = append(a.windows, tally{})
	}
	a.windows[i].requests++
	if r.Status == metrics.Completed && a.SLA.Good(r) {
		a.windows[i].good++
	}
}

// meets reports whether at least a share of the window's requests met the SLA.
func (a *Attainment) meets(window int, share float64) bool {
	const rounding = 1e-12
	return window >= len(a.windows) || a.windows[window].requests == 0 || *a.windows[window].share() >= share-rounding
}

// Trial is a run with a fixed number of instances.
type Trial struct {
	Instances int
	Attainment
	EndMs float64 // when its last request ended; 0: as in the configured run
}

// Study holds the results of the configured run and of the fixed-size trials.
type Study struct {
	Pool   PoolInfo
	Attain float64 // share of each window's requests that must meet the SLA
	Trials []Trial // by ascending size

	Actual     Attainment // of the run as configured
	Sizes      Sizes
	EndMs      float64
	Configured *metrics.Summary // of the same run; may be nil
}

// Ideal compares a run's fleet with the smallest sufficient fleet in each window.
type Ideal struct {
	System   string           `json:"system,omitempty"` // as configured
	Findings metrics.Findings `json:"findings"`
	WindowMs float64          `json:"window_ms"`
	Attain   float64          `json:"attain"`
	Largest  int              `json:"largest_size"`
	Within   *float64         `json:"within_sla"`
	// NeededGPUHours counts the largest size for the windows that no size met.
	NeededGPUHours float64  `json:"needed_gpu_hours"`
	HadGPUHours    float64  `json:"had_gpu_hours"` // with starting and draining instances
	Below          int      `json:"windows_below"`
	Unmet          int      `json:"windows_unmet"`
	Note           string   `json:"note"`
	Windows        []Window `json:"windows"`
	// Configured is the summary of the run as configured, with the findings above; it may be nil.
	Configured *metrics.Summary `json:"-"`
}

// Window is one window of arrivals.
type Window struct {
	StartMs  float64  `json:"start_ms"`
	Requests int64    `json:"requests"`
	Needed   *int     `json:"needed"`     // nil: no size met the SLA
	Had      float64  `json:"had"`        // mean number of ready instances
	Within   *float64 `json:"within_sla"` // share of the requests, in the run as configured
	TooFew   bool     `json:"too_few"`
}

// Ideal takes, for each window, the smallest size whose trial met the SLA there.
func (s *Study) Ideal() *Ideal {
	d := &Ideal{
		WindowMs: s.Actual.WindowMs, Attain: s.Attain, Largest: s.Trials[len(s.Trials)-1].Instances, Windows: []Window{},
		Note: "An estimate: each size runs the whole trace, so a window inherits that size's queues and caches.",
	}
	var all tally
	for i, t := range s.Actual.windows {
		w := Window{StartMs: float64(float64(i) * d.WindowMs), Requests: t.requests, Within: t.share()}
		endMs := min(w.StartMs+d.WindowMs, max(s.EndMs, w.StartMs+1))
		ready := s.Sizes.InstanceMs(func(p metrics.PoolSize) int { return p.Ready }, w.StartMs, endMs)
		w.Had = math.Round(ready/(endMs-w.StartMs)*1e6) / 1e6
		trial, met := s.needed(i)
		size := trial.Instances
		if met {
			w.Needed = &size
		} else {
			d.Unmet++
		}
		if w.TooFew = t.requests > 0 && w.Had < float64(size); w.TooFew {
			d.Below++
		}
		neededMs := min(d.WindowMs, max(cmp.Or(trial.EndMs, s.EndMs)-w.StartMs, 1)) // without the configured fleet's backlog
		d.NeededGPUHours += s.Pool.gpuHours(float64(size) * neededMs)
		d.HadGPUHours += s.Pool.gpuHours(s.Sizes.InstanceMs(metrics.PoolSize.Paid, w.StartMs, endMs))
		d.Windows = append(d.Windows, w)
		all = tally{all.requests + t.requests, all.good + t.good}
	}
	d.Within = all.share()
	if d.Unmet > 0 {
		d.Findings.Add("no_size", "No size met the SLA in %s, where the sum counts %s: try larger sizes with --instances, or another layout.",
			human.Plural(d.Unmet, "window"), human.Plural(d.Largest, "instance"))
	}
	if c := s.Configured; c != nil {
		d.System = c.System
		// The windows say where the configured fleet was too small.
		d.Findings.Join(slices.DeleteFunc(slices.Clone(c.Findings), func(f metrics.Finding) bool { return f.Code == "overload" })...)
		d.Configured = new(*c)
		d.Configured.Findings = d.Findings
	}
	return d
}

// needed returns the smallest trial that met the SLA in a window, or else the largest.
func (s *Study) needed(window int) (t *Trial, met bool) {
	for i := range s.Trials {
		if t := &s.Trials[i]; t.meets(window, s.Attain) {
			return t, true
		}
	}
	return &s.Trials[len(s.Trials)-1], false
}
