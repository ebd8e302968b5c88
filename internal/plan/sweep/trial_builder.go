package sweep

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics/schedule"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trial"
	"github.com/reprise-sim/reprise/internal/workload/frommetrics"
	"github.com/reprise-sim/reprise/internal/workload/repeats"
)

// TrialBuilder turns configurations into trials. Goroutines may share it once its fields are set.
type TrialBuilder struct {
	Runner *trial.Runner
	Build  string             // identifies the program
	Prices map[string]float64 // the price of a GPU-hour, by the GPU's name in the catalogue
	Target study.Target       // Open fills in the SLA and the trace

	// Excerpts says that fleets are compared on an [Excerpt], if there is one. Set it before [TrialBuilder.Open].
	Excerpts bool

	// LowersDefaults makes each point lower the defaults with which its servers would not start, as a simulation does. A
	// search for a fleet leaves it off, because it states such values itself.
	LowersDefaults bool

	// Judge, if set, checks the summary of each trial of a sweep that ran to its end. Its error goes into the row.
	Judge func(summary []byte) error
	// WithRemedies, if set, adds advice to the error of a given point that is refused. Goroutines call it concurrently.
	WithRemedies func(error) error
	// Tell, if set, receives an event for each trial and each knee. Goroutines call it concurrently.
	Tell func(study.Event)
	// DropsLimit, if set, is called before a study starts again without its limit.
	DropsLimit func(*study.DroppedLimit)
	// SlowerFactor, if above 0, makes a sweep repeat its loads with the time of each forward pass multiplied by it.
	SlowerFactor float64

	lengths      SearchLengths  // see [TrialBuilder.BeginSearch]
	durationFlag schedule.Cause // of those lengths

	isSweepSearch bool // each point of the grid gets its lengths here, whereas a recommendation states them itself

	sharedContexts SharedContexts // of a sweep's grid

	tracesBySettings map[string]openedTrace
	rebuiltTraces    []*frommetrics.Trace // see [Folder.Keep]
	repeatRule       *repeats.Rule        // nil without [TrialBuilder.RepeatShortTrace]
	digests          sync.Map             // see [TrialBuilder.cachedDigest]
	excerpts         sync.Map             // see [TrialBuilder.excerptOf]
	longestCalls     sync.Map             // see [TrialBuilder.longestCall]

	lastRefused atomic.Pointer[refusedServers] // see [TrialBuilder.shareProbes]

	repetitionsByDigest  sync.Map // the [Repetition] of each longer run of a sweep
	needsRepeatsByDigest sync.Map // true for an answer of a sweep whose file needs arrival.repeat for a verdict
}

// Point is a configuration that is ready to run. Its exported fields are part of a trial's [TrialBuilder.Digest].
type Point struct {
	Base *config.Base   `json:"-"` // with the prices
	Plan *simulate.Plan `json:"-"`
	// Sections holds for each pool the section with its own keys, such as cluster.prefill.
	Sections []string
	// Repeats is how often the point plays a trace that is too short for its load, or 0. See [TrialBuilder.Repeats].
	Repeats   int  `json:",omitzero"`
	mayRepeat bool // its study repeats the trace wherever that is too short
	// Variation changes the traffic. Set it before the point runs.
	Variation simulate.Variation `json:",omitzero"`
	// Today is set if the trial compares its latencies with those recorded in the trace.
	Today bool `json:",omitzero"`
	// Opposite names the [SensitivityCase] under which the point runs, which may have changed its trace.
	Opposite string `json:",omitzero"`
	// Slowdown is that of its [Traffic].
	Slowdown float64 `json:",omitzero"`
	// RangeCheck is set if a second run decides whether the load is too near the capacity for error ranges.
	RangeCheck bool `json:"Margin,omitzero"`
	// Longer is set if its traffic is a [Repetition], which approximates a load that never ends.
	Longer bool `json:",omitzero"`
	// Inner is set if the trial skips the check of its rate against the capacity. See [Point.markInner].
	Inner bool `json:",omitzero"`
	// NoGaps is set if its summary needs no inter-token latencies.
	NoGaps bool `json:",omitzero"`
	// SamplesGauges is set if its trial needs the mean load of an instance.
	SamplesGauges bool `json:",omitzero"`
	// TracksPeriods is as in [trial.Spec].
	TracksPeriods bool `json:",omitzero"`
	// IsShortRun is set if its warm-up and window are those of a [TrialBuilder.ShortRun].
	IsShortRun bool `json:",omitzero"`
	// IsIdle is set for [TrialBuilder.RunIdle].
	IsIdle bool `json:",omitzero"`

	resolved    config.Point
	trace       trace.Trace
	traceDigest string
	sharesRuns  bool // see [Traffic].SharesRuns
}

// BeginSearch makes the builder's trials those of a search.
func (tb *TrialBuilder) BeginSearch(lengths SearchLengths) {
	tb.lengths = lengths
	tb.durationFlag = lengths.DurationFlag()
}

