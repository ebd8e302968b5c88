package fleet

import (
	"math"
	"slices"
)

// Gauge estimates [Pool.Demand] from the snapshots of one pool, which it must get in order (docs/design/scaling.md,
// section 1):
//
//	demand = prompt tokens per ms × ms per prompt token + requests per ms × ms per output
//
// The rates come from the recent arrivals. The times come from the [Profile], for requests like those that completed
// recently. The demand is in instances: how many would be busy all the time if each ran full batches.
type Gauge struct {
	Profile *Profile

	windows []arrivals // newest last
	mix     mix
	// These are decaying sums over ticks, of the instances' KV usage and of the requests that held those blocks.
	// holders ÷ kvShares is thus the number of requests that fill one instance's KV cache.
	kvShares, holders float64

	// shortfall is the share by which the estimate has proved too low, see [Gauge.calibrate].
	shortfall float64
	// jam holds the time and the pool's counts from when every ready instance began to have a queue.
	jam struct {
		atMs           float64
		ready, waiting int
	}
}

const (
	sampleSize  = 400     // requests in a mean; a rate from so many has a standard error of 5 %
	memoryMs    = 600_000 // the oldest evidence that counts
	mostWindows = 256
	jamMs       = 60_000 // how long a queue must grow to prove the estimate wrong
)

// arrivals are the requests of one or more windows.
type arrivals struct{ ms, requests, tokens float64 }

// mix describes the recent requests by decaying sums over those that completed. The ratio of two sums is a mean:
// context ÷ passes, for example, is the mean context length of a decode.
type mix struct {
	requests, input, squares float64 // requests, their prompt lengths, and the squares of those
	computed, attended       float64 // uncached prompt tokens, and the sum of their positions in the prompt
	passes, context          float64 // decode passes, and the sum of their contexts
}

// add takes in a request, and lets the earlier ones fade so that about sampleSize of them count.
func (m *mix) add(c *Completion) {
	in := float64(c.InputTokens)
	computed := float64(max(c.InputTokens-c.CachedTokens, 1))
	passes := float64(c.DecodePasses)
	fold := func(sum *float64, v float64) { *sum = float64(*sum*(1-1.0/sampleSize)) + float64(v) }
	fold(&m.requests, 1)
	fold(&m.input, in)
	fold(&m.squares, float64(in*in))
	fold(&m.computed, computed)
	fold(&m.attended, float64(computed*(in-float64(computed/2))))
	fold(&m.passes, passes)
	fold(&m.context, float64(passes*(in+float64(float64(c.OutputTokens)/2))))
}

// Demand takes in the window that ends with s and returns the demand on p. slowdown is the mean factor
// by which faults stretch the pool's passes.
func (g *Gauge) Demand(s *Snapshot, p *Pool, slowdown float64) float64 {
	g.observe(s, p)
	ready, l := float64(p.Count(Ready)), p.Load()
	demand := float64(slowdown * g.offered(p))
	if math.IsNaN(demand) { // the latency model cannot time a full batch
		demand = float64(ready * l.Busy)
	}
	// If nothing has completed, the outputs may be longer than any seen so far, and their cost is underestimated. The
	// demand is then at least the instances that the running requests fill.
	if len(s.Traffic.Completed) == 0 && p.Job != Prefill {
		demand = max(demand, float64(l.Running)/g.slots(p))
	}
	g.calibrate(s, p, demand)
	return demand * (1 + g.shortfall)
}

// observe adds the window's arrivals, its completions and the present KV usage to the gauge's memory.
func (g *Gauge) observe(s *Snapshot, p *Pool) {
	t := &s.Traffic
	if len(g.windows) == mostWindows {
		g.windows = g.windows[1:]
	}
	g.windows = append(g.windows, arrivals{s.WindowMs, float64(t.Offered - t.Refused), float64(t.OfferedTokens - t.RefusedTokens)})
	for i := range t.Completed {
		g.mix.add(&t.Completed[i])
	}
	const decay = 0.8
	g.kvShares, g.holders = float64(decay*g.kvShares), float64(decay*g.holders)
	for _, in := range p.Instances {
		if in.State == Ready && in.Running > 0 {
			g.kvShares += in.KVUsage
			g.holders += float64(in.Running + in.Reserved)
		}
	}
}

// slots returns how many requests fill an instance's batch or its KV cache.
func (g *Gauge) slots(p *Pool) float64 {
	slots := float64(p.MaxSeqs)
	switch {
	case g.holders >= 1: // measured on the ready instances
		slots = min(slots, g.holders/g.kvShares)
	case g.mix.passes > 0: // derived from the mean context of a decode
		slots = min(slots, float64(g.Profile.KVTokens)*float64(g.Profile.Ranks)*g.mix.passes/g.mix.context)
	}
	return max(slots, 1)
}

