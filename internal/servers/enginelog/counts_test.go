package enginelog

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestCountsSumUpSamplesAndServers(t *testing.T) {
	one := Counts{Sources: 1, Seconds: 30, Posts: 9}
	for _, s := range []Sample{
		{Running: 2, Waiting: 2, Usage: 0.5, Requests: 4, numServed: 4, Finished: true},
		{Running: 7, Usage: 0.125, Requests: 50, DecodeOnly: true},
		{Running: 1, Waiting: 5, Usage: 0.25},
		{},
	} {
		one.addSample(&s)
	}

	var two Counts
	two.add(&one)
	two.add(&one)

	expect.Equal(t, "counts", two, Counts{
		Sources:       2,
		Seconds:       30,
		Samples:       8,
		Busy:          6,
		DecodeOnly:    2,
		Queued:        4,
		Posts:         18,
		Finished:      8,
		MostRunning:   7,
		MostWaiting:   5,
		QueuedRunning: 6,
		QueuedUsage:   1.5,
	})
}

func TestALongGapIsCoveredOnlyIfItRepeats(t *testing.T) {
	for _, c := range []struct{ before, gap, tokens, want float64 }{
		{gap: 60, tokens: 1, want: 60},
		{gap: 61, tokens: 1, want: 5},
		{before: 119, gap: 120, tokens: 1, want: 120},
		{before: 118, gap: 120, tokens: 1, want: 5},
		{gap: 0, tokens: 1, want: 5},
		{gap: 20, want: 5}, // it was idle
	} {
		from := Source{
			lastGapSeconds: c.before,
			lastSample:     Sample{At: 1000, Seconds: 5, Output: c.tokens, loggedPromptRate: c.tokens},
		}
		expect.Equal(t, c, from.measureInterval(1000+c.gap), c.want)
	}
}

func TestTheClockKnowsLeapYearsAndSkipsOtherText(t *testing.T) {
	const day = 86400
	var c logClock
	for _, step := range []struct {
		text string
		want float64
	}{
		{text: "02-29 00:00:01", want: 59*day + 1},
		{text: "02-28 23:59:59", want: 59*day - 1}, // a late line
		{text: "12-31 00:00:00", want: 365 * day},
		{text: "01-01 00:00:00", want: 366 * day},
		{text: "03-01 01:02:03", want: (366+59)*day + 3723},
		{text: "x3-01 01:02:03"}, {text: "03/01 01:02:03"}, {text: "03-01 01.02:03"}, {text: "03-01 01:02.03"},
	} {
		expect.Equal(t, step.text, c.parseSeconds(step.text), step.want)
	}
}

func TestAFieldIsANumberBelowTenBillion(t *testing.T) {
	for text, want := range map[string]float64{
		"a=9.5.":        9.5,
		"a=x b=0":       0,
		"a=1.2.3":       -1,
		"a=10000000000": -1,
		"":              -1,
	} {
		expect.Equal(t, text, numberAfter(text, "a=", "b="), want)
	}
}

func TestOnlyWholeLinesOfARunningBatchAreSteady(t *testing.T) {
	line := vllmStatsLine("03-01 09:00:10", 0, 2)
	withoutHits, _, _ := strings.Cut(line, ", Prefix")
	type counts struct{ samples, steady int }

	for name, c := range map[string]struct {
		text string
		want counts
	}{
		"no hit rate": {text: line + withoutHits, want: counts{samples: 2, steady: 1}},
		"more fields": {text: line + strings.TrimSpace(line) + ", more", want: counts{samples: 2, steady: 1}},
		"a prompt":    {text: line + vllmStatsLine("03-01 09:00:20", 5, 2), want: counts{samples: 2}},
		"a lost field": {
			text: line + strings.Replace(line, "Waiting", "", 1) + line,
			want: counts{samples: 2},
		},
		"no output": {text: line + strings.Replace(line, "100.0", "0.0", 1), want: counts{samples: 2}},
		"no request": {
			text: sglangDecodeLine(0, 0, 1) + sglangDecodeLine(0, 0, 2),
			want: counts{samples: 2},
		},
		"no growth": {
			text: sglangDecodeLine(0, 2, 1) + sglangDecodeLine(0, 2, 1),
			want: counts{samples: 2},
		},
		"too many requests": {
			text: sglangDecodeLine(0, 65536, 1) + sglangDecodeLine(0, 65537, 2),
			want: counts{samples: 1},
		},
	} {
		log := mustReadLog(t, c.text)

		expect.Equal(t, name, counts{log.Samples, log.DecodeOnly}, c.want)
		expect.Equal(t, name, log.Sources, 1)
	}
}
