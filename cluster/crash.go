package cluster

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/token"
)

// A crash has two steps. The first, kill, replaces the engine at once, but the router may go on sending requests to the
// dead instance. The second, deregister, follows when the router notices, and retries or fails the requests lost so
// far.

// lose records in row n that its request is on a dead instance. resumes says whether it will be retried.
func (in *Instance) lose(n int32, resumes bool, nowMs float64) {
	row := in.ledger.Row(n)
	row.Lose(in.id, nowMs, resumes, &in.timeline.log, in.wantedGaps(), in.ledger.KeepTokens)
	if in.parts != nil {
		in.parts.revoke(n, &row.Parts, nowMs)
		row.LoseParts(in.parts.mark(nowMs))
	}
}

// kill discards an instance's passes in flight, caches and requests, and resets its engine.
func (p *managedPool) kill(in *Instance, resumes bool) {
	nowMs := p.fleet.nowMs
	in.tiers.collect(in)
	in.halt(nowMs)
	in.faults.down = true
	if p.tiers != nil {
		p.tiers.wipe(in, nowMs)
	}
	p.loseRequests(in, resumes)
	in.timeline.log.Fold(in.wantedGaps(), true) // collect the inter-token gaps before the log of passes is dropped
	fresh := p.New(in.id)
	fresh.takeOver(in, nowMs)
	*in = *fresh // in place, because the pool and its timers point to the instance
	p.connect(in)
	for i := range in.faults.lost { // until the router notices, it counts the lost requests as waiting here
		in.inbound.expect(&in.faults.lost[i].request, 1)
	}
	p.touch(int(in.id))
}

// takeOver gives a new instance the state that outlasts a crash, such as statistics and unreported events, and the dead
// instance's buffers for reuse.
func (in *Instance) takeOver(dead *Instance, nowMs float64) {
	in.timeline.takeOver(&dead.timeline, nowMs)
	in.life = dead.life
	in.faults = dead.faults
	in.faults.earlierPasses += dead.timeline.scheduled
	in.rounds = dead.rounds
	in.inbound.sentWhileDown = dead.inbound.sentWhileDown
	in.ended = dead.ended
	in.notices = dead.notices

	in.gaps = dead.gaps
	in.sampled = dead.sampled
	in.scaling = dead.scaling
	in.pricing.barrier = dead.pricing.barrier // it sums the ranks' waits
	in.reporter.observer = dead.reporter.observer

	in.inbound.inbox.list = dead.inbound.inbox.list[:0]
	in.effects = dead.effects
	for i, rank := range in.ranks {
		if r, ok := rank.(engine.Recycler); ok {
			r.Recycle(dead.ranks[i])
		}
	}
}

// loseRequests marks as lost all requests on a dead instance or in transit to it.
func (p *managedPool) loseRequests(in *Instance, resumes bool) {
	in.faults.sent = p.stillOpen(in.faults.sent) // the copies that were kept for retries
	calls := in.faults.sent
	if pair := p.bucket.pair; pair != nil {
		var err error
		calls, err = pair.abortHandoffs(in)
		p.fleet.check(err)
	}
	p.inTransit.drop(func(u delayedRequest) bool { return u.instance == in.id })
	for _, c := range calls {
		in.lose(c.row, resumes, p.fleet.nowMs)
	}
	in.faults.markLost(calls, resumes)
}

// deregister removes an empty or dead instance from the placement and the cache indexes. Its lost
// requests fail, or are retried in arrival order.
func (p *managedPool) deregister(in *Instance) {
	f := p.fleet
	p.announce(in, routing.Removed)
	if p.tiers != nil {
		p.tiers.forget(in, f.nowMs)
	}
	if !in.faults.down {
		return
	}
	p.pollPair()
	p.loseRequests(in, true) // adds the requests that were sent here after the crash
	lost := in.faults.detect(p)
	in.timeline.nowMs = f.nowMs
	in.inbound.forgetLost()
	for _, c := range lost {
		switch row := p.ledger.Row(c.row); {
		case row.OutputTokens > 0 && row.OutputTokens >= row.RequestedTokens: // all tokens were delivered
			in.end(c.row, metrics.Completed, "", f.nowMs)
		case !c.resumes: // the fault's on_crash is "fail"
			in.end(c.row, metrics.Failed, metrics.InstanceLost, f.nowMs)
		default:
			in.notify(routing.Ends, engine.Finished, c.row) // the placement must take the request off this instance
			f.check(p.deliverNotices(int(in.id), f.nowMs))
			f.check(p.retry(c.routedRequest, row))
		}
		p.spare.put(c.routedRequest)
	}
	p.advance(in)
}

// retry places a lost request again, in its bucket.
func (p *managedPool) retry(c *routedRequest, row *metrics.Row) error {
	k := p.bucket
	nowMs := p.fleet.nowMs
	row.Retry()
	c.resume(row.InputTokens + row.OutputTokens - c.request.InputTokens)
	d := p.fleet.service.beginDecision(&c.routed, &c.request, nowMs)
	c.routed.Decision = d
	if d != nil {
		d.ChosenBucket = &k.ID
		d.ChosenBucketName = &k.Name
		d.GlobalReason = routing.Retry
	}
	if k.pair == nil {
		return p.Place(&c.routed, &c.request, nowMs)
	}
	return k.pair.retry(c, nowMs)
}

// resume moves the first n output tokens of a request into its prompt. The client already has those tokens, so a retry
// prefills them and generates only the rest.
func (c *routedRequest) resume(n int32) {
	if n == 0 {
		return
	}
	e := &c.request
	if e.Prompt != nil && e.Prompt.Len() >= int(e.InputTokens) { // the prompt's content is known
		generated := token.Stream(token.Identity(e.ID), int(n)) // no later prompt contains these tokens
		if e.Output.Len() >= int(n) {
			generated = e.Output.Extend(int(n), nil)
		}
		e.Prompt = e.Prompt.Extend(int(e.InputTokens), generated)
	}
	e.Output = e.Output.Skip(int(n))
	e.InputTokens = e.InputTokens + n
	e.MaxTokens = e.MaxTokens - n
	e.ClientLimit = max(e.ClientLimit-n, 0)
	// e.Accepted lists the recorded tokens of each step of speculative decoding. Drop the steps that have produced the
	// n tokens, and shorten the step in which they end.
	for ; len(e.Accepted) > 0 && e.Accepted[0] <= n; e.Accepted = e.Accepted[1:] {
		n -= e.Accepted[0]
	}
	if len(e.Accepted) > 0 {
		e.Accepted = slices.Concat([]int32{e.Accepted[0] - n}, e.Accepted[1:])
	}
	c.routed.Prompt = e.Prompt
	c.routed.InputTokens = e.InputTokens
}

// lacksInstance reports whether requests wait for an instance to be ready, or on a dead one.
func (p *managedPool) lacksInstance() bool {
	if len(p.ready) == 0 && p.Kept() > 0 {
		return true
	}
	return slices.ContainsFunc(p.live, func(in *Instance) bool {
		return in.faults.down && in.inbound.sentWhileDown.len()+in.Load(0).Waiting > 0
	})
}
