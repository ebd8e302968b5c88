package timeline

import "container/heap"

// Lanes assigns each interval to the first free lane, so the lane count equals the peak overlap. The
// zero value is ready to use.
type Lanes struct {
	Count      int
	busy, free lanesBy // by the end of their interval; by number
}

// Take returns the lane of an interval. Intervals must come in order of their starts.
func (l *Lanes) Take(start, end float64) int {
	for len(l.busy) > 0 && l.busy[0].key <= start {
		n := heap.Pop(&l.busy).(lane).number
		heap.Push(&l.free, lane{float64(n), n})
	}
	n := l.Count
	if len(l.free) > 0 {
		n = heap.Pop(&l.free).(lane).number
	} else {
		l.Count++
	}
	heap.Push(&l.busy, lane{end, n})
	return n
}

type lane struct {
	key    float64
	number int
}

type lanesBy []lane

func (h lanesBy) Len() int           { return len(h) }
func (h lanesBy) Less(i, j int) bool { return h[i].key < h[j].key }
func (h lanesBy) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *lanesBy) Push(x any)        { *h = append(*h, x.(lane)) }
func (h *lanesBy) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
