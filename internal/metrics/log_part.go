package metrics

import (
	"fmt"
	"time"

	"github.com/reprise-sim/reprise/internal/base/text/human"
)

// LogPart is the part of a log that a run sent. Its times are seconds of the log, after its first request. They
// are all 0 for the start of a trace without times.
type LogPart struct {
	FromS  float64 `json:"from_s"`
	ToS    float64 `json:"to_s"`
	LogS   float64 `json:"log_s"`   // the log's last request
	AtPeak bool    `json:"at_peak"` // it is the log's busiest part of this length

	// WarmUpS is the time of the log before FromS that the run sent too, as its warm-up.
	WarmUpS float64 `json:"warm_up_s"`
}

// SetPart adds the part of a log to the load, which the summary must have.
func (s *Summary) SetPart(part *LogPart) {
	s.Load.Part = part
	s.updateOverloadFindings()
}

// beginsInSkippedTraffic reports whether a period begins in a warm-up that plays traffic which the user may have meant to
// leave out. That before the peak is no such traffic, since the peak has more work still. l may be nil.
func (l *Load) beginsInSkippedTraffic(p *Period) bool {
	return l != nil && l.Part != nil && !l.Part.AtPeak && p.FromMs*l.Speedup < 1000*l.Part.WarmUpS
}

// String names the part, such as "the first 10 min of the log's 24.0 h".
func (p *LogPart) String() string {
	log := "the log's " + human.Duration(1000*p.LogS)
	switch {
	case p.AtPeak:
		return fmt.Sprintf("the busiest %s of %s, from %s", p.FormatLength(), log, p.formatStart())
	case p.ToS == 0:
		return "only the start of the trace"
	case p.FromS == 0:
		return fmt.Sprintf("the first %s of %s", p.FormatLength(), log)
	}
	return fmt.Sprintf("%s of %s, from %s", p.FormatLength(), log, p.formatStart())
}

// FormatLength formats the time from FromS to ToS.
func (p *LogPart) FormatLength() string { return FormatSeconds(p.ToS - p.FromS) }

// formatStart formats FromS as --from takes it, so that it is not mistaken for a time of day.
func (p *LogPart) formatStart() string {
	start := time.Duration(p.FromS * float64(time.Second))
	if start < time.Minute {
		return start.Round(time.Millisecond).String()
	}
	return start.Round(time.Second).String()
}
