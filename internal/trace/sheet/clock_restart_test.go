package sheet

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

type loggedTimes struct{ startMs, endMs int64 }

// timesOfClients returns the requests of a closed loop by their starts. Each takes 1 to 10 s.
func timesOfClients(random *rand.Rand, numClients, numRounds int) (rows []loggedTimes) {
	for range numClients {
		var nowMs int64
		for range numRounds {
			endMs := nowMs + 1000 + random.Int64N(9000)
			rows = append(rows, loggedTimes{startMs: nowMs, endMs: endMs})
			nowMs = endMs
		}
	}
	slices.SortStableFunc(rows, func(a, b loggedTimes) int { return cmp.Compare(a.startMs, b.startMs) })
	return rows
}

func sortedByEnds(rows []loggedTimes) []loggedTimes {
	return slices.SortedFunc(slices.Values(rows), func(a, b loggedTimes) int { return cmp.Compare(a.endMs, b.endMs) })
}

func TestOnlyAClockThatStartsAgainGetsACaution(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		one, four, many := timesOfClients(random, 1, 20), timesOfClients(random, 4, 20), timesOfClients(random, 64, 3)
		ladder := slices.Concat(one, four, many)
		shuffled, newestFirst := slices.Clone(four), slices.Clone(four)
		random.Shuffle(len(shuffled), func(i, k int) { shuffled[i], shuffled[k] = shuffled[k], shuffled[i] })
		slices.Reverse(newestFirst)

		for name, c := range map[string]struct {
			rows                    []loggedTimes
			clock                   clockStyle // default: seconds from 0
			hasSessions, hasCaution bool
		}{
			"loads in a row":           {rows: ladder, hasCaution: true},
			"each sorted by its ends":  {rows: slices.Concat(sortedByEnds(four), sortedByEnds(many)), hasCaution: true},
			"one load":                 {rows: many},
			"in the order of its ends": {rows: sortedByEnds(many)},
			"shuffled":                 {rows: shuffled},
			"newest first":             {rows: newestFirst},
			"dates":                    {rows: ladder, clock: asDate},
			"Unix times":               {rows: ladder, clock: inUnixSeconds},
			"sessions":                 {rows: ladder, hasSessions: true},
		} {
			var text strings.Builder
			text.WriteString("send_time,latency_ms,input_tokens,output_tokens,session_id\n")
			for i, row := range c.rows {
				start, session := fromZero(row.startMs), i
				if c.clock != nil {
					start = c.clock(row.startMs)
				}
				if c.hasSessions {
					session = i / 20
				}
				fmt.Fprintf(&text, "%s,%d,%d,100,s%d\n", start, row.endMs-row.startMs, 300+i, session)
			}

			log, err := openCSVTexts(t, text.String())

			expect.NoError(t, err)
			expect.Equal(t, fmt.Sprint(name, " with the seed ", seed), tasks.HasNote(log, tasks.ClockRestarts), c.hasCaution)
		}
	}
}

func TestALogInTheOrderOfUnloggedEndsGetsACautionOnlyIfItsClockStartsAgain(t *testing.T) {
	// A load has 1,000 requests within a minute, whose latencies have a long tail.
	drawLoad := func(random *rand.Rand, medianMs float64) (rows []loggedTimes) {
		for range 1000 {
			startMs := random.Int64N(60_000)
			latencyMs := int64(medianMs * math.Exp(0.8*random.NormFloat64()))
			rows = append(rows, loggedTimes{startMs: startMs, endMs: startMs + latencyMs})
		}
		return sortedByEnds(rows)
	}

	for seed := range uint64(5) {
		random := rand.New(rand.NewPCG(seed, 0))
		for name, c := range map[string]struct {
			rows       []loggedTimes
			hasCaution bool
		}{
			"one load":  {rows: drawLoad(random, 7000)},
			"two loads": {rows: slices.Concat(drawLoad(random, 1000), drawLoad(random, 1000)), hasCaution: true},
		} {
			text := "send_time_s,input_tokens,output_tokens\n" + generateLines(len(c.rows), func(i int) string {
				return fmt.Sprintf("%s,%d,100", fromZero(c.rows[i].startMs), 300+i)
			})

			log, err := openCSVTexts(t, text)

			expect.NoError(t, err)
			expect.Equal(t, fmt.Sprint(name, " with the seed ", seed), tasks.HasNote(log, tasks.ClockRestarts), c.hasCaution)
		}
	}
}

func TestTheJoinedLogsOfPodsRunAtOnceWithTheirMeasuredTimes(t *testing.T) {
	// Each of three pods has a request every second, from 0 to 19 s.
	text := "send_time_s,latency_ms,input_tokens,output_tokens\n" + generateLines(60, func(i int) string {
		return fmt.Sprintf("%d.%d,2000,%d,100", i%20, i/20, 300+i)
	})

	log, err := openCSVTexts(t, text)

	expect.NoError(t, err)
	expect.Equal(t, "restarts", log.Report().ClockRestarts, 2)
	expect.Equal(t, "the last arrival", log.Report().LastMs, 19_200.0)
	expect.Equal(t, "measured requests", log.Report().Measured, 60)
}
