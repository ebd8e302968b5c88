package paged

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
)

// Generated blocks that other requests may look up (Request.Output) count as cached from the step that schedules their
// last token. The decode set is not visited in each pass, so such blocks stay pending until a lookup could see them.
// They are then registered in the order in which a scheduler that visits every request would have cached them.

// pendingBlock is a generated block that counts as cached but is not registered yet.
type pendingBlock struct {
	pass, order int // the step that registers it, and the request's place in it
	slot        int32
	block       int32
}

// afterAll is a position after all running requests of a step.
const afterAll = math.MaxInt

// registerPending registers, in order, the generated blocks that count as cached by the time the request at
// position order is scheduled for pass.
func (u *unitaryCoordinator) registerPending(pass, order int) {
	if u.growing == 0 { // no running request has an output that others may look up
		return
	}
	list := u.pendingBlocks[:0]
	for s := u.running.head; s != none; s = u.requests[s].next {
		if q := u.requests[s]; q.lease.Grows {
			list = u.appendPending(list, s, pass, order)
		}
	}
	slices.SortFunc(list, func(a, b pendingBlock) int {
		return cmp.Or(cmp.Compare(a.pass, b.pass), cmp.Compare(a.order, b.order))
	})
	for _, p := range list {
		q := u.requests[p.slot]
		u.pool.At(p.pass)
		u.pool.Register(&q.lease, p.block+1)
		u.log.queueEvent(engine.Stored, q, p.block, p.block+1, p.pass)
	}
	u.pool.At(u.pass)
	u.pendingBlocks = list
}

// appendPending appends the blocks of the request in slot s that count as cached by (pass, order). Under asynchronous
// scheduling, a block's last token is known only one step after the pass that computes it. The block is cached when
// that step serves the request, or at the end of that step if the request has stopped decoding.
func (u *unitaryCoordinator) appendPending(list []pendingBlock, s int32, pass, order int) []pendingBlock {
	q := u.requests[s]
	for b := q.lease.Registered(); int(b) < len(q.lease.Words); b++ {
		last := q.joinPass + int((b+1)*u.blockSize-q.computed) - 1 // the pass that computes the block's last token
		if q.state != decoding && last >= q.joinPass {             // it stopped decoding before it filled the block
			break
		}
		at := last + u.depth - 1                           // the step that knows the block's last token
		served := q.state == decoding || at <= q.lastToken // that step schedules the request
		earlierInStep := at == pass && q.order < order && served
		due := at < pass || earlierInStep
		if !due {
			break
		}
		list = append(list, pendingBlock{at, q.order, s, b})
	}
	return list
}

// match finds the cached prefix as admission sees it in pass p, after the running requests have
// been scheduled.
func (u *unitaryCoordinator) match(hashes []uint64, limit int32, p int) kvcache.Hit {
	hit := u.pool.Match(hashes, limit)
	if !hit.Growing { // no decoding request is extending this prefix
		return hit
	}
	u.registerPending(p, afterAll)
	return u.pool.Match(hashes, limit)
}

// cacheableAt returns how many tokens of a request are both computed and known at the start of pass
// p. Other requests can hit the full blocks among them. Under asynchronous scheduling, a decoded
// token is still unknown when the pass that computes its KV is scheduled, so its block becomes
// cacheable only when that pass completes.
func (u *unitaryCoordinator) cacheableAt(q *request, p int) int32 {
	if u.tokensOnCompletion { // such requests register as they go, and leave nothing pending
		return q.registered
	}
	decoded := q.lastWasDecoded
	last := q.lastToken
	if q.state == decoding {
		decoded = p > q.joinPass
		last = p - 1
	}
	n := q.computedAt(p)
	newestUnknown := u.depth > 1 && decoded && last >= u.done // the pass that samples it is still in flight
	if newestUnknown {
		n--
	}
	return n
}
