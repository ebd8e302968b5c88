package refsim

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// request is a call on an instance. Its tokens are the prompt followed by the output.
type request struct {
	row             *Row
	call            *Call
	hashes          []string // content hashes of the full blocks of prompt and output
	maxOutputs      int
	outputsReceived int
	outputsInFlight int // outputs of passes in flight
	computedTokens  int
	tokensInFlight  int // being computed by passes in flight
	blocks          []*block
	wasPreempted    bool
	hasEnded        bool
	lastLoad        *blockLoad
}

// knownTokens counts the prompt and the received output tokens.
func (r *request) knownTokens() int { return r.call.Prompt + r.outputsReceived }

// totalTokens also counts the output tokens in flight.
func (r *request) totalTokens() int { return r.knownTokens() + r.outputsInFlight }

// pass is a batch that is being scheduled or is in flight.
type pass struct {
	chunks         []chunk
	endMs          float64
	registrations  []registration
	tokenBudget    int // remaining
	maxChunkTokens int // for one request
}

// chunk is a request's share of a pass.
type chunk struct {
	request                *request
	newTokens, priorTokens int  // tokens computed in this pass, and before it
	yieldsToken            bool // the pass samples a token for the request
}

// registration lists a request's blocks that were registered when a pass was scheduled.
type registration struct {
	request   *request
	fromBlock int
	hashes    []string // "" for evicted blocks
}

// instance is a scheduler with its pool and host memory (docs/design/schedulers.md,
// docs/design/buckets.md 6).
type instance struct {
	settings *Settings
	bucket   *bucket
	id       int
	pool     *blockPool
	host     hostCache

	waiting        []*request
	running        []*request
	activeLoads    []*blockLoad
	finishedLoads  []*blockLoad
	lastPass       *pass // most recently scheduled
	passesInFlight []*pass
	endMs          float64 // end of the last pass on the device
	launchEndMs    float64 // until then, the scheduler's thread is busy with the launch of the last pass

	schedulerDue    bool // something has happened since the last call of schedule
	emptyStepQueued bool // an empty step follows the passes in flight
	maxInFlight     int
}

func newInstance(s *Settings, b *bucket, id int) *instance {
	// As in vLLM, one block is the null block, which no request can use.
	in := &instance{
		settings:    s,
		bucket:      b,
		id:          id,
		lastPass:    &pass{},
		pool:        newBlockPool(s.Engine.NumGPUBlocks - 1),
		maxInFlight: 1,
		endMs:       -inf,
		launchEndMs: -inf,
	}
	if s.Engine.VLLM.AsyncScheduling {
		in.maxInFlight = 2
	}

	in.host = hostCache{capacity: s.HostBlocks, pinsByHash: map[string]int{}}
	in.host.onEvict = func(hash string) { // the meta store drops a block once neither the host nor the GPU has it
		if !in.pool.hasComputed(hash) { // a copy that is still being computed does not count
			b.metaStore.withdraw(hash, id, b.nowMs)
		}
	}

	in.pool.onEvict = func(hash string) {
		if !in.host.has(hash) {
			b.metaStore.withdraw(hash, id, b.nowMs)
		}
		for _, p := range append(slices.Clone(in.passesInFlight), in.lastPass) { // no pass may publish the evicted block
			for _, reg := range p.registrations {
				if i := slices.Index(reg.hashes, hash); i >= 0 {
					reg.hashes[i] = ""
				}
			}
		}
	}
	return in
}

func (in *instance) blocksFor(tokens int) int {
	return (tokens + in.settings.Engine.BlockSize - 1) / in.settings.Engine.BlockSize
}

// watermark is the number of blocks kept free at an admission.
func (in *instance) watermark() int {
	if len(in.running) == 0 {
		return 0
	}
	return int(in.settings.Engine.VLLM.Watermark * float64(in.settings.Engine.NumGPUBlocks))
}

