package compare

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/results/runs"
)

// Digest identifies the run's requests. It is that of its equivalent base run, if it has one.
func (r *comparedRun) Digest() string {
	if r.equivalentBaseRun != nil {
		return r.equivalentBaseRun.Digest()
	}
	return r.Run.Digest()
}

// findEquivalentRuns matches each new run whose trace no base run has to a base run with the same requests. What else
// their traces say, such as priorities, is then the change under test.
func (c *comparison) findEquivalentRuns() {
	for _, r := range c.runsBySide[1] {
		if slices.ContainsFunc(c.runsBySide[0], func(base *comparedRun) bool { return base.Digest() == r.Digest() }) {
			continue
		}

		i := slices.IndexFunc(c.runsBySide[0], r.hasContentOf)
		if i < 0 {
			i = slices.IndexFunc(c.runsBySide[0], r.hasRequestsOf)
		}
		if i >= 0 {
			r.equivalentBaseRun = c.runsBySide[0][i]
		}
	}
}

// hasShapeOf reports whether two traces have the same graph, lengths and release times.
func (r *comparedRun) hasShapeOf(base *comparedRun) bool {
	return r.traceInfo().Shape != "" &&
		r.traceInfo().Shape == base.traceInfo().Shape &&
		!r.IsLog() &&
		!base.IsLog()
}

// hasContentOf reports whether two traces differ in nothing that a run reads but their priorities.
func (r *comparedRun) hasContentOf(base *comparedRun) bool {
	return r.hasShapeOf(base) && r.traceInfo().Content == base.traceInfo().Content
}

// differsOnlyInPriorities reports whether the run did the work of its equivalent base run. A priority is a setting.
func (r *comparedRun) differsOnlyInPriorities() bool {
	return r.equivalentBaseRun != nil && r.hasContentOf(r.equivalentBaseRun)
}

// hasRequestsOf reports whether two runs were given the same requests. Simulations can also show that by their
// ids, lengths and arrivals. In a closed loop of single calls, the arrivals are a result and may differ.
func (r *comparedRun) hasRequestsOf(base *comparedRun) bool {
	if r.hasShapeOf(base) {
		return true
	}
	if r.IsLive() ||
		base.IsLive() ||
		r.Requests.Len == 0 ||
		r.Requests.Len != base.Requests.Len {
		return false
	}

	columns := []string{"input_tokens", "requested_output_tokens"}
	if r.Setting("arrival.mode").Str != "concurrency" || r.HasTasks() {
		columns = append(columns, "arrival_ms")
	}

	rows := runs.PairRequests(base.Run, r.Run)
	for _, column := range columns {
		baseValues := base.Requests.Numbers(column)
		if !slices.EqualFunc(r.Requests.Numbers(column), rows, func(v float64, row int32) bool {
			return row >= 0 && v == baseValues[row]
		}) {
			return false
		}
	}
	return true
}
