// Package compare determines whether two sets of runs did the same work, how their metrics differ, and where the
// difference comes from. A run-level metric, such as p90 TTFT, is called a figure; see [Figure].
//
// [Runs] takes the two sides, base and new, and returns a [Result]. Every output format prints that
// one value, so they cannot disagree.
package compare

import (
	"cmp"
	"encoding/json"
	"math"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/stats"
)

// Number is a value that may be missing (NaN, null in JSON) or infinite ("inf" in JSON).
type Number float64

var missingNumber = Number(math.NaN())

// Known reports whether the number is not missing.
func (n Number) Known() bool { return !math.IsNaN(float64(n)) }

// Infinite reports whether the number is infinite.
func (n Number) Infinite() bool { return math.IsInf(float64(n), 0) }

// MarshalJSON implements [json.Marshaler].
func (n Number) MarshalJSON() ([]byte, error) {
	switch {
	case !n.Known():
		return []byte("null"), nil
	case n.Infinite():
		return []byte(`"inf"`), nil
	}
	return json.Marshal(float64(n))
}

// Method is how the sides were compared.
type Method string

const (
	Stretches  Method = "stretches"    // simulations of one trace, resampled by tenths; intervals cover other traffic
	Paired     Method = "paired"       // simulations that pair up by trace and seed; intervals cover more such pairs
	Repeats    Method = "repeats"      // live runs, two or more per side; intervals cover more runs
	Single     Method = "single"       // live runs, only one on a side; no intervals
	Crossed    Method = "crossed"      // simulated against live; intervals cover more live runs
	SideBySide Method = "side_by_side" // simulations of different requests; no intervals
)

// Verdict is the conclusion about a figure. It is empty for figures that only get an interval.
type Verdict string

const (
	NotMeasured Verdict = "not measured"
	Same        Verdict = "the same"
	Faster      Verdict = "faster"
	Slower      Verdict = "slower"
	Higher      Verdict = "higher"
	Lower       Verdict = "lower"
	Cheaper     Verdict = "cheaper"
	Costlier    Verdict = "costlier"
	NotShown    Verdict = "no difference shown"
	Withheld    Verdict = "no verdict" // the change favours less work, or is within the latency model's error
)

// Worse reports whether the new side is worse.
func (v Verdict) Worse() bool { return v == Slower || v == Lower || v == Costlier }

// Better reports whether the new side is better.
func (v Verdict) Better() bool { return v == Faster || v == Higher || v == Cheaper }

// Result is a comparison of two sides.
type Result struct {
	Schema   string       `json:"schema"`
	Version  int          `json:"version"`
	Base     Side         `json:"base"`
	New      Side         `json:"new"`
	Changed  []Difference `json:"changed"` // configuration keys
	SameWork bool         `json:"same_work"`
	Work     []Difference `json:"work"`
	Unit     string       `json:"unit"`           // [PerRequest] or [PerTask]
	Load     string       `json:"load,omitempty"` // set if the sides have several loads

	Method     Method  `json:"method"`
	Assumption string  `json:"assumption,omitempty"` // what the statistical test assumes
	NoVerdict  string  `json:"no_verdict,omitempty"` // why these runs allow no verdict
	Level      float64 `json:"level"`                // significance level for adjusted p-values
	Show       float64 `json:"show"`                 // relative change for which more runs are advised

	Pairing *Pairing   `json:"pairing,omitempty"` // if the runs pair up by trace and seed
	Figures []Figure   `json:"figures"`           // the primary ones first
	Parts   *Breakdown `json:"parts"`             // nil if no request completed in all runs
	Pairs   *Pairs     `json:"pairs"`             // nil unless each side has one run
	Groups  []Group    `json:"groups,omitempty"`  // with [Options].By
	Classes []Group    `json:"classes,omitempty"` // if the requests have classes

	Findings    metrics.Findings `json:"findings"`                  // findings of the comparison; each side has its own too
	Warnings    []string         `json:"warnings"`                  // the texts of all findings
	Regressions []string         `json:"regressions"`               // failed [Gate]s
	Unchecked   []string         `json:"unchecked_gates,omitempty"` // gates that these runs can neither pass nor fail

	// ModelError is the latency model's error on the ratios of two simulations.
	ModelError ModelError `json:"-"`
	// IsPaced is set if all runs are simulations of fixed fleets that kept up with timed arrivals.
	IsPaced bool `json:"-"`
	// Caveat says what the intervals leave out, if that is the main part of Assumption. A screen shows it in its place.
	Caveat string `json:"-"`
	// SameRequests is set if both sides were offered the same requests.
	SameRequests bool `json:"-"`
	// MixesVersions is set if different versions of Reprise simulated or measured the sides.
	MixesVersions bool `json:"-"`
	// StaleBaseline says why no gate can be decided between two releases, and what to do. It is "" if one can.
	StaleBaseline string `json:"-"`
	// Checks has the figures that the gates were applied to.
	Checks []Check `json:"-"`
	// IsTimedLoop is set if all runs kept the same closed loop going for a fixed time, so that their request counts
	// depend on the system's speed.
	IsTimedLoop bool `json:"-"`
	// Interrupted names the repetitions that were left out.
	Interrupted []string `json:"-"`
}

