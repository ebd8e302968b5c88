package sweep

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics/schedule"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

// formatLengths lists the lengths that a configuration states.
func formatLengths(b *config.Base) string {
	var parts []string
	add := func(name string, seconds *float64) {
		if seconds != nil {
			parts = append(parts, fmt.Sprint(name, " ", *seconds))
		}
	}

	stated := statedLengths(b.Written())
	if warmUp := b.Written().Metrics.WarmUp; warmUp != nil && warmUp.Tasks != nil {
		parts = append(parts, fmt.Sprint(*warmUp.Tasks, " tasks"))
	} else {
		add("warm-up", stated.WarmUpS)
	}
	add("window", stated.WindowS)
	add("duration", stated.DurationS)
	add("limit", stated.MaxTimeS)
	if b.Written().Arrival.Repeat {
		parts = append(parts, "repeats")
	}
	return strings.Join(parts, ", ")
}

func traceOfEqualTasks(numTasks, callsPerTask int) trace.Trace {
	task := &trace.Task{Nodes: slices.Repeat([]trace.Node{{Kind: trace.LLM}}, callsPerTask)}
	return trace.Of(trace.Header{}, slices.Repeat([]*trace.Task{task}, numTasks)...)
}

func TestASearchStatesTheLengthsOfItsTrials(t *testing.T) {
	const (
		clients    = "arrival.mode=concurrency arrival.concurrency="
		means      = " trace.input=100 trace.output=10"
		tenMinutes = " limits.max_sim_time_ms=600000"
	)
	for name, c := range map[string]struct {
		keys, want string
		kind       SearchKind // default: a search for the highest load
		traceCalls int        // default: one for each of the 800 tasks
	}{
		"two calls a client, of ten a task": {keys: clients + "40", traceCalls: 8000, want: "8 tasks"},
		"tasks longer than that":            {keys: clients + "9", traceCalls: 24_000, want: "1 tasks"},

		"two tasks a client":     {keys: clients + "40", want: "80 tasks"},
		"scaled clients":         {keys: clients + "20 arrival.scale=2", want: "80 tasks"},
		"a quarter of the trace": {keys: clients + "150", want: "200 tasks"},
		"one task a client":      {keys: clients + "399 arrival.repeat=false", want: "399 tasks"},

		"too few for a verdict": {keys: clients + "151", want: "302 tasks, repeats"},
		"repeats by a scale":    {keys: clients + "100 arrival.scale=2", want: "400 tasks, repeats"},

		"a limit after a start": {keys: "arrival.from_s=60" + tenMinutes, want: "warm-up 0, duration 600"},
		"a period of the day":   {keys: "arrival.from_s=60 arrival.profile.duration_s=90" + tenMinutes, want: "duration 90"},

		"nothing would be left": {keys: clients + "400"},
		"one client":            {keys: clients + "1"},
		"a count":               {keys: clients + "40 limits.requests=500"},
		"a deadline":            {keys: clients + "40 sla.makespan_ms=1000"},
		"capped arrivals":       {keys: clients + "40 arrival.rate=2"},
		"a stated warm-up":      {keys: clients + "40 metrics.warm_up.seconds=0", want: "warm-up 0"},
		"generated clients":     {keys: clients + "40" + means},

		"timed generated clients": {keys: clients + "40" + means + tenMinutes, want: "warm-up 150, limit 600"},
		"clients under a limit":   {keys: clients + "40" + tenMinutes, want: "warm-up 150, duration 600"},
		"a safeguard of a day":    {keys: clients + "40 limits.max_sim_time_ms=86400000", want: "80 tasks, limit 86400"},
		"a rate under a limit":    {keys: "arrival.rate=2" + tenMinutes, want: "duration 600"},
		"a shorter duration":      {keys: "arrival.rate=2 arrival.profile.duration_s=60" + tenMinutes, want: "duration 60"},
		"a batch job":             {keys: clients + "40 arrival.process=burst" + tenMinutes, want: "limit 600"},
		"users":                   {keys: "arrival.users=5" + tenMinutes, want: "limit 600"},
		"an SLO for tasks":        {keys: "arrival.users=5 sla.slowdown=2" + tenMinutes, want: "duration 600"},

		"a fleet for a rate":       {keys: "arrival.rate=2" + tenMinutes, kind: FleetSearch, want: "duration 600"},
		"a fleet for clients":      {keys: clients + "40" + tenMinutes, kind: FleetSearch, want: "80 tasks, limit 600"},
		"a fleet for many clients": {keys: clients + "200", kind: FleetSearch, want: "400 tasks, repeats"},
		"a fleet with a deadline":  {keys: "arrival.rate=2 sla.makespan_ms=1000" + tenMinutes, kind: FleetSearch, want: "limit 600"},

		"a live rate":    {keys: "arrival.rate=2" + tenMinutes, kind: LiveLoadSearch, want: "duration 600, limit 600"},
		"few live tasks": {keys: clients + "134", kind: LiveLoadSearch},
		"live clients":   {keys: clients + "40" + tenMinutes, kind: LiveLoadSearch, want: "80 tasks, limit 600"},
	} {
		base, err := config.LoadBase(config.Sources{Set: strings.Fields(c.keys)})
		expect.NoError(t, err)

		log := traceOfEqualTasks(800, max(1, c.traceCalls/800))

		kind := cmp.Or(c.kind, LoadSearch)

		trial := SearchLengths{Kind: kind, Asked: base}.ForTrial(log)
		again := SearchLengths{Kind: kind, Asked: trial}.ForTrial(log)

		expect.Equal(t, name, formatLengths(trial), c.want)
		expect.Equal(t, name+", applied again", formatLengths(again), c.want)
	}
}

