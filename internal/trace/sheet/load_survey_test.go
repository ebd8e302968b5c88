package sheet

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// loadRow is a request with the load that its row states.
type loadRow struct {
	loggedTimes
	load int
}

// stageRows returns n requests that start evenly. They take 1 and 4 s in turn.
func stageRows(load, n int, fromMs, gapMs int64) (rows []loadRow) {
	for i := range int64(n) {
		startMs := fromMs + i*gapMs
		rows = append(rows, loadRow{loggedTimes{startMs: startMs, endMs: startMs + 1000 + 3000*(i%2)}, load})
	}
	return rows
}

func TestLoadsThatMixOnARunningClockAreOneLog(t *testing.T) {
	byEnds := func(rows []loadRow) []loadRow {
		return slices.SortedFunc(slices.Values(rows), func(a, b loadRow) int { return cmp.Compare(a.endMs, b.endMs) })
	}
	slow := stageRows(1, 30, 0, 1001)
	ramp := slices.Concat(slow, stageRows(2, 60, 30_000, 501))
	tenants := stageRows(2, 60, 0, 501)
	tenants[30].load = 1
	var bursts []loadRow
	for i := range 12 {
		clients := 8 << (i / 6)
		bursts = append(bursts, loadRow{loggedTimes{endMs: int64(200*clients + i)}, clients})
	}

	for _, c := range []struct {
		name, column string
		rows         []loadRow
		want         string
	}{
		{"stages in the order of their ends", "target_qps", byEnds(ramp), "one log"},
		{"a rare tenant with another rate", "qps", tenants, "one log"},
		{"the limit of one of several workers", "max_concurrency", stageRows(2, 60, 0, 251), "one log"},
		{"stages in the order of their starts", "target_qps", ramp, "2 loads, restarted: false"},
		{"a clock for each stage", "target_qps", slices.Concat(byEnds(slow), byEnds(stageRows(2, 60, 0, 501))), "2 loads, restarted: true"},
		{"bursts that each take longer", "concurrency", bursts, "2 loads, restarted: true"},
	} {
		text := "send_time,latency_ms,input_tokens,output_tokens," + c.column + "\n" + generateLines(len(c.rows), func(i int) string {
			row := c.rows[i]
			return fmt.Sprintf("%s,%d,%d,100,%d", fromZero(row.startMs), row.endMs-row.startMs, 300+i, row.load)
		})

		log, err := openCSVTexts(t, text)

		expect.NoError(t, err)
		got := "one log"
		if test := log.Report().LoadTest; test != nil {
			got = fmt.Sprintf("%d loads, restarted: %t", len(test.Parts), test.Conflict != nil)
		}
		expect.Equal(t, c.name, got, c.want)
	}
}
