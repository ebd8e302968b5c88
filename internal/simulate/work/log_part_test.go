package work

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
)

// requestBurst is some equal requests of a log, a second apart.
type requestBurst struct {
	atS                        float64
	requests                   int
	promptTokens, outputTokens int32
	sharesPrompt               bool
}

// logOf returns a log of 1,000 s that has a tiny request at each end. Its clock does not start at 0.
func logOf(bursts ...requestBurst) trace.Trace {
	const firstMs = 7000
	for _, atS := range []float64{0, 1000} {
		bursts = append(bursts, requestBurst{atS: atS, requests: 1, promptTokens: 1, outputTokens: 1})
	}

	var requests []*trace.Task
	for _, b := range bursts {
		for i := range b.requests {
			id := fmt.Sprint(len(requests))
			call := trace.Node{
				ID:           id,
				Kind:         trace.LLM,
				InputTokens:  b.promptTokens,
				OutputTokens: b.outputTokens,
				Extends:      -1,
			}
			if b.sharesPrompt {
				call.Input = trace.PrivatePrompt("shared", int(b.promptTokens))
			}
			releaseMs := firstMs + float64(1000*(b.atS+float64(i)))
			requests = append(requests, &trace.Task{
				ID:        id,
				ReleaseMs: releaseMs,
				Nodes:     []trace.Node{call},
			})
		}
	}

	slices.SortStableFunc(requests, func(a, b *trace.Task) int {
		return cmp.Compare(a.ReleaseMs, b.ReleaseMs)
	})
	return trace.Of(trace.Header{}, requests...)
}

func preparePart(t *testing.T, log trace.Trace, settings string) (*Prepared, *metrics.LogPart) {
	t.Helper()
	spec := specWith(t, settings)
	spec.Trace = log

	prepared, err := Prepare(spec)
	expect.NoError(t, err)
	part, err := prepared.LogPart()
	expect.NoError(t, err)
	return prepared, part
}

const peakOf40S = `{"arrival": {"from_s": "peak", "profile": {"duration_s": 40}}}`

func TestThePeakHasTheMostNewPromptAndOutputTokens(t *testing.T) {
	peak := requestBurst{atS: 500, requests: 10, promptTokens: 1024, outputTokens: 100}
	for name, rival := range map[string]requestBurst{
		"more requests":           {requests: 25, promptTokens: 100, outputTokens: 10},
		"more tokens, but cached": {requests: 10, promptTokens: 4096, outputTokens: 100, sharesPrompt: true},
		"more prompt, no output":  {requests: 10, promptTokens: 2048, outputTokens: 1},
		"more output, no prompt":  {requests: 10, promptTokens: 1, outputTokens: 200},
	} {
		rival.atS = 200

		_, part := preparePart(t, logOf(rival, peak), peakOf40S)

		want := &metrics.LogPart{FromS: 500, ToS: 540, LogS: 1000, AtPeak: true, WarmUpS: 10}
		expect.Equal(t, name, part, want)
	}
}

