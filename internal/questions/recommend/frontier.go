package recommend

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// frontier finds the Pareto front of cost against speed: the lowest cost of a token at each speed for a user,
// where speed is 1000 ÷ the mean TPOT in ms. It needs no target, and sets the load itself.
type frontier struct {
	scope   *space.Scope
	space   *space.Space
	cycle   *transform.Cycle // repeats the calls; nil if they wait for earlier ones
	report  *trace.Report
	ignored metrics.Findings // the settings that it overrides
}

// loadKeys say how much traffic arrives when, and what of it is measured. A frontier sets them itself.
var loadKeys = []string{"arrival.rate", "arrival.process", "arrival.cv", "arrival.smoothness", "arrival.scale", "arrival.speedup", "arrival.users",
	"arrival.concurrency", "arrival.max_in_flight", "arrival.snapshot_seed", "arrival.profile", "metrics.warm_up", "metrics.window_s", "limits.max_sim_time_ms"}

// closedLoopOf returns a configuration with one call or task at a time, in place of its own load and target.
func closedLoopOf(b *config.Base) *config.Base {
	b = b.Without(slices.Concat(loadKeys, []string{"arrival.origin", "arrival.turns", "sla"})...)
	b, _ = b.With(space.Assign("arrival.mode", workload.ModeConcurrency), space.Assign("arrival.concurrency", 1)) // valid assignments
	return b
}

// newFrontier lists the shapes of a frontier. They have no buckets, one router and the engine's defaults, unless
// the user varies those. The lab must have opened the trace.
func newFrontier(ctx context.Context, lab *sweep.TrialBuilder, c space.Constraints) (*frontier, error) {
	given, t := c.Base, lab.Trace(c.Base)
	c.Base = closedLoopOf(given)
	c.Borders = nil
	c.AutoBorders = false
	scope, err := space.NewScope(lab, c)
	if err != nil {
		return nil, err
	}
	scope = scope.WithBase(c.Base.Without("limits")) // they have chosen the calls, and must not end a run
	f := &frontier{scope: scope, report: t.Report()}
	if !scope.Traffic.MultiStep {
		f.cycle, err = cycleOf(t, scope.Traffic.Released())
		if err != nil {
			return nil, err
		}
	} else if given.Written().Limits.Requests != nil {
		f.ignored.Join(metrics.NoEffect("--limit", "the users of --frontier repeat the whole trace"))
	}
	changed := keys.Diff(new(config.Defaults()), given.Written()) // a load flag also resets other keys
	for _, key := range loadKeys {
		isChanged := slices.ContainsFunc(changed, func(other string) bool { return keys.Within(other, key) })
		if given.Written().SLA == nil && given.Fixes(key) && isChanged {
			f.ignored.Join(metrics.NoEffect(given.NameOf(key), "--frontier sets the load itself"))
		}
	}
	held := scope.UsualValues()
	maps.DeleteFunc(held, func(axis, _ string) bool {
		return slices.Contains(scope.UserAxes().Names(), axis) || axis == tunable.Router && scope.Base.Deployment() != nil
	})
	f.space, err = scope.List(ctx, held)
	return f, err
}

// cycleOf arranges the first calls of a trace.
func cycleOf(t trace.Trace, calls int) (*transform.Cycle, error) {
	all, err := tasks.All(t)
	if err != nil {
		return nil, err
	}
	return transform.NewCycle(trace.Of(t.Header(), all[:calls]...))
}

// alone returns the answer to a question that has no target.
func (f *frontier) alone(ctx context.Context, modelError float64) (*Answer, error) {
	a := newAnswer(f.space, modelError)
	all, err := f.addTo(ctx, a)
	if err != nil {
		return nil, err
	}
	a.Findings.Join(f.space.Findings()...)
	a.Search.Trials = len(all)
	a.Results = f.rows(all)
	for _, r := range all {
		if r.Status == study.OK {
			a.Trace = r.Trace()
			a.trial = r.Trial
			break
		}
	}
	if len(a.Frontier) == 0 && all != nil {
		reason := cmp.Or(all[0].Reason, "no run completed an output of several tokens, so none has a speed")
		excluded := study.Exclusion{Reason: reason, Shapes: len(f.space.Shapes()), Advice: all[0].ReasonAdvice}
		a.Search.Excluded = append(a.Search.Excluded, excluded)
	}
	return a, nil
}

// addTo gives an answer its frontier. It returns the runs of whole fleets.
func (f *frontier) addTo(ctx context.Context, a *Answer) (all []*loadPoint, err error) {
	types, err := search.Each(ctx, f.scope.Lab, space.GroupBy(f.space.Shapes(), func(h *space.Shape) string { return h.GPU }), f.onGPU)
	if err != nil {
		return nil, err
	}
	all = slices.Concat(types...)
	a.Frontier = []study.FrontierPoint{}
	var found metrics.Findings
	for _, own := range space.GroupBy(all, func(r *loadPoint) space.Cell { return r.Cell }) {
		for _, r := range paretoFront(own) {
			a.Frontier = append(a.Frontier, f.describe(r))
			found.Join(f.findingsOf(r)...)
		}
	}
	for _, one := range found {
		if !a.Findings.Has(one.Code) {
			a.Findings.Join(one.AtMost(metrics.Caution)) // it is about one run of many
		}
	}
	a.Findings.Join(f.ignored...)
	return all, nil
}

