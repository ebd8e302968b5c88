// Package recommend finds the cheapest fleet that meets a target on a trace.
//
// A shape is a fleet without its size: a GPU, a router, and pools with their layouts. A candidate is a
// shape with a number of instances in each pool. The search finds the cheapest single pool, sizes the
// pools of a pair apart and then together, and proves its winner if that is cheap. It confirms the winner
// on the traffic repeated, and then asks how much it depends on the latency model, the load and the levers.
//
// No step depends on the order in which trials end, so the answer is the same on any number of cores.
package recommend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/sweep"
	"github.com/reprise-sim/reprise/metrics"
)

// Question says what to search.
type Question struct {
	Base   *config.Base
	GPUs   []string   // the values of the first axis; nil: the GPU of Base
	Axes   sweep.Grid // the further axes; nil: the default ones
	Also   sweep.Grid // axes beside those
	Levers []string   // the names of those that may win
	// Borders are prompt lengths at which to try two buckets. AutoBorders takes them from the trace.
	Borders     []int
	AutoBorders bool
	// Maximize, if set, asks for the highest load on MaxGPUs. It is [sweep.Scale] or [sweep.Users], and
	// Base has that key at 1.
	Maximize string
	// Frontier asks for the cost of a token at each speed. Base then needs no target.
	Frontier bool

	MaxGPUs    int
	MaxTrials  int     // the most candidates that the proof may add
	ModelError float64 // the share by which pass times may be off

	// Better, if set, hears of each fleet that is cheaper than those before.
	Better func(*study.Fleet)
	// Attempted, if set, hears of each load that Maximize has tried, with a fleet that holds it or nil.
	Attempted func(load float64, holds *study.Fleet)
}

// Study is a question that has been checked.
type Study struct {
	Question
	lab      *sweep.Lab
	fixed    *config.Base // Base without scaling and faults
	traffic  *traffic
	admitted []*lever
	buckets  []keys.Value // of the axis of pools
	startUps *sync.Map    // see [Study.startUp]
	space    *space       // nil without a target
	frontier *frontier
}

// Prepare checks a question, reads the trace and finds the shapes that can run.
func Prepare(ctx context.Context, lab *sweep.Lab, q Question) (s *Study, err error) {
	s = &Study{Question: q, lab: lab, admitted: leversNamed(q.Levers), startUps: &sync.Map{}}
	if s.Base, err = asFitted(q.Base, q.GPUs, slices.Concat(q.Axes, q.Also)); err != nil {
		return nil, err
	}
	if err := checkQuestion(&s.Question); err != nil {
		return nil, err
	}
	if err := lab.Open(s.Base, nil); err != nil {
		return nil, err
	}
	if q.Frontier {
		if s.frontier, err = s.newFrontier(ctx); err != nil || s.Base.Written().SLA == nil {
			return s, err
		}
	}
	if s.traffic, err = readTraffic(lab.Trace(s.Base), s.Base.Written()); err != nil {
		return nil, err
	}
	s.fixed = withoutChanges(s.Base)
	if s.buckets, err = s.bucketValues(); err != nil {
		return nil, err
	}
	own := s.userAxes()
	if s.buckets != nil {
		own = append(own, keys.Axis{Name: poolsAxis, At: "--borders", Values: s.buckets})
	}
	if err := own.Check(s.fixed); err != nil {
		return nil, err
	}
	return s, s.findShapes(ctx)
}

// findShapes gives the study the space of its configuration.
func (s *Study) findShapes(ctx context.Context) (err error) {
	s.fixed = withoutChanges(s.Base)
	if s.space, err = s.newSpace(ctx, combinations(s.admitted), nil); err != nil {
		return err
	}
	return s.check(ctx, s.space)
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
	if s.space == nil {
		return s.frontier.alone(ctx)
	}
	a, err := s.size(ctx)
	if err == nil && s.frontier != nil {
		_, err = s.frontier.addTo(ctx, a)
	}
	return a, err
}

// size answers a question that has a target.
func (s *Study) size(ctx context.Context) (*Answer, error) {
	if s.Maximize != "" {
		return s.mostTraffic(ctx)
	}
	given := s.newSearch(s.space)
	given.heard = given.announcer()
	reach, err := given.explore(ctx, 0)
	if err != nil {
		return nil, err
	}
	return given.answer(ctx, reach)
}

// announcer returns the function that tells Better of each cheaper fleet, or nil.
func (s *search) announcer() func(*outcome) {
	if s.Better == nil {
		return nil
	}
	var mu sync.Mutex
	var best *outcome
	return func(o *outcome) {
		mu.Lock()
		defer mu.Unlock()
		if best == nil || o.cost() < best.cost() {
			best = o
			s.Better(s.fleet(o))
		}
	}
}

// step adds to an answer what it finds out about the best fleet.
type step func(context.Context, *outcome, *Answer) (metrics.Findings, error)

