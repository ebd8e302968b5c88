package metrics

import (
	"fmt"
	"strings"
	"testing"
)

func TestAQuarterOfAnHourFarBelowTheMeanIsAFinding(t *testing.T) {
	type quarter struct{ requests, missed int }
	sound := quarter{1000, 0}
	for name, c := range map[string]struct {
		quarters []quarter
		worst    int // its number, or −1
		finding  bool
	}{
		"ten points below":     {[]quarter{{100, 0}, {100, 20}}, 1, true},
		"nine points below":    {[]quarter{{100, 0}, {100, 18}}, 1, false},
		"too few requests":     {[]quarter{sound, {99, 99}, sound}, 0, false},
		"after an idle window": {[]quarter{sound, {}, {100, 90}, {100, 50}}, 2, true},
		"a mean below 80 %":    {[]quarter{{100, 0}, {100, 41}}, 1, false},
		"a single window":      {[]quarter{{1000, 100}}, -1, false},
	} {
		const firstMs = 400_000 // the windows begin with the first arrival
		var requests []requestSpec
		for number, q := range c.quarters {
			for i := range q.requests {
				at, ttft := float64(firstMs+number*quarterMs+i*quarterMs/q.requests), 10.0
				if i < q.missed {
					ttft = 1000
				}
				requests = append(requests, requestSpec{arrival: at, tokens: []float64{at + ttft}})
			}
		}

		s := mustTally(t, Setup{SLA: slaWithBounds(100, 0, 0)}, Run{InTrace: int64(len(requests))}, requests...)

		worst := -1
		if q := s.WorstQuarter; q != nil {
			worst = int((q.StartMs - firstMs) / quarterMs)
		}
		closed := mustTally(t, Setup{SLA: slaWithBounds(100, 0, 0), ClosedLoop: true}, Run{InTrace: int64(len(requests))}, requests...)
		if falls := c.finding && c.worst == len(c.quarters)-1; strings.Contains(fmt.Sprint(closed.Findings), "may not be sustainable") != falls {
			t.Errorf("%s, in a closed loop: %v", name, closed.Findings)
		}
		if worst != c.worst || s.Findings.Has("peak_missed") != c.finding {
			t.Errorf("%s: worst quarter %d, findings %v", name, worst, s.Findings)
		}
	}
}

func TestOverloadThatTheTargetAllowsIsANote(t *testing.T) {
	for name, c := range map[string]struct {
		good      int64
		peak      bool
		saturated bool
		want      Weight
	}{
		"reached":     {good: 99, want: Note},
		"missed":      {good: 98, want: Caution},
		"missed peak": {good: 99, peak: true, want: Caution},
		"saturated":   {good: 99, saturated: true, want: Caution},
	} {
		s := &Summary{
			Goodput:    &Goodput{},
			Measured:   Measurement{Calls: 100, Good: c.good},
			Saturation: Saturation{State: &c.saturated},
		}
		s.PerBucket = []BucketSummary{{WorstPeriod: &Period{ToMs: 1}}}
		if c.peak {
			s.Findings.Add("peak_missed", "It dipped.")
		}

		s.updateOverloadFindings()

		if got := s.Findings[len(s.Findings)-1].Weight; got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
