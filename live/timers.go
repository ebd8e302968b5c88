package live

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/minheap"
)

// timerQueue is the event loop's heap of timers. The driver keeps its own deadlines.
type timerQueue struct {
	items minheap.Of[item]
	added int64
}

// item is a timer: a function that the loop calls once atMs has come.
type item struct {
	atMs  float64
	order int64 // breaks ties in insertion order
	do    func()
}

func (a item) Before(b item) bool { return a.atMs < b.atMs || a.atMs == b.atMs && a.order < b.order }

// add schedules do at atMs.
func (a *timerQueue) add(atMs float64, do func()) {
	a.added++
	a.items.Push(item{atMs, a.added, do})
}

// nextMs returns the time of the next timer, or +Inf.
func (a *timerQueue) nextMs() float64 {
	if len(a.items) == 0 {
		return math.Inf(1)
	}
	return a.items[0].atMs
}

// run fires the timers that are due.
func (a *timerQueue) run(nowMs float64) {
	for len(a.items) > 0 && a.items[0].atMs <= nowMs {
		a.items.Pop().do()
	}
}
