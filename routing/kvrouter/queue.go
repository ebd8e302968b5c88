package kvrouter

import (
	"container/heap"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/routing"
)

// queue holds requests while all ranks are busy. Its classes take turns by deficit
// round robin (Shreedhar and Varghese, 1996), where a request costs its uncached tokens.
type queue struct {
	classes []*class
	cursor  int   // class whose turn is next
	n       int   // waiting requests
	pushed  int64 // requests ever queued
	open    []int // scratch for pop: the classes that have room but too small a deficit
}

// ticket is a request's position in the queue.
type ticket struct {
	class        *class  // nil: not queued
	index        int     // in the class's heap
	number       int64   // order of arrival, which breaks ties
	strict       int32   // strict priority, which goes before the score
	score        float64 // see [class.score]
	cost, cached int64   // uncached and cached prompt tokens, on arrival
}

// class returns the named class, or the default class.
func (u *queue) class(name string) *class {
	for _, c := range u.classes {
		if c.Name == name {
			return c
		}
	}
	return u.class(routing.DefaultClass)
}

func (u *queue) push(c *class, q *request, r *routing.Request, cached int64, nowMs float64) {
	cost := max(q.tokens-cached, 1)
	q.ticket = ticket{
		class: c, index: len(c.waiting), number: u.pushed,
		strict: r.StrictPriority, score: c.score(r.Priority, cost, nowMs), cost: cost, cached: cached,
	}
	heap.Push(&c.waiting, q)
	c.tokens += q.tokens
	c.cached += cached
	u.n++
	u.pushed++
}

func (u *queue) remove(q *request) {
	c := q.class
	heap.Remove(&c.waiting, q.index)
	c.tokens -= q.tokens
	c.cached -= q.cached
	if len(c.waiting) == 0 {
		c.deficit = 0
	}
	q.class = nil
	u.n--
}

// pop dequeues the next request from the classes that have room, or returns nil. A class whose deficit does not cover
// its first request gets one quantum. If no class can afford its request even then, pop adds at once as many rounds of
// quanta as the first class to afford one needs, instead of looping.
func (u *queue) pop(hasRoom func(*class) bool) *request {
	u.open = u.open[:0]
	rounds := int64(math.MaxInt64)
	for offset := range u.classes {
		i := (u.cursor + offset) % len(u.classes)
		c := u.classes[i]
		if len(c.waiting) == 0 || !hasRoom(c) {
			continue
		}
		if !c.affords() {
			c.deficit += c.quantum
		}
		if c.affords() {
			return u.serve(i)
		}
		u.open = append(u.open, i)
		lacking := c.waiting[0].cost - c.deficit
		rounds = min(rounds, (lacking+c.quantum-1)/c.quantum)
	}
	if len(u.open) == 0 {
		return nil
	}
	for _, i := range u.open {
		u.classes[i].deficit += rounds * u.classes[i].quantum
	}
	first := slices.IndexFunc(u.open, func(i int) bool { return u.classes[i].affords() })
	return u.serve(u.open[first])
}

// serve dequeues the first request of class i, which keeps its turn while its deficit lasts.
func (u *queue) serve(i int) *request {
	c := u.classes[i]
	q := c.waiting[0]
	c.deficit -= q.cost
	u.remove(q)
	u.cursor = i
	if !c.affords() {
		u.cursor++
	}
	return q
}
