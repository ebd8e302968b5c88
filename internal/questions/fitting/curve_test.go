package fitting

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	want "github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/metrics"
)

func TestAResidualWeighsByItsDistribution(t *testing.T) {
	for _, c := range []struct {
		residual     residual
		loss, weight float64 // at half the usual noise
	}{
		{residual{value: 3}, 9, 1},
		{residual{value: 3, isMeasurement: true}, 36, 4},
		{residual{value: 3, isMeasurement: true, longTailed: true}, 5 * math.Log(1+36.0/4), 4 * 5.0 / (4 + 36)},
	} {
		loss, weight := c.residual.lossAndWeight(0.5)
		want.Near(t, c, loss, c.loss)
		want.Near(t, c, weight, c.weight)
	}

	want.Near(t, "sum", curveEstimate{residuals: []residual{{value: 3}, {value: -4}}}.loss(1), 25)
}

func TestOnlyThreeSpareMeasurementsLowerTheNoise(t *testing.T) {
	for _, c := range []struct {
		measurements int // for four parameters
		value, want  float64
	}{
		{6, 0.3, 1},
		{7, 0.3, math.Sqrt(7 * 0.09 / 3)},
		{7, 0.01, 0.1},
		{7, 2, 1},
	} {
		e := curveEstimate{residuals: append(slices.Repeat([]residual{{value: c.value, isMeasurement: true}}, c.measurements), residual{value: 9})}
		want.Near(t, c, e.noiseScale(), c.want)
	}
}

func TestListedRequestsAreComparedWithoutTheirOuterTenths(t *testing.T) {
	f := exactFit(nil)
	f.simulatedLoads[0].medians.TPOTMs = 5
	c := &curveFit{fitter: f}
	want.Near(t, "a summary", c.logRatio(0, tpot), math.Log(2))

	for _, ms := range []float64{900, 1, 10, 10, 10, 10, 40, 40, 40, 40, 0} {
		f.loads[0].Times = append(f.loads[0].Times, timesWith(1, ms))
	}
	f.simulatedLoads[0].times = []measurement.Times{timesWith(1, 5)}
	want.Near(t, "a geometric mean of 20", c.logRatio(0, tpot), math.Log(4))
}

func TestTheQueueOfAnOpenLoopDoesNotBendTheCurve(t *testing.T) {
	for i, c := range []struct {
		load    measurement.Load
		queueMs float64 // of a simulated TTFT of 1 s
		want    bool
	}{
		{measurement.Load{Medians: timesWith(601, 1)}, 800, true},
		{measurement.Load{Medians: timesWith(600, 1)}, 800, false},
		{measurement.Load{Rebuilt: true}, 800, true},
		{measurement.Load{Rebuilt: true}, 500, false},
		{measurement.Load{Rebuilt: true, Pace: measurement.Pace{Concurrency: 1}}, 800, false},
	} {
		f := &fitter{
			loads:          []*measurement.Load{&c.load},
			simulatedLoads: []simulatedLoad{{medians: timesWith(1000, 1), queueMs: c.queueMs}},
		}
		want.Same(t, i, f.inOpenQueue(0), c.want)
	}
}

func TestLoadsRepeatEachOtherIfTheirPaceAndTheirSimulationsDo(t *testing.T) {
	f := &fitter{loads: []*measurement.Load{{}, {}, {}, {}, {Pace: measurement.Pace{Rate: 1}}}}
	all := []simulatedLoad{
		{medians: timesWith(100, 10)},
		{medians: timesWith(124, 10.2)},
		{medians: timesWith(126, 10)},
		{medians: timesWith(100, 10.4)},
		{medians: timesWith(100, 10)},
	}

	for i := range all {
		want.Same(t, i, f.isSameLoad(all, 0, i), i < 2)
	}
}

