package radix

import (
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/engine/internal/lora"
)

// Admission skips a request if other adapters hold all slots (Scheduler.can_schedule_lora_req;
// docs/design/schedulers.md 13).

// skippedPrefix remembers the leading requests of the queue that admission has skipped for their adapters. They need no
// further look while they keep their places and the same adapters hold the slots.
type skippedPrefix struct {
	length  int
	last    *request
	holders []lora.ID
}

// countHeldSlots works out which adapters hold a slot before a prefill batch is built (running_loras).
func (p *sglangPlanner) countHeldSlots() {
	held := &p.adapterSlots.Held
	held.Clear()
	for _, req := range p.running {
		held.Add(req.adapterID)
	}
	if p.chunkedReq != nil {
		held.Add(p.chunkedReq.adapterID)
	}
	if p.microBatches.numStages <= 1 {
		return
	}

	// A request whose last token is in the pipeline has left the decode batch (Scheduler._get_all_pp_reqs).
	for _, b := range p.passes.batches {
		for i := range b.entries {
			if entry := &b.entries[i]; entry.validIn(b) {
				held.Add(entry.adapterID)
			}
		}
	}
}

func (a *prefillAdder) skipForAdapter(req *request) {
	if !req.lackedAdapterSlot && !req.wasAdmitted {
		req.emit(a.fx, engine.Event{Kind: engine.Deferred})
	}
	req.lackedAdapterSlot = true
	a.numSkipped++
}

// rememberSkipped notes that admission has skipped the requests that are now the first n of the queue.
func (p *sglangPlanner) rememberSkipped(n int) {
	p.skipped.length = n
	if n > 0 {
		p.skipped.last = p.waiting[n-1]
		p.skipped.holders = append(p.skipped.holders[:0], p.adapterSlots.Held.IDs...)
	}
}

// numStillSkipped returns how many leading requests of the queue admission is sure to skip again. countHeldSlots must
// have run.
func (p *sglangPlanner) numStillSkipped() int {
	n := p.skipped.length
	keptPlaces := n > 0 && n <= len(p.waiting) && p.waiting[n-1] == p.skipped.last
	if !keptPlaces || !p.sorter.keepsOrder(len(p.waiting)) {
		return 0
	}

	for _, id := range p.skipped.holders {
		if !p.adapterSlots.Held.Has(id) {
			return 0
		}
	}
	return n
}

// skipsWholeQueue reports whether each of the next decode passes tries admission once, and skips every waiting request.
// Such passes change nothing but the sorter's counts. countHeldSlots must have run.
func (p *sglangPlanner) skipsWholeQueue() bool {
	if p.skipped.length == 0 || p.admissionClosed() || p.lacksFreeSlots() || p.intervalLeft > 0 {
		return false
	}

	hasRunningSlot := len(p.running) < p.maxRunning || p.priorityPreemption
	hasEmptySteps := p.microBatches.numStages > 1 && p.passes.inFlight() < p.depth
	return hasRunningSlot && !hasEmptySteps && p.numStillSkipped() == len(p.waiting)
}

// passesWithoutAdmission returns for how many decode passes of the same requests the queue can be ignored.
func (p *sglangPlanner) passesWithoutAdmission() int {
	if p.adapterSlots.Enabled() {
		if p.slidingWindows.enabled() && len(p.waiting) > 0 { // slidingStretchLimit looks only at the head of the queue
			return 0
		}
		p.countHeldSlots()
	}

	switch {
	case p.slotDelay > 0 && p.awaitsFreeSlots(): // the next pass resets slotDelay, which a stretch cannot
		return 0
	case p.admissionClosed():
		return unlimited
	case p.skipsWholeQueue():
		return p.sorter.sortsBeforeRecheck()
	}
	return 0
}

// useAdapters loads the adapters of a batch, and describes them in cost.
func (r *Rank) useAdapters(b *batch, cost *latency.Pass) {
	if !r.adapterSlots.Enabled() {
		return
	}

	for i := range b.entries {
		r.adapterSlots.Use(b.entries[i].adapterID)
	}
	r.adapterSlots.EndPass(cost)
}