func TestAPartHasItsRequestsAndItsWarmUp(t *testing.T) {
	log := logOf(requestBurst{atS: 500, requests: 10, promptTokens: 100, outputTokens: 100})
	for _, c := range []struct {
		settings, part     string
		warmUpS, lastSentS float64
		requests           int
	}{
		{settings: peakOf40S,
			part: "the busiest 40 s*from 8m20s", warmUpS: 10, lastSentS: 19, requests: 10},
		{settings: `{"arrival": {"from_s": 500, "profile": {"duration_s": 40}}}`,
			part: "the busiest 40 s", warmUpS: 10, lastSentS: 19, requests: 10},
		{settings: `{"arrival": {"from_s": "peak", "profile": {"duration_s": 40}, "speedup": 2}}`,
			part: "the busiest 80 s*from 8m20s", warmUpS: 10, lastSentS: 14.5, requests: 10},
		{settings: `{"arrival": {"from_s": "peak", "profile": {"duration_s": 40}}, "window": {"warm_up": {"seconds": 3}}}`,
			part: "the busiest 40 s*from 8m17s", warmUpS: 3, lastSentS: 12, requests: 10},
		{settings: `{"arrival": {"from_s": 504, "profile": {"duration_s": 4}}}`,
			part: "4 s of the log's*from 8m24s", warmUpS: 1, lastSentS: 5, requests: 6},
		{settings: `{"arrival": {"from_s": 400, "profile": {"duration_s": 600}}}`,
			part: "10 min of the log's", warmUpS: 150, lastSentS: 750, requests: 11},
		{settings: `{"arrival": {"from_s": 400, "profile": {"duration_s": 2400}, "speedup": 0.25}}`,
			part: "10 min of the log's", warmUpS: 300, lastSentS: 2700, requests: 11},

		// The log has only 100 s before this part, and its first request is sent too.
		{settings: `{"arrival": {"from_s": 100, "profile": {"duration_s": 900}}}`,
			part: "15 min of the log's", warmUpS: 100, lastSentS: 1000, requests: 12},

		// Without a duration, nothing earlier is sent, and all the rest is measured.
		{settings: `{"arrival": {"from_s": 504}}`,
			part: "of the log's*from 8m24s", lastSentS: 496, requests: 7},
		{settings: `{"arrival": {"from_s": 100}}`,
			part: "15 min of the log's", lastSentS: 900, requests: 11},

		// These warm-ups lie inside the part.
		{settings: `{"arrival": {"from_s": 400}, "KeepsColdStart": true}`,
			part: "10 min of the log's", warmUpS: 150, lastSentS: 600, requests: 11},
		{settings: `{"arrival": {"from_s": 504, "profile": {"duration_s": 4}}, "limits": {"requests": 99}}`,
			part: "4 s of the log's*from 8m24s", warmUpS: 1, lastSentS: 4, requests: 5},
		{settings: `{"arrival": {"from_s": 504, "profile": {"duration_s": 4}}, "limits": {"max_sim_time_ms": 9e6}}`,
			part: "4 s of the log's*from 8m24s", warmUpS: 1, lastSentS: 4, requests: 5},
		{settings: `{"arrival": {"from_s": "peak", "profile": {"duration_s": 40}}, "KeepsColdStart": true}`,
			part: "the busiest 40 s*from 8m10s", warmUpS: 10, lastSentS: 19, requests: 10},

		{settings: `{"arrival": {"profile": {"duration_s": 40}}}`,
			part: "the first 40 s", requests: 1},
		{settings: `{"arrival": {"from_s": "peak", "profile": {"duration_s": 2000}}}`,
			part: "<nil>", lastSentS: 1000, requests: 12},
	} {
		t.Run(c.settings, func(t *testing.T) {
			prepared, part := preparePart(t, log, c.settings)
			length, err := prepared.Length()
			expect.NoError(t, err)

			warmUp := cmp.Or(prepared.Window.WarmUp, &metrics.WarmUp{Seconds: new(0.0)})
			expect.Says(t, "part", fmt.Sprint(part), c.part)
			expect.Equal(t, "warm-up", *warmUp.Seconds, c.warmUpS)
			expect.Equal(t, "length", length, Length{Ms: 1000 * c.lastSentS, Requests: c.requests})
		})
	}
}

func TestABurstIsMeasuredWhereverItLies(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		atS := rapid.Float64Range(0, 980).Draw(r, "start")
		log := logOf(requestBurst{atS: atS, requests: 20, promptTokens: 100, outputTokens: 100})

		prepared, part := preparePart(t, log, peakOf40S)

		measuredFromS := part.FromS - part.WarmUpS
		if warmUp := prepared.Window.WarmUp; warmUp != nil {
			measuredFromS += *warmUp.Seconds
		}
		lengthS := part.ToS - part.FromS
		numCalls := prepared.Played.Report().Calls
		if measuredFromS > atS+1e-9 || numCalls < 20 || math.Abs(lengthS-40) > 0.01 {
			r.Fatalf("%+v is measured from %v s", *part, measuredFromS)
		}
	})
}

func TestARunThatEndsEarlyIsNotAtThePeak(t *testing.T) {
	log := logOf(requestBurst{atS: 500, requests: 10, promptTokens: 9, outputTokens: 9})
	prepared, part := preparePart(t, log, peakOf40S)
	summary := &metrics.Summary{Load: &metrics.Load{Tasks: 3, SpanS: 2}}

	prepared.DescribePart(part, summary)

	want := &metrics.LogPart{FromS: 500, ToS: 502, LogS: 1000, WarmUpS: 10}
	expect.Equal(t, "part", summary.Load.Part, want)
}

