package paged

// Decoding requests take a block every blockSize passes, so a [unitaryCoordinator] keeps their demand by the
// pass number modulo the block size, and allocates for many passes at once.

func (u *unitaryCoordinator) join(s int32)            { u.demandByPass[u.residue(u.requests[s])]++ }
func (u *unitaryCoordinator) leave(q *request, _ int) { u.demandByPass[u.residue(q)]-- }
func (u *unitaryCoordinator) decodeDemand() int32     { return u.demandByPass[u.pass%len(u.demandByPass)] }

func (u *unitaryCoordinator) allocateForAll(need int32, partials, wants []int32, compute func(s, n int32)) {
	u.pool.Grow(need)
	for i, want := range wants {
		if want != 0 {
			compute(partials[i], want)
		}
	}
}

// allocateStretch allocates for n passes. In each whole cycle of blockSize passes, every member takes one block, so
// only the remaining passes have to be looked up.
func (u *unitaryCoordinator) allocateStretch(n, members int) {
	bs := len(u.demandByPass)
	if u.log.on { // block events are on, so each eviction must be tied to its own pass
		for p, at := u.pass, u.pass%bs; p < u.pass+n; p, at = p+1, at+1 {
			if at == bs {
				at = 0
			}
			if u.demandByPass[at] > 0 {
				u.pool.At(p)
				u.pool.Grow(u.demandByPass[at])
			}
		}
		u.pool.At(u.pass + n - 1)
		return
	}
	grow := members * (n / bs)
	at := u.pass % bs
	for range n % bs {
		grow += int(u.demandByPass[at])
		at++
		if at == bs {
			at = 0
		}
	}
	u.pool.Grow(int32(grow))
}

func (u *unitaryCoordinator) beforeShortage(limit, members int) int {
	bs := len(u.demandByPass)
	free := int(u.pool.Available())
	mostPerMember := (limit + bs - 1) / bs // one block in each cycle of bs passes, rounded up
	if members*mostPerMember <= free {
		return limit
	}
	at := u.pass % bs
	for i := range limit {
		free -= int(u.demandByPass[at])
		if free < 0 {
			return i
		}
		at++
		if at == bs {
			at = 0
		}
	}
	return limit
}

func (u *unitaryCoordinator) beforeGrowth(limit int) (n int) {
	for at := u.pass % len(u.demandByPass); n < limit && u.demandByPass[at] == 0; n++ {
		at++
		if at == len(u.demandByPass) {
			at = 0
		}
	}
	return n
}

// residue returns the pass number, modulo the block size, at which a decoding request needs a new block: its computed
// tokens then fill whole blocks.
func (u *unitaryCoordinator) residue(q *request) int {
	bs := int(u.blockSize)
	return ((q.joinPass-int(q.computed))%bs + bs) % bs
}
