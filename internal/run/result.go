package run

import (
	"fmt"
	"time"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/simulate"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// Result is the outcome of a run. Its files are not in place before [Result.Save].
type Result struct {
	Summary *metrics.Summary
	Info    *rundir.Info
	ClockMs float64 // time of the last event
	// FullPool is the pool that limits a split which has failed the second run, at full load. Otherwise it is zero.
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

// inBrief formats the range around a predicted time, which may be unknown.
func inBrief(r calibration.Range, ms float64) string {
	if !(ms > 0) {
		return fmt.Sprintf("%.2f to %.2f times the prediction", r.Low, r.High)
	}
	unit := "ms"
	if r.High*ms >= 1000 {
		ms /= 1000
		unit = "s"
	}
	return rounded(r.Low*ms) + " to " + rounded(r.High*ms) + " " + unit
}

// rounded formats an end of a range, with a digit less than a figure has.
func rounded(v float64) string { return human.Fixed(v, max(0, human.Decimals(v)-1)) }

// result summarizes a run that has released so many tasks of t, which is nil for a server.
func (s *service) result(end simulate.End, t trace.Trace, tasks int, facts metrics.Run, wall rundir.Wall) (*Result, error) {
	p, o := s.plan, s.observer
	facts.LatencyModel = describePools(p, func(p *Pool) string { return p.Model.Name() })
	facts.Engine, facts.Uses = describePools(p, func(pool *Pool) string { return pool.describeEngine(p) }), cluster.Uses(s.buckets)
	s.fleet.account(&facts, end.ClockMs)
	summary, err := o.tally.Summary(facts)
	if err != nil {
		return nil, err
	}
	if o.tasks != nil {
		figures, err := o.tasks.Summary(summary.GPUHours() * 3.6e6 / end.ClockMs)
		if err != nil {
			return nil, err
		}
		summary.SetTasks(figures)
	}
	s.fleet.summarize(summary, facts.Uses, int64(tasks), end.ClockMs)
	summary.System = DescribeSystem(p)
	summary.Deployments = p.Deployments()
	describeCaches(p, summary)
	summary.Findings.Join(s.findings...)
	s.runFindings(summary, t)
	for i := range p.Pools {
		s.linkFindings(&p.Pools[i], end.ClockMs, &summary.Findings)
		o.calls.buckets[p.Pools[i].Bucket].images.Findings(&p.Pools[i], o.calls.all, end.ClockMs, &summary.Findings)
		s.summarizeStores(i, end.ClockMs, summary)
		summary.Deployments[i].Tiered = p.Cache.Tiered()
	}
	deployments := deployments(p, o.calls.p90Prompt())
	summary.Findings.Join(unmeasured(deployments)...)
	if t != nil && t.Report().ImageCalls > 0 {
		widenForImages(deployments)
	}

	info := p.Info
	info.Interrupted = end.Reason == workload.Interrupted
	info.Seed = p.Seed
	info.LatencyModel = facts.LatencyModel
	info.Rules = describePools(p, func(p *Pool) string { return p.Engine.Rules })
	info.LatencySource = describePools(p, func(p *Pool) string { return describeSource(p.Model, sharesOf(p.Model, s.sources)) })
	info.Traces = []rundir.Trace{}
	if t != nil {
		info.Traces = append(info.Traces, rundir.TraceOf(t))
		summary.Trace = t.Report().Summary
		summary.TraceFilled = t.Report().Filled
		summary.NotRead = t.Report().NotRead
		summary.KnowsPrefixes = !LengthsOnly(t)
	}
	var passError, ttftError calibration.Range
	if t != nil && len(deployments) == len(p.Pools) && !p.Adapters {
		passError = widest(deployments, calibration.TPOT)
		ttftError = widest(deployments, calibration.TTFT)
		ttftMs, tpotMs := summary.Latencies.TTFT.Mean, summary.Latencies.TPOT.Mean
		info.Expected = []string{passError.Expect(tpotMs), ttftError.Expect(ttftMs)}
		info.ExpectedInBrief = "may have a mean TTFT of " + inBrief(ttftError, ttftMs) + ", and TPOT of " + inBrief(passError, tpotMs)
	}
	wall.Started = s.options.Started
	return &Result{
		Summary: summary, Info: &info, ClockMs: end.ClockMs, passError: passError,
		ttftError: ttftError, draft: s.options.Draft, wall: wall,
	}, o.files.Finish()
}