// chunkLimit returns how many tokens a request may get in a pass (docs/design/schedulers.md 2).
func (in *instance) chunkLimit() int {
	v := &in.settings.Engine.VLLM
	numRequests := len(in.running) + len(in.waiting)
	switch {
	case v.LongPrefillTokenThreshold == 0 || numRequests <= 1:
		return math.MaxInt
	case v.LongPrefillAdaptive:
		return max(v.LongPrefillTokenThreshold, in.settings.Engine.MaxNumBatchedTokens/numRequests)
	}
	return v.LongPrefillTokenThreshold
}

// runScheduler calls schedule until maxInFlight passes are in flight, a step is empty while a pass is in flight, or a
// step changes nothing. It pauses during a launch. If no step has changed anything, a stuck request fails.
// The result says whether anything changed.
func (in *instance) runScheduler() bool {
	changed := false
	for in.schedulerDue && !in.emptyStepQueued && len(in.passesInFlight) < in.maxInFlight {
		if in.launchEndMs > in.bucket.nowMs {
			return changed // the scheduler stays due
		}

		p, stepChanged := in.schedule()
		changed = changed || stepChanged || len(p.chunks) > 0
		if len(p.chunks) > 0 {
			in.startPass(p)
			continue
		}

		in.emptyStepQueued = len(in.passesInFlight) > 0
		if !stepChanged {
			break
		}
	}

	in.schedulerDue = false
	return changed || in.failStuck()
}

// schedule is one scheduler step. changed reports whether a request was preempted or began to load.
func (in *instance) schedule() (p *pass, changed bool) {
	p = &pass{tokenBudget: in.settings.tokenBudget(), maxChunkTokens: in.chunkLimit()}
	in.lastPass = p

	// A step that has preempted a request admits none.
	if in.scheduleRunning(p) {
		return p, true
	}

	// Requests whose loads have ended are admitted before the waiting ones.
	for p.tokenBudget > 0 && len(in.waiting)+len(in.finishedLoads) > 0 && len(in.running) < in.settings.maxSeqs() {
		if len(in.finishedLoads) > 0 {
			if !in.admitLoaded(p) {
				break
			}
			continue
		}
		began, ok := in.admitHead(p)
		if !ok {
			break
		}
		changed = changed || began
	}
	return p, changed
}

// scheduleRunning gives running requests their tokens, in order (docs/design/schedulers.md 2).
func (in *instance) scheduleRunning(p *pass) (preempted bool) {
	for i := 0; i < len(in.running) && p.tokenBudget > 0; i++ {
		req := in.running[i]
		newTokens := min(req.totalTokens()-req.computedTokens, p.maxChunkTokens, p.tokenBudget)
		if req.outputsReceived+req.outputsInFlight >= req.maxOutputs {
			newTokens = 0 // its last token is in flight
		}
		if newTokens == 0 {
			continue
		}

		// Preempt requests until the new tokens fit.
		for in.blocksFor(req.computedTokens+newTokens)-len(req.blocks) > in.pool.numFree() {
			victim := in.pickVictim()
			in.unschedule(p, victim)
			in.preempt(victim)
			preempted = true
			if victim == req {
				return true
			}
			i = slices.Index(in.running, req)
			newTokens = min(newTokens, p.tokenBudget)
		}

		in.scheduleTokens(p, req, newTokens)
	}
	return preempted
}

// pickVictim returns the request to preempt (docs/design/schedulers.md 3).
func (in *instance) pickVictim() *request {
	if !in.settings.byPriority() {
		return in.running[len(in.running)-1]
	}
	return slices.MaxFunc(in.running, func(a, b *request) int {
		return cmp.Or(
			cmp.Compare(a.call.Priority, b.call.Priority),
			cmp.Compare(a.call.Arrival, b.call.Arrival),
		)
	})
}

