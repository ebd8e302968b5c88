package space

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

// exclusion is a shape, or a part of pairs, that cannot run.
type exclusion struct {
	Cell
	index  int
	labels Labels
	why    error
}

// check builds the simulations of shapes, and excludes those that cannot run on the trace. It checks every shape
// of the user's own axes, but of the many default shapes only those up to the first that can run. It refuses a
// space in which no shape is even valid, or whose costs cannot be compared.
func (s *Scope) check(ctx context.Context, sp *Space) error {
	errs := make([]error, len(sp.shapes))
	try := func(_ context.Context, i int) error {
		errs[i] = s.checkShape(sp.shapes[i])
		return nil
	}
	if s.Axes != nil {
		_ = s.Lab.Runner.Each(ctx, len(errs), try) // only ctx can fail
	} else {
		for i := 0; i < len(errs) && ctx.Err() == nil; i++ {
			_ = try(ctx, i)
			if errs[i] == nil {
				break
			}
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	all := sp.shapes
	sp.shapes = nil
	for i, h := range all {
		if errs[i] == nil {
			sp.shapes = append(sp.shapes, h)
		} else {
			sp.excluded = append(sp.excluded, &exclusion{h.Cell, h.index, h.labels, errs[i]})
		}
	}
	if sp.shapes != nil {
		return checkPrices(sp.shapes, len(s.Lab.Prices) > 0)
	}
	return sp.refusal(errs)
}

func (s *Scope) checkShape(h *Shape) error {
	b, _, err := Smallest(h).Configure()
	if err != nil {
		return err
	}
	p, err := s.Lab.Point(b)
	if err != nil {
		return err
	}
	return p.Check()
}

// refusal returns the mistake in a question that has left no shape. It returns nil if the GPUs are merely too
// small, since "no fleet fits" is then a true answer. failed holds the errors of the shapes whose servers would
// start.
func (sp *Space) refusal(failed []error) error {
	var all []error
	for _, e := range sp.excluded {
		all = append(all, e.why)
	}
	isSmall := func(err error) bool { return errors.As(err, new(*tooSmall)) }
	if i := slices.IndexFunc(all, concernsTraffic); i >= 0 {
		return all[i]
	}
	if len(failed) > 0 && !isSmall(failed[0]) {
		return failed[0]
	}
	if len(all) > 0 && !slices.ContainsFunc(all, isSmall) {
		return all[0]
	}
	return nil
}

// concernsTraffic reports whether an error is one of the traffic, which no other GPU or layout would mend.
func concernsTraffic(err error) bool {
	problem, isProblem := errors.AsType[*keys.Problem](err)
	return errors.Is(err, errBeyondContext) || (isProblem && keys.Within(problem.Key, "arrival"))
}

// checkPrices refuses shapes whose costs cannot be compared. priced says whether the user gave any price.
func checkPrices(shapes []*Shape, priced bool) error {
	var all, unpriced []string
	for _, h := range shapes {
		for i, p := range h.pools {
			gpu := gpuOf(h.pools[i : i+1])
			all = append(all, gpu)
			priced = priced || p.USDPerGPUHour != nil
			if p.USDPerGPUHour == nil {
				unpriced = append(unpriced, gpu)
			} else if *p.USDPerGPUHour == 0 {
				return usererr.Invalid("the price of a GPU-hour (usd_per_gpu_hour)", 0, "above 0").
					Remedy("Remove the price to compare fleets by their number of GPUs.")
			}
		}
	}
	all, unpriced = slices.Compact(slices.Sorted(slices.Values(all))), slices.Compact(slices.Sorted(slices.Values(unpriced)))
	if unpriced != nil && (priced || len(all) > 1) {
		return usererr.Missing("price for "+usererr.And(unpriced)).
			Remedy("Give the price of a GPU-hour for each type, such as --price %s=2.50.", unpriced[0])
	}
	return nil
}

// Exclusions counts the excluded shapes by their reasons, in the order of the axes. Each reason
// has the figures of its first shape.
func (sp *Space) Exclusions() []study.Exclusion {
	list := []study.Exclusion{}
	alike := GroupBy(sp.excluded, func(e *exclusion) string {
		_, kind := sp.describe(e)
		return kind
	})
	for _, group := range alike {
		reason, kind := sp.describe(group[0])
		excluded := study.Exclusion{Reason: reason, Shapes: len(group), Advice: sweep.Refusal(group[0].why).ReasonAdvice}
		if small, ok := errors.AsType[*tooSmall](group[0].why); ok {
			excluded.Remedy = small.remedy
			excluded.Advice = small.advice
		}
		if kind == tooManyGPUs {
			excluded.Advice = advice.On("", " than --max-gpus allows")
			excluded.Reason = "each needs more GPUs" + excluded.Advice.Text
		}
		list = append(list, excluded)
	}
	return list
}

// tooManyGPUs is the kind of [tooSmall] whose shapes exceed the limit on GPUs, whatever their layout.
const tooManyGPUs = "GPUs"

// describe returns the reason for an exclusion, and a kind that is equal for reasons that differ only in their
// figures. If the GPUs are too small, both start with the GPU and the layout.
func (sp *Space) describe(e *exclusion) (reason, kind string) {
	small, ok := errors.AsType[*tooSmall](e.why)
	if !ok {
		reason = sweep.Reason(e.why)
		return reason, reason
	}
	if small.kind == tooManyGPUs {
		return small.text, small.kind
	}
	var names []string
	for _, axis := range sp.axes.Names() {
		switch label := e.labels[axis]; {
		case label == "":
		case axis == tunable.GPU, axis == layoutAxis:
			names = append(names, label)
		case axis == tunable.TensorParallel:
			names = append(names, "TP"+label)
		}
	}
	if names == nil {
		return small.text, small.kind
	}
	where := strings.Join(names, " ") + ": "
	return where + small.text, where + small.kind
}

// contextFinding warns of shapes that would start if the user's context limit were no longer than the longest
// call.
func (sp *Space) contextFinding() (found metrics.Findings) {
	n := 0
	for _, e := range sp.excluded {
		if small, ok := errors.AsType[*tooSmall](e.why); ok && small.context {
			n++
		}
	}
	if n > 0 {
		longest := sp.scope.Traffic.longestCall
		found.Add("unused_context", "%d of %d configurations would not start with so long a context, although the longest request has only %d tokens: %s.",
			n, len(sp.shapes)+len(sp.excluded), longest, advice.On("engine.max_model_len", "set engine.max_model_len=%d to search them too", longest).To(longest))
	}
	return found
}
