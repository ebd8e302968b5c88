package compare

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/results/runs"
)

// Digest identifies the run's requests. A run with an equivalent base run takes that run's digest.
func (r *comparedRun) Digest() string {
	if r.equivalentBaseRun != nil {
		return r.equivalentBaseRun.Digest()
	}
	return r.Run.Digest()
}

// findEquivalentRuns looks for a base run with the same requests for each new run whose trace no base run has. Any
// other difference between the two traces, such as priorities, is then the change under test.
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

// hasContentOf reports whether two traces are equal in everything that a run reads, except perhaps for priorities.
func (r *comparedRun) hasContentOf(base *comparedRun) bool {
	return r.hasShapeOf(base) && r.traceInfo().Content == base.traceInfo().Content
}

// differsOnlyInPriorities reports whether the run's trace matches that of its equivalent base run except for
// priorities. Both runs then did the same work, because priorities count as settings.
func (r *comparedRun) differsOnlyInPriorities() bool {
	return r.equivalentBaseRun != nil && r.hasContentOf(r.equivalentBaseRun)
}

// hasRequestsOf reports whether two runs were given the same requests: either their traces have the same shape, or both
// are simulations with equal request ids, lengths and arrivals. In a closed loop of single calls, the arrivals depend
// on the system's speed and may differ.
func (r *comparedRun) hasRequestsOf(base *comparedRun) bool {
	if r.hasShapeOf(base) {
		return true
	}
	if r.IsLive() || base.IsLive() || r.Requests.Len == 0 || r.Requests.Len != base.Requests.Len {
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
