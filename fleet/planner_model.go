package fleet

import "math"

// This file is the Planner's performance model (dynamo/planner/core/perf_model). Dynamo learns the time of a pass
// while it runs, and here it comes from the pool's [Profile].

// decoding counts some requests and their context tokens.
type decoding struct{ requests, tokens float64 }

func (a decoding) plus(b decoding) decoding {
	return decoding{a.requests + b.requests, a.tokens + b.tokens}
}
func (a decoding) times(k float64) decoding {
	return decoding{float64(a.requests * k), float64(a.tokens * k)}
}

// decodes returns those of an instance's last pass, without and with the queued ones.
func (p *plannedPool) decodes(in *Instance) (running, all decoding) {
	if p.Job != Prefill {
		running = decoding{float64(in.Pass.DecodeSeqs), float64(in.Pass.DecodeContext)}
	}
	return running, running.plus(decoding{float64(in.Reserved), float64(in.ReservedTokens)})
}

// allRequests adds the queued prompts of an aggregated instance to its decodes.
func (p *plannedPool) allRequests(in *Instance) decoding {
	_, all := p.decodes(in)
	if p.Job == Aggregated {
		return all.plus(decoding{float64(in.Waiting - in.Reserved), float64(in.WaitingTokens)})
	}
	return all
}

// nextTTFTMs estimates the TTFT of a request that comes behind some queued tokens.
func (p *plannedPool) nextTTFTMs(queued float64, beside decoding) float64 {
	return p.prefillMs(p.traffic.uncached(queued+p.prompt.value()), beside)
}

// nextITLMs estimates the ITL once another request has joined some decodes.
func (p *plannedPool) nextITLMs(d decoding) float64 {
	if context := p.context.value(); context > 0 {
		d = d.plus(decoding{1, context})
	}
	var promptTokens int64
	if p.Job == Aggregated {
		promptTokens = int64(math.Ceil(p.mix.value()))
	}
	return p.passMs(promptTokens, d) / p.traffic.acceptLength
}

// prefillMs times prompt tokens in chunks of the token budget.
func (p *plannedPool) prefillMs(tokens int64, beside decoding) (ms float64) {
	chunk := p.Profile.BatchTokens
	if tokens >= chunk {
		ms = float64(float64(tokens/chunk) * p.passMs(chunk, beside))
	}
	if tokens%chunk > 0 {
		ms += p.passMs(tokens%chunk, beside)
	}
	return ms
}

// passMs times one pass. Its prompt tokens are equal chunks from the middle of prompts of the mean length.
func (p *plannedPool) passMs(promptTokens int64, d decoding) float64 {
	pass := p.Profile.emptyPass()
	if n, tokens := int64(math.Ceil(d.requests)), int64(math.Ceil(d.tokens)); n > 0 {
		pass = p.Profile.decodes(n, max(tokens/n, 1))
		pass.DecodeContext = tokens
	}
	if promptTokens > 0 {
		length, fresh := promptTokens, promptTokens
		if input := p.traffic.input; input > 0 {
			length, fresh = int64(math.Ceil(input)), p.traffic.uncached(input)
		}
		chunks := (promptTokens + fresh - 1) / fresh
		each := promptTokens / chunks
		pass = withPrompts(pass, chunks, each, length-fresh+(fresh-each)/2)
		pass.PrefillNew = promptTokens
	}
	return p.Profile.passMs(pass, 1)
}

// capacity returns the most requests of some lengths that an instance serves in a second within the limits, or
// else without them. It is 0 if no batch fits (find_engine_capacity_rps).
func (p *plannedPool) capacity(input, output int64) (rate float64, isWithinLimits bool) {
	fresh, context := p.traffic.uncached(float64(input)), input+output/2
	largest := p.Profile.KVTokens / context
	if p.Job == Prefill {
		largest = max(1, p.Profile.BatchTokens/fresh)
	} else if p.Job == Aggregated {
		largest = min(largest, p.Profile.BatchTokens-1)
	}
	largest = min(largest, int64(p.MaxSeqs))
	var best, bestWithin float64
	tries := min(largest, 128)
	for i := range tries {
		batch := 1 + i*(largest-1)/max(tries-1, 1)
		ms, isWithin := p.batchMs(batch, fresh, context, float64(output))
		if !(ms > 0) { // or NaN, if the model has no price
			continue
		}
		rate := 1000 * float64(batch) / ms
		best = max(best, rate)
		if isWithin {
			bestWithin = max(bestWithin, rate)
		}
	}
	if bestWithin > 0 {
		return bestWithin, true
	}
	return best, false
}

// batchMs returns how long an instance takes for a batch, or 0 if it exceeds the token budget.
func (p *plannedPool) batchMs(batch, fresh, context int64, output float64) (ms float64, isWithinLimits bool) {
	if p.Job == Prefill {
		ms = p.prefillMs(batch*fresh, decoding{})
		return ms, ms <= *p.settings.TTFTMs
	}
	d := decoding{float64(batch), float64(batch * context)}
	var promptTokens int64 // of the requests that replace those that end in a pass
	var ttftMs float64
	if p.Job == Aggregated {
		promptTokens = int64(math.Ceil(d.requests * p.traffic.acceptLength * float64(fresh) / output))
		if promptTokens+batch > p.Profile.BatchTokens {
			return 0, false
		}
		ttftMs = p.prefillMs(promptTokens+fresh, d)
	}
	itlMs := p.passMs(promptTokens, d) / p.traffic.acceptLength
	return output * itlMs, ttftMs <= *p.settings.TTFTMs && itlMs <= *p.settings.ITLMs
}
