package metrics

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// completedRow returns a row of the first instance that completed with one token at endMs.
func completedRow(arrivalMs, endMs float64) *Row {
	r := &Row{}
	r.reset(Label{}, arrivalMs, 8, 1)
	r.Bucket, r.Instance = 0, 0
	r.SubmitMs = arrivalMs
	r.Admit(arrivalMs, 0)
	r.EndAt(Completed, "", endMs, []float64{endMs}, nil, false)
	return r
}

func summaryOf(t *testing.T, setup Setup, uses []Use, rows ...*Row) *Summary {
	t.Helper()
	setup.Buckets = []string{"default"}
	tally := NewTally(setup)
	defer tally.Close()

	for _, r := range rows {
		expect.NoError(t, tally.Add(r))
	}

	s, err := tally.Summary(Run{InTrace: int64(len(rows)), Uses: uses})
	expect.NoError(t, err)
	return s
}

func TestAnUnknownTTFTMissesItsBound(t *testing.T) {
	r := completedRow(0, 10)
	r.FirstMs = math.NaN()

	expect.Same(t, "TTFT", (&SLA{TTFTMs: new(100.0)}).Good(r), false)
	expect.Same(t, "E2E", (&SLA{E2EMs: new(10.0)}).Good(r), true)
}

func TestTheGoodputOfAClassIsPerSecond(t *testing.T) {
	rows := []*Row{
		completedRow(0, 10),
		completedRow(0, 10),
		completedRow(0, 10),
		completedRow(0, 4000),
	}
	for _, r := range rows {
		r.Class = "chat"
	}
	sla := &SLA{TTFTMs: new(10.0), Classes: &[]ClassSLA{{Name: "batch", E2EMs: new(1.0)}}}

	s := summaryOf(t, Setup{SLA: sla, Classes: map[string]int{"chat": 4, "batch": 0}}, []Use{{}}, rows...)

	chat := s.PerClass[1]
	expect.Same(t, "classes, requests, completed", fmt.Sprint(len(s.PerClass), chat.Requests, chat.Completed), "2 4 4")
	expect.Near(t, "three in 4 s", chat.GoodRate, 0.75)
	expect.Says(t, "findings", formatFindings(s.Findings), `The SLO of the class "batch" has no effect`)
}

func TestThePartsOfTTFTFollowAHandOff(t *testing.T) {
	// The times are powers of two, so that each part has its own length.
	handedOff := func(reservedMs float64, preemptions int32) *Row {
		r := completedRow(1, 128)
		r.SubmitMs, r.AdmitMs, r.EndMs = 2, 4, 1000
		r.Preemptions = 3 * preemptions

		r.Handoff = NewHandoff()
		h := r.Handoff
		instance, _ := r.Seat(PrefillPool)
		*instance = 1
		h.HeldMs, h.ReservedMs, h.ActivatedMs, h.PrefillPreemptions = 8, reservedMs, 32, preemptions
		h.Admit(PrefillPool, 4, 7)
		h.Admit(PrefillPool, 5, 6)
		h.Admit(DecodePool, 64, 5)
		h.Admit(DecodePool, 99, 4)
		return r
	}

	late, early := handedOff(16, 1), handedOff(3, 0)
	expect.Same(t, "reserved late", late.TTFTParts(), TTFTParts{1, 2, 4, 8, 16, 32, 64})
	expect.Same(t, "reserved early", early.TTFTParts(), TTFTParts{1, 2, 4, 0, 24, 32, 64})
	expect.Same(t, "hits and pools", fmt.Sprint(late.Handoff.PrefillCachedMax, late.Handoff.DecodeCachedMax, late.Pool(), completedRow(0, 1).Pool()), "7 5 decode aggregated")

	s := summaryOf(t, Setup{}, []Use{
		{Pool: PrefillPool, Passes: 1, BusyMs: 100, GPUSeconds: 900},
		{Pool: PrefillPool, Instance: 1, Passes: 2, BusyMs: 200, GPUSeconds: 900, FromMs: 500},
		{Pool: DecodePool, Passes: 4, BusyMs: 750, GPUSeconds: 7200},
	}, late, early)
	expect.Same(t, "mean parts", *s.MeanTTFTParts, TTFTParts{1, 2, 4, 4, 20, 32, 64})

	for i, want := range []string{"prefill 2 2 1 3 0.2 0.5 2 4", "decode 1 2 2 4 0.75 2 32 936"} {
		p := s.PerPool[i]
		expect.Same(t, i, fmt.Sprint(p.Pool, " ", p.Instances, p.Requests, p.Preemptions, p.Passes, p.BusyShare, p.GPUHours, p.Queue.Mean, p.Service.Mean), want)
	}

	in := s.PerInstance[1]
	expect.Same(t, "prefill instance", fmt.Sprint(in.Completed, in.InputTokens, in.MeanTTFTMs, in.BusyShare), "2 16 127 0.4")

	expect.Same(t, "bucket", fmt.Sprint(s.PerBucket[0].Preemptions, s.PerBucket[0].Utilisation), "3 0.42")
	expect.Same(t, "table", strings.Fields(poolTable(s, 80)[2]), "[decode 1 2 75.0 % 32.00 ms 2.000]")
}

