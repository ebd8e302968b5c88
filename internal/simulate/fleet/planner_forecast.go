package fleet

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// trafficMeans is what the Planner knows of the traffic. An interval without completions keeps the earlier means.
type trafficMeans struct {
	interval                                          Traffic
	inputTokens, outputTokens, hitRate, acceptLength  float64
	requestPredictor, inputPredictor, outputPredictor predictor
}

func (t *trafficMeans) add(more *Traffic) {
	t.interval.Offered += more.Offered
	t.interval.Completed = append(t.interval.Completed, more.Completed...)
}

// endInterval updates the means, starts a new interval, and returns the number of requests offered in the old one.
func (t *trafficMeans) endInterval() (requests float64) {
	const maxHitRate = 0.95 // MAX_KV_HIT_RATE_DISCOUNT
	interval := t.interval
	t.inputTokens = optional.IfNaN(
		interval.Mean(func(c *Completion) float64 { return float64(c.InputTokens) }),
		t.inputTokens,
	)
	t.outputTokens = optional.IfNaN(
		interval.Mean(func(c *Completion) float64 { return float64(c.OutputTokens) }),
		t.outputTokens,
	)
	t.hitRate = min(optional.IfNaN(interval.Mean(HitRate), t.hitRate), maxHitRate)
	t.acceptLength = optional.IfNaN(interval.AcceptLength(), t.acceptLength)
	t.interval = Traffic{Completed: interval.Completed[:0]}
	return float64(interval.Offered)
}

// uncachedTokens returns how many of the given prompt tokens must be computed at the mean cache hit rate.
func (t *trafficMeans) uncachedTokens(tokens float64) int64 {
	return int64(math.Ceil(tokens * (1 - t.hitRate)))
}

// sizesForForecast ends an interval, and returns the proposed sizes for the next
// (dynamo/planner/core/throughput_scaling.py). No pool gets a proposal if any pool cannot be sized.
func (p *dynamoPlanner) sizesForForecast() (proposals poolCounts) {
	t, predictorName := &p.traffic, *p.LoadPredictor
	rate := t.requestPredictor.updateForecast(predictorName, t.endInterval()) /
		float64(p.ThroughputAdjustmentIntervalSeconds)
	input := int64(math.Ceil(t.inputPredictor.updateForecast(predictorName, t.inputTokens)))
	output := int64(math.Ceil(t.outputPredictor.updateForecast(predictorName, t.outputTokens)))

	for i, pool := range p.pools {
		size, isKnown := pool.sizeForDemand(rate, input, output)
		if !isKnown {
			return poolCounts{}
		}

		numReady, maxStep := len(pool.ready), p.MaxThroughputScalingReplicas
		proposals[i] = max(min(size, numReady+maxStep), numReady-maxStep, pool.minSize)
	}
	return proposals
}

// sizeForDemand returns the instances that serve rate requests per second of the given lengths. With any demand, the size
// is unknown if a length or the capacity is 0 (_compute_prefill_replicas and its siblings in throughput_scaling.py).
func (p *plannedPool) sizeForDemand(rate float64, input, output int64) (size int, isKnown bool) {
	if rate == 0 {
		return 0, true
	}
	if input == 0 || output == 0 {
		return 0, false
	}

	capacity, isWithinLimits := p.capacity(input, output)
	if capacity == 0 {
		return 0, false
	}
	if !isWithinLimits {
		p.numForecastsBeyondLimits++
	}
	return ceilInstances(rate / capacity), true
}

// Findings implements [Reporter].
func (p *dynamoPlanner) Findings() metrics.Findings {
	findings := p.gpuBudget.Findings()
	ttftLimit := fmt.Sprintf("ttft_ms of %g", *p.TTFTMs)
	itlLimit := fmt.Sprintf("itl_ms of %g", *p.ITLMs)
	limitsByJob := map[Job]string{Prefill: ttftLimit, Decode: itlLimit, Aggregated: ttftLimit + " and " + itlLimit}

	for _, pool := range p.pools {
		if n := pool.numForecastsBeyondLimits; n > 0 {
			findings.Add("no_effect",
				"The Planner ignored its %s in %s, because it found no batch size that is fast enough. "+
					"Like the real one, it then sized the pool for throughput alone, so a higher limit may give more instances.",
				limitsByJob[pool.Job], human.Counted(n, "forecast"))
		}
	}
	return findings
}

// predictor forecasts a series, ignoring its leading zeros. It is a Kalman filter of a level and a trend, with the
// constants of dynamo/planner/config/defaults.py.
type predictor struct {
	numSamples                     int
	level, trend                   float64
	levelVar, trendVar, covariance float64
}

// updateForecast adds an observed value and returns the forecast for the next interval. name is the setting
// load_predictor. With "constant", or with too few samples, the forecast is the value itself.
func (p *predictor) updateForecast(name string, value float64) float64 {
	const initialVar, levelNoise, trendNoise, measurementNoise, minSamples = 1000, 1, 0.1, 10, 5
	if p.numSamples > 0 {
		// Predict the state one interval ahead.
		p.level += p.trend
		p.levelVar += p.covariance + p.covariance + p.trendVar + levelNoise
		p.covariance += p.trendVar
		p.trendVar += trendNoise

		// Correct the prediction with the observed value.
		residual, residualVar := value-p.level, p.levelVar+measurementNoise
		p.level += p.levelVar * residual / residualVar
		p.trend += p.covariance * residual / residualVar
		p.trendVar -= p.covariance * p.covariance / residualVar
		p.covariance -= p.levelVar * p.covariance / residualVar
		p.levelVar -= p.levelVar * p.levelVar / residualVar
		p.numSamples++
	} else if value > 0 {
		*p = predictor{numSamples: 1, level: value, levelVar: initialVar, trendVar: initialVar}
	}

	if name == "constant" || p.numSamples < minSamples {
		return value
	}
	return max(p.level+p.trend, 0)
}
