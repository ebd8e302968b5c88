package metrics

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// Start counts the measured calls of a closed loop's common start: those that arrived before the last
// of its simultaneous first calls had a token.
type Start struct {
	UntilS float64 `json:"until_s"` // when the last of them ended
	Calls  int64   `json:"calls"`
	Missed int64   `json:"missed"`
	// Attainment is that of all other measured calls, or nil without any.
	Attainment *float64 `json:"attainment_after"`
}

// opening follows the start of a run in its rows, which come in order of arrival.
type opening struct {
	atMs, untilMs float64
	together      int // calls that arrived at atMs
	calls, missed int64
	endMs         float64 // the latest end of these calls
}

// see lets a row extend the start.
func (o *opening) see(r *Row) {
	const togetherMs = 5 // a live client needs a moment for its first calls
	if o.together == 0 {
		o.atMs = r.ArrivalMs
	}
	if r.ArrivalMs > o.atMs+togetherMs {
		return
	}
	o.together++
	servedMs := optional.IfNaN(r.FirstMs, r.EndMs)
	o.untilMs = max(o.untilMs, servedMs)
}

// count records a measured call that has completed.
func (o *opening) count(r *Row, good bool) {
	if r.ArrivalMs >= o.untilMs {
		return
	}
	o.calls++
	o.endMs = max(o.endMs, r.EndMs)
	if !good {
		o.missed++
	}
}

// DescribeStart adds the common start of a closed loop to a summary that has its Load, and a finding
// if the SLA is missed because of it.
func (t *Tally) DescribeStart(s *Summary) {
	o, m := &t.opening, &s.Measured
	if s.Load == nil || s.Load.PeakTasks == nil || t.setup.SLA == nil || o.together < 2 || o.calls == 0 {
		return
	}
	start := &Start{UntilS: o.endMs / 1000, Calls: o.calls, Missed: o.missed}
	missed := m.Calls - m.Good
	if later := m.Calls - o.calls; later > 0 {
		start.Attainment = new(float64(later-(missed-o.missed)) / float64(later))
	}
	s.Load.Start = start
	share := t.setup.SLA.Share()
	passesWithout := start.Attainment != nil && *start.Attainment >= share
	if m.Attainment() < share && (passesWithout || 2*o.missed >= missed) {
		s.Findings.Join(start.Finding())
	}
}

// Finding says that the start decides the result, and how to leave it out.
func (s *Start) Finding() Finding {
	later := "no request came later"
	if s.Attainment != nil {
		later = "the later requests have an SLO attainment of " + human.Percent(math.Floor(1000**s.Attainment)/1000)
	}
	var found Findings
	found.Add("common_start", "All clients started at once on empty caches, and %d of the %s in that first burst missed the SLO, while %s: %s.",
		s.Missed, human.Plural(s.Calls, "request"), later,
		advice.On("arrival.users", "--users N avoids the burst, and --set metrics.warm_up.seconds=%.0f leaves it out (on a real server, --window-after %.0[1]fs)", math.Ceil(s.UntilS)))
	return found[0]
}