// answer proves, confirms and describes what has been explored. reach is the result of that.
func (s *search) answer(ctx context.Context, reach map[cell]int) (a *Answer, err error) {
	a = &Answer{Recommendation: study.Recommendation{
		Schema: study.RecommendationSchema, Version: study.Version, Target: s.lab.Target,
		Sensitivity: study.Sensitivity{Factor: 1 + s.ModelError}, Loads: []study.Load{}, Alternatives: []study.Alternative{},
		Search: study.Search{Shapes: len(s.shapes), MaxGPUs: s.MaxGPUs, Excluded: s.exclusions(), NotSearched: s.notSearched()},
	}}
	winner, err := s.winner(ctx, a)
	if err != nil {
		return nil, err
	}
	c := s.newConfirmation(winner)
	best, err := c.conclude(ctx, winner, a)
	if err != nil {
		return nil, err
	}
	a.Comparisons = c.comparisons(reach)
	if best != nil {
		a.Search.Proven = a.Search.Proven && best.cost() <= winner.cost()
		a.Best = s.fleet(best)
		a.Trace = best.Trace()
		a.Findings.Join(s.cautions(best, a.Confirmation)...)
		a.ApplyVerdict()
	}
	pins := s.pins(best)
	steps := []step{s.baseline}
	if leversMayHelp := a.Best != nil || best == nil || a.Refuted(); leversMayHelp {
		steps = append(steps, func(ctx context.Context, best *outcome, a *Answer) (_ metrics.Findings, err error) {
			a.CheaperIf, err = c.cheaperIf(ctx, best, pins)
			return nil, err
		})
	}
	if a.Best != nil {
		a.trial = best.Trial
		a.best = best.point
		a.Alternatives = c.alternatives(best)
		a.Findings.Join(c.measured(best, a)...)
		steps = append(steps, c.headroom, c.sensitivity, c.after(c.refuted).oneFewer, s.fragile, s.laterTraffic, s.closedLoop, s.commonStart, s.edit, s.launch, s.purchase, s.longPrompts, s.extendedContext)
	}
	found, err := each(ctx, s.Study, steps, func(ctx context.Context, do step) (metrics.Findings, error) { return do(ctx, best, a) })
	if err != nil {
		return nil, err
	}
	a.Findings.Join(slices.Concat(append(found, s.contextFinding(s.space), s.uncorrected(), s.idleLevers(), s.removedChanges())...)...)
	a.Results = s.results(&a.Target)
	return a, nil
}

// winner returns the best fleet on the given traffic. If there is none, the answer gets the closest.
func (s *search) winner(ctx context.Context, a *Answer) (_ *outcome, err error) {
	if a.Search.Proven, err = s.prove(ctx); err != nil {
		return nil, err
	}
	a.Search.Trials = s.tried.trials()
	if s.leader() == nil {
		o, err := s.closest(ctx)
		if err != nil || o == nil || o.Status != study.OK {
			return nil, err
		}
		if !o.meets {
			a.Closest = s.fleet(o)
			a.Trace = o.Trace()
			a.Findings = slices.DeleteFunc(o.Findings(), func(f metrics.Finding) bool { return f.Code == "overload" }) // its attainment shows that
		}
	}
	return s.widen(ctx)
}

// checkQuestion refuses targets and axes for which the cheapest fleet would mean nothing.
func checkQuestion(q *Question) error {
	sla := q.Base.Written().SLA
	switch {
	case sla != nil:
	case !q.Frontier || q.Maximize != "" || q.Borders != nil || q.AutoBorders:
		return errors.New("--slo: not given: want the latency targets to size the fleet for, such as 'ttft<=1s,tpot<=50ms'")
	default:
		sla = &metrics.SLA{}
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
	axes := slices.Concat(q.Axes, q.Also)
	for _, key := range []string{"trace", "arrival", "limits", "sla", "metrics", "cluster.scaling", "cluster.faults"} {
		for _, axis := range axes {
			if (sweep.Grid{axis}).Sets(q.Base, key) {
				return fmt.Errorf("%s: %s: want keys of a fixed fleet: all candidates get the same work and targets; reprise sweep varies any key", axis.At, axis.Name)
			}
		}
	}
	for _, axis := range axes {
		if isCount(axis.Name) {
			return fmt.Errorf("%s: %s: want another key: the search sets the numbers of instances, and --max-gpus limits them", axis.At, axis.Name)
		}
	}
	return nil
}

// withoutChanges returns a configuration without scaling and faults.
func withoutChanges(b *config.Base) *config.Base {
	return b.Without(append(changesOf(b), "cluster.scaling", "cluster.faults")...)
}

// changesOf returns the sections in which a configuration scales its fleet or gives it faults.
func changesOf(b *config.Base) (paths []string) {
	for _, leaf := range b.Leaves() {
		path := changingSection.FindString(leaf.Path)
		isEmpty := slices.Contains([]string{"null", "[]", `"none"`}, string(leaf.Value))
		if path != "" && !isEmpty && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// removedChanges names the scaling and the faults that the user gave, since no candidate has them.
func (s *Study) removedChanges() (found metrics.Findings) {
	for _, path := range changesOf(s.Base) {
		advice := "to size an autoscaled fleet, give reprise sweep the key " + path + ".max as an axis"
		if path == "cluster.faults" {
			advice = "to size a fleet that survives them, use reprise sweep --vary instances"
		}
		found.Add("no_effect", "%s has no effect on the answer, because the search tries only fixed fleets without faults: %s.", path, advice)
	}
	return found
}
