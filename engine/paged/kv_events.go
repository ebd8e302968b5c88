package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
)

// blockLog holds the KV cache events that have not been reported yet. The pool caches a block when its pass is
// scheduled, but routers and lower tiers may learn of it only once that pass has completed.
type blockLog struct {
	pool      *kvcache.Pool
	passes    *requestTable // only its counts of passes are read
	blockSize int32
	caching   bool

	on        bool                // there are tiers below the pool
	stored    []engine.BlockEvent // computed by in-flight passes
	evictions []engine.BlockEvent
}

// evicted notes that the last copy of blocks [lo, hi) of a sequence has left the pool.
func (l *blockLog) evicted(hashes []uint64, lo, hi int32, pass int) {
	l.dropEvicted(hashes, lo, hi)
	l.evictions = append(l.evictions, engine.BlockEvent{Kind: engine.Evicted, Words: hashes, From: lo, To: hi, Pass: pass})
}

// watch switches block events on or off. Evictions are noted either way.
func (m *manager) watch(on bool) {
	m.log.on = on
	m.watchEvictions()
}

// report emits all pending block events.
func (m *manager) report(fx *engine.Effects) {
	m.registerPending(m.pass-1, afterAll)
	m.pool.Settle() // the pool evicts lazily
	if len(m.log.stored)+len(m.log.evictions) == 0 {
		return
	}
	m.log.emitStored(fx)
	fx.Blocks = append(fx.Blocks, m.log.evictions...)
	m.log.evictions = m.log.evictions[:0]
}

// queueEvent queues a Stored or Resumable event until the pass completes.
func (l *blockLog) queueEvent(kind engine.BlockKind, q *request, from, to int32, pass int) {
	if l.on && l.caching && from < to {
		l.stored = append(l.stored, engine.BlockEvent{
			Kind: kind, Words: q.lease.Words, From: from, To: to, Prompt: q.prompt / l.blockSize, Pass: pass,
		})
	}
}

// dropEvicted drops blocks that were evicted before their pass completed, so that they are never reported
// as stored. This happens only under asynchronous scheduling.
func (l *blockLog) dropEvicted(hashes []uint64, lo, hi int32) {
	for i := len(l.stored) - 1; i >= 0; i-- {
		e := l.stored[i]
		from := max(lo, e.From)
		to := min(hi, e.To)
		// The two sequences have the same blocks only up to their first different hash.
		for n := int32(0); n < to; n++ {
			if hashes[n] != e.Words[n] {
				to = n
			}
		}
		if from >= to {
			continue
		}
		// Cut [from, to) out of the event, which may leave a part on either side.
		l.stored[i].To = from
		e.From = to
		if e.From < e.To {
			l.stored = slices.Insert(l.stored, i+1, e)
		}
	}
}

// emitStored emits the Stored events of completed passes.
func (l *blockLog) emitStored(fx *engine.Effects) {
	if !l.on {
		return
	}
	l.pool.Settle()
	l.stored = slices.DeleteFunc(l.stored, func(e engine.BlockEvent) bool {
		if e.Pass < l.passes.done && e.From < e.To {
			fx.Blocks = append(fx.Blocks, e)
		}
		return e.Pass < l.passes.done
	})
}

// emitUsed emits the Used event of an admission or a load: blocks [0, hits) are in the pool, [hits, found) below it.
func (l *blockLog) emitUsed(q *request, hits, found int32, fx *engine.Effects) {
	if l.on && found > 0 {
		l.emitStored(fx) // the request may have hit blocks that are not reported yet
		fx.Blocks = append(fx.Blocks, engine.BlockEvent{
			Kind: engine.Used, Words: q.lease.Words, To: hits, Found: found, Pass: l.passes.pass,
		})
	}
}

// offloadBlocks returns how many prompt blocks must get a hash even if no other request shares their content. That is
// all of them if lower tiers store blocks or the request may be submitted again, and otherwise none.
func (c *cache) offloadBlocks(q *request) int32 {
	if !c.log.on && !q.mayReturn {
		return 0
	}
	return q.prompt / c.blockSize
}