// onGPU runs a concurrency sweep for each layout of a GPU type, then the loads at round speeds, and then the
// splits that may cost less.
func (f *frontier) onGPU(ctx context.Context, shapes []*space.Shape) ([]*loadPoint, error) {
	sweeps, err := f.sweepAll(ctx, lists.Filter(shapes, func(h *space.Shape) bool { return h.Kind != space.PairedPools }))
	if err != nil {
		return nil, err
	}
	between, err := f.atRoundSpeeds(ctx, sweeps)
	if err != nil {
		return nil, err
	}
	singles := slices.Concat(append(sweeps, between)...)
	splits, err := f.splits(ctx, space.OfKind(shapes, space.PairedPools), singles)
	return append(singles, splits...), err
}

// paretoFront returns the steady runs that no other run beats in both speed and cost.
func paretoFront(all []*loadPoint) []*loadPoint {
	steady := slices.DeleteFunc(slices.Clone(all), func(r *loadPoint) bool { return !r.hasSpeed() })
	return study.Pareto(steady, func(r *loadPoint) (speed, cost float64) { return r.speed(), r.tokenCost() })
}

// isOfEverySweep reports whether every concurrency sweep raises a warning, such as overload at its highest
// concurrency. It then says nothing about the question.
func isOfEverySweep(f metrics.Finding) bool {
	return slo.OfStrain(f) || slo.OfFindings(f).Unreached ||
		slices.Contains([]string{"common_start", "no_pauses", "idle_instances", "few_tasks", "short_window"}, f.Code)
}

// findingsOf returns what a run on the frontier says about the question.
func (f *frontier) findingsOf(r *loadPoint) metrics.Findings {
	ownSplit := r.Kind == space.PairedPools && !space.HasOwnPools(f.scope.Fixed) // its pools override settings that a single pool uses
	return slices.DeleteFunc(r.FindingsUnder(&f.scope.Lab.Target), func(one metrics.Finding) bool {
		return isOfEverySweep(one) || ownSplit && one.Code == "no_effect"
	})
}

func (f *frontier) describe(r *loadPoint) study.FrontierPoint {
	fleet := search.FleetOf(f.scope, r.Outcome)
	p := study.FrontierPoint{
		GPU: r.GPU, Pools: study.OnePool, Model: fleet.Deployments[0].Model,
		Layout: f.label(r, false), Label: f.label(r, r.Kind != space.OnePool), Settings: fleet.Settings, GPUs: fleet.GPUs,
		Concurrency: r.slots, Pauses: f.scope.Traffic.MultiStep, PerUser: r.speed(), PerGPU: r.tokensPerS / fleet.GPUs,
		MeanTTFTMs: study.Known(r.Figure(summarykey.MeanTTFTMs)), Digest: r.Digest,
		InputPerOutput: study.Known(r.Figure(summarykey.TotalInputTokens) / r.Figure(summarykey.TotalOutputTokens)),
		CachedShare:    study.Known(r.Figure(study.ReuseColumn)),
	}
	if r.Kind == space.PairedPools {
		p.Pools = study.SplitPools
	}
	if r.USDPerHour != nil {
		p.USDPerMillion = study.Known(study.PerMillion(*r.USDPerHour, r.tokensPerS))
	}
	return p
}

// label names a run by its layouts, its levers, and its values on the user's other axes.
func (f *frontier) label(r *loadPoint, withCounts bool) string {
	var pools []string
	for i, d := range r.Deployments() {
		pools = append(pools, d.Layout)
		if withCounts {
			pools[i] = strconv.Itoa(d.Instances) + " × " + d.Layout
		}
	}
	parts := append([]string{strings.Join(pools, " + ")}, r.Levers()...)
	for _, axis := range f.scope.UserAxes().Names() {
		inLayout := []string{tunable.GPU, tunable.TensorParallel, tunable.DataParallel, tunable.ExpertParallel, tunable.PipelineParallel}
		shown := slices.ContainsFunc(inLayout, func(key string) bool { return strings.HasSuffix(axis, key) })
		if label := r.Labels()[axis]; label != "" && label != space.DefaultValue && !shown {
			if _, err := strconv.ParseFloat(label, 64); err == nil || label == "true" || label == "false" {
				label = axis[strings.LastIndexByte(axis, '.')+1:] + " " + label
			}
			parts = append(parts, label)
		}
	}
	return strings.Join(parts, ", ")
}

// rows lists the runs, and then the shapes that cannot run.
func (f *frontier) rows(all []*loadPoint) study.Results {
	var rows []space.Row
	for _, r := range all {
		rows = append(rows, r.RowOf(study.Row{Trial: r.Trial, TokensPerS: r.tokensPerS}, space.Labels{f.slotsKey(): strconv.Itoa(r.slots)}))
	}
	return f.space.Results(append(rows, f.space.ExcludedRows()...), f.slotsKey())
}