func TestAPartWithoutRequestsIsRefusedAlthoughItsWarmUpHasSome(t *testing.T) {
	spec := specWith(t, `{"arrival": {"from_s": 510, "profile": {"duration_s": 40}}}`)
	spec.Trace = logOf(requestBurst{atS: 500, requests: 10, promptTokens: 9, outputTokens: 9})

	_, err := Prepare(spec)

	expect.Says(t, "error", fmt.Sprint(err), "no request arrives in the part")
}

// A stored replay has the user's part in its workload, and what it sent in its settings. The log has a request each
// second from 500 to 509 s, and a smaller burst at its start.
func TestOnlyAReplayWhoseRequestsWouldChangeCannotBeResumed(t *testing.T) {
	log := logOf(
		requestBurst{atS: 1, requests: 3, promptTokens: 9, outputTokens: 9},
		requestBurst{atS: 500, requests: 10, promptTokens: 9, outputTokens: 9},
	)
	partFrom := func(from, otherSections string) string {
		return `{"arrival": {"from_s": ` + from + `, "profile": {"duration_s": 40}}` + otherSections + `}`
	}
	const limit, warmUp = `, "limits": {"requests": 5}`, `, "metrics": {"warm_up": {"seconds": 10}}`

	for name, c := range map[string]struct {
		given, storedFrom, sentFrom, otherSections string
		isRefused, keepsColdStart                  bool
	}{
		"requests before the part":  {given: "504", storedFrom: "504", sentFrom: "504", isRefused: true},
		"a peak that has moved":     {given: `"peak"`, storedFrom: "0", sentFrom: "0", isRefused: true},
		"it sent those requests":    {given: "504", storedFrom: "504", sentFrom: "494"},
		"a part from the start":     {given: "0", storedFrom: "0", sentFrom: "0"},
		"a limit":                   {given: "504", storedFrom: "504", sentFrom: "504", otherSections: limit},
		"a stated warm-up":          {given: "504", storedFrom: "504", sentFrom: "504", otherSections: warmUp},
		"a silence before the part": {given: "495", storedFrom: "495", sentFrom: "495", keepsColdStart: true},
		"a peak between silences":   {given: `"peak"`, storedFrom: "490", sentFrom: "490", keepsColdStart: true},
	} {
		state := resumeStateOf(t, partFrom(c.storedFrom, c.otherSections), partFrom(c.sentFrom, ""))
		spec := specWith(t, partFrom(c.given, ""))
		spec.Trace = log

		resumed, err := state.Continue(spec)

		expect.Equal(t, name+": refused", err != nil, c.isRefused)
		expect.Equal(t, name+": measured as it began", resumed.KeepsColdStart, c.keepsColdStart)
	}
}

// The log has a request each second from 500 to 509 s.
func TestAReplayOfALogsRestIsResumedUnlessItSentEarlierRequests(t *testing.T) {
	log := logOf(requestBurst{atS: 500, requests: 10, promptTokens: 9, outputTokens: 9})
	const warmUp = `, "metrics": {"warm_up": {"seconds": 100}}`
	restFrom := func(from, otherSections string) string {
		return `{"arrival": {"from_s": ` + from + `}` + otherSections + `}`
	}

	for name, c := range map[string]struct {
		from, sent                string
		isRefused, keepsColdStart bool
	}{
		"a slice":                  {from: "504", sent: restFrom("504", `, "metrics": {"warm_up": {"seconds": 0}}`)},
		"a warm-up inside it":      {from: "504", sent: restFrom("504", warmUp), keepsColdStart: true},
		"a warm-up before it":      {from: "504", sent: restFrom("404", warmUp), isRefused: true},
		"a warm-up from the start": {from: "100", sent: restFrom("0", warmUp), isRefused: true},
		"a silent warm-up":         {from: "400", sent: restFrom("300", warmUp)},
	} {
		state := resumeStateOf(t, restFrom(c.from, ""), c.sent)
		spec := specWith(t, restFrom(c.from, ""))
		spec.Trace = log

		resumed, err := state.Continue(spec)

		expect.Equal(t, name+": refused", err != nil, c.isRefused)
		expect.Equal(t, name+": measured as it began", resumed.KeepsColdStart, c.keepsColdStart)
	}
}

