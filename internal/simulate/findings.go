package simulate

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/simulate/routing/kvrouter"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/workload"
)

// planFindings returns the findings that do not depend on the traffic.
func planFindings(plan *Plan) (findings metrics.Findings) {
	for i := range plan.Pools {
		pool := &plan.Pools[i]
		if latency.Predicts(pool.Model) == "" {
			findings.Add("no_hardware",
				"Not a hardware prediction: the times come from the latency model %s, which stands for no GPU%s.",
				cmp.Or(pool.Latency.Model, pool.Model.Name()),
				advice.On("latency.gpu", "set --gpu and --model to predict real hardware").Tail())
		}
		findings.Join(pool.CorrectionFindings()...)
		findings.Join(pool.StartUp(pool.Name)...)
		findings.Join(pool.DCPFindings()...)

		sharded := pool.Sharded
		if sharded == nil {
			continue
		}
		if pool.Latency.HostUs == 0 && pool.Server().Serial {
			findings.Add("no_host_time",
				"Without async or overlap scheduling, the scheduler's CPU time adds to each forward pass, and your server's is not known (the roofline estimates it; other latency models add nothing)%s.",
				advice.On("latency.host_us", "set latency.host_us to what your server needs").Tail())
		}
		if predict.Undescribed(pool.Latency) {
			findings.Add("undescribed_tables",
				"The operator tables do not say for what they were measured, and are right only if that is %s on %s %s with weights %s and cache %s: say so in %s beside them.",
				sharded.Model.Name, pool.Latency.GPU, sharded.Layout, sharded.Weights,
				sharded.Cache.Name, predict.DescriptionFile)
		}
		if pool.AssumesDeepEP() {
			findings.Add("assumed_all2all",
				"Tokens reach the experts on %d GPUs by DeepEP, as is usual at that size, but %s needs a flag for it%s.",
				sharded.Layout.ExpertEP, pool.Engine.Backend,
				advice.On("latency.all2all_backend",
					"set latency.all2all_backend to deepep, or to auto for a server without the flag").Tail())
		}

		missingPeakFindings(pool, &findings)
		awqFindings(pool, &findings)
		transferFindings(pool, &plan.Transfer, &findings)
		rankFindings(pool, &findings)
		layoutFindings(plan, pool, &findings)
	}

	findings.Join(plan.Findings...)
	return findings
}

// SeeksHits reports whether the pool's router may read prompts or sessions.
func (p *Pool) SeeksHits() bool {
	return p.Router.Mode == "session_affinity" ||
		p.Router.Mode == routing.Program ||
		p.Router.Without(routing.Content) != nil
}

// routesByPrefix reports whether any router or policy program reads the prompts.
func (p *Plan) routesByPrefix() bool {
	readsPrompts := func(pool Pool) bool {
		return pool.Router.Without(routing.Content) != nil || p.programNeeds(&pool)&routing.Content != 0
	}
	return p.GlobalRouter.Without(routing.Content) != nil || slices.ContainsFunc(p.Pools, readsPrompts)
}

// MayFindMoreHits reports whether a real router may find more cache hits than the run shows: a router of the plan seeks
// hits, but t was rebuilt from the hits of a router that ignores prompts.
func (p *Plan) MayFindMoreHits(t trace.Trace) bool {
	isLowerBound := slices.ContainsFunc(t.Report().Assumptions, func(a trace.Assumption) bool {
		return a.Name == tasks.TodaysHits
	})
	return isLowerBound && slices.ContainsFunc(p.Pools, func(pool Pool) bool { return pool.SeeksHits() })
}

// overlapsTurns reports whether several clients play a log whose turns could hit the cache. Each row is a task of its
// own, so a turn may start before the one that it continues has ended.
func (p *Plan) overlapsTurns(t trace.Trace) bool {
	hasClients := !work.IsOpenLoop(p.Arrival) && p.Arrival.Users == nil && optional.Or(p.Arrival.Concurrency, 0) > 1
	hasCache := p.anyPool(func(pool *Pool) bool { return pool.Engine.EnablePrefixCaching })
	return hasClients && hasCache && t.Report().HasSessions && !LengthsOnly(t)
}

// traceFindings adds the assumptions of the trace's reader, and the settings that have no effect on this trace.
func traceFindings(plan *Plan, t trace.Trace, findings *metrics.Findings) error {
	arrival := &plan.Arrival
	usesTraceTimes := arrival.Mode == workload.ModeTrace && arrival.DrawnArrivals() == nil
	if plan.MayFindMoreHits(t) {
		findings.Add("trace_reading",
			"This router may gain far more than is shown, because the rebuilt traffic shares only the prefixes that were cache hits under your current router: reprise record shows which prefixes the prompts really share.")
	}
	if LengthsOnly(t) && plan.routesByPrefix() {
		findings.Add("trace_reading",
			"No prompts share a prefix, because this trace has only lengths. If your real prompts do, this router finds cache hits that the run does not show.")
	}

	findings.Join(rundir.TraceFindings(t, usesTraceTimes)...)
	if usesTraceTimes {
		findings.Join(evenArrivalFindings(t)...)
	}

	imageSettingFindings(plan, t.Report(), findings)
	workFindings, err := work.Findings(t, *arrival)
	findings.Join(workFindings...)
	if err := cmp.Or(err, missingFieldFindings(plan, t, findings)); err != nil {
		return err
	}

	if LengthsOnly(t) && plan.Cache.Remote() {
		findings.Join(metrics.NoEffect("cluster.cache.remote_gbps",
			"this trace has lengths only, so no prompts share a prefix"))
	}

	// Report the KV router's policy classes that no request of the trace has.
	var unusedClasses []string
	for i := range plan.Pools {
		for _, c := range plan.Pools[i].Router.Classes() {
			if plan.Pools[i].Router.Mode == kvrouter.Mode && c.Name != routing.DefaultClass {
				unusedClasses = append(unusedClasses, c.Name)
			}
		}
	}
	if len(unusedClasses) == 0 {
		return nil
	}

	err = eachDetails(t, func(d *trace.Details) {
		unusedClasses = slices.DeleteFunc(unusedClasses, func(name string) bool { return name == d.Class })
	})
	for _, name := range unusedClasses {
		findings.Join(metrics.NoEffect(fmt.Sprintf("The class %q in cluster.router.policy_classes", name),
			"no request of the trace has it"))
	}
	return err
}

