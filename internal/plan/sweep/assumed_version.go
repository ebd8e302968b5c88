package sweep

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// WeighAssumedVersion is [config.Config.WeighAssumedVersion] for a point that is an answer.
func (p *Point) WeighAssumedVersion(findings metrics.Findings) metrics.Findings {
	return p.resolved.WeighAssumedVersion(findings, "")
}

// weighAssumedVersion tries the other versions of the engine on one row of a sweep, that with the least [CacheRoom].
func (tb *TrialBuilder) weighAssumedVersion(base *config.Base, s *study.Sweep) {
	if !s.Findings.Has("deployment_reading") {
		return
	}

	rows := slices.DeleteFunc(slices.Clone(s.Rows.Rows), func(r study.Row) bool { return r.Status != study.OK })
	if len(rows) == 0 {
		return
	}
	tightest := slices.MinFunc(rows, func(a, b study.Row) int { return cmp.Compare(CacheRoom(a.Trial), CacheRoom(b.Trial)) })

	varied, _ := base.With(assignmentsOf(&tightest)...) // it has run
	point, err := tb.Point(varied)
	if err != nil {
		return
	}

	var where string
	if slices.ContainsFunc(s.Axes, func(axis string) bool { return !IsLoad(axis) }) {
		where = human.Capitalize(tightest.Place(s.Axes).Where())
	}
	s.Findings = point.resolved.WeighAssumedVersion(s.Findings, where)
}

// CacheRoom returns how many requests of the longest context fit the KV cache of every pool of a trial. It is infinite if
// the servers would not start, so the trial with the least room is the first to fail under another version of the engine.
func CacheRoom(t *study.Trial) float64 {
	room := math.Inf(1)
	if slo.FactsOfFindings(t.Findings()...).NoStart {
		return room
	}

	for _, p := range t.Deployments() {
		room = min(room, float64(p.Blocks*p.BlockSize)/float64(max(1, p.MaxModelLen)))
	}
	return room
}
