package fleet

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// trafficMeans is what the Planner knows of the traffic. An interval without completions keeps the earlier means.
type trafficMeans struct {
	interval                             Traffic
	input, output, hitRate, acceptLength float64
	requests, inputs, outputs            predictor
}

func (t *trafficMeans) add(more *Traffic) {
	t.interval.Offered += more.Offered
	t.interval.Completed = append(t.interval.Completed, more.Completed...)
}

// endInterval takes the means of the interval, and returns its requests.
func (t *trafficMeans) endInterval() (requests float64) {
	const mostHits = 0.95 // MAX_KV_HIT_RATE_DISCOUNT
	seen := t.interval
	t.input = optional.IfNaN(seen.Mean(func(c *Completion) float64 { return float64(c.InputTokens) }), t.input)
	t.output = optional.IfNaN(seen.Mean(func(c *Completion) float64 { return float64(c.OutputTokens) }), t.output)
	t.hitRate = min(optional.IfNaN(seen.Mean(HitRate), t.hitRate), mostHits)
	t.acceptLength = optional.IfNaN(seen.AcceptLength(), t.acceptLength)
	t.interval = Traffic{Completed: seen.Completed[:0]}
	return float64(seen.Offered)
}

// uncached returns how many of some prompt tokens are computed.
func (t *trafficMeans) uncached(tokens float64) int64 {
	return int64(math.Ceil(tokens * (1 - t.hitRate)))
}

// sizesForForecast ends an interval, and returns the wishes for the next (dynamo/planner/core/throughput_scaling.py).
// If one pool has no capacity, none has a wish.
func (p *dynamoPlanner) sizesForForecast() (wishes sizes) {
	t, name := &p.traffic, *p.LoadPredictor
	rate := t.requests.next(name, t.endInterval()) / float64(p.ThroughputAdjustmentIntervalSeconds)
	input, output := int64(math.Ceil(t.inputs.next(name, t.input))), int64(math.Ceil(t.outputs.next(name, t.output)))
	if input == 0 || output == 0 {
		return sizes{}
	}
	for i, pool := range p.pools {
		capacity, isWithinLimits := pool.capacity(input, output)
		if capacity == 0 {
			return sizes{}
		}
		if !isWithinLimits {
			pool.forecastsBeyondLimits++
		}

		n, step := len(pool.ready), p.MaxThroughputScalingReplicas
		wishes[i] = max(min(instances(rate/capacity), n+step), n-step, pool.floor)
	}
	return wishes
}

// Findings implements [Reporter].
func (p *dynamoPlanner) Findings() metrics.Findings {
	findings := p.budget.Findings()
	ttftLimit := fmt.Sprintf("ttft_ms of %g", *p.TTFTMs)
	itlLimit := fmt.Sprintf("itl_ms of %g", *p.ITLMs)
	limitsByJob := map[Job]string{Prefill: ttftLimit, Decode: itlLimit, Aggregated: ttftLimit + " and " + itlLimit}

	for _, pool := range p.pools {
		if n := pool.forecastsBeyondLimits; n > 0 {
			findings.Add("no_effect", "The Planner ignored its %s in %s, because it found no batch size that is fast enough. "+
				"Like the real one, it then sized the pool for throughput alone, so a higher limit may give more instances.",
				limitsByJob[pool.Job], human.Plural(n, "forecast"))
		}
	}
	return findings
}

// predictor forecasts a series from its first value above 0 on. It is a Kalman filter of a level and a trend, with
// the constants of dynamo/planner/config/defaults.py.
type predictor struct {
	seen                           int
	level, trend                   float64
	levelVar, trendVar, covariance float64
}

// next takes in a value, and returns the forecast of the predictor of that name.
func (k *predictor) next(name string, value float64) float64 {
	const initialVar, levelNoise, trendNoise, measurementNoise, fewestValues = 1000, 1, 0.1, 10, 5
	if k.seen > 0 {
		k.level += k.trend
		k.levelVar += k.covariance + k.covariance + k.trendVar + levelNoise
		k.covariance += k.trendVar
		k.trendVar += trendNoise
		surprise, spread := value-k.level, k.levelVar+measurementNoise
		k.level += k.levelVar * surprise / spread
		k.trend += k.covariance * surprise / spread
		k.trendVar -= k.covariance * k.covariance / spread
		k.covariance -= k.levelVar * k.covariance / spread
		k.levelVar -= k.levelVar * k.levelVar / spread
		k.seen++
	} else if value > 0 {
		*k = predictor{seen: 1, level: value, levelVar: initialVar, trendVar: initialVar}
	}
	if name == "constant" || k.seen < fewestValues {
		return value
	}
	return max(k.level+k.trend, 0)
}