func TestSpeculationAndWaitingRanksAreSummed(t *testing.T) {
	r := completedRow(0, 1000)
	r.Bursts = &Bursts{Verifications: 4, Drafted: 12, Accepted: 6}
	s := summaryOf(t, Setup{}, []Use{
		{Ranks: 4, BusyMs: 2000, RankWaitMs: 2000},
		{Instance: 1, Ranks: 1, BusyMs: 999},
	}, r, r)

	expect.Same(t, "facts", formatFacts(engineRows(s)), "speculation: mean acceptance length 2.500; 12 of 24 draft tokens accepted|"+
		"DP ranks: waited 2.000 s for the slowest one, 25.0 % of their time in steps|")

	for code, want := range map[string]string{"assumed_acceptance": "is assumed", "acceptance_missing": "is assumed where none was recorded"} {
		s.Findings = Findings{{Code: code}}
		expect.Same(t, code, engineRows(s)[0][1], "mean acceptance length 2.500; the acceptance rate "+want)
	}
}

func TestAClientSeesOnlyWhatServersReport(t *testing.T) {
	s := summaryOf(t, Setup{}, []Use{{}, {Instance: 1}}, completedRow(0, 1))

	s.Outside([]int64{2, 3})
	expect.Same(t, "known", fmt.Sprint(s.Preemptions, s.PerBucket[0].Preemptions, s.PerBucket[0].Passes, s.PerInstance[1].Passes, s.DecodeFleet.GPUs), "5 5 -1 -1 -1")

	s.Outside([]int64{2, -1})
	expect.Same(t, "unknown", s.Preemptions, -1)

	expect.NoError(t, s.SetUserRates([]float64{10, 30}))
	expect.Near(t, "rate", s.Latencies.Rate.Mean, 20)
}

func TestTheTimeInAnEngineIsSplitByPhase(t *testing.T) {
	at := func(ms, prefillsMs float64) Mark { return Mark{Nanoseconds(ms), Nanoseconds(prefillsMs)} }
	var p Parts
	p.Complete(at(0, 0))
	expect.Same(t, "never admitted", fmt.Sprint(p.Ms()), "NaN NaN NaN NaN")

	p.Admit(at(0, 0))
	p.Prefill(3e6, 1e6)
	p.Computed(at(4, 0), 50, false)
	p.Preempt(at(4, 0))
	p.Computed(at(9, 0), 49, false)
	expect.Same(t, "behind its peak", p.Prefilling(), false)

	p.Computed(at(10, 0), 50, false) // 6 ms of recomputing
	expect.Same(t, "at its peak", p.Prefilling(), true)

	p.Prefill(2e6, 0)
	p.Computed(at(12, 5), 100, true)
	p.Admit(at(20, 5))    // in the decode pool
	p.Preempt(at(50, 12)) // 30 ms, of which others' prefills took 7
	p.Computed(at(55, 12), 200, false)
	p.Computed(at(60, 12), 201, true) // 10 ms of recomputing
	p.Complete(at(62, 99))            // 2 ms, which is all that others can have taken
	expect.Same(t, "own, others, decode, recompute", fmt.Sprint(p.Ms()), "5 10 23 16")
}

// passesEvery10Ms returns a log whose passes end at 10, 20 and so on.
func passesEvery10Ms(n int, continued int32) *PassLog {
	log := &PassLog{}
	for i := range n {
		log.Append(float64(10*(i+1)), continued)
	}
	return log
}

