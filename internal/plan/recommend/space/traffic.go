package space

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/workload"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"
)

// Traffic holds the facts about a trace that decide which shapes exist and how they are searched.
type Traffic struct {
	promptLengths  []int32 // ascending
	longestCall    int     // prompt and output
	longestOutput  int
	sharesPrefixes bool // prompts may share prefixes
	hasSessions    bool
	turnsAtOnce    bool // generated conversations have no pause between their turns
	// ClosedLoop reports that calls wait for earlier ones, so a slow fleet gets less load.
	ClosedLoop bool
	MultiStep  bool // some tasks have several steps

	// Assumed reports that the calls are sampled from mean lengths, and not read from a log.
	Assumed    bool
	CallsTools bool
	// FixedTasks reports that a number of users or slots limits the tasks that are active.
	FixedTasks   bool
	Calls, Tasks float64 // the approximate counts in one run of a log
}

// LongestCall returns the most tokens of a prompt and its output.
func (t *Traffic) LongestCall() int { return t.longestCall }

// SharesPrefixes reports whether prompts may share prefixes.
func (t *Traffic) SharesPrefixes() bool { return t.sharesPrefixes }

// readTraffic is [readCalls], but refuses a trace without a load.
func readTraffic(t trace.Trace, c *config.Config) (*Traffic, error) {
	if r := t.Report(); StartsAtOnce(t, c) {
		deadline := "makespan<=1h"
		if r.Calls == r.Tasks {
			deadline = "e2e<=1h"
		}
		return nil, usererr.New("all %ss of the trace start at once, so it does not say how much load to size for",
			human.Task(r.Calls == r.Tasks)).
			Advise("arrival.mode",
				"Add a load, such as --rate 2 or --concurrency 32, or the deadline of a batch job, such as --slo '%s'.",
				deadline)
	}
	return readCalls(t, c)
}

// readCalls collects the facts about the calls that a run of the configuration would send.
func readCalls(t trace.Trace, c *config.Config) (*Traffic, error) {
	report, arrival := t.Report(), c.Arrival
	arrival.ImplyMode()

	waitsForAnswers := !report.Independent && arrival.Turns != workload.TurnsRecorded
	traffic := &Traffic{
		sharesPrefixes: !simulate.LengthsOnly(t),
		ClosedLoop:     arrival.Mode == workload.ModeConcurrency || waitsForAnswers,
	}
	traffic.MultiStep = !report.Independent
	traffic.FixedTasks = arrival.Mode == workload.ModeConcurrency || arrival.Capped()
	traffic.Assumed = t.Header().Format == frommeans.Format
	if traffic.Assumed {
		traffic.sharesPrefixes = c.Trace.SharedPrefix > 0 || *cmp.Or(c.Trace.Cached, new(0.0)) > 0
	}

	maxCalls := *cmp.Or(c.Limits.Requests, new(math.MaxInt))
	traffic.Calls = min(float64(maxCalls), float64(report.Calls)**cmp.Or(arrival.Scale, new(1.0)))
	traffic.Tasks = traffic.Calls * float64(report.Tasks) / float64(report.Calls)
	if arrival.Scale != nil { // the scale decides which calls come first, so all are read
		maxCalls = math.MaxInt
	}
	if arrival.FromS != nil && maxCalls < math.MaxInt { // the limit counts from that start
		t = work.Spec{Trace: t, Arrival: arrival, Limits: c.Limits, Window: c.Metrics, Seed: c.Seed}.Selected()
	}

	err := trace.Each(t, func(task *trace.Task) error {
		for i := 0; i < len(task.Nodes) && (len(traffic.promptLengths) < maxCalls || !report.Independent); i++ {
			traffic.CallsTools = traffic.CallsTools || tasks.ShowsToolCall(&task.Nodes[i])
			if n := &task.Nodes[i]; n.Kind == trace.LLM {
				traffic.promptLengths = append(traffic.promptLengths, n.InputTokens)
				traffic.longestCall = max(traffic.longestCall, int(n.InputTokens)+int(n.OutputTokens))
				traffic.longestOutput = max(traffic.longestOutput, int(n.OutputTokens))
				traffic.hasSessions = traffic.hasSessions || n.Turn > 0 || task.Calls() > 1
			}
		}
		return nil
	})
	if err == nil && traffic.promptLengths == nil {
		err = usererr.New("no call would be sent").Remedy("Give a trace with calls, and remove a --limit below 1.")
	}

	traffic.turnsAtOnce = traffic.Assumed && traffic.hasSessions && frommeans.WithoutPauses(&arrival)
	slices.Sort(traffic.promptLengths)
	if traffic.Assumed && err == nil { // a run samples more calls than were read here
		traffic.longestCall = traffic.PromptQuantile(1) + traffic.longestOutput
	}
	return traffic, err
}

// Released returns the number of calls that were read.
func (t *Traffic) Released() int { return len(t.promptLengths) }

// PromptQuantile returns a quantile of the prompts' lengths.
func (t *Traffic) PromptQuantile(q float64) int {
	return int(t.promptLengths[int(q*float64(len(t.promptLengths)-1))])
}

// isDividedBy reports whether there are prompts on both sides of a border.
func (t *Traffic) isDividedBy(border int) bool {
	return t.PromptQuantile(0) <= border && border < t.PromptQuantile(1)
}

// autoBorders returns the median, p75 and p90 of the prompt lengths, without those that do not divide the prompts. Each
// is rounded up to two significant digits if it still divides them then.
func (t *Traffic) autoBorders() (list []int) {
	for _, q := range []float64{0.5, 0.75, 0.9} {
		tokens, unit := t.PromptQuantile(q), 1
		for tokens/unit >= 100 {
			unit *= 10
		}
		if rounded := (tokens + unit - 1) / unit * unit; t.isDividedBy(rounded) {
			list = append(list, rounded)
		} else if t.isDividedBy(tokens) {
			list = append(list, tokens)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(list)))
}

// StartsAtOnce reports whether a configuration replays a trace at its recorded times,
// and all tasks of the trace start together.
func StartsAtOnce(t trace.Trace, c *config.Config) bool {
	r, a := t.Report(), c.Arrival
	a.ImplyMode()
	return a.Mode == workload.ModeTrace && a.DrawnArrivals() == nil && r.FirstMs == r.LastMs && r.Calls > 1
}

// Scaling returns the assignments that multiply the conversations of a configuration, and its limit on calls.
func Scaling(b *config.Base, factor float64) []keys.Assignment {
	c := b.Written()
	scale := *cmp.Or(c.Arrival.Scale, new(1.0))
	assignments := []keys.Assignment{AssignProduct(sweep.Scale, scale, factor)}
	if calls := c.Limits.Requests; calls != nil {
		assignments = append(assignments,
			Assign("limits.requests", int(max(1, min(math.Round(float64(*calls)*factor), math.MaxInt32)))))
	}
	return assignments
}

// AssignProduct returns the assignment of a multiple of a load, rounded as a user would write it.
func AssignProduct(key string, load, factor float64) keys.Assignment {
	const digits = 1e12 // 1.1 × 3 is not 3.3
	return Assign(key, math.Round(load*factor*digits)/digits)
}
