package cluster

import (
	"math"
	"math/bits"

	"github.com/reprise-sim/reprise/routing"
)

// leastLoaded finds the least loaded target without reading the others. It rests on one law: while an
// instance only decodes the same requests, its requests and prompt tokens stay as they are and its blocks
// do not get fewer. So a load that was read earlier is a lower bound, and if the lowest bound is the
// current load of its target, that target wins.
type leastLoaded struct {
	staleTracker
	order routing.Order
	// tree is a tournament: its second half holds the targets, and every other node the winner below it.
	tree []loadKey
}

// loadKey is the place of a target in a [routing.Order].
type loadKey struct {
	count  int
	load   float64
	target int
}

// notReady is the key of a target that takes no requests.
var notReady = loadKey{count: math.MaxInt, target: -1}

func (s *loadKey) before(o *loadKey) bool {
	if s.count != o.count {
		return s.count < o.count
	}
	return s.load < o.load || s.load == o.load && s.target < o.target
}

// Lowest implements [routing.Ordered].
func (v *view) Lowest(order routing.Order) (target int, ok bool) {
	c := v.c
	k := &v.c.leastLoaded
	logReadAllLoads := v.r.Decision != nil && len(v.r.Decision.Instances) > 0
	if v.r.Rank >= 0 || logReadAllLoads {
		return 0, false
	}
	outgrown := 2*v.Len() > len(k.tree)
	if k.order != order || outgrown {
		k.reset(order, v.Len())
		for _, in := range c.live {
			k.changed.add(int(in.id))
		}
	}
	k.update(v.nowMs, v.enterLoads)
	// The root holds the lowest bound. Read its target's current load, until that target stays at the root.
	for read := -1; k.tree[1].target != read; {
		read = k.tree[1].target
		i, _ := v.split(read)
		k.markFresh(i, v.enterLoads(i))
	}
	return k.tree[1].target, k.tree[1].target >= 0
}

// enterLoads records the current loads of an instance, and returns until when they are lower bounds.
func (v *view) enterLoads(i int) (untilMs float64) {
	c := v.c
	k := &v.c.leastLoaded
	for target := i * c.ranks; target < (i+1)*c.ranks; target++ {
		s := notReady
		if c.isReady(i) {
			l := v.Load(target)
			s = loadKey{k.order.Count(l), routing.Load(l, k.order.LoadAlpha), target}
		}
		k.set(target, s)
	}
	if !c.isReady(i) {
		return math.Inf(1)
	}
	return c.instances[i].sameBatchUntilMs()
}

// reset empties the tournament and makes room for so many targets.
func (k *leastLoaded) reset(order routing.Order, targets int) {
	k.order = order
	k.tree = make([]loadKey, 2<<bits.Len(uint(max(targets, 1)-1)))
	for n := range k.tree {
		k.tree[n] = notReady
	}
}

// set gives a target its key, and replays its matches up the tree until a winner stays the same. Node n^1 is the
// sibling of n.
func (k *leastLoaded) set(target int, s loadKey) {
	for n := len(k.tree)/2 + target; n > 0 && k.tree[n] != s; n /= 2 {
		k.tree[n] = s
		if other := &k.tree[n^1]; other.before(&s) {
			s = *other
		}
	}
}
