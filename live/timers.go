package live

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/minheap"
)

// timerQueue is the event loop's heap of timers. The driver keeps its own deadlines.
type timerQueue struct {
	items    minheap.Of[queuedTimer]
	numAdded int64
}

// queuedTimer is a function that the loop calls once atMs has come.
type queuedTimer struct {
	atMs  float64
	order int64 // breaks ties in insertion order
	do    func()
}

func (t queuedTimer) Before(b queuedTimer) bool {
	return t.atMs < b.atMs || (t.atMs == b.atMs && t.order < b.order)
}

// add schedules do at atMs.
func (a *timerQueue) add(atMs float64, do func()) {
	a.numAdded++
	a.items.Push(queuedTimer{atMs, a.numAdded, do})
}

// nextMs returns the time of the next timer, or +Inf.
func (a *timerQueue) nextMs() float64 {
	if len(a.items) == 0 {
		return math.Inf(1)
	}
	return a.items[0].atMs
}

// fireDue fires the timers that are due.
func (a *timerQueue) fireDue(nowMs float64) {
	for len(a.items) > 0 && a.items[0].atMs <= nowMs {
		a.items.Pop().do()
	}
}
