package metrics

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAQuarterOfAnHourFarBelowTheMeanIsAFinding(t *testing.T) {
	type quarter struct{ requests, missed int }
	sound := quarter{1000, 0}
	for name, c := range map[string]struct {
		quarters []quarter
		worst    int // its number, or −1
		finding  bool
	}{
		"ten points below": {
			quarters: []quarter{{100, 0}, {100, 20}},
			worst:    1,
			finding:  true,
		},
		"nine points below": {
			quarters: []quarter{{100, 0}, {100, 18}},
			worst:    1,
			finding:  false,
		},
		"too few requests": {quarters: []quarter{sound, {99, 99}, sound}, worst: 0, finding: false},
		"after an idle window": {
			quarters: []quarter{sound, {}, {100, 90}, {100, 50}},
			worst:    2,
			finding:  true,
		},
		"a mean below 80 %": {
			quarters: []quarter{{100, 0}, {100, 41}},
			worst:    1,
			finding:  false,
		},
		"a single window": {quarters: []quarter{{1000, 100}}, worst: -1, finding: false},
	} {
		const firstMs = 400_000 // the windows begin with the first arrival
		var requests []requestSpec
		for number, q := range c.quarters {
			for i := range q.requests {
				at := float64(firstMs + number*quarterMs + i*quarterMs/q.requests)
				ttft := 10.0
				if i < q.missed {
					ttft = 1000
				}
				requests = append(requests, requestSpec{arrival: at, tokens: []float64{at + ttft}})
			}
		}

		sla := slaWithBounds(100, 0, 0)
		run := Run{InTrace: int64(len(requests))}
		summary := mustTally(t, Setup{SLA: sla}, run, requests...)

		worst := -1
		if q := summary.WorstQuarter; q != nil {
			worst = int((q.StartMs - firstMs) / quarterMs)
		}
		if worst != c.worst || summary.Findings.Has("peak_missed") != c.finding {
			t.Errorf("%s: worst quarter %d, findings %v", name, worst, summary.Findings)
		}

		closed := mustTally(t, Setup{SLA: sla, ClosedLoop: true}, run, requests...)
		fallsAtEnd := c.finding && c.worst == len(c.quarters)-1
		if strings.Contains(fmt.Sprint(closed.Findings), "may not be sustainable") != fallsAtEnd {
			t.Errorf("%s, in a closed loop: %v", name, closed.Findings)
		}
	}
}

func TestAnUnfinishedQuarterJoinsTheOneBeforeUnlessItIsAPeak(t *testing.T) {
	const tailMs = 3 * minuteMs
	for _, c := range []struct {
		name               string
		numLast, numMissed int   // in the three minutes after two hours of one request a second
		extraInput         int32 // prompt tokens of each of those, beyond the usual 1,000
		closedLoop         bool
		want               string
	}{
		{name: "a short dip", numLast: 180, numMissed: 70},
		{name: "a deep dip", numLast: 180, numMissed: 180, want: "In the 18 minutes from*only 83.3 % of the 1,080 requests*whole run."},
		{name: "a peak", numLast: 400, numMissed: 70, want: "The last 400 requests, which arrive in a peak,*82.5 %*--window 15m"},
		{name: "slightly longer prompts", numLast: 180, numMissed: 70, extraInput: 300},
		{name: "a peak of long prompts", numLast: 180, numMissed: 70, extraInput: 6000, want: "The last 180 requests*61.1 %*--window"},
		{name: "a closed loop", numLast: 180, numMissed: 70, closedLoop: true, want: "The last 180 requests*may not be sustainable"},
	} {
		var requests []requestSpec
		add := func(atMs, ttftMs float64, input int32) {
			requests = append(requests, requestSpec{arrival: atMs, input: input, tokens: []float64{atMs + ttftMs}})
		}
		for i := range 7200 {
			add(float64(1000*i), 10, 1000)
		}
		for i := range c.numLast {
			add(float64(8*quarterMs+i*tailMs/c.numLast), map[bool]float64{false: 10, true: 1000}[i < c.numMissed], 1000+c.extraInput)
		}

		setup := Setup{SLA: slaWithBounds(100, 0, 0), ClosedLoop: c.closedLoop}
		summary := mustTally(t, setup, Run{InTrace: int64(len(requests))}, requests...)

		var text string
		for _, f := range summary.Findings {
			if f.Code == "peak_missed" {
				text = f.Text
			}
		}
		expect.Says(t, c.name, text, c.want)
		expect.Equal(t, c.name+": advises a stricter SLO", strings.Contains(text, "--window"), strings.Contains(c.want, "--window"))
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
		summary := &Summary{
			Goodput:    &Goodput{},
			Measured:   Measurement{Calls: 100, Good: c.good},
			Saturation: Saturation{State: &c.saturated},
		}
		summary.PerBucket = []BucketSummary{{WorstPeriod: &Period{ToMs: 1}}}
		if c.peak {
			summary.Findings.Add("peak_missed", "It dipped.")
		}

		summary.updateOverloadFindings()

		if got := summary.Findings[len(summary.Findings)-1].Weight; got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