// RestsOnGuessedTasks reports whether a figure is one per task, and may have changed only because the calls of two
// recordings were grouped into tasks differently.
func (r *Result) RestsOnGuessedTasks(f *Figure) bool {
	isPerTask := f.latency == Makespan || (f.perUnit && r.Unit == PerTask)
	isGuessed := r.Base.Findings.Has("tasks_in_doubt") || r.New.Findings.Has("tasks_in_doubt")
	return isPerTask && isGuessed && !r.SameRequests
}

// Side names the runs of a side. The counts come from its first run, or are sums if the runs pair up.
type Side struct {
	Name         string   `json:"name"`
	Runs         []string `json:"runs"`
	Live         bool     `json:"live"`
	Log          bool     `json:"log,omitempty"` // the first run is a request log, which records no settings
	Offered      Number   `json:"offered"`
	Completed    Number   `json:"completed"`
	InputTokens  Number   `json:"input_tokens"`
	OutputTokens Number   `json:"output_tokens"`

	Measured *metrics.Measurement `json:"measured"`
	LessWork string               `json:"less_work,omitempty"` // how it did less than the other side, over all runs
	Findings metrics.Findings     `json:"findings"`            // findings of all its runs
	// DraftShare is the fraction of the output tokens of all its replays that were accepted drafts; nil if not known.
	DraftShare *float64 `json:"accepted_draft_share,omitempty"`

	// LacksName is set for several runs without a folder of their own. Name is then made from that of the first.
	LacksName bool `json:"-"`
	// Argument names the folder or file that holds the side's benchmarks at all loads, or is "". Name tells the loads
	// apart, and a screen that states the load shows this instead.
	Argument string `json:"-"`
	// EqualLengths is set if the traffic is synthetic, and its lengths do not vary.
	EqualLengths bool `json:"-"`
}

// Label returns the side's name on a screen that states its load.
func (s *Side) Label() string { return cmp.Or(s.Argument, s.Name) }

// IsUnnamed reports whether the side's [Side.Label] is only made from the name of its first run.
func (s *Side) IsUnnamed() bool { return s.LacksName && s.Argument == "" }

// Difference is a property that differs between runs, with its value on each side.
type Difference struct {
	What string `json:"what"`
	Base string `json:"base"`
	New  string `json:"new"`
}

// Figure is the comparison of one run-level metric.
type Figure struct {
	Measure
	Primary bool `json:"primary"`
	Estimate
	// Infinite is the estimate with lost requests counted as infinitely slow, and exists only for percentiles. It
	// equals the embedded Estimate, unless it is not measured or is infinite on both sides.
	Infinite *Estimate `json:"failures_infinite,omitempty"`
	// Completed holds the values without lost requests. It is set if the embedded Estimate counts lost requests.
	Completed *Values `json:"completed_only,omitempty"`
}

// HasImproved reports whether the new side has the better value, whatever the verdict.
func (f *Figure) HasImproved() bool {
	if f.higherIsBetter() {
		return f.New > f.Base
	}
	return f.New < f.Base
}

// Values are the values of a figure on both sides, without statistics.
type Values struct {
	Base  Number `json:"base"`
	New   Number `json:"new"`
	Ratio Number `json:"ratio"` // new ÷ base; missing unless both are finite and base is above 0
}

func valuesOf(base, new float64) Values {
	if !(base > 0) || math.IsInf(base+new, 0) {
		return Values{Number(base), Number(new), missingNumber}
	}
	return Values{Number(base), Number(new), Number(new / base)}
}

// Estimate holds a figure's value on both sides and the statistics of its change.
type Estimate struct {
	Base       Number `json:"base"` // mean over the runs; geometric, except for attainment or with a 0
	New        Number `json:"new"`
	BaseSpread Number `json:"base_cv"`
	NewSpread  Number `json:"new_cv"`

	Ratio     Number `json:"ratio"` // new ÷ base
	Low       Number `json:"ratio_low"`
	High      Number `json:"ratio_high"`
	P         Number `json:"p"`
	AdjustedP Number `json:"adjusted_p"`

	Verdict Verdict `json:"verdict,omitempty"`

	// Reason says why the figure is not measured, or why its interval or verdict is missing or surprising.
	Reason string `json:"reason,omitempty"`
	// IsUnrecorded is set if the Reason is only that a run lacks the figure.
	IsUnrecorded bool `json:"-"`

	// The sample size needed to detect a change of [Result].Show: runs per side, or a multiple of
	// the trace's length.
	RunsNeeded  int `json:"runs_needed,omitempty"`
	LongerTrace int `json:"longer_trace,omitempty"`

	runValues [2][]float64 // per-run values of each side
	change    stats.Change
}