// unschedule removes a request from the pass being scheduled.
func (in *instance) unschedule(p *pass, req *request) {
	i := slices.IndexFunc(p.chunks, func(c chunk) bool { return c.request == req })
	if i < 0 {
		return
	}

	c := p.chunks[i]
	p.tokenBudget += c.newTokens
	req.tokensInFlight -= c.newTokens
	if c.yieldsToken {
		req.outputsInFlight--
	}
	p.chunks = slices.Delete(p.chunks, i, i+1)
}

// preempt frees all blocks of a request. Tokens in flight still arrive.
func (in *instance) preempt(req *request) {
	in.running = slices.DeleteFunc(in.running, func(r *request) bool { return r == req })
	in.pool.release(req.blocks)
	req.outputsReceived = req.outputsReceived + req.outputsInFlight
	req.outputsInFlight = 0
	req.blocks = nil
	req.computedTokens = 0
	req.wasPreempted = true
	req.row.Preemptions++
	in.enqueue(req, 0)
}

// enqueue inserts a request into the waiting queue at index. The priority policy ignores index and keeps the queue
// sorted (docs/design/schedulers.md 3).
func (in *instance) enqueue(req *request, index int) {
	if in.settings.byPriority() {
		for index = 0; index < len(in.waiting) && in.waiting[index].comparePriority(req) < 0; index++ {
		}
	}
	in.waiting = slices.Insert(in.waiting, index, req)
}

// comparePriority is negative if r goes before the other request in a priority queue.
func (r *request) comparePriority(other *request) int {
	a := r.call
	b := other.call
	return cmp.Or(
		cmp.Compare(a.Priority, b.Priority),
		cmp.Compare(a.Arrival, b.Arrival),
		cmp.Compare(a.ID, b.ID),
	)
}

// scheduleTokens lets a running request compute n more tokens.
func (in *instance) scheduleTokens(p *pass, req *request, n int) {
	if need := in.blocksFor(req.computedTokens+n) - len(req.blocks); need > 0 {
		req.blocks = append(req.blocks, in.pool.allocate(need)...)
	}

	yields := req.computedTokens+n == req.totalTokens() && req.outputsReceived+req.outputsInFlight < req.maxOutputs
	p.chunks = append(p.chunks, chunk{req, n, req.computedTokens, yields})
	req.computedTokens += n
	req.tokensInFlight += n
	p.tokenBudget -= n

	if reg := in.register(req, min(req.computedTokens, req.knownTokens())); len(reg.hashes) > 0 {
		p.registrations = append(p.registrations, reg)
	}
	if yields {
		req.outputsInFlight++
	}
}

// register gives the full blocks among the first n tokens their hashes.
func (in *instance) register(req *request, n int) registration {
	reg := registration{request: req}
	if !in.settings.Engine.EnablePrefixCaching {
		return reg
	}

	for i := range n / in.settings.Engine.BlockSize {
		b := req.blocks[i]
		if b.hash != "" {
			continue
		}
		if len(reg.hashes) == 0 {
			reg.fromBlock = i
		}
		in.pool.register(b, req.hashes[i])
		reg.hashes = append(reg.hashes, req.hashes[i])
	}
	return reg
}

// admitHead tries to admit the first waiting request (docs/design/schedulers.md 4,
// docs/design/buckets.md 6.1). began reports whether it started a load instead.
func (in *instance) admitHead(p *pass) (began, ok bool) {
	req := in.waiting[0]
	totalBlocks := in.blocksFor(req.knownTokens())
	hashes := req.hashes[:(req.knownTokens()-1)/in.settings.Engine.BlockSize] // one token must be left to compute
	var hits []*block
	if in.settings.Engine.EnablePrefixCaching {
		hits = in.pool.findPrefix(hashes)
	}

	// An admission needs its new blocks, the hits that leave the free queue, the watermark, and what loads still need.
	reserved := in.reservedBlocks()
	if runs := in.findRuns(hashes, len(hits)); len(runs) > 0 {
		if totalBlocks-len(hits)+countEvictable(hits)+in.watermark()+reserved > in.pool.numFree() {
			return false, false
		}
		in.waiting = in.waiting[1:]
		in.beginLoad(req, hits, runs)
		return true, true
	}

	n, ok := in.firstChunkSize(p, req, len(hits)*in.settings.Engine.BlockSize)
	need := in.blocksFor(len(hits)*in.settings.Engine.BlockSize+n) - len(hits)
	if in.settings.Engine.VLLM.ReserveFullISL {
		need = max(need, totalBlocks-len(hits))
	}
	if !ok || need+countEvictable(hits)+in.watermark()+reserved > in.pool.numFree() {
		return false, false
	}

	in.waiting = in.waiting[1:]
	in.renewHits(req, hits, len(hits))
	in.pool.addRefs(hits)
	req.blocks = slices.Clone(hits)
	in.admit(p, req, len(hits)*in.settings.Engine.BlockSize, n)
	return false, true
}

