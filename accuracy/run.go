package accuracy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// plan resolves the case's settings as `reprise simulate` does, and then more.
func (c *Case) plan(more ...string) (*run.Plan, error) {
	set, err := c.Settings()
	if err != nil {
		return nil, err
	}
	host, err := c.writeHost()
	if host != "" {
		defer os.Remove(host) // the plan keeps what it has read
		set = append(set, "latency.gpu="+host)
	}
	if err != nil {
		return nil, err
	}
	resolved, err := config.Load(config.Sources{Set: append(set, more...), Traceless: true})
	if err != nil {
		first := firstStatement(err)
		if host != "" {
			first = strings.ReplaceAll(first, host, c.Hardware)
		}
		if errors.As(err, new(*capacity.Shortage)) {
			return nil, memoryError{errors.New(first)}
		}
		return nil, errors.New(first)
	}
	return resolved.Plan(), nil
}

// Served holds the results of a simulated run, in ms.
type Served struct {
	TTFT, TPOT, E2E []float64 // latencies of each request, in order of arrival; TPOT is NaN below two tokens
	Arrival         []float64 // arrival times
	// Wave is the number of requests in the initial burst.
	Wave int
	// Total output tokens and duration of the run.
	Tokens  int64
	ClockMs float64

	prompts, cached int64   // tokens
	taskMs          float64 // mean time from a task's first arrival to its last end
}

// calls are the ended calls of a run, in order of arrival.
type calls []call

type call struct {
	arrivalMs, ttftMs, tpotMs, e2eMs float64
	frontMs, transferMs              float64 // before the engine; between the pools
	input, output, cached            int32
	task                             string
	first, last                      place // where its prompt and its output were computed
}

// serve runs a trace. Every call must complete.
func serve(ctx context.Context, plan *run.Plan, t trace.Trace, passes cluster.PassObserver) (list calls, err error) {
	var lost error
	_, err = run.Rows(ctx, plan, t, run.Options{Workers: 1, Passes: passes, Row: func(r *metrics.Row) {
		if r.Status != metrics.Completed && lost == nil {
			lost = fmt.Errorf("requests are %v (%s)", r.Status, r.Reason)
			if r.Status == metrics.Rejected {
				lost = memoryError{lost}
			}
		}
		c := call{
			arrivalMs: r.ArrivalMs, ttftMs: r.TTFTMs(), tpotMs: r.TPOTMs(), e2eMs: r.E2EMs(), frontMs: r.SubmitMs - r.ArrivalMs,
			input: r.InputTokens, output: r.OutputTokens, cached: r.CachedTokens, task: r.Task,
			first: place{0, r.Instance}, last: place{0, r.Instance},
		}
		if h := r.Handoff; h != nil {
			c.first.instance, c.last.pool = h.PrefillInstance, 1
			if ms := h.ActivatedMs - max(h.HeldMs, h.ReservedMs); ms > 0 {
				c.transferMs = ms
			}
		}
		list = append(list, c)
	}})
	return list, cmp.Or(err, ctx.Err(), lost)
}

// stage returns the calls of one stage of a load, or all of them for "".
func (list calls) stage(name string) calls {
	if name == "" {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(c call) bool { return fmt.Sprint(int(c.arrivalMs/stageMs)) != name })
}

// all gathers the results of some calls, of which there must be one.
func (list calls) all() *Served {
	s, tasks := &Served{}, map[string][2]float64{}
	var order []string
	originMs := list[0].arrivalMs
	for i := range list {
		c := &list[i]
		s.TTFT = append(s.TTFT, c.ttftMs)
		s.TPOT = append(s.TPOT, c.tpotMs)
		s.E2E = append(s.E2E, c.e2eMs)
		s.Arrival = append(s.Arrival, c.arrivalMs)
		s.Tokens, s.prompts = s.Tokens+int64(c.output), s.prompts+int64(c.input)
		s.cached += int64(c.cached)
		if i > 0 && c.arrivalMs-list[i-1].arrivalMs > stageMs/2 { // the pause between stages is no part of the run
			originMs = c.arrivalMs - s.ClockMs
		}
		s.ClockMs = max(s.ClockMs, c.arrivalMs+c.e2eMs-originMs)
		span, known := tasks[c.task]
		if !known {
			span[0], order = c.arrivalMs, append(order, c.task)
		}
		tasks[c.task] = [2]float64{span[0], max(span[1], c.arrivalMs+c.e2eMs)}
	}
	for _, name := range order {
		s.taskMs += (tasks[name][1] - tasks[name][0]) / float64(len(order))
	}
	return s
}

// staticBatch computes all prompts in one pass, then a pass for each further token. It returns the
// batch as one call.
func staticBatch(c *Case, m latency.Model, passes cluster.PassObserver) (calls, error) {
	prompts := latency.Pass{Sampled: int64(c.Batch)}
	decodes := prompts
	for range c.Batch {
		prompts.AddPrefill(int64(c.Input), 0)
		decodes.AddDecode(int64(c.Input) + 1)
	}
	first, err := m.Cost(&prompts)
	ends := make([]float64, max(1, c.Output))
	if err := cmp.Or(err, m.Decodes(&decodes, ends[1:])); err != nil {
		return nil, err
	}
	ends[0] = first.Ms()
	steps := len(ends) - 1
	for i := range steps {
		ends[i+1] += ends[i]
	}
	if passes != nil {
		passes.Passes(nil, &prompts, 0, ends[:1])
		if steps > 0 {
			passes.Passes(nil, &decodes, ends[0], ends[1:])
		}
	}
	return calls{{ttftMs: ends[0], tpotMs: (ends[steps] - ends[0]) / float64(steps), e2eMs: ends[steps], input: int32(c.Input)}}, nil
}

// Mean returns the mean of the non-NaN values, or NaN if there are none.
func Mean(list []float64) float64 {
	sum, n := 0.0, 0
	for _, v := range list {
		if !math.IsNaN(v) {
			sum += v
			n++
		}
	}
	return sum / float64(n)
}

// firstStatement says what is wrong in the first problem of a configuration.
func firstStatement(err error) string {
	if problem, ok := errors.AsType[*keys.Problem](err); ok {
		err = problem
	}
	return usererr.Of(err).Statement()
}
