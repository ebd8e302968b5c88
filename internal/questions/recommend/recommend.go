// Package recommend finds the cheapest fleet that meets a target on a trace.
//
// A shape is a fleet without its size: a GPU, a router, and pools with their layouts. A candidate is a
// shape with a number of instances in each pool. The search finds the cheapest single pool, sizes the
// pools of a pair apart and then together, and confirms the winner on the traffic repeated. Large pools are
// compared on a screen: with a part of their instances, on that part of the traffic. If all that was little
// work, or on request, it also proves the winner, and sizes dearer fleets and the levers. Last it asks how
// much the answer depends on the latency model and the load.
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
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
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
	// NamesShare reports that the user has chosen the share that must meet the target.
	NamesShare bool

	// Thorough asks for the proof, the other routers, the dearer splits and the levers, however large the
	// question is. Prove asks for the proof alone.
	Thorough, Prove bool

	MaxGPUs    int
	MaxTrials  int     // the most candidates that the proof may add
	ModelError float64 // the share by which pass times may be off

	// Better, if set, hears of each fleet that is cheaper than those before.
	Better func(*study.Fleet)
	// Answered, if set, hears of the best fleet of a large question, before that is described.
	Answered func(*study.Fleet)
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
	current  *confirmation // see [Study.SoFar]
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
	if err := s.admitBatch(); err != nil {
		return nil, err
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
func (s *Study) Run(ctx context.Context) (a *Answer, err error) {
	defer func() {
		if err == nil {
			a.NotRead = s.lab.Trace(s.Base).Report().NotRead
		}
	}()
	if s.space == nil {
		return s.frontier.alone(ctx)
	}
	a, err = s.size(ctx)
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
	c := s.newConfirmation()
	c.heard = c.announcer()
	s.current = c
	return c.answer(ctx, 0)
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
