// Package diagnose says why a run missed its target, and which changes help most.
//
// Package misses finds the causes in the run's rows. This package adds what takes the trace or a
// simulator: the prefixes that were computed again, the times of calls alone, and a trial of each change.
package diagnose

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/questions/trial"
	"github.com/reprise-sim/reprise/internal/results/misses"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// Options control a diagnosis. The zero value is valid.
type Options struct {
	Target *metrics.SLA // nil: the run's own
	SLO    []string     // the values of --slo that gave Target, for the commands that the advice names
	Attain float64      // the share that must meet it; 0: the run's own
	Trace  []string     // the run's trace, if it is not where run.json says
	// MostCalls, if not 0, is the size of a run above which no change is tried.
	MostCalls int64
	// Progress, if set, is called after each trial.
	Progress func(done, all int)
}

// Diagnosis is the result. docs/outputs.md defines the keys.
type Diagnosis struct {
	*misses.Explanation
	Target     *metrics.SLA `json:"sla"`
	Attain     float64      `json:"attain"`
	GPUs       *float64     `json:"gpus"`
	USDPerHour *float64     `json:"usd_per_hour"`

	Changes []*Change `json:"changes"` // the best first
	Pairs   []*Change `json:"pairs"`   // of the best changes; tried only if none meets the target by itself

	Findings metrics.Findings `json:"findings"` // of the run

	Notes       []string `json:"notes"` // what could not be examined
	Simulations int      `json:"simulations"`
	Interrupted bool     `json:"interrupted"`

	dir      string
	given    string  // the flags that a command needs beside the run, each after a space
	share    string  // --attain in that form, if a search needs it
	baseline float64 // the attainment with which changes compare
	met      bool    // the unchanged run meets the target
}

// inquiry is a diagnosis in progress.
type inquiry struct {
	*Diagnosis
	options Options
	run     *misses.Run
	lab     *sweep.Lab
	point   *sweep.Point // the run's configuration; nil if it cannot be simulated
	traced  bool         // the lab has the run's trace
	played  trace.Trace  // that trace as the run played it
	longest []int        // the tokens of the longest call of each bucket
}

// Run diagnoses the run in a folder. If ctx ends, the result has the cause and the trials so far.
func Run(ctx context.Context, dir string, o Options) (*Diagnosis, error) {
	r, err := misses.Read(dir, o.Target)
	if err != nil {
		return nil, err
	}
	var own *metrics.SLA
	if g := r.Summary.Goodput; g != nil {
		own = &g.SLA
	}
	q := &inquiry{options: o, run: r, Diagnosis: &Diagnosis{
		Target: r.Target, Attain: cmp.Or(o.Attain, own.Share()), Changes: []*Change{}, Pairs: []*Change{}, Notes: []string{}, dir: dir,
	}}
	q.Findings.Join(r.Summary.Findings...)
	q.keepFlags()
	if err := q.findCause(ctx); err != nil {
		return nil, err
	}
	switch offered := r.Summary.Accounting.Offered; {
	case q.Cause == nil || !q.traced || ctx.Err() != nil:
	case o.MostCalls > 0 && offered > o.MostCalls:
		q.note("The run has more than %s requests, so no change was tried: reprise explain %s does that.", human.Count(float64(o.MostCalls)), dir)
	default:
		err = q.tryChanges(ctx)
	}
	q.Interrupted = ctx.Err() != nil
	if q.Interrupted && errors.Is(err, context.Canceled) {
		err = nil
	}
	return q.Diagnosis, err
}

// keepFlags words what the diagnosis was given or assumed, and the run's folder does not hold.
func (q *inquiry) keepFlags() {
	o := &q.options
	for _, targets := range o.SLO {
		q.given += " --slo " + servercmd.Quote(targets)
	}
	if q.run.Assumed() && *q.Target.TTFTMs < math.MaxFloat64 {
		q.given += fmt.Sprintf(" --slo 'ttft<=%.3fms'", math.Ceil(1000**q.Target.TTFTMs)/1000)
	}
	for _, path := range o.Trace {
		q.given += " --trace " + servercmd.Quote(path)
	}
	dropsOwnShare := o.Target != nil && q.Attain != o.Target.Share()
	if o.Attain > 0 || dropsOwnShare {
		q.share = fmt.Sprintf(" --attain %.6g%%", 100*q.Attain)
	}
}

func (q *inquiry) note(format string, args ...any) {
	q.Notes = append(q.Notes, fmt.Sprintf(format, args...))
}