func TestOnlyADefaultWarmUpInsideAPartGetsAdviceOnItsQueue(t *testing.T) {
	const synthetic = `, "KeepsColdStart": true}`
	for settings, want := range map[string]string{
		`{"arrival": {"from_s": 900}` + synthetic:                                "--from 10m --window-after 300s",
		`{"arrival": {"from_s": 930, "profile": {"duration_s": 40}}` + synthetic: "--from 10m --window-after 330s --duration 370s",
		`{"arrival": {"from_s": 100}` + synthetic:                                "--from 0s --window-after 100s",
		`{"arrival": {"from_s": 900, "speedup": 2}` + synthetic:                  "--from 300s --window-after 300s",
		`{"arrival": {"from_s": 900}, "limits": {"requests": 100}}`:              "as it was",

		`{"arrival": {"from_s": 0, "profile": {"duration_s": 950}}}`:           "",
		`{"arrival": {"from_s": 900}, "window": {"warm_up": {"seconds": 30}}}`: "",
		`{"arrival": {"from_s": 900}}`:                                         "",
		`{}`:                                                                   "",
	} {
		prepared, part := preparePart(t, logOf(requestBurst{atS: 940, requests: 10, promptTokens: 9, outputTokens: 9}), settings)
		summary := &metrics.Summary{Load: &metrics.Load{}}
		summary.Findings.Add("warm_up_queue", "A queue%s.", advice.On("", "leave it as it was").Tail())

		prepared.DescribePart(part, summary)

		var text string
		for _, f := range summary.Findings {
			text += f.Text
		}
		expect.Says(t, settings, text, want)
		expect.Equal(t, settings+" has the caution", text != "", want != "")
	}
}

func TestTheClockOrThePaceGivesTheTimeLeft(t *testing.T) {
	for _, c := range []struct {
		name   string
		length Length
		limits workload.Limits
		leftMs float64
	}{
		{name: "an open loop", length: Length{Ms: 5000, Requests: 100}, leftMs: 4000},
		{name: "a timed loop that is over", length: Length{Ms: 500}, leftMs: 0},
		{name: "a closed loop", length: Length{Requests: 100, Bound: AtLeast}, leftMs: 9000},
		{name: "long pauses", length: Length{Ms: 20_000, Requests: 100, Bound: AtLeast}, leftMs: 19_000},
		{
			name:   "a limit on time",
			length: Length{Bound: AtLeast},
			limits: workload.Limits{MaxSimTimeMs: new(3000.0)},
			leftMs: 2000,
		},
		{
			name:   "a limit on requests",
			length: Length{Ms: 60_000, Bound: AtMost},
			limits: workload.Limits{Requests: new(30)},
			leftMs: 2000,
		},
	} {
		const elapsedMs, numEnded, numCalls = 1000, 10, 100
		got := c.length.LeftMs(c.limits, elapsedMs, numEnded, numCalls)
		expect.Equal(t, c.name, got, c.leftMs)
	}
}

func TestAPartWarnsOfHistoriesThatItsWarmUpDoesNotCache(t *testing.T) {
	turn := func(atS float64) requestBurst {
		return requestBurst{atS: atS, requests: 1, promptTokens: 1280, outputTokens: 1, sharesPrompt: true}
	}
	other := requestBurst{atS: 130, requests: 1, promptTokens: 640, outputTokens: 1}

	for _, c := range []struct {
		name, warning string
		log           trace.Trace
	}{
		{name: "it began before the part", log: logOf(turn(50), turn(120), other), warning: "up to 3.0 times"},
		{name: "it has a turn in the warm-up", log: logOf(turn(50), turn(105), turn(120), other)},
		{name: "it begins in the part", log: logOf(turn(120), other)},
	} {
		prepared, _ := preparePart(t, c.log, `{"arrival": {"from_s": 110, "profile": {"duration_s": 40}}}`)

		findings, err := prepared.ColdPartFindings()

		expect.NoError(t, err)
		expect.Says(t, c.name, cmp.Or(findings...).Text, c.warning)
	}
}