// admitLoaded admits the first request whose load has ended.
func (in *instance) admitLoaded(p *pass) bool {
	l := in.finishedLoads[0]
	req := l.request
	cached := l.usableBlocks * in.settings.Engine.BlockSize
	n, ok := in.firstChunkSize(p, req, cached)
	need := in.blocksFor(cached+n) - len(req.blocks)
	if in.settings.Engine.VLLM.ReserveFullISL {
		need = max(need, in.blocksFor(req.knownTokens())-len(req.blocks))
	}
	if !ok || max(need, 0)+in.watermark() > in.pool.numFree() {
		return false
	}

	in.finishedLoads = in.finishedLoads[1:]
	in.admit(p, req, cached, n)
	return true
}

// firstChunkSize returns the size of a request's first chunk after its cached tokens.
func (in *instance) firstChunkSize(p *pass, req *request, cached int) (n int, ok bool) {
	n = min(req.knownTokens()-cached, p.maxChunkTokens)
	if !in.settings.Engine.EnableChunkedPrefill && n > p.tokenBudget {
		return 0, false
	}
	return min(n, p.tokenBudget), true
}

// admit makes a request run, with a first chunk of n tokens after its cached ones.
func (in *instance) admit(p *pass, req *request, cached, n int) {
	in.running = append(in.running, req)
	req.computedTokens = cached
	req.row.admit(in.bucket.nowMs, cached, in.settings.Engine.BlockSize, req)
	in.scheduleTokens(p, req, n)
}

// failStuck fails a request that cannot be admitted even on an idle engine. The real schedulers would
// let it wait forever.
func (in *instance) failStuck() bool {
	if len(in.passesInFlight)+len(in.running)+len(in.activeLoads) > 0 || len(in.waiting)+len(in.finishedLoads) == 0 {
		return false
	}

	var req *request
	if len(in.finishedLoads) > 0 {
		req = in.finishedLoads[0].request
		in.finishedLoads = in.finishedLoads[1:]
		in.pool.release(req.blocks)
	} else {
		req = in.waiting[0]
		in.waiting = in.waiting[1:]
	}

	in.endRequest(req, "failed", in.bucket.nowMs)
	in.schedulerDue = true
	return true
}

func (in *instance) endRequest(req *request, status string, atMs float64) {
	req.hasEnded = true
	req.row.Status = status
	req.row.EndMs = atMs
}

// engineLoad returns the load that routers see (docs/design/buckets.md 3, 5).
func (in *instance) engineLoad() engine.Load {
	l := engine.Load{
		Waiting:     len(in.waiting) + len(in.activeLoads) + len(in.finishedLoads),
		Running:     len(in.running),
		BlocksUsed:  in.pool.numUsed(),
		BlocksTotal: in.pool.capacity,
	}

	for _, req := range in.waiting {
		l.PrefillTokens += req.call.Prompt
	}
	for _, load := range append(slices.Clone(in.activeLoads), in.finishedLoads...) {
		l.PrefillTokens += load.request.call.Prompt
	}
	for _, req := range in.running {
		l.PrefillTokens += max(0, req.call.Prompt-(req.computedTokens-req.tokensInFlight))
	}
	return l
}