// findCause fills in the explanation. Only the simulations that recover the played trace end with ctx.
func (q *inquiry) findCause(ctx context.Context) error {
	r := q.run
	if !r.Target.BoundsTasks() && !r.AnyMissed() {
		q.Explanation = r.Explain(nil)
		q.noteState()
		return nil
	}
	played, err := q.restore(ctx)
	if err != nil {
		return err
	}
	var aloneMs func(string) float64
	if played.Alone != nil {
		aloneMs = played.Alone.Of
	} else if r.Target.Slowdown != nil {
		q.note("The bound on the slowdown was left out, because the tasks' times alone are unknown.")
	}
	if err := r.JudgeTasks(aloneMs); err != nil {
		return err
	}
	if err := q.findRepeats(&played); err != nil {
		return err
	}
	sample := r.Misses()
	if q.point != nil {
		if err := q.runAlone(sample); err != nil {
			return err
		}
	}
	q.Explanation = r.Explain(sample)
	q.noteState()
	return nil
}

// noteState says what else decides whether the run meets its target.
func (q *inquiry) noteState() {
	if state := q.run.Summary.Saturation.State; state != nil && *state {
		q.note("The queue keeps growing, so a longer trace would attain less.")
	}
	target := study.Target{Attain: q.Attain}
	if q.Cause != nil && target.Reaches(*q.Attainment) && !q.run.Assumed() && q.Target.OwnTargets() == nil {
		q.note("The run attains %s, and the target asks for %.6g %%.", human.Attainment(*q.Attainment), 100*q.Attain)
	}
	if q.run.Logged() {
		q.note("A log shows no settings, so no change was tried. For that, run reprise simulate on it with your fleet's flags and --out DIR, and explain DIR.")
	}
	if q.run.Info.Interrupted {
		q.note("The run was interrupted, and the requests that it did not finish count as lost.")
	}
}

// restore loads the run's configuration and trace as far as that is possible, and notes what is missing.
func (q *inquiry) restore(ctx context.Context) (played run.Playing, err error) {
	if !q.run.Live() {
		q.configure()
	}
	if q.point == nil {
		played.Trace, err = q.storedTrace()
		return played, err
	}
	if err := q.openTrace(); err != nil || !q.traced {
		return played, err
	}
	played, err = run.Play(ctx, q.point.Plan, q.lab.Trace(q.point.Base))
	q.Simulations += played.Runs
	q.played = played.Trace
	if errors.Is(err, context.Canceled) {
		q.note("The interrupt came before it was known which prefixes were computed again, so causes in the cache were not examined.")
		return run.Playing{}, nil
	}
	return played, err
}

// configure resolves the run's configuration under the target.
func (q *inquiry) configure() {
	if q.run.Info.Policy != nil {
		q.note("Nothing was simulated, because a run.json never starts its policy program.")
		return
	}
	target, _ := json.Marshal(q.Target) // its bounds are finite
	sources := config.Sources{File: filepath.Join(q.dir, rundir.InfoFile), Trace: q.options.Trace, Traceless: true,
		Short: []config.Short{{Flag: "--slo", Set: "sla=null"}, {Flag: "--slo", Set: "sla=" + string(target)}}}
	q.lab = &sweep.Lab{Runner: trial.NewRunner(0, nil), Target: study.Target{SLA: q.Target, Attain: q.Attain}}
	base, err := config.LoadBase(sources)
	if err == nil {
		q.point, err = q.lab.Point(base)
	}
	if err != nil {
		q.note("Nothing was simulated, because the run cannot be repeated: %s.", sweep.Reason(err))
		return
	}
	plan := q.point.Plan
	q.GPUs, q.USDPerHour = trial.Cost(plan.Pools)
	for i := range plan.Pools {
		p := &plan.Pools[i]
		limits := misses.Limits{MaxSeqs: p.Engine.MaxNumSeqs, KVTokens: p.Longest(), NoPrefixCache: !p.Engine.EnablePrefixCaching,
			StoreMs: p.StoreMs(plan), LoadMs: p.LoadMs(plan)}
		q.run.SetLimits(p.Bucket, p.Role, limits)
	}
}

// findRepeats compares the prompts of the played trace, if there is one.
func (q *inquiry) findRepeats(played *run.Playing) error {
	if played.Trace == nil {
		return nil
	}
	blockSize := 64 // servers round cache hits down to blocks of about this size at most
	if q.point != nil {
		blockSize = 16 // finer blocks would only cost memory
		for i := range q.point.Plan.Pools {
			blockSize = max(blockSize, q.point.Plan.Pools[i].Engine.BlockSize)
		}
	}
	found, err := q.run.FindRepeats(played.Trace, blockSize)
	if found < 0.9 && q.run.ReportsCacheHits() {
		q.note("The trace has the prompts of only %.0f %% of the requests, so causes in the cache may be overlooked.", math.Floor(100*found))
	}
	return err
}

// helpful returns the changes that attain more than the run did, or that meet a target which it missed.
func (d *Diagnosis) helpful(all []*Change) []*Change {
	const least = 0.001
	return slices.DeleteFunc(slices.Clone(all), func(c *Change) bool { return (d.met || !c.Meets) && c.Attainment < d.baseline+least })
}
