package metrics

import (
	"fmt"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestRequestsThatWereNotServedAreNamedWithARemedy(t *testing.T) {
	for _, c := range []struct {
		outcome       string
		why           Reason
		n             int64
		timed, target bool
		want          string
	}{
		{"rejected", MaxModelLen, 1, false, false, "rejected caution 1 of 200 *raise engine.max_model_len"},
		{"rejected", MaxModelLen, 1, false, true, "rejected note"},
		{"rejected", MaxModelLen, 2, false, true, "rejected caution"},
		{"unfinished", TimeCap, 3, false, true, "not_completed caution 3 of 300 requests failed or did not finish (the time limit)"},
		{"unfinished", TimeCap, 3, true, true, ""},
		{"failed", ServerError, 3, true, true, "see the column reason"},
		{"unfinished", Interrupted, 3, false, true, "interrupted"},
		{notReleased, Limit, 3, false, true, ""},
		{notReleased, BeforeSnapshot, 3, false, true, ""},
		{notReleased, PredecessorFailed, 0, false, true, ""},
		{"completed", ContextClipped, 1, false, true, "clipped caution 1 of 100 outputs"},
	} {
		a := Accounting{
			InTrace:   300,
			Offered:   200,
			Completed: 100,
			Reasons:   map[string]map[Reason]int64{c.outcome: {c.why: c.n}},
		}
		if c.outcome == "rejected" {
			a.Rejected = c.n
		}

		var found Findings
		a.addFindings(c.timed, c.target, false, &found)

		expect.Says(t, c, formatFindings(found), c.want)
	}
}

func TestAnInstanceIsIdleBelowATenthOfABusyOne(t *testing.T) {
	// The run lasts 1,024 ms, so with 100 requests that stay 20.48 ms an instance holds two on average.
	for _, c := range []struct {
		requests []int64
		stayMs   float64
		second   Use
		want     string
	}{
		{[]int64{100, 9, 11}, 20.48, Use{}, "1 of 3 instances were idle"},
		{[]int64{100, 9}, 20, Use{}, ""},
		{[]int64{100, 11}, 100, Use{}, ""},
		{[]int64{100, 9}, 100, Use{FromMs: 256}, ""}, // in its life it got 12 for each 100
		{[]int64{100, 0}, 100, Use{FromMs: 511}, "1 of 2"},
		{[]int64{100, 0}, 100, Use{FromMs: 512}, ""},
		{[]int64{10, 0}, 1000, Use{}, "1 of 2"},
		{[]int64{9, 0}, 1000, Use{}, ""},
	} {
		for _, pool := range []Pool{Aggregated, PrefillPool} {
			s := &Summary{DurationMs: 1024, PerBucket: make([]BucketSummary, 1)}
			if pool == PrefillPool {
				s.PerBucket[0].Latencies.TTFT.Mean = c.stayMs
			} else {
				s.PerBucket[0].Latencies.E2E.Mean = c.stayMs
			}
			for _, n := range c.requests {
				s.PerInstance = append(s.PerInstance, InstanceSummary{Requests: n})
			}

			s.warnOfIdleInstances(s.PerInstance, []Use{{Pool: pool}, c.second, {}})

			expect.Says(t, c, formatFindings(s.Findings), c.want)
		}
	}
}

func TestABucketIsIdleBelowATenthOfABusyOne(t *testing.T) {
	for _, c := range []struct {
		busy, other float64
		offered     int64
		want        string
	}{
		{0.5, 0.04, 10, "Bucket b*for 4 % *for 50 %"},
		{0.5, 0.05, 10, ""},
		{0.49, 0, 10, ""},
		{0.5, 0, 9, ""},
	} {
		s := &Summary{
			PerBucket: []BucketSummary{
				{Name: "a", Utilisation: c.busy},
				{Name: "b", Utilisation: c.other},
			},
			PerInstance: make([]InstanceSummary, 2),
		}
		s.Accounting.Offered = c.offered

		s.warnOfIdleBuckets()

		expect.Says(t, c, formatFindings(s.Findings), c.want)
		expect.Same(t, "place", s.locationPhrase("b", "decode"), " in the decode pool in bucket b")
	}
}

func TestAWaitIsLongAboveTwoSecondsOrTenForAClient(t *testing.T) {
	nan := math.NaN()
	for want, r := range map[string]Row{
		"2000 false":  {AdmitMs: 2100},
		"2001 true":   {AdmitMs: 2101},
		"10000 false": {AdmitMs: nan, FirstMs: 10_100, Status: Completed},
		"10001 true":  {AdmitMs: nan, FirstMs: nan, EndMs: 10_101, Status: Unfinished},
		"0 false":     {AdmitMs: nan, FirstMs: nan, EndMs: 99_999, Status: Completed},
		"2500 true":   {AdmitMs: 1100, Handoff: &Handoff{HeldMs: 2000, DecodeAdmitMs: 3500}},
		"1000 false":  {AdmitMs: 1100, Handoff: NewHandoff()},
	} {
		r.ArrivalMs = 100
		expect.Same(t, "wait", fmt.Sprint(r.waitMs()), want)
	}
}

// toldOf returns the findings of a bucket with some periods among so many requests.
func toldOf(o *overloadDetector, requests int64) string {
	s := &Summary{PerBucket: []BucketSummary{{Requests: requests, WorstPeriod: o.worstPeriod(requests)}}}
	return formatFindings(s.bucketOverloadFindings())
}

func TestOverloadIsAStretchInWhichMostRequestsOrTokensWaitLong(t *testing.T) {
	// A stretch has its requests 1 ms apart, the delayed ones first.
	type stretch struct {
		atMs             float64
		delayed, prompt  int
		tokensOfTheLater int32
	}
	for _, c := range []struct {
		stretches []stretch
		requests  int64
		want      string
	}{
		{[]stretch{{5000, 20, 19, 10}}, 100, "from 5 to 5.04 s, when 39 requests arrived and waited up to 3.00 s"},
		{[]stretch{{5000, 20, 20, 10}}, 100, ""},
		{[]stretch{{5000, 20, 20, 9}}, 100, "when 40 requests"},
		{[]stretch{{5000, 19, 0, 10}}, 100, ""},
		{[]stretch{{5000, 20, 0, 10}}, 2000, "exceeded the capacity"},
		{[]stretch{{5000, 20, 0, 10}}, 2001, ""},
		{[]stretch{{5000, 10, 0, 10}, {15_000, 10, 0, 10}}, 100, "from 5 to 15 s, when 20 "},
		{[]stretch{{5000, 20, 0, 10}, {15_000, 0, 99, 10}, {25_000, 30, 0, 10}, {35_000, 0, 1, 10}, {45_000, 30, 0, 10}}, 8000, "at 25 s, the worst of 3 such periods, when 30 "},
		{[]stretch{{3_600_000, 20, 0, 10}}, 100, "at 1:00"},
	} {
		var o overloadDetector
		for _, s := range c.stretches {
			for i := range s.delayed + s.prompt {
				r := Row{ArrivalMs: s.atMs + float64(i), InputTokens: s.tokensOfTheLater}
				r.AdmitMs = r.ArrivalMs
				if i < s.delayed {
					r.AdmitMs += 3000
					r.InputTokens = 10
				}
				o.add(&r)
			}
		}

		expect.Says(t, c, toldOf(&o, c.requests), c.want)
	}

	for requests, want := range map[int64]string{100: "90 requests arrived at once", 101: "exceeded the capacity"} {
		var o overloadDetector
		for range 90 {
			o.add(&Row{AdmitMs: 3000})
		}
		expect.Says(t, requests, toldOf(&o, requests), want)
	}
}

func TestTheCommonStartHoldsTheCallsBeforeItsLastFirstToken(t *testing.T) {
	describe := func(calls, good int64, goodAtStart bool) *Summary {
		tally := &Tally{setup: Setup{SLA: &SLA{Attain: new(0.9)}}}
		rows := []Row{
			{ArrivalMs: 100, FirstMs: 300, EndMs: 1500},
			{ArrivalMs: 105, FirstMs: math.NaN(), EndMs: 400},
			{ArrivalMs: 106, FirstMs: 900, EndMs: 1000},
			{ArrivalMs: 400, FirstMs: 900, EndMs: 9000},
		}
		for i := range rows {
			tally.commonStart.observe(&rows[i])
			tally.commonStart.countCall(&rows[i], i == 0 || goodAtStart)
		}

		s := &Summary{
			Load:     &Load{PeakTasks: new(2)},
			Measured: Measurement{Calls: calls, Good: good},
		}
		tally.DescribeStart(s)
		return s
	}

	start := describe(13, 10, false).Load.Start
	expect.Same(t, "until, calls, missed, later", fmt.Sprint(start.UntilS, start.Calls, start.Missed, *start.Attainment), "1.5 3 2 0.9")

	for _, c := range []struct {
		calls, good int64
		want        string
	}{
		{13, 10, "2 of the 3 requests*attainment of 90 %*seconds=2 "},
		{13, 9, "attainment of 80 %"}, // half of the misses
		{13, 8, ""},
		{33, 28, "attainment of 90 %"},
		{20, 18, ""},
		{5, 2, "attainment of 50 %"},
		{5, 1, ""}, // half of the misses, but the later requests do no better
		{3, 1, "no request came later"},
	} {
		expect.Says(t, c, formatFindings(describe(c.calls, c.good, false).Findings), c.want)
	}

	expect.Says(t, "a good start", formatFindings(describe(13, 8, true).Findings), "")
}

func TestAPoolIsLopsidedIfAnInstanceIsBothUnderusedAndQuick(t *testing.T) {
	for _, c := range []struct {
		requests       int64
		ttftMs, fromMs float64
		want           bool
	}{
		{49, 99, 0, true},
		{50, 99, 0, false},
		{49, 100, 0, false},
		{49, 99, 256, false},
		{1, 99, 512, false},
		{0, 0, 0, false},
	} {
		s := &Summary{DurationMs: 1024}
		pool := []InstanceSummary{{Requests: c.requests, MeanTTFTMs: c.ttftMs}, {Requests: 100, MeanTTFTMs: 1000}}
		expect.Same(t, c, s.isImbalanced(pool, []Use{{FromMs: c.fromMs}, {}}), c.want)
	}
}

func TestFindingsOfARealServer(t *testing.T) {
	a := Accounting{InTrace: 9, Offered: 9, Rejected: 1, Reasons: map[string]map[Reason]int64{
		Rejected.String(): {MaxModelLen: 1},
		Failed.String():   {ServerRefused: 1, TimedOut: 2},
	}}

	var found Findings
	a.addFindings(false, false, true, &found)

	expect.Says(t, "rejected", found[0].Text, "raise the server's --max-model-len")
	expect.Says(t, "failed", found[1].Text, "(2 for a timeout, 1 for a refusal by the server)")
}
