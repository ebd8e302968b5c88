package metrics

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// rowWithTokensIn returns an open row that has a run of one token in each of the given passes.
func rowWithTokensIn(log *PassLog, passes ...int) *Row {
	row := new(Row)
	row.First(passes[0], log)
	for _, pass := range passes {
		row.Tokens(pass, 1)
	}
	return row
}

func TestAnEndedRowLeavesItsStorageToOneLaterRow(t *testing.T) {
	log := passesEvery10Ms(20, 0) // pass i ends at 10·(i+1) ms
	ended := rowWithTokensIn(log, 0, 2, 4)
	storage := &ended.earlierRuns[0]
	ended.End(Completed, "", 50, log, nil, true)

	heir := rowWithTokensIn(log, 5, 7, 9)
	other := rowWithTokensIn(log, 6, 8, 10)
	expect.Equal(t, "reuses the storage", &heir.earlierRuns[0] == storage, true)

	heir.End(Completed, "", 100, log, nil, true)
	other.End(Completed, "", 110, log, nil, true)
	expect.Equal(t, "times of the heir", heir.TokenMs, []float64{60, 80, 100})
	expect.Equal(t, "times of the other row", other.TokenMs, []float64{70, 90, 110})
}

func TestPostponingMovesOnlyThePassesThatEndTooEarly(t *testing.T) {
	log := passesEvery10Ms(4, 0) // pass i ends at 10·(i+1) ms

	log.Postpone(1, 35)

	expect.Equal(t, "ends", []float64{log.End(0), log.End(1), log.End(2), log.End(3)}, []float64{10, 35, 35, 40})
}

func TestStorageIsKeptOnlyIfOverAQuarterWasUsed(t *testing.T) {
	for numUsed, keptCapacity := range map[int]int{0: 0, 4: 0, 5: 16, 16: 16} {
		var log PassLog

		log.recycleRunList(make([]tokenRun, numUsed, 16))

		expect.Same(t, numUsed, cap(log.takeRunList()), keptCapacity)
	}
}
