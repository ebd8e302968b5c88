package study

import (
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// MissedLog says how the times in a request log miss the SLO.
type MissedLog struct {
	Attainment *float64                 `json:"attainment,omitempty"` // nil unless it is too low
	Class      string                   `json:"class,omitempty"`      // of that attainment, if classes have their own SLOs
	Objective  *metrics.ObjectiveResult `json:"objective,omitempty"`  // the worst, if the attainment is high enough
	// NeedsToday reports that the times could size the answer if the question described the fleet that has written them.
	NeedsToday bool `json:"needs_today,omitempty"`
}

// MissedLogOf returns nil unless the times of a log miss an SLO that requires an attainment. logged may be nil.
func MissedLogOf(logged *metrics.Logged, minAttainment float64) *MissedLog {
	if logged == nil {
		return nil
	}

	if pair := logged.Attainment; pair != nil && pair.Measured < minAttainment-metrics.AttainmentTolerance {
		return &MissedLog{Attainment: &pair.Measured, Class: pair.Class}
	}
	if objectives := optional.Or(logged.Objectives, nil); objectives.Missed() {
		return &MissedLog{Objective: objectives.Tightest()}
	}
	return nil
}

// Sentence names the miss. It is "" for nil.
func (m *MissedLog) Sentence() string {
	const lead = "By its own times, your log misses the SLO: "
	switch {
	case m == nil:
		return ""
	case m.Attainment == nil:
		return lead + m.Objective.String() + "."
	}
	return lead + human.Attainment(*m.Attainment) + " of its requests" + human.InClass(m.Class) + " met it."
}
