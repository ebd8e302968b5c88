package metrics

import "slices"

// PassLog records, for each pass of one instance, its end time and how many requests it continued,
// that is, how many also got a token in the previous pass. Inter-token gaps are the differences of
// adjacent end times, weighted by these counts. Passes are folded into a distribution once no open
// request refers to them.
type PassLog struct {
	chunks       []*logChunk
	basePass     int
	numPasses    int     // including folded ones
	lastFoldedMs float64 // end of pass basePass-1
	freeChunks   []*logChunk
	freeRunLists [][]tokenRun // empty; the storage that ended rows leave to later ones
}

const (
	logChunkLen   = 1024
	maxFreeChunks = 16
)

type logChunk struct {
	endsMs       [logChunkLen]float64
	numContinued [logChunkLen]int32
	pins         int // open requests whose first token lies here
}

// Len returns the number of passes logged.
func (l *PassLog) Len() int { return l.numPasses }

// Append logs the next pass.
func (l *PassLog) Append(endMs float64, continued int32) {
	i := l.numPasses - l.basePass
	if i == len(l.chunks)*logChunkLen {
		l.grow()
	}
	c := l.chunks[i/logChunkLen]
	c.endsMs[i%logChunkLen] = endMs
	c.numContinued[i%logChunkLen] = continued
	l.numPasses++
}

// Extend logs passes that all continue the same number of requests.
func (l *PassLog) Extend(ends []float64, continued int32) {
	for len(ends) > 0 {
		i := l.numPasses - l.basePass
		if i == len(l.chunks)*logChunkLen {
			l.grow()
		}

		c, offset := l.chunks[i/logChunkLen], i%logChunkLen
		numCopied := copy(c.endsMs[offset:], ends)
		counts := c.numContinued[offset : offset+numCopied]
		for j := range counts {
			counts[j] = continued
		}

		l.numPasses += numCopied
		ends = ends[numCopied:]
	}
}

// End returns when a pass ended. It must not have been folded.
func (l *PassLog) End(pass int) float64 {
	i := pass - l.basePass
	if i < 0 {
		if i == -1 {
			return l.lastFoldedMs
		}
		panic("metrics: pass was already folded")
	}
	return l.chunks[i/logChunkLen].endsMs[i%logChunkLen]
}

// Postpone makes the passes from a given one on end no earlier than ms.
func (l *PassLog) Postpone(from int, ms float64) {
	for i := from - l.basePass; i < l.numPasses-l.basePass; i++ {
		endMs := &l.chunks[i/logChunkLen].endsMs[i%logChunkLen]
		*endMs = max(*endMs, ms)
	}
}

// Pin keeps a pass, and all after it, until Unpin.
func (l *PassLog) Pin(pass int) { l.chunks[(pass-l.basePass)/logChunkLen].pins++ }

// Unpin releases a pass.
func (l *PassLog) Unpin(pass int) { l.chunks[(pass-l.basePass)/logChunkLen].pins-- }

// Discard subtracts one from the number of requests that a pass continued, which drops one inter-token gap.
func (l *PassLog) Discard(pass int) { l.removeContinued(tokenRun{firstPass: pass - 1, numTokens: 2}) }

// removeContinued drops the gaps inside a run, by subtracting its request from each pass after the first.
func (l *PassLog) removeContinued(run tokenRun) {
	for p := run.firstPass + 1; p < run.firstPass+int(run.numTokens); p++ {
		i := p - l.basePass
		l.chunks[i/logChunkLen].numContinued[i%logChunkLen]--
	}
}

// Fold moves the gaps of passes that no open request refers to into g, and drops those passes. It
// keeps the last two chunks unless all is set, as it is at the end of a run. g may be nil.
func (l *PassLog) Fold(g *Gaps, all bool) {
	for len(l.chunks) > 0 {
		c := l.chunks[0]
		n := min(logChunkLen, l.numPasses-l.basePass)
		if !all && (c.pins > 0 || len(l.chunks) <= 2) {
			return
		}

		if g != nil {
			g.addPasses(l.lastFoldedMs, c.endsMs[:n], c.numContinued[:n])
		}
		l.lastFoldedMs = c.endsMs[n-1]
		l.basePass += n

		l.chunks = append(l.chunks[:0], l.chunks[1:]...)
		if len(l.freeChunks) < maxFreeChunks {
			l.freeChunks = append(l.freeChunks, c)
		}
	}
}

func (l *PassLog) grow() {
	n := len(l.freeChunks)
	if n == 0 {
		l.chunks = append(l.chunks, new(logChunk))
		return
	}
	l.chunks = append(l.chunks, l.freeChunks[n-1])
	l.freeChunks = l.freeChunks[:n-1]
}

// takeRunList returns an empty list for the runs of a row, with the storage of an ended row if there is any.
func (l *PassLog) takeRunList() []tokenRun {
	last := len(l.freeRunLists) - 1
	if last < 0 {
		return nil
	}

	runs := l.freeRunLists[last]
	l.freeRunLists = slices.Delete(l.freeRunLists, last, last+1)
	return runs
}

// recycleRunList keeps the storage of an ended row's runs if more than a quarter of it was used. Without that
// condition, every list would grow to the size of the longest.
func (l *PassLog) recycleRunList(runs []tokenRun) {
	if 4*len(runs) > cap(runs) {
		l.freeRunLists = append(l.freeRunLists, runs[:0])
	}
}
