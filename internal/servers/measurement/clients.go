package measurement

import (
	"math"

	"github.com/reprise-sim/reprise/internal/trace"
)

// SendAsClients has the requests of a run simulated as a number of clients sent them, and not at their recorded times. At
// those times, a model that is too slow would run more requests at once than the server ever had.
//
// With a rate, the requests start at equal gaps. Without one, the clients start as gradually as they did in the run.
func (l *Load) SendAsClients(clients int, rate float64) {
	l.Pace = Pace{Concurrency: clients}
	if rate > 0 {
		l.Pace.Rate, l.Pace.Smoothness = rate, math.Inf(1)
	}
	if len(l.Parts) != 1 { // each instance had an unknown part of the clients
		return
	}

	part := &l.Parts[0]
	part.Arrival = l.Pace.arrival()

	var startsMs []float64
	_ = trace.Each(part.Trace, func(t *trace.Task) error { // a trace in memory cannot fail
		startsMs = append(startsMs, t.ReleaseMs)
		return nil
	})
	if last := min(clients, len(startsMs)) - 1; rate == 0 && last > 0 {
		gapMs := (startsMs[last] - startsMs[0]) / float64(last)
		part.Arrival.RampS = gapMs * float64(clients) / 1000
	}
}

// ForgetTTFTs leaves only the TPOTs of a load to be compared.
func (l *Load) ForgetTTFTs() {
	onlyTPOT := func(t Times) Times { return Times{TTFTMs: math.NaN(), TPOTMs: t.TPOTMs, E2EMs: math.NaN()} }
	for i, t := range l.Times {
		l.Times[i] = onlyTPOT(t)
	}
	for id, t := range l.timesByID {
		l.timesByID[id] = onlyTPOT(t)
	}
	l.Medians = onlyTPOT(l.Medians)
}