// shortLog returns the log of some groups of requests, which are a second apart, on simulated servers.
func shortLog(t *testing.T, together, input int, set []string) string {
	var requests []loggedRequest
	for i := range 4 * together {
		requests = append(requests, loggedRequest{
			atMs:   1000.5*float64(i/together) + 0.25*float64(i),
			input:  input + i,
			output: 12,
		})
	}

	simulateLog(t, logOf(t, requests), func(r *metrics.Row) { requests[r.Line-2].ttftMs, requests[r.Line-2].e2eMs = r.TTFTMs(), r.E2EMs() }, set...)
	return logOf(t, requests, "ttft_ms", "latency_ms")
}

func TestShortAndLongPromptsTellTheirTermFromTheTimePerRequest(t *testing.T) {
	set := smallServer("latency.speedup=0.6666667", "latency.decode_speedup=1.5", "latency.request_us=40000")
	o := correctAll(t, smallServer(), shortLog(t, 1, 100, set), shortLog(t, 1, 2000, set), shortLog(t, 1, 4000, set), shortLog(t, 1, 6000, set))

	got := terms.Of(o.Card).Times(o.Card.Weights[0])
	if !isNear(got[terms.Base], 1, 0.05) || !isNear(got[terms.Prompts], 1.5, 0.07) || !isNear(o.Card.Requests.RequestUs, 40_000, 0.15) {
		t.Errorf("terms %.2f and %.0f µs, want 1 for a pass, 1.5 for prompts and 40,000", got, o.Card.Requests.RequestUs)
	}
}

// Without measurements, the terms differ least from their mean and the time from the described one.
func TestAStepLeadsToTheMinimumOfThePriors(t *testing.T) {
	c := &curveFit{
		fitter:      &fitter{measuredFleet: serversOf(t)},
		startParams: onlyFactor(1),
		requestMs:   10,
		lowerBounds: curvePoint{-2, -2, -2, -1},
		upperBounds: curvePoint{2, 2, 2, 1},
	}

	from, err := c.evaluate(t.Context(), curvePoint{0.7, 0, -0.7, 3})
	want.NoError(t, err)
	want.Same(t, "within the bounds", from.point, curvePoint{0.7, 0, -0.7, 1})
	want.Near(t, "time per request", c.params.requestMs, 10+30)
	want.Near(t, "tokenizing", c.params.tokenUs, 1000*c.configuredFront().TokenMs)
	want.Near(t, "loss", from.loss(1), 2*2+2*2+5*math.Log(1.25))

	step, err := c.gaussNewtonStep(t.Context(), from, 1)
	want.NoError(t, err)
	want.Same(t, "step", fmt.Sprintf("%.3f %.3f %.3f", step[0]-step[1], step[1]-step[2], step[3]), "0.700 0.700 1.000")

	from, err = c.evaluate(t.Context(), curvePoint{0.7, 0.7, -1.4, 0.5})
	want.NoError(t, err)
	next, err := c.improve(t.Context(), from, 1)
	want.NoError(t, err)
	want.Same(t, "no term moves by more than 0.7", fmt.Sprintf("%.2f", next.point), "[0.35 0.35 -0.70 0.25]")
}

func TestAHeldOutReplayOnlyChecksTheFit(t *testing.T) {
	base := serversOf(t).baseConfig
	fitted := shortLog(t, 1, 1000, smallServer("latency.speedup=0.8", "latency.request_us=0"))

	_, err := PrepareReplays(base, Replays{Fitted: []string{fitted}, HeldOut: fitted})
	want.Says(t, "a copy", err, "are copies of each other")

	c, err := PrepareReplays(base, Replays{Fitted: []string{fitted}, HeldOut: shortLog(t, 1, 1001, smallServer("latency.speedup=0.4", "latency.request_us=0"))})
	want.NoError(t, err)
	o, err := c.Solve(t.Context())
	want.NoError(t, err)

	want.Same(t, "factor", fmt.Sprintf("%.1f", o.Card.Weights[0]/1.25), "1.0")
	want.Same(t, "twice as slow", fmt.Sprintf("%.1v", o.Card.Requests.HeldOut), fmt.Sprintf("%.1v", fit.SumUp([]float64{-0.5, -0.5})))
}