func TestABurstsTokensShareTheEndOfTheirPass(t *testing.T) {
	log := passesEvery10Ms(5, 0)
	var r Row
	var gaps Gaps
	r.reset(Label{}, 0, 8, 9)

	r.Burst(0, 2, 0, 0, log, true)
	r.Burst(1, 1, 3, 0, log, true)
	r.Burst(2, 3, 3, 2, log, true)
	r.Burst(4, 1, 3, 0, log, true)
	r.End(Completed, "", 50, log, &gaps, true)

	expect.Same(t, "times", r.TokenMs,
		[]float64{10, 10, 20, 30, 30, 30, 50})
	b := r.Bursts
	expect.Same(t, "counts", fmt.Sprint(r.OutputTokens, r.SecondMs, b.Sizes, b.Verifications, b.Drafted, b.Accepted), "7 10 [2 1 3 1] 3 9 2")
}

func TestSteadyRoundsEqualTheirSingleBursts(t *testing.T) {
	for _, c := range [][2]int32{{1, 1}, {1, 4}, {3, 1}, {3, 2}, {3, 3}, {2, 5}} {
		stride, passes := c[0], c[1]
		ended := func(record func(*Row, *PassLog)) string {
			log := passesEvery10Ms(12, 0)
			var r Row
			var gaps Gaps
			r.reset(Label{}, 0, 8, 99)
			r.Burst(0, 1, 0, 0, log, false)
			r.Burst(1, 1, 0, 0, log, false)

			record(&r, log)
			r.End(Completed, "", 120, log, &gaps, false)
			log.Fold(&gaps, true)

			b, m := r.Bursts, gaps.Moments()
			return fmt.Sprintf("%v %v %v %v %v %v, %d gaps of %.6f", r.OutputTokens, r.SecondMs, r.LastMs, b.Verifications, b.Drafted, b.Accepted, m.N, m.Mean)
		}

		atOnce := ended(func(r *Row, log *PassLog) {
			r.BurstsEvery(2, stride, passes, 3*passes, 4, log)
		})
		expect.Same(t, c, atOnce, ended(func(r *Row, log *PassLog) {
			for i := range passes {
				r.Burst(int(2+i*stride), 3, 4, 2, log, false)
			}
		}))
		expect.Says(t, c, atOnce, fmt.Sprint(2+3*passes, 20, 30+10*(passes-1)*stride, passes, 4*passes, 2*passes))
	}
}

func TestACrashKeepsTheDeliveredTokensAndCountsTheLoss(t *testing.T) {
	log := passesEvery10Ms(9, 1)
	var r Row
	var gaps Gaps
	r.reset(Label{}, 0, 100, 9)
	r.Admit(1, 0)
	r.Tokens(0, 4)

	r.Lose(3, 20, true, log, &gaps, true)
	r.Retry()
	expect.Same(t, "after the crash", fmt.Sprint(r.TokenMs, r.Instance, r.Loss.Tokens, r.Resumed()), "[10 20] -1 102 true")

	r.Reason = NoInstance
	expect.Same(t, "stranded", r.Resumed(), false)

	r.Lose(4, 25, true, log, &gaps, true) // while it waited
	r.Retry()
	expect.Same(t, "stranded after a second retry", r.Resumed(), true)

	log.Delay(6, 5)
	r.Tokens(5, 2)
	r.End(Completed, "", 75, log, &gaps, true)

	l := r.Loss
	expect.Same(t, "at the end", fmt.Sprint(r.TokenMs, l.Retries, l.Tokens, l.Ms, l.AtMs, l.Instance), "[10 20 60 75] 2 102 40 20 3")

	expect.Same(t, "never lost", completedRow(0, 1).Resumed(), false)
}

func TestTheTimeAfterACrashCountsAsRecomputation(t *testing.T) {
	// The parts are the request's own prefill, others' prefills, decoding and recomputation.
	for tokens, want := range map[int32]string{0: "0 0 0 19", 1: "4 0 5 10"} {
		r := Row{AdmitMs: 1, OutputTokens: tokens}
		r.Parts.Admit(Mark{AtNs: 1e6})
		r.Parts.Prefill(4e6, 0)
		r.Parts.Computed(Mark{AtNs: 5e6}, 8, true)

		r.LoseParts(Mark{AtNs: 10e6})
		r.Parts.Complete(Mark{AtNs: 20e6})

		expect.Same(t, tokens, fmt.Sprint(r.Parts.Ms()), want)
	}
}