// offered returns the demand of the arrivals. The mean over the last sampleSize requests is precise, but follows a
// change late. So that mean is clamped to within two standard errors of the means over the last 1, 2, 4, … windows: a
// real change moves the result at once, while chance hardly does.
func (g *Gauge) offered(p *Pool) float64 {
	var all arrivals
	var recent []arrivals // sums over the last 1, 2, 4, … windows
	for i, w := range slices.Backward(g.windows) {
		all = arrivals{all.ms + w.ms, all.requests + w.requests, all.tokens + w.tokens}
		if all.requests >= sampleSize || all.ms >= memoryMs {
			break
		}
		if len(g.windows)-i == 1<<len(recent) {
			recent = append(recent, all)
		}
	}
	if all.requests <= 0 || all.tokens <= 0 || all.ms == 0 {
		return 0
	}
	tokenMs, requestMs := g.prices(p, all.tokens/all.requests)
	workMs := func(a arrivals) float64 { return max(0, float64(a.tokens*tokenMs)+float64(a.requests*requestMs)) }
	if workMs(all) == 0 {
		return 0
	}
	// The standard errors assume a Poisson count of equal pieces of work. With unequal prompts, work varies as if it
	// came in fewer and larger pieces, called lumps. One lump is the work of 1 + CV² mean requests, where CV is the
	// coefficient of variation of a request's work: that of the prompt length, times the prompts' share of the work.
	lump := 1.0
	if m, share := &g.mix, all.tokens*tokenMs/workMs(all); m.input > 0 {
		lump += float64(share * share * (m.squares*m.requests/(m.input*m.input) - 1))
	}
	demand, lumpMs := workMs(all)/all.ms, lump*workMs(all)/all.requests
	for _, a := range slices.Backward(recent) {
		n := workMs(a) / lumpMs // a Poisson count, whose square root has a standard error of ½, so ±1 is two errors
		low, high := max(math.Sqrt(n)-1, 0), math.Sqrt(n+1)+1
		if a.ms > 0 {
			demand = min(max(demand, low*low*lumpMs/a.ms), high*high*lumpMs/a.ms)
		}
	}
	return demand
}

// prices returns the two costs of the formula at [Gauge]: the time that an instance with full batches spends on one
// offered prompt token, and on the whole output of one request. input is the mean length of the prompts.
func (g *Gauge) prices(p *Pool, input float64) (tokenMs, requestMs float64) {
	f, m := g.Profile, &g.mix
	lanes := float64(f.Ranks * f.Stages)   // batches that an instance works on at once
	together := float64(p.MaxSeqs) / lanes // most prompts in one pass
	if p.Job != Prefill && m.passes > 0 {
		batch := max(g.slots(p)/lanes, 1)
		passMs := f.passMs(f.decodes(int64(math.Round(batch)), int64(m.context/m.passes)), f.Ranks)
		requestMs = m.passes / m.requests * passMs / g.slots(p) // all running requests share each pass
		together = min(together, batch*m.requests/m.passes)     // a new prompt needs the place of a request that ends
	}
	if p.Job == Decode {
		return 0, requestMs
	}
	// uncached is the share of a prompt that is computed, and depth the mean position of a computed token.
	uncached, depth := 1.0, input/2
	if m.input > 0 {
		uncached, depth = m.computed/m.input, m.attended/m.computed
	}
	// A full prefill batch has n chunks of this length.
	chunk := min(max(int64(uncached*input), 1), f.BatchTokens)
	n := max(min(f.BatchTokens/chunk, int64(together)), 1)
	passMs := f.passMs(f.prompts(n, chunk, max(int64(depth)-chunk/2, 0)), f.Ranks)
	return uncached * passMs / (float64(n*chunk) * lanes), requestMs
}

// calibrate raises the estimate if the pool proves it too low. If every ready instance is busy and has a queue for
// jamMs, and the queues grow, then the true demand is at least the number of ready instances. The correction is kept in
// g.shortfall, is at most a factor of 4, and fades with the time constant memoryMs.
func (g *Gauge) calibrate(s *Snapshot, p *Pool, demand float64) {
	g.shortfall = float64(g.shortfall * max(0, 1-s.WindowMs/memoryMs))
	ready, waiting := p.Count(Ready), p.backlog()
	hasRoom := func(in Instance) bool {
		noQueue := in.backlog()+p.Queued == 0
		hasSpareTime := in.Busy < saturated
		return in.State == Ready && (noQueue || p.blocked(&in) || hasSpareTime) // blocked: the other P/D pool causes the queue
	}
	jammed := len(s.Traffic.Completed) > 0 && !slices.ContainsFunc(p.Instances, hasRoom)
	if jammed && ready == g.jam.ready {
		if s.AtMs-g.jam.atMs < jamMs {
			return
		}
		// The growth must stand out from the few requests that always wait for the next pass.
		// The threshold is 2 % of the arrivals in jamMs, and two requests for each instance.
		grown := float64(waiting - g.jam.waiting)
		noise := float64(0.02*jamMs/s.WindowMs*float64(s.Traffic.Offered)) + float64(2*ready)
		if demand > 0 && grown > noise {
			g.shortfall = max(g.shortfall, min(float64(ready)/demand, 4)-1)
		}
	}
	g.jam.atMs = s.AtMs
	g.jam.ready = ready
	g.jam.waiting = waiting
}