// Point resolves a configuration. An error means that it is impossible.
func (tb *TrialBuilder) Point(cfg *config.Base) (*Point, error) {
	if tokens := tb.sharedContexts.For(cfg); tokens > 0 {
		cfg = withContext(cfg, tokens)
	}

	cfg = cfg.WithPromptsOf(tb.tracesBySettings[traceKey(cfg)].opener)

	resolved, err := cfg.Resolve()
	if err != nil {
		tb.lendTraceToRemedies(err, cfg)
		return nil, err
	}
	if tb.LowersDefaults {
		if err := tb.lowerDefaults(resolved, cfg); err != nil {
			return nil, err
		}
	}

	p := &Point{
		Base:     cfg,
		Plan:     resolved.Plan(),
		Sections: resolved.Sections(),
		resolved: resolved,
		trace:    tb.Trace(cfg),
	}
	p.Plan.DurationFlag = tb.durationFlag
	p.traceDigest = tb.tracesBySettings[traceKey(cfg)].digest
	if tb.repeatRule != nil { // the study's rule also holds for trials with other limits
		p.mayRepeat = true
		p.Plan.Arrival.Repeat = false
	}
	if count := tb.Repeats(cfg); count > 1 {
		p.Repeats = count
		p.Plan.Arrival.Repeat = false
	}

	var prices []keys.Assignment
	for i, pool := range p.Plan.Pools {
		usd, known := tb.Prices[pool.GPUName()]
		if !known || (pool.USDPerGPUHour != nil && *pool.USDPerGPUHour == usd) {
			continue
		}

		// If all pools have the same GPU, one price for the cluster covers those without a price.
		section := p.Sections[i]
		hasOtherGPU := func(other simulate.Pool) bool { return other.Latency.GPU != pool.Latency.GPU }
		if pool.USDPerGPUHour == nil && !slices.ContainsFunc(p.Plan.Pools, hasOtherGPU) {
			section = "cluster"
		}
		prices = append(prices, keys.Assign("--price", section+".usd_per_gpu_hour", fmt.Sprint(usd)))
	}
	if prices == nil {
		return p, nil
	}

	// Resolve again with the prices in the configuration.
	cfg, err = cfg.With(prices...)
	if err != nil {
		return nil, err
	}
	return tb.Point(cfg)
}

// markInner makes an intermediate trial of a search skip the capacity check, unless it is a longer run. A point without
// a rate has no such check, and is left alone so that its digest does not change.
func (p *Point) markInner() { p.Inner = p.Plan.Arrival.Rate != nil && !p.Longer }

// Check builds the point's simulation without running it. An error means that it cannot run on the trace.
func (p *Point) Check() error {
	s, err := simulate.New(p.Plan, p.trace, simulate.Options{Workers: 1})
	if err != nil {
		return p.resolved.ExplainRunError(err)
	}
	return s.Close()
}

// Run returns the trial of a point. With abort, it stops as soon as the target is out of reach.
func (tb *TrialBuilder) Run(ctx context.Context, p *Point, abort bool) (*study.Trial, error) {
	return tb.runWith(ctx, func(ctx context.Context, s trial.Spec) (*study.Trial, error) {
		s.Ended = func(t *study.Trial) { tb.emitCandidate(ctx, p, t) }
		return tb.Runner.Run(ctx, s)
	}, p, abort)
}

// RunToday returns the trial of the fleet that wrote the trace, with the log's own attainment if that is known.
func (tb *TrialBuilder) RunToday(ctx context.Context, p *Point) (*study.Trial, error) {
	p.Today = p.Plan.Assumed == nil && measurement.Comparable(p.trace, p.Plan.Arrival)
	return tb.Run(ctx, p, false)
}

func (tb *TrialBuilder) runWith(
	ctx context.Context, runSpec func(context.Context, trial.Spec) (*study.Trial, error), p *Point, abort bool,
) (*study.Trial, error) {
	digest, err := tb.Digest(p, abort)
	if err != nil {
		return RefusedTrial(err), input.CheckUnchanged()
	}
	sharedDigest, err := tb.sharedDigest(p, abort)
	if err != nil {
		return nil, err
	}
	played, err := p.playedTrace()
	if err != nil {
		return RefusedTrial(err), nil
	}

	target := tb.Target
	spec := trial.Spec{
		Plan:       p.Plan,
		Trace:      played,
		Target:     &target,
		Abort:      abort,
		IsShortRun: p.IsShortRun,
		Today:      p.Today,
		RangeCheck: p.RangeCheck,
		Variation:  p.Variation,
		Digest:     digest,
		NoGaps:     p.NoGaps,
		Refusal:    func(err error) *study.Trial { return RefusedTrial(p.resolved.ExplainRunError(err)) },
	}
	spec.SharedDigest = sharedDigest
	spec.IsUncounted = p.IsIdle
	spec.SamplesGauges = p.SamplesGauges
	spec.TracksPeriods = p.TracksPeriods
	if p.Inner {
		spec.CapacityCheck = simulate.Never
	} else if p.Longer {
		spec.CapacityCheck = simulate.IfBusy
	}

	result, err := runSpec(ctx, spec)
	hasRepeatingClients := p.Repeats > 1 && !work.IsOpenLoop(p.Plan.Arrival)
	if err != nil || result.Status != study.OK || !hasRepeatingClients || p.Longer {
		return result, err
	}
	return tb.withJobOfOnePlay(ctx, result, spec, p.trace)
}

// RefusedTrial returns the trial of an impossible point.
func RefusedTrial(err error) *study.Trial {
	remedy := usererr.Of(err).Advice()
	if problems, ok := err.(keys.Problems); ok {
		for _, p := range problems {
			remedy = remedy.And(p.Message().Advice())
		}
	}

	var clauses []string
	for line := range strings.Lines(remedy.Text) {
		clauses = append(clauses, asClause(line))
	}
	remedy.Text = strings.Join(clauses, "\n")
	return &study.Trial{Status: study.Refused, Reason: ReasonOf(err), ReasonAdvice: remedy}
}

// ReasonOf returns an error in one line, without its last full stop and the places where its keys were set.
func ReasonOf(err error) string {
	text := err.Error()
	if problems, ok := err.(keys.Problems); ok {
		text = ""
		for _, p := range problems {
			text = human.Join("; ", strings.TrimSuffix(text, "."), p.Text)
		}
	}
	return asClause(text)
}

// asClause returns a text on one line, without its last full stop.
func asClause(text string) string {
	return strings.TrimSuffix(strings.Join(strings.Fields(text), " "), ".")
}
