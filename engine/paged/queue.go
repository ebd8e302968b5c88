package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/minheap"
)

// requestQueue holds the slots of the waiting requests in admission order (vLLM RequestQueue).
type requestQueue interface {
	push(slot int32)    // a new request
	restore(slot int32) // a preempted one
	head() int32        // only if len() > 0
	pop() int32
	remove(slot int32)
	len() int
}

// fcfsQueue is a first-come, first-served ring buffer. A preempted request goes to the front.
type fcfsQueue struct {
	ring      []int32 // its length is a power of two
	headIndex int
	count     int
}

func (a *fcfsQueue) len() int { return a.count }

func (a *fcfsQueue) head() int32 { return a.ring[a.headIndex] }

// entryAt returns a pointer to the i-th entry.
func (a *fcfsQueue) entryAt(i int) *int32 {
	return &a.ring[(a.headIndex+i)&(len(a.ring)-1)]
}

func (a *fcfsQueue) push(slot int32) {
	a.grow()
	a.ring[(a.headIndex+a.count)&(len(a.ring)-1)] = slot
	a.count++
}

func (a *fcfsQueue) restore(slot int32) {
	a.grow()
	a.headIndex = (a.headIndex - 1) & (len(a.ring) - 1)
	a.ring[a.headIndex] = slot
	a.count++
}

func (a *fcfsQueue) pop() int32 {
	slot := a.ring[a.headIndex]
	a.headIndex = (a.headIndex + 1) & (len(a.ring) - 1)
	a.count--
	return slot
}

// remove shifts the entries before slot, because slot is usually near the front.
func (a *fcfsQueue) remove(slot int32) {
	mask := len(a.ring) - 1
	for i := range a.count {
		if a.ring[(a.headIndex+i)&mask] != slot {
			continue
		}
		for ; i > 0; i-- {
			a.ring[(a.headIndex+i)&mask] = a.ring[(a.headIndex+i-1)&mask]
		}
		a.pop()
		return
	}
	panic("paged: request is not in the waiting queue")
}

// grow makes room for one more entry.
func (a *fcfsQueue) grow() {
	if a.count < len(a.ring) {
		return
	}

	bigger := make([]int32, max(16, 2*len(a.ring)))
	for i := range a.count {
		bigger[i] = *a.entryAt(i)
	}
	a.ring = bigger
	a.headIndex = 0
}

// priorityQueue is a min-heap of new and preempted requests, ordered by (priority, arrival, id as text).
type priorityQueue struct {
	heap minheap.Of[priorityEntry]
	less func(a, b int32) bool
}

// priorityEntry is a request in a [priorityQueue].
type priorityEntry struct {
	slot  int32
	queue *priorityQueue
}

func (e priorityEntry) Before(b priorityEntry) bool { return e.queue.less(e.slot, b.slot) }

func (p *priorityQueue) len() int           { return len(p.heap) }
func (p *priorityQueue) head() int32        { return p.heap[0].slot }
func (p *priorityQueue) push(slot int32)    { p.heap.Push(priorityEntry{slot, p}) }
func (p *priorityQueue) restore(slot int32) { p.push(slot) }
func (p *priorityQueue) pop() int32         { return p.heap.Pop().slot }
func (p *priorityQueue) remove(slot int32) {
	p.heap.Remove(slices.Index(p.heap, priorityEntry{slot, p}))
}
