// Package recommend finds the cheapest fleet that meets a target on a trace.
//
// A shape is a point of a grid: a GPU, a layout, a router and pools. A candidate is a shape with a
// number of instances in each pool. The search bounds the cost by bisection, proves that no cheaper
// candidate passes, and then asks how much the winner depends on the latency model and the load.
//
// No step depends on the order in which trials end, so the answer is the same on any number of cores.
package recommend

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/sweep"
	"github.com/reprise-sim/reprise/metrics"
)

// Question says what to search.
type Question struct {
	Base *config.Base
	GPUs []string   // the values of the first axis; nil: the GPU of Base
	Axes sweep.Grid // the further axes; nil: the default ones
	// Borders are prompt lengths at which to try two buckets. AutoBorders takes them from the trace.
	Borders     []int
	AutoBorders bool

	MaxGPUs    int
	MaxTrials  int     // the most candidates that the proof may add
	ModelError float64 // the share by which pass times may be off

	// Better, if set, hears of each fleet that is cheaper than those before.
	Better func(*study.Fleet)
}

// Study is a question that has been checked.
type Study struct {
	Question
	lab     *sweep.Lab
	fixed   *config.Base // Base without scaling and faults
	traffic *traffic
	grid    sweep.Grid
	all     []*shape // by grid order, with the excluded ones
	shapes  []*shape // those that can run, single pools first
	// byChoice holds the shapes that can run by their index in the grid. Equal ones are one shape.
	byChoice map[int]*shape
	tried    record
}

// Prepare checks a question, reads the trace and finds the shapes that can run.
func Prepare(ctx context.Context, lab *sweep.Lab, q Question) (s *Study, err error) {
	s = &Study{Question: q, lab: lab}
	if s.Base, err = asFitted(q.Base, q.GPUs, q.Axes); err != nil {
		return nil, err
	}
	if err := checkQuestion(&s.Question); err != nil {
		return nil, err
	}
	if err := lab.Open(s.Base, nil); err != nil {
		return nil, err
	}
	if s.traffic, err = readTraffic(lab.Trace(s.Base), s.Base.Written()); err != nil {
		return nil, err
	}
	s.fixed = withoutChanges(s.Base)
	if s.grid, err = s.space(); err != nil {
		return nil, err
	}
	if err := s.grid.Check(s.fixed); err != nil {
		return nil, err
	}
	return s, s.findShapes(ctx)
}

// Answer is the outcome of a study.
type Answer struct {
	study.Recommendation
	Results study.Results

	// Edited is the text of the question's deployment for the best fleet. It holds the user's secrets.
	// If there is a best fleet but no text, NotEdited says why.
	Edited    []byte
	NotEdited error

	trial  *study.Trial // of the best fleet; nil if there is none
	best   *sweep.Point
	script []byte
}

// Summary returns the summary of the best fleet's run, with the findings of the whole answer.
func (a *Answer) Summary() []byte {
	var summary study.Object
	_ = summary.UnmarshalJSON(a.trial.Summary) // it cannot fail
	summary = slices.DeleteFunc(summary, func(m study.Member) bool { return m.Key == "findings" })
	summary.Add("findings", a.Findings)
	text, _ := summary.MarshalJSON()
	return text
}

// Run searches. The answer has no best fleet if none meets the target.
func (s *Study) Run(ctx context.Context) (*Answer, error) {
	a := &Answer{Recommendation: study.Recommendation{
		Schema: study.RecommendationSchema, Version: study.Version, Target: s.lab.Target,
		Sensitivity: study.Sensitivity{Factor: 1 + s.ModelError}, Loads: []study.Load{}, Alternatives: []study.Alternative{},
	}}
	best, err := s.bound(ctx, s.shapes, nil, s.MaxGPUs, s.announce)
	if err == nil {
		best, a.Search.Proven, err = s.prove(ctx, best)
	}
	for err == nil && best != nil { // without a proof, an alternative may turn out to be better
		before := best
		best, err = s.alternatives(ctx, best, a)
		if best == before {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	steps := []func(context.Context, *outcome, *Answer) (metrics.Findings, error){s.closest, s.baseline}
	if best != nil {
		a.Best, a.trial, a.best = s.fleet(best), best.Trial, best.point
		a.Trace = best.Trace()
		a.Findings = s.cautions(best)
		steps = append(steps[1:], s.headroom, s.sensitivity, s.measured, s.oneFewer, s.closedLoop, s.commonStart, s.edit, s.launch)
	}
	found := make([]metrics.Findings, len(steps))
	err = s.lab.Runner.Each(ctx, len(steps), func(ctx context.Context, i int) (err error) {
		found[i], err = steps[i](ctx, best, a)
		return err
	})
	if err != nil {
		return nil, err
	}
	a.Findings.Join(slices.Concat(append(found, s.contextFinding(), s.uncorrected())...)...)
	a.Results = s.results(&a.Target)
	a.Search.Shapes, a.Search.Trials, a.Search.MaxGPUs, a.Search.Excluded = len(s.shapes), len(s.tried.outcomes), s.MaxGPUs, s.exclusions()
	return a, nil
}

func (s *Study) announce(o *outcome) {
	if s.Better != nil {
		s.Better(s.fleet(o))
	}
}

// checkQuestion refuses targets and axes for which the cheapest fleet would mean nothing.
func checkQuestion(q *Question) error {
	sla := q.Base.Written().SLA
	if sla == nil {
		return errors.New("--slo: not given: want the latency targets to size the fleet for, such as 'ttft<=1s,tpot<=50ms'")
	}
	classes := []string{""}
	for _, c := range sla.OwnTargets() {
		classes = append(classes, c.Name)
	}
	for _, class := range classes {
		if b := sla.For(class); b.TTFTMs == nil && b.E2EMs == nil && b.ITLMs != nil && !sla.BoundsTasks() {
			return fmt.Errorf("--slo: %v: want a bound on ttft or e2e as well: without one, a fleet passes while its requests wait for minutes", b)
		}
	}
	for _, key := range []string{"trace", "arrival", "limits", "sla", "metrics", "cluster.scaling", "cluster.faults"} {
		for _, axis := range q.Axes {
			if (sweep.Grid{axis}).Sets(q.Base, key) {
				return fmt.Errorf("%s: %s: want keys of a fixed fleet: all candidates get the same work and targets; reprise sweep varies any key", axis.At, axis.Name)
			}
		}
	}
	for _, axis := range q.Axes {
		if isCount(axis.Name) {
			return fmt.Errorf("%s: %s: want another key: the search sets the numbers of instances, and --max-gpus limits them", axis.At, axis.Name)
		}
	}
	return nil
}

// withoutChanges returns a configuration without scaling and faults.
func withoutChanges(b *config.Base) *config.Base {
	paths := []string{"cluster.scaling", "cluster.faults"}
	for _, leaf := range b.Leaves() {
		if m := ownScaling.FindString(leaf.Path); m != "" {
			paths = append(paths, m)
		}
	}
	return b.Without(paths...)
}
