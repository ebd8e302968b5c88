package refsim

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/models/latency"
)

// startPass launches a pass, which begins as soon as the device is free (docs/design/schedulers.md 9).
func (in *instance) startPass(p *pass) {
	cost := latency.Pass{PoolTokens: int64(in.settings.Engine.NumGPUBlocks * in.settings.Engine.BlockSize)}
	for _, c := range p.chunks {
		// A chunk of several tokens past the prompt is a recomputation after a preemption, and counts as a prefill too.
		if c.priorTokens < c.request.call.Prompt || c.newTokens > 1 {
			cost.AddPrefill(int64(c.newTokens), int64(c.priorTokens))
		} else {
			cost.AddDecode(int64(c.priorTokens) + 1)
		}
		if c.yieldsToken {
			cost.Sampled++
		}
	}

	d, err := in.settings.Model.Cost(&cost)
	if err != nil {
		panic(err)
	}

	nowMs := in.bucket.nowMs
	in.launchEndMs = nowMs + d.LaunchMs
	gpuMs := d.PrefillMs - d.WaitMs
	afterLastMs := max(in.endMs, nowMs) + gpuMs + d.DecodeMs + in.settings.HostMs
	aloneMs := nowMs + d.PrefillMs + d.DecodeMs + in.settings.HostMs

	in.endMs = max(afterLastMs, aloneMs)
	p.endMs = in.endMs
	in.passesInFlight = append(in.passesInFlight, p)
}

// nextEventMs returns when the scheduler's thread can next act: after its launch, or once the oldest pass is computed.
func (in *instance) nextEventMs(nowMs float64) float64 {
	switch {
	case in.launchEndMs > nowMs:
		return in.launchEndMs
	case len(in.passesInFlight) > 0:
		return in.passesInFlight[0].endMs
	}
	return inf
}

// canFinishPass reports whether the scheduler's thread takes the results of the oldest pass now. It first fills the
// queue of passes.
func (in *instance) canFinishPass() bool {
	nowMs := in.bucket.nowMs
	isWaiting := len(in.passesInFlight) == in.maxInFlight || in.emptyStepQueued
	return isWaiting && in.launchEndMs <= nowMs && in.passesInFlight[0].endMs <= nowMs
}

// finishPass ends the oldest pass. It publishes the pass's blocks, copies them to the host memory, and delivers its
// tokens (docs/design/buckets.md 7).
func (in *instance) finishPass() {
	p := in.passesInFlight[0]
	in.passesInFlight = in.passesInFlight[1:]
	in.schedulerDue = true
	in.emptyStepQueued = false
	in.bucket.Passes[in.id] = append(in.bucket.Passes[in.id], in.bucket.nowMs)

	for _, reg := range p.registrations {
		in.publish(reg)
	}
	for _, c := range p.chunks {
		c.request.tokensInFlight -= c.newTokens
		if !c.request.hasEnded && c.yieldsToken {
			in.deliverToken(c.request, in.bucket.nowMs)
		}
	}
}

// publish adds computed blocks to the meta store and copies prompt blocks to host memory in reverse
// order. It skips blocks that were evicted meanwhile.
func (in *instance) publish(reg registration) {
	promptBlocks := reg.request.call.Prompt / in.settings.Engine.BlockSize
	for i, hash := range slices.Backward(reg.hashes) {
		if hash == "" {
			continue
		}
		in.pool.isComputed[hash] = true
		in.bucket.metaStore.publish(hash, in.id, in.bucket.nowMs)
		if in.host.capacity > 0 && reg.fromBlock+i < promptBlocks {
			in.host.put(hash)
		}
	}
}

func (in *instance) deliverToken(req *request, atMs float64) {
	req.row.TokenMs = append(req.row.TokenMs, atMs)
	runningIndex := slices.Index(in.running, req)
	if req.outputsInFlight > 0 {
		req.outputsInFlight--
		req.outputsReceived++
	}
	if runningIndex >= 0 && in.maxInFlight > 1 { // with async scheduling, a token's content is known only from now on
		in.publish(in.register(req, min(req.computedTokens-req.outputsInFlight, req.knownTokens())))
	}

	// The request completes with its last token, even if it was preempted while that token was in flight.
	if len(req.row.TokenMs) < req.maxOutputs {
		return
	}
	if runningIndex >= 0 {
		in.running = slices.Delete(in.running, runningIndex, runningIndex+1)
		in.pool.release(req.blocks)
	} else {
		in.waiting = slices.DeleteFunc(in.waiting, func(r *request) bool { return r == req })
	}
	in.endRequest(req, "completed", atMs)
}