// runFindings adds what only the finished run shows. t is nil for a server.
func (s *service) runFindings(summary *metrics.Summary, t trace.Trace) {
	plan := s.plan
	calls := s.observer.callStats
	findings := &summary.Findings
	contextFindings(calls, findings)
	calls.coldBucketFindings(&plan.GlobalRouter, findings)
	findings.Join(s.fleet.findings()...)
	s.keepFindings(t, findings)
	findings.Join(plan.textReuseFindings(t, summary.FirstReuse)...)

	for i := range plan.Pools {
		pool := &plan.Pools[i]
		started := summary.Scaling.Pools[i].Started
		scalesInstantly := pool.Scaling.Policy != fleet.None && pool.Scaling.StartupMs == 0
		if started > 0 && scalesInstantly && latency.Predicts(pool.Model) != "" {
			findings.Add("instant_startup",
				"Over the run, scaling started %s with a startup time of 0, but real ones take a minute or more%s.",
				human.Counted(started, "instance"),
				advice.On("cluster.scaling.startup_ms", "set cluster.scaling.startup_ms").Tail())
		}

		// Clamped time is that of passes outside the range that the latency model has measured.
		if clamped := sourceFractions(pool.Model, s.sourceCounters)[latency.Clamped.String()]; clamped >= 0.05 {
			weight := metrics.Caution
			if clamped < 0.2 {
				weight = metrics.Note
			}
			findings.AddAtMost(weight, "outside_measurements",
				"About %.0f %% of the forward-pass time lies outside what the latency model has measured: measure such batches too, or name the GPU and the model.",
				10*math.Ceil(10*clamped))
		}
		if names := operatorsWithoutTable(pool.Model, s.sourceCounters); names != nil {
			findings.Add("without_table",
				"The operator tables do not cover %s in some forward passes, so an uncalibrated formula estimated that time. Measure it too, or set latency.outside=error to stop at the first of them.",
				strings.Join(names, ", "))
		}

		findings.Join(draftGraphFindings(pool, s.verificationCounters)...)
		s.separatePoolFindings(pool, summary)
		findings.Join(plan.hostEvictionFindings(pool)...)
		if pool.Router.Mode == "session_affinity" && calls.numCalls > 0 && !calls.hasSessions {
			findings.Add("no_effect",
				"No request belongs to a session, so session_affinity has nothing to keep together. Choose another router.")
		}
	}

	if t != nil && LengthsOnly(t) && plan.Cache.Host() && summary.Preemptions == 0 {
		findings.Join(metrics.NoEffect("The CPU offload cache in cluster.cache",
			"this trace has lengths only and no request was preempted, so nothing is loaded again"))
	}
	if t != nil && LengthsOnly(t) && plan.Cache.Store.On() && summary.Preemptions == 0 && summary.Faults == nil {
		findings.Join(metrics.NoEffect("cluster.cache.storage",
			"this trace has lengths only and no request was preempted, so nothing is read again"))
	}
	if f := summary.Faults; f != nil && f.Missed > 0 {
		findings.Join(metrics.NoEffect(human.Counted(f.Missed, "item")+" of cluster.faults",
			"the run had ended, or the instance did not exist"))
	}
}

// contextFindings adds a finding for each bucket that served calls beyond its model's context.
func contextFindings(c *callStats, findings *metrics.Findings) {
	for _, b := range c.buckets {
		if b.numBeyondContext == 0 {
			continue
		}

		remedy := advice.On("engine.max_model_len",
			"add --max-model-len %d to refuse them as a real server does", b.contextTokens).To(b.contextTokens)
		if n := b.pool.Engine.MaxModelLen; n != nil {
			remedy = advice.On("latency.max_position_embeddings",
				"a real server takes engine.max_model_len=%d only with RoPE scaling, so give --model that config.json, or set latency.max_position_embeddings",
				*n)
		}
		findings.Add("beyond_context",
			"The run served %s of %s (up to %s) beyond the context of %s, %s%s.",
			human.Count(float64(b.numBeyondContext)), human.Counted(c.numCalls, "request"),
			human.Counted(b.longestTokens, "token"), b.model, human.Counted(b.contextTokens, "token"), remedy.Tail())
	}
}
