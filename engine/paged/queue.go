package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/minheap"
)

// queue holds the slots of the waiting requests in admission order (vLLM RequestQueue).
type queue interface {
	push(s int32)    // a new request
	restore(s int32) // a preempted one
	head() int32     // only if len() > 0
	pop() int32
	remove(s int32)
	len() int
}

// fcfsQueue is a first-come, first-served ring buffer. A preempted request goes to the front.
type fcfsQueue struct {
	ring  []int32 // its length is a power of two
	first int     // position of the head
	n     int
}

func (a *fcfsQueue) len() int { return a.n }

func (a *fcfsQueue) head() int32 { return a.ring[a.first] }

// at returns a pointer to the i-th entry.
func (a *fcfsQueue) at(i int) *int32 { return &a.ring[(a.first+i)&(len(a.ring)-1)] }

func (a *fcfsQueue) push(s int32) {
	a.grow()
	a.ring[(a.first+a.n)&(len(a.ring)-1)] = s
	a.n++
}

func (a *fcfsQueue) restore(s int32) {
	a.grow()
	a.first = (a.first - 1) & (len(a.ring) - 1)
	a.ring[a.first] = s
	a.n++
}

func (a *fcfsQueue) pop() int32 {
	s := a.ring[a.first]
	a.first = (a.first + 1) & (len(a.ring) - 1)
	a.n--
	return s
}

// remove shifts the entries before s, because s is usually near the front.
func (a *fcfsQueue) remove(s int32) {
	mask := len(a.ring) - 1
	for i := range a.n {
		if a.ring[(a.first+i)&mask] != s {
			continue
		}
		for ; i > 0; i-- {
			a.ring[(a.first+i)&mask] = a.ring[(a.first+i-1)&mask]
		}
		a.pop()
		return
	}
	panic("paged: request is not in the waiting queue")
}

// grow makes room for one more entry.
func (a *fcfsQueue) grow() {
	if a.n < len(a.ring) {
		return
	}
	bigger := make([]int32, max(16, 2*len(a.ring)))
	for i := range a.n {
		bigger[i] = *a.at(i)
	}
	a.ring = bigger
	a.first = 0
}

// priorityQueue is a min-heap of new and preempted requests, ordered by (priority, arrival, id as text).
type priorityQueue struct {
	heap minheap.Of[ranked]
	less func(a, b int32) bool
}

// ranked is a request in a [priorityQueue].
type ranked struct {
	slot  int32
	queue *priorityQueue
}

func (a ranked) Before(b ranked) bool { return a.queue.less(a.slot, b.slot) }

func (p *priorityQueue) len() int        { return len(p.heap) }
func (p *priorityQueue) head() int32     { return p.heap[0].slot }
func (p *priorityQueue) push(s int32)    { p.heap.Push(ranked{s, p}) }
func (p *priorityQueue) restore(s int32) { p.push(s) }
func (p *priorityQueue) pop() int32      { return p.heap.Pop().slot }
func (p *priorityQueue) remove(s int32)  { p.heap.Remove(slices.Index(p.heap, ranked{s, p})) }
