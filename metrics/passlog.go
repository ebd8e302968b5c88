package metrics

// PassLog records, for each pass of one instance, its end time and how many requests it continued,
// that is, how many also got a token in the previous pass. Inter-token gaps are the differences of
// adjacent end times, weighted by these counts. Passes are folded into a distribution once no open
// request refers to them.
type PassLog struct {
	chunks []*logChunk // chunks[0] starts at pass base
	base   int
	n      int     // passes logged
	before float64 // end of pass base-1
	spare  []*logChunk
}

const (
	logChunkLen = 1024
	spareChunks = 16 // maximum chunks kept for reuse
)

type logChunk struct {
	ends      [logChunkLen]float64
	continued [logChunkLen]int32
	pins      int // open requests whose first token lies here
}

// Len returns the number of passes logged.
func (l *PassLog) Len() int { return l.n }

// Append logs the next pass.
func (l *PassLog) Append(endMs float64, continued int32) {
	i := l.n - l.base
	if i == len(l.chunks)*logChunkLen {
		l.grow()
	}
	c := l.chunks[i/logChunkLen]
	c.ends[i%logChunkLen] = endMs
	c.continued[i%logChunkLen] = continued
	l.n++
}

// Extend logs passes that all continue the same number of tokens.
func (l *PassLog) Extend(ends []float64, continued int32) {
	for len(ends) > 0 {
		i := l.n - l.base
		if i == len(l.chunks)*logChunkLen {
			l.grow()
		}
		c, at := l.chunks[i/logChunkLen], i%logChunkLen
		k := copy(c.ends[at:], ends)
		counts := c.continued[at : at+k]
		for j := range counts {
			counts[j] = continued
		}
		l.n += k
		ends = ends[k:]
	}
}

// End returns when a pass ended. It must not have been folded.
func (l *PassLog) End(pass int) float64 {
	i := pass - l.base
	if i < 0 {
		if i == -1 {
			return l.before
		}
		panic("metrics: pass was already folded")
	}
	return l.chunks[i/logChunkLen].ends[i%logChunkLen]
}

// Pin keeps a pass, and all after it, until Unpin.
func (l *PassLog) Pin(pass int) { l.chunks[(pass-l.base)/logChunkLen].pins++ }

// Unpin releases a pass.
func (l *PassLog) Unpin(pass int) { l.chunks[(pass-l.base)/logChunkLen].pins-- }

// Discard removes one continued token of a pass.
func (l *PassLog) Discard(pass int) { l.uncount(tokenRun{from: pass - 1, n: 2}) }

// uncount removes the continued tokens of a run.
func (l *PassLog) uncount(r tokenRun) {
	for p := r.from + 1; p < r.from+int(r.n); p++ {
		i := p - l.base
		l.chunks[i/logChunkLen].continued[i%logChunkLen]--
	}
}

// Fold moves the gaps of passes that no open request refers to into g, and drops those passes. It
// keeps the last two chunks unless all is set, as it is at the end of a run. g may be nil.
func (l *PassLog) Fold(g *Gaps, all bool) {
	for len(l.chunks) > 0 {
		c := l.chunks[0]
		n := min(logChunkLen, l.n-l.base)
		if !all && (c.pins > 0 || len(l.chunks) <= 2) {
			return
		}
		if g != nil {
			g.addPasses(l.before, c.ends[:n], c.continued[:n])
		}
		l.before = c.ends[n-1]
		l.base += n
		l.chunks = append(l.chunks[:0], l.chunks[1:]...)
		if len(l.spare) < spareChunks {
			l.spare = append(l.spare, c)
		}
	}
}

// grow adds a chunk.
func (l *PassLog) grow() {
	n := len(l.spare)
	if n == 0 {
		l.chunks = append(l.chunks, new(logChunk))
		return
	}
	l.chunks = append(l.chunks, l.spare[n-1])
	l.spare = l.spare[:n-1]
}
