package paged

// Decoding requests take a block every blockSize passes, so the manager keeps their demand by the
// pass number modulo the block size, and allocates for many passes at once.

// join adds a decoding request to the sums. leave removes it.
func (m *manager) join(q *request) {
	m.need[m.residue(q)]++
}

func (m *manager) leave(q *request) {
	m.need[m.residue(q)]--
}

// decodeDemand returns how many blocks the decoding requests take in the next pass.
func (m *manager) decodeDemand() int32 { return m.need[m.pass%len(m.need)] }

// skip allocates the blocks of the next n passes, in which only members requests decode.
func (m *manager) skip(n, members int) {
	bs := len(m.need)
	if m.log.on { // pass by pass, so that evictions can be reported with their times
		for p := m.pass; p < m.pass+n; p++ {
			m.pool.At(p)
			m.pool.Grow(m.need[p%bs])
		}
		return
	}
	grow := members * (n / bs)
	at := m.pass % bs
	for range n % bs {
		grow += int(m.need[at])
		if at++; at == bs {
			at = 0
		}
	}
	m.pool.Grow(int32(grow))
}

// beforeShortage counts the upcoming passes, up to limit, for which enough blocks are available.
func (m *manager) beforeShortage(limit, members int) int {
	bs := len(m.need)
	free := int(m.pool.Available())
	if members*((limit+bs-1)/bs) <= free {
		return limit
	}
	at := m.pass % bs
	for i := range limit {
		if free -= int(m.need[at]); free < 0 {
			return i
		}
		if at++; at == bs {
			at = 0
		}
	}
	return limit
}

// residue returns the pass number, modulo the block size, at which a member needs a new block.
func (m *manager) residue(q *request) int {
	bs := int(m.blockSize)
	return ((q.join-int(q.computed))%bs + bs) % bs
}
