package sweep

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/frommeans"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/trace"
)

func TestAnExcerptKeepsAnHourAnd15000Calls(t *testing.T) {
	const slo, job = "sla.ttft_ms=100 ", "arrival.process=burst "

	for _, c := range []struct {
		set   string
		calls int
		hours float64
		want  int
	}{
		{slo, 1e6, 10, 10},
		{slo, 45_000, 10, 3},
		{slo, 44_999, 10, 0},
		{slo, 1e6, 2.9, 0},
		{slo, 1e6, 399 * 24, 66},
		{slo, 1e6, 400 * 24, 0},
		{slo + "arrival.speedup=2", 1e6, 10, 5},
		{slo + "arrival.scale=0.5", 120_000, 10, 4},
		{slo + "arrival.scale=2", 120_000, 10, 8},
		{"", 1e6, 10, 0},
		{slo + "limits.requests=999999", 1e6, 10, 0},
		{slo + "limits.requests=1000000", 1e6, 10, 10},
		{slo + "metrics.window_s=9", 1e6, 10, 0},
		{slo + "arrival.users=9", 1e6, 10, 0},
		{slo + "arrival.rate=9", 1e6, 10, 0},
		{slo + "arrival.mode=concurrency arrival.concurrency=9", 1e6, 10, 0},
		{job + "sla.e2e_ms=3600000", 1e6, 0, 12},
		{job + slo, 1e6, 10, 0}, // five minutes of an hour
	} {
		log := &tasks.Derived{Counts: trace.Report{
			Calls:   c.calls,
			FirstMs: 9e6,
			LastMs:  9e6 + c.hours*3600e3,
		}}
		written := baseOf(t, c.set).Written()

		expect.Same(t, c, (&TrialBuilder{Excerpts: true}).Thinning(log, written), c.want)
		expect.Same(t, "not asked for", new(TrialBuilder).Thinning(log, written), 0)
	}

	means := &tasks.Derived{Head: trace.Header{Format: frommeans.Format}}
	expect.Same(t, "an assumed job", (&TrialBuilder{Excerpts: true}).Thinning(means, baseOf(t, job+"sla.e2e_ms=3600000 limits.requests=75000").Written()), 5)
}

func TestAPartOfAJobGetsThatPartOfTheTime(t *testing.T) {
	const set = "sla.ttft_ms=1001 sla.e2e_ms=2000 limits.requests=100 "
	job := baseOf(t, set+"arrival.process=burst")

	c := ForExcerpt(job, 4).Written()
	expect.Same(t, "a quarter", fmt.Sprint(*c.SLA.TTFTMs, *c.SLA.E2EMs, c.SLA.MakespanMs, *c.Limits.Requests), "251 500 <nil> 25")

	log := baseOf(t, set)
	expect.Same(t, "unchanged", ForExcerpt(job, 0) == job && ForExcerpt(log, 4) == log, true)
}

// Of calls that come together, one meets the SLO. So a part with 9 single calls and a pair attains 10 of 11.
func TestThePartsOfAnExcerptCountByTheirShares(t *testing.T) {
	part := func(share float64, single, together int) transform.Part {
		var list []*trace.Task
		for i := range single + together {
			id := fmt.Sprint(i)
			list = append(list, &trace.Task{ID: id, ReleaseMs: 9000 * float64(min(i, single)), Nodes: []trace.Node{{ID: id, Kind: trace.LLM, InputTokens: 9, OutputTokens: 1, Extends: -1}}})
		}
		return transform.Part{Trace: trace.Of(trace.Header{}, list...), Share: share}
	}
	clean, bursts := part(0.9, 4, 0), part(0.1, 0, 2)

	for name, c := range map[string]struct {
		excerpt transform.Excerpt
		set     string
		want    float64
		trials  int
	}{
		"only a sample":        {transform.Excerpt{Sample: part(1, 18, 2)}, "", 1 - 0.05, 1},
		"a worse peak":         {transform.Excerpt{Sample: part(0.9, 18, 2), Peak: part(0.2, 2, 2), Bursts: bursts}, "", 1 - 0.2*0.25 - 0.1*0.5, 3},
		"the sample has lost":  {transform.Excerpt{Sample: part(0.9, 2, 2), Peak: part(0.9, 0, 2), Bursts: bursts}, "", 1 - 0.9*0.25 - 0.1*0.5, 2},
		"bursts without scale": {transform.Excerpt{Sample: clean, Bursts: bursts}, "arrival.scale=1", 1 - 0.1*0.5, 2},
		"copies of bursts":     {transform.Excerpt{Sample: clean, Bursts: bursts}, "arrival.scale=1.001", 1.0 / 3, 3}, // the whole log decides
		"of slight bursts":     {transform.Excerpt{Sample: clean, Bursts: part(0.04, 0, 2)}, "arrival.scale=1.001", 1 - 0.04*0.5, 2},
	} {
		lab := newLab()
		p := resolvedBy(t, lab, evenLog(t, 3, 1)+oneAtATime+"sla.ttft_ms=1500 "+c.set)
		lab.excerpts.Store([2]any{p.trace.Report(), 5}, func() (*transform.Excerpt, error) { return &c.excerpt, nil })

		got, err := lab.RunExcerpt(t.Context(), p, 5, false)

		expect.NoError(t, err)
		expect.Near(t, name, *got.Attainment, c.want)
		expect.Near(t, name, *got.Lowest, c.want)
		_, trials := lab.Runner.Reused()
		expect.Same(t, name, trials, c.trials)
	}
}

func TestTheMinutesOfAnExcerptAreThoseOfTheRun(t *testing.T) {
	lab := newLab()
	p := resolvedBy(t, lab, evenLog(t, 24, 60e3)+oneAtATime+"arrival.speedup=2")

	e, err := lab.excerptOf(p, 3)
	expect.NoError(t, err)

	r := e.Sample.Trace.Report()
	expect.Same(t, "four of twelve minutes, with two calls each", fmt.Sprint(r.Calls, r.LastMs-r.FirstMs), fmt.Sprint(8, 7*60e3))
}
