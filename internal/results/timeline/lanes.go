package timeline

import "github.com/reprise-sim/reprise/internal/base/minheap"

// Lanes assigns each interval to the first free lane, so the lane count equals the peak overlap. The
// zero value is ready to use.
type Lanes struct {
	Count      int
	busy, free minheap.Of[laneEntry] // busy lanes are keyed by the end of their interval, free lanes by number
}

// Take returns the lane of an interval. Intervals must come in order of their starts.
func (l *Lanes) Take(start, end float64) int {
	for len(l.busy) > 0 && l.busy[0].key <= start {
		n := l.busy.Pop().number
		l.free.Push(laneEntry{float64(n), n})
	}

	n := l.Count
	if len(l.free) > 0 {
		n = l.free.Pop().number
	} else {
		l.Count++
	}
	l.busy.Push(laneEntry{end, n})
	return n
}

type laneEntry struct {
	key    float64
	number int
}

func (e laneEntry) Before(b laneEntry) bool { return e.key < b.key }
