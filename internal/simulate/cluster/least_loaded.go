package cluster

import (
	"math"
	"math/bits"

	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// leastLoaded finds the least loaded target without reading all the others. While an instance only decodes the same
// requests, its counts of requests and prompt tokens stay the same and its used blocks can only grow. A load that was
// read earlier is thus a lower bound of the current load. If the target with the lowest bound still has that load, no
// other target can be less loaded.
type leastLoaded struct {
	staleTracker
	order routing.Order
	// tree is a tournament in an array. Its second half holds the targets' keys, and every other node n holds the lower
	// key of nodes 2n and 2n+1. The root is tree[1].
	tree []loadKey
	// openRequests counts each ready target's waiting and running requests. Unlike the keys, the counts are exact.
	openRequests []int32
}

// loadKey is a target's sort key under a [routing.Order].
type loadKey struct {
	count  int
	load   float64
	target int
}

// notReady is the key of a target that takes no requests.
var notReady = loadKey{count: math.MaxInt, target: -1}

func (k *loadKey) before(other *loadKey) bool {
	if k.count != other.count {
		return k.count < other.count
	}
	return k.load < other.load || (k.load == other.load && k.target < other.target)
}

// Lowest implements [routing.Ordered].
func (v *poolView) Lowest(order routing.Order) (target int, ok bool) {
	index := &v.pool.leastLoaded
	logReadAllLoads := v.request.Decision != nil && len(v.request.Decision.Instances) > 0
	if v.request.Rank >= 0 || logReadAllLoads { // only one rank is eligible, or all loads have been read anyway
		return 0, false
	}

	v.refreshLoadKeys(order)

	// The root holds the lowest bound. Replace it by its target's current load, until the same target stays at the
	// root.
	for lastRead := -1; index.tree[1].target != lastRead; {
		lastRead = index.tree[1].target
		i, _ := v.splitTarget(lastRead)
		index.markFresh(i, v.updateLoadKeys(i))
	}
	return index.tree[1].target, index.tree[1].target >= 0
}

// OpenRequests returns the waiting and running requests of each ready target. Unlike Load, it does not advance
// an instance that only decodes.
func (v *poolView) OpenRequests() []int32 {
	index := &v.pool.leastLoaded
	v.refreshLoadKeys(index.order)
	return index.openRequests
}

// refreshLoadKeys reads the instances whose keys may no longer be lower bounds under an order.
func (v *poolView) refreshLoadKeys(order routing.Order) {
	index := &v.pool.leastLoaded
	outgrown := 2*v.Len() > len(index.tree)
	if index.order != order || outgrown {
		index.reset(order, v.Len())
		for _, in := range v.pool.liveInstances {
			index.changedIDs.add(int(in.id))
		}
	}
	index.refreshStale(v.nowMs, v.updateLoadKeys)
}

// updateLoadKeys records the current loads of instance i. They remain lower bounds until the returned time.
func (v *poolView) updateLoadKeys(i int) (untilMs float64) {
	c := v.pool
	index := &v.pool.leastLoaded
	for target := i * c.dpSize; target < (i+1)*c.dpSize; target++ {
		key := notReady
		if c.isReady(i) {
			l := v.Load(target)
			key = loadKey{index.order.Count(l), routing.Load(l, index.order.LoadAlpha), target}
			index.openRequests[target] = int32(l.Waiting + l.Running)
		}
		index.set(target, key)
	}

	if !c.isReady(i) {
		return math.Inf(1)
	}
	return c.instances[i].sameBatchUntilMs()
}

// reset empties the tournament and makes room for numTargets targets.
func (l *leastLoaded) reset(order routing.Order, numTargets int) {
	l.order = order
	l.tree = make([]loadKey, 2<<bits.Len(uint(max(numTargets, 1)-1))) // twice the next power of two
	l.openRequests = make([]int32, len(l.tree)/2)
	for n := range l.tree {
		l.tree[n] = notReady
	}
}

// set gives a target its key, and updates the winners above it until one stays the same. Node n^1 is the sibling of n.
func (l *leastLoaded) set(target int, key loadKey) {
	for n := len(l.tree)/2 + target; n > 0 && l.tree[n] != key; n /= 2 {
		l.tree[n] = key
		if other := &l.tree[n^1]; other.before(&key) {
			key = *other
		}
	}
}