func TestATimeLimitStaysTheDeadlineOfAFixedAmountOfWork(t *testing.T) {
	const clients = "arrival.mode=concurrency arrival.concurrency=40 limits.max_sim_time_ms=60000 "
	for keys, want := range map[string]schedule.Cause{
		"":                     schedule.MaxTime,
		"limits.requests=500":  "",
		"sla.makespan_ms=1000": "",
	} {
		lengths := SearchLengths{Kind: FleetSearch, Asked: baseOf(t, clients+keys)}

		expect.Equal(t, "with "+keys, lengths.DurationFlag(), want)
	}
}

// The fleet ends one request a second, so a play of the log takes 30 s. Ten clients need 20 + 80 requests.
func TestTheJobOfRepeatingClientsIsOnePlay(t *testing.T) {
	builder := newLab()
	asked := baseOf(t, evenLog(t, 30, 1000)+oneAtATime+"arrival.concurrency=10 sla.e2e_ms=20000")
	expect.NoError(t, builder.Open(asked, nil))
	base := SearchLengths{Kind: FleetSearch, Asked: asked}.ForTrial(builder.Trace(asked))

	trial, point, err := Traffic{}.Run(t.Context(), builder, base, false)

	expect.NoError(t, err)
	expect.Equal(t, "repeats", point.Repeats, 4)
	expect.Equal(t, "verdict", trial.Verdict(&builder.Target), slo.Met)
	expect.Equal(t, "the end of the job", trial.Job().EndMs, 30_000.0)
}

// Ten clients need 20 s for their warm-up in tasks, and each request takes up to 10 s.
func TestClientsThatATimeLimitStopsGetATimedRun(t *testing.T) {
	builder := newLab()
	asked := baseOf(t, evenLog(t, 100, 1000)+oneAtATime+"arrival.concurrency=10 sla.e2e_ms=11000 limits.max_sim_time_ms=16000")
	expect.NoError(t, builder.Open(asked, nil))
	lengths := SearchLengths{Kind: FleetSearch, Asked: asked}
	builder.BeginSearch(lengths)

	trial, point, err := Traffic{}.Run(t.Context(), builder, lengths.ForTrial(builder.Trace(asked)), false)

	expect.NoError(t, err)
	expect.Equal(t, "lengths", formatLengths(point.Base), "warm-up 4, duration 16")
	expect.Equal(t, "it passes", trial.Meets(&builder.Target), true)
}

func TestClientsThatATimeLimitHasStoppedAreNoJob(t *testing.T) {
	const clients = "arrival.concurrency=2 metrics.warm_up.tasks=4 limits.max_sim_time_ms="
	for limitMs, isJob := range map[string]bool{"20000": false, "40000": true} {
		builder := newLab()
		point := resolvedBy(t, builder, evenLog(t, 30, 1000)+oneAtATime+clients+limitMs)

		trial, err := builder.Run(t.Context(), point, false)

		expect.NoError(t, err)
		expect.Equal(t, "a job within "+limitMs, trial.Job() != nil, isJob)
	}
}
