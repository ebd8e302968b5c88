package fleet

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// plannedPool proposes the size of one of the Planner's pools.
type plannedPool struct {
	*Pool      // its state at the current tick
	ready      []Instance
	settings   *Planner
	traffic    *trafficMeans
	minSize    int
	thresholds scalingThresholds
	// These are means over recent passes. promptTokens is the new tokens per prefilling request, decodeContext the
	// context length per decoding request, and passPrefillTokens the new prompt tokens per pass.
	promptTokens, decodeContext, passPrefillTokens movingMean

	numForecastsBeyondLimits int // forecasts for which no batch size met the latency limits
}

// movingMean is the mean of the last 64 values (Dynamo's max_num_fpm_samples). It ignores leading zeros.
type movingMean struct {
	values []float64
	sum    float64
}

func (m *movingMean) add(value float64) {
	if value > 0 || m.values != nil {
		m.values = append(m.values, value)
		m.sum += value
	}
	if len(m.values) > 64 {
		m.sum -= m.values[0]
		m.values = m.values[1:]
	}
}

func (m *movingMean) isEmpty() bool { return m.values == nil }

func (m *movingMean) value() float64 {
	return max(m.sum, 0) / float64(max(len(m.values), 1))
}

func (p *plannedPool) observe(pool *Pool) {
	p.Pool = pool
	p.ready = lists.Filter(pool.Instances, func(in Instance) bool { return in.State == Ready })
	for _, in := range p.ready {
		p.promptTokens.add(float64(in.Pass.PrefillNew) / float64(max(in.Pass.PrefillSeqs, 1)))
		p.passPrefillTokens.add(float64(in.Pass.PrefillNew))
		if in.Pass.DecodeSeqs > 0 {
			p.decodeContext.add(float64(in.Pass.DecodeContext) / float64(in.Pass.DecodeSeqs))
		}
	}
}

// proposeForLoad returns the size that suits the present load, or 0 for no proposal
// (dynamo/planner/core/load_scaling.py).
func (p *plannedPool) proposeForLoad() int {
	switch {
	case p.ready == nil:
		return 0
	case p.settings.OptimizationTarget != "sla":
		return p.proposeForThresholds()
	case !slices.ContainsFunc(p.ready, reportsWork): // an idle pool shrinks whatever its estimates (_idle_sla_target)
		return max(len(p.ready)-1, p.minSize)
	}
	return p.proposeForLatency()
}

// reportsWork reports whether an instance's last pass or its queue has a request.
func reportsWork(in Instance) bool {
	return in.Pass.PrefillSeqs > 0 || in.Pass.DecodeSeqs > 0 || in.Waiting > 0
}

// scalingThresholds make a pool grow when its busiest instance is above up, and shrink when that instance is below
// down. The compared value is queued tokens ÷ unit in a prefill pool, and KV usage in any other pool.
type scalingThresholds struct {
	up, down, unit                 float64
	upIsInclusive, downIsInclusive bool
}

func (s *Planner) thresholds(pool *PoolInfo) (scalingThresholds, error) {
	context := float64(pool.ContextTokens)
	switch target := s.OptimizationTarget; {
	case target == "sla":
		return scalingThresholds{}, nil
	case target == "load" && pool.Job == Prefill:
		return userThresholds("prefill_scale_up_queue_tokens", "prefill_scale_down_queue_tokens",
			s.PrefillScaleUpQueueTokens, s.PrefillScaleDownQueueTokens, 1)
	case target == "load":
		return userThresholds("decode_scale_up_kv_rate", "decode_scale_down_kv_rate",
			s.DecodeScaleUpKVRate, s.DecodeScaleDownKVRate, 100)
	case pool.Job != Prefill && target == "latency":
		return scalingThresholds{up: 0.4, down: 0.1}, nil
	case pool.Job != Prefill:
		return scalingThresholds{up: 1, down: 0.6}, nil
	case pool.ContextTokens == math.MaxInt:
		needs := usererr.Needs(usererr.Words("%s %s", usererr.This, target),
			"the context length, with which it compares the prefill queue").
			Remedy("Set %s or %s.", usererr.Key("latency.model_name"), usererr.Key("engine.max_model_len"))
		return scalingThresholds{}, setting.Invalid("optimization_target", target, needs)
	case target == "latency":
		return scalingThresholds{up: 0.1, down: 0, unit: context, upIsInclusive: true, downIsInclusive: true}, nil
	}
	return scalingThresholds{up: 1, down: 0.1, unit: context, upIsInclusive: true}, nil
}

