package ranking

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// Speed says which trials are fastest, whatever they cost and whether or not they pass.
type Speed struct {
	// Order is by the end of a job, by the throughput of clients, or else by the mean TTFT. It is by the mean E2E if the
	// trial with the lowest TTFT ends its answers clearly later than another.
	Order
	// FirstToAnswer has the lowest mean TTFT. It is set only if the order is by the mean E2E.
	FirstToAnswer *Trial

	// These count the trials that are left out: their servers would not start, or they fail with less than the full work.
	NumNotStarting, NumIncomplete int
	// OmitsUnreached says that a higher throughput is left out too, because that run did not reach its load.
	OmitsUnreached bool
}

func (k *Ranking) compareSpeeds(s *study.Sweep, trials []*Trial) (speed Speed) {
	ran := lists.Filter(trials, func(t *Trial) bool { return t.hasRun })
	started := lists.Filter(ran, func(t *Trial) bool { return t.hasStarted })
	complete := lists.Filter(started, func(t *Trial) bool { return t.outcome != fails || t.ServedInFull() || t.hasExcusedLoss })
	if len(complete) == 0 {
		complete = started
	}
	speed.NumNotStarting = len(ran) - len(started)
	speed.NumIncomplete = len(started) - len(complete)

	switch {
	case !s.HasVerdicts() && Load.variesIn(trials) && !k.VariesSeed:
		speed.orderByPeak(complete)
	case s.Job:
		speed.Order = orderBy(JobEnd, complete)
	case !s.HasVerdicts():
		speed.Order = orderBy(Throughput, complete)
	default:
		speed.orderByLatency(complete)
	}
	return speed
}

// orderByPeak orders clients at several loads by their throughput. Those that reached their load come alone, if any did.
func (speed *Speed) orderByPeak(trials []*Trial) {
	speed.Order = orderBy(Throughput, trials)
	if reached := lists.Filter(trials, (*Trial).HasVerdict); peakOf(reached) != nil {
		speed.OmitsUnreached = !speed.Leader().HasVerdict()
		speed.Order = orderBy(Throughput, reached)
	}

	if peak := peakOf(speed.Trials); peak != nil {
		others := lists.Filter(speed.Trials, func(t *Trial) bool { return t != peak })
		speed.Trials = slices.Insert(others, 0, peak)
	}
}

func (speed *Speed) orderByLatency(trials []*Trial) {
	speed.Order = orderBy(MeanTTFT, trials)

	firstToAnswer := speed.Leader()
	if firstToAnswer == nil || !MeanE2E.isKnownIn(firstToAnswer) {
		return
	}
	byE2E := orderBy(MeanE2E, trials)
	if !(Decision{Figure: MeanE2E, Margin: timeMargin}).isNear(firstToAnswer, byE2E.Leader()) {
		speed.Order = byE2E
		speed.FirstToAnswer = firstToAnswer
	}
}

// peakOf returns the trial with the highest throughput, or nil if none has any. If its setup has the same whole number
// of tokens per second at several loads, it returns the lowest.
func peakOf(trials []*Trial) *Trial {
	fastest := orderBy(Throughput, trials).Leader()
	if fastest == nil || fastest.Value(Throughput) == 0 {
		return nil
	}

	plateau := lists.Filter(trials, func(t *Trial) bool {
		return t.setup == fastest.setup && math.Round(t.Value(Throughput)) == math.Round(fastest.Value(Throughput))
	})
	return slices.MaxFunc(plateau, Load.compare)
}

// orderByAgentX returns [Ranking].AgentX. The throughput is per GPU, unless a replay does not know its GPUs.
func orderByAgentX(trials []*Trial) Order {
	measured := lists.Filter(trials, func(t *Trial) bool { return t.hasStarted && t.HasVerdict() && t.Value(AgentXTotal) > 0 })
	if !AgentXPerGPU.isPositiveInAll(measured) {
		return orderBy(AgentXTotal, measured)
	}
	return orderBy(AgentXPerGPU, measured)
}
