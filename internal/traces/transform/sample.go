package transform

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// Sample returns about so many tasks whose calls and pauses have the means of the whole trace, for users
// to repeat. Each is followed by a copy, so that further copies keep what it shares with the tasks that
// are left out. A trace that is no larger than that stays whole.
func Sample(t trace.Trace, size int) (trace.Trace, error) {
	if t.Report().Tasks <= 2*size {
		return t, nil
	}
	t, err := JoinSessions(t)
	if err != nil || t.Report().Tasks <= 2*size {
		return t, err
	}
	p, err := Load(t)
	if err != nil {
		return nil, err
	}
	p.GivePreamblesContent()
	var kept []*trace.Task
	for _, b := range likestBundles(taskBundles(p.tasks), size) {
		kept = append(kept, p.fresh(b.tasks[0], p.mark, 1), p.fresh(b.tasks[0], p.mark, 2))
	}
	slices.SortStableFunc(kept, tasks.ByRelease)
	return trace.Of(t.Header(), kept...), nil
}

// taskBundles returns a bundle for each task that has calls.
func taskBundles(all []*trace.Task) (bundles []*bundle) {
	var calls []demand
	for _, task := range all {
		first := len(calls)
		for i := range task.Nodes {
			if n := &task.Nodes[i]; n.Kind == trace.LLM {
				calls = append(calls, demandOf(float64(n.InputTokens), float64(n.InputTokens-n.Keep), float64(n.OutputTokens)))
			}
		}
		if first < len(calls) {
			calls[first][taskCount] = 1
			calls[first][taskPause] = pausesMs(task)
		}
	}
	deviations(calls)
	for i, task := range all {
		b, own := &bundle{tasks: []int{i}}, task.Calls()
		for _, d := range calls[:own] {
			b.deviation = b.deviation.plus(1, d)
		}
		calls = calls[own:]
		if own > 0 {
			bundles = append(bundles, b)
		}
	}
	return bundles
}

// pausesMs sums the tools, waits and delays of a task, each up to the default idle cap of users.
func pausesMs(task *trace.Task) (sum float64) {
	const capMs = 300_000
	for i := range task.Nodes {
		n, delayMs := &task.Nodes[i], 0.0
		for _, e := range n.After {
			delayMs = max(delayMs, e.DelayMs)
		}
		if n.Kind != trace.LLM && n.DurationMs > 0 {
			delayMs += n.DurationMs
		}
		sum += min(delayMs, capMs)
	}
	return sum
}

// likestBundles returns at most so many bundles whose deviations nearly cancel. It takes the best stretch of
// their balanced order, and exchanges a few of its members where that brings the sum nearer to 0.
func likestBundles(all []*bundle, size int) []*bundle {
	const exchanged = 16
	if len(all) <= size {
		return all
	}
	balance(all)
	before := make([]demand, len(all))
	for i, b := range all[:len(all)-1] {
		before[i+1] = before[i].plus(1, b.deviation)
	}
	first := likest(before, size)
	all = slices.Concat(all[first:], all[:first])
	var sum demand
	for _, b := range all[:size] {
		sum = sum.plus(1, b.deviation)
	}
	for i := range min(size, exchanged) {
		for k := size; k < len(all); k++ {
			if other := sum.plus(-1, all[i].deviation).plus(1, all[k].deviation); other.dot(other) < sum.dot(sum) {
				sum = other
				all[i], all[k] = all[k], all[i]
			}
		}
	}
	return all[:size]
}
