package simulate

import (
	"time"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/eventloop"
	"github.com/reprise-sim/reprise/internal/trace"
)

// Result is the outcome of a run. Its files are not in place before [Result.Save].
type Result struct {
	Summary *metrics.Summary
	Info    *rundir.Info
	ClockMs float64 // time of the last event
	// FullPool is the bottleneck of a P/D split that has failed the [CapacityCheck]. Otherwise it is zero.
	FullPool metrics.Pool

	passError calibration.Range // error range of the pass times, if Info has ranges
	ttftError calibration.Range
	draft     *rundir.Draft
	wall      rundir.Wall
}

// Save completes the run's folder, if it has one.
func (r *Result) Save() error {
	if r.draft == nil {
		return nil
	}
	r.Info.Wall = r.wall
	r.Info.Wall.Started, r.Info.Wall.TotalMs = r.wall.Started.UTC(), milliseconds(time.Since(r.wall.Started))
	return r.draft.Close(r.Info, r.Summary)
}

// milliseconds converts d to ms with µs precision.
func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// Findings returns the findings that are known before the run.
func (s *service) Findings() metrics.Findings { return s.findings }

// buildResult summarizes a run that has released numTasks tasks of t, which is nil for a server.
func (s *service) buildResult(
	end eventloop.End, t trace.Trace, numTasks int, facts metrics.Run, wall rundir.Wall,
) (*Result, error) {
	plan, obs := s.plan, s.observer
	facts.LatencyModel = describePools(plan, func(p *Pool) string { return p.Model.Name() })
	facts.Engine = describePools(plan, func(pool *Pool) string {
		return pool.describeEngine(plan)
	})
	facts.Uses = cluster.Uses(s.buckets)
	s.fleet.addGPUTime(&facts, end.ClockMs)
	summary, err := obs.tally.Summary(facts)
	if err != nil {
		return nil, err
	}

	if obs.tasks != nil {
		taskSummary, err := obs.tasks.Summary(summary.GPUHours() * 3.6e6 / end.ClockMs)
		if err != nil {
			return nil, err
		}
		summary.SetTasks(taskSummary)
	}

	s.fleet.summarize(summary, facts.Uses, int64(numTasks), end.ClockMs)
	summary.System = DescribeSystem(plan)
	summary.Deployments = plan.Deployments()
	describeCaches(plan, summary)

	plan.fitRouterAdvice(summary.Findings)
	if err := s.fitContextAdvice(summary.Findings, t); err != nil {
		return nil, err
	}

	summary.Findings.Join(s.findings...)
	s.runFindings(summary, t)
	for i := range plan.Pools {
		s.linkFindings(&plan.Pools[i], end.ClockMs, &summary.Findings)
		obs.callStats.buckets[plan.Pools[i].Bucket].images.Findings(
			&plan.Pools[i], obs.callStats.numCalls, end.ClockMs, &summary.Findings)
		s.summarizeStores(i, end.ClockMs, summary)
		summary.Deployments[i].Tiered = plan.Cache.Tiered()
	}

	calibrated := calibratedPools(plan, obs.callStats.p90Prompt())
	summary.Findings.Join(unmeasuredFindings(calibrated)...)
	if t != nil && t.Report().ImageCalls > 0 {
		widenForImages(calibrated)
	}

	info := plan.Info
	info.Interrupted = end.Reason == metrics.Interrupted
	info.Seed = plan.Seed
	info.LatencyModel = facts.LatencyModel
	info.Rules = describePools(plan, func(p *Pool) string { return p.Engine.Rules })
	info.LatencySource = describePools(plan, func(p *Pool) string {
		return describeSource(p.Model, sourceFractions(p.Model, s.sourceCounters))
	})
	info.Traces = []rundir.Trace{}
	if t != nil {
		info.Traces = append(info.Traces, rundir.TraceOf(t))
		summary.Trace = t.Report().Summary
		summary.TraceFilled = t.Report().Filled
		summary.NotRead = t.Report().NotRead
		summary.KnowsPrefixes = !LengthsOnly(t)
		summary.LoggedReuse = t.Report().LoggedHitRatio
		summary.TurnsMayOverlap = plan.overlapsTurns(t)
	}

	// Error ranges exist only for a trace on pools that all use the calibrated roofline, without LoRA adapters.
	var passError, ttftError calibration.Range
	if t != nil && len(calibrated) == len(plan.Pools) && !plan.Adapters {
		passError = widestRange(calibrated, calibration.TPOT)
		ttftError = widestRange(calibrated, calibration.TTFT)
		ttftMs, tpotMs := summary.Latencies.TTFT.Mean, summary.Latencies.TPOT.Mean
		info.Expected = []string{passError.Expect(tpotMs), ttftError.Expect(ttftMs)}
		info.ExpectedInBrief = "mean TTFT is likely " + ttftError.FormatTimes(ttftMs) +
			", and mean TPOT " + passError.FormatTimes(tpotMs)
	}

	wall.Started = s.options.Started
	return &Result{
		Summary: summary, Info: &info, ClockMs: end.ClockMs, passError: passError,
		ttftError: ttftError, draft: s.options.Draft, wall: wall,
	}, obs.files.Finish()
}
