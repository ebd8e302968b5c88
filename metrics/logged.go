package metrics

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
)

// Logged sets the medians that a log measured beside those that a simulation gives for the same
// requests. A figure that the log lacks is nil.
type Logged struct {
	Requests int         `json:"requests"`
	TTFT     *MedianPair `json:"median_ttft,omitempty"`
	TPOT     *MedianPair `json:"median_tpot,omitempty"`
	E2E      *MedianPair `json:"median_e2e_latency,omitempty"`
	// Advice says how to correct the prediction. It is "" if the medians agree.
	Advice string `json:"advice,omitempty"`
}

// MedianPair is a median as it was measured and simulated.
type MedianPair struct {
	MeasuredMs  float64 `json:"measured_ms"`
	SimulatedMs float64 `json:"simulated_ms"`
}

// Differs reports whether a simulated median is off by more than a tenth.
func (l *Logged) Differs() bool {
	return slices.ContainsFunc([]*MedianPair{l.TTFT, l.TPOT, l.E2E}, func(p *MedianPair) bool {
		return p != nil && math.Abs(p.SimulatedMs-p.MeasuredMs) > p.MeasuredMs/10
	})
}

// facts returns the row of a summary. It names E2E only in place of TPOT.
func (l *Logged) facts() [][2]string {
	if l == nil {
		return nil
	}
	var measured, simulated []string
	add := func(name string, p *MedianPair) {
		if p != nil {
			measured = append(measured, name+" "+human.Duration(p.MeasuredMs))
			simulated = append(simulated, human.Duration(p.SimulatedMs))
		}
	}
	add("TTFT", l.TTFT)
	add("TPOT", l.TPOT)
	if l.TPOT == nil {
		add("E2E", l.E2E)
	}
	facts := [][2]string{{"log medians", fmt.Sprintf("measured %s; simulated %s", strings.Join(measured, ", "), strings.Join(simulated, ", "))}}
	if l.Advice != "" {
		facts = append(facts, [2]string{"", l.Advice})
	}
	return facts
}