// userThresholds validates and returns the thresholds that the user sets for the optimization target "load".
func userThresholds[N int | float64](upKey, downKey string, up, down *N, divisor float64) (scalingThresholds, error) {
	var p setting.Problems
	const threshold = "a threshold, which the optimization target load needs"
	if up == nil {
		p.Add(missingError(upKey, threshold))
	}
	if down == nil {
		p.Add(missingError(downKey, threshold))
	}
	if up == nil || down == nil {
		return scalingThresholds{}, p.Err()
	}

	p.Check(*up > *down, upKey, *up, fmt.Sprintf("above %v, the value of %s", *down, downKey))
	return scalingThresholds{
		up:              float64(*up) / divisor,
		down:            float64(*down) / divisor,
		unit:            1,
		upIsInclusive:   true,
		downIsInclusive: true,
	}, p.Err()
}

func (p *plannedPool) proposeForThresholds() int {
	t, peak := &p.thresholds, 0.0
	for i := range p.ready {
		if in := &p.ready[i]; p.Job == Prefill {
			peak = max(peak, float64(in.WaitingTokens)/t.unit)
		} else {
			peak = max(peak, p.totalLoad(in).tokens/float64(p.Profile.KVTokens))
		}
	}

	n := len(p.ready)
	smallerSize := max(n-1, p.minSize)
	grows := peak > t.up || (t.upIsInclusive && peak == t.up)
	shrinks := peak < t.down || (t.downIsInclusive && peak == t.down)
	switch {
	case grows:
		return n + 1
	case !shrinks:
		return 0
	case smallerSize < n && peak*float64(n)/float64(smallerSize) >= t.up: // the smaller pool would grow again
		return n
	}
	return smallerSize
}

// proposeForLatency proposes one more instance if all ready instances exceed the TTFT limit, or all exceed the ITL
// limit. It proposes one fewer if each could absorb its part of a removed instance's load. Otherwise it returns 0.
func (p *plannedPool) proposeForLatency() int {
	numReady := len(p.ready)
	// With one instance less, the load of each remaining instance would grow by this factor.
	crowding := float64(numReady) / float64(max(numReady-1, 1))
	sensitivity := float64(p.settings.LoadScalingDownSensitivity) / 100
	ttftMs, itlMs := *p.settings.TTFTMs, *p.settings.ITLMs

	missesTTFT, missesITL := p.Job != Decode, p.Job != Prefill
	hasRoom := true

	// TTFT is unknown until a pass has had prompt tokens (has_live_prefill in perf_model/ais_adapter.py). That is no
	// reason to grow, and forbids shrinking.
	if p.Job != Decode && p.promptTokens.isEmpty() {
		missesTTFT, hasRoom = false, false
	}

	for i := range p.ready {
		in := &p.ready[i]
		running, decodes := p.decodeLoads(in)
		if p.Job != Decode {
			queued := float64(in.WaitingTokens)
			missesTTFT = missesTTFT && p.nextTTFTMs(queued, running) > ttftMs
			unqueuedMs := p.nextTTFTMs(0, decodes.times(crowding))
			waitMs := p.nextTTFTMs(float64(queued*crowding), decodes.times(crowding)) - unqueuedMs
			hasRoom = hasRoom && waitMs < (ttftMs-unqueuedMs)*sensitivity
		}

		if p.Job != Prefill {
			missesITL = missesITL && p.nextITLMs(decodes) > itlMs
			crowded := p.totalLoad(in).times(crowding)
			hasRoom = hasRoom &&
				crowded.tokens < float64(p.Profile.KVTokens) &&
				p.nextITLMs(crowded) < itlMs*sensitivity
		}
	}

	switch {
	case missesTTFT || missesITL:
		return numReady + 1
	case hasRoom:
		return max(numReady-1, p.minSize)
	}
	return 0
}
