package cluster

// Link describes the network link that the KV transfers from or to an instance share.
type Link struct {
	GBps    float64 // 0: the transfers do not wait for one another
	PerRank bool    // each rank has such a link, not each instance
}

// links are the links of a pool. Each carries one transfer at a time, first come, first served.
type links struct {
	Link
	ranks int // links of an instance
	all   []link
}

// link holds when its last queued transfer ends, and the total time of its transfers.
type link struct{ freeMs, busyMs float64 }

func newLinks(l Link, ranks int) links {
	if !l.PerRank {
		ranks = 1
	}
	return links{Link: l, ranks: ranks}
}

// carry queues bytes at atMs on the link of a rank, and returns when they have passed it.
func (l *links) carry(instance, rank int32, bytes, atMs float64) (endMs float64) {
	if l.GBps == 0 || bytes == 0 {
		return atMs
	}
	i := int(instance)*l.ranks + int(rank)%l.ranks
	if missing := i + 1 - len(l.all); missing > 0 {
		l.all = append(l.all, make([]link, missing)...)
	}
	k := &l.all[i]
	ms := bytes / (l.GBps * 1e6)
	k.freeMs = max(k.freeMs, atMs) + ms
	k.busyMs = k.busyMs + ms
	return k.freeMs
}

// reschedule changes the time at which the links of an instance become free.
func (l *links) reschedule(instance int32, free func(wasMs float64) float64) {
	for i := int(instance) * l.ranks; i < min(len(l.all), int(instance+1)*l.ranks); i++ {
		l.all[i].freeMs = free(l.all[i].freeMs)
	}
}

// LinkBusyMs returns for how long the busiest link of the prefill pool (side 0) or of the decode pool
// (side 1) has carried KV.
func (p *Pair) LinkBusyMs(side int) (ms float64) {
	for _, l := range p.links[side].all {
		ms = max(ms, l.busyMs)
	}
	return ms
}

// linksOf returns the links of an instance's pool.
func (p *Pair) linksOf(in *Instance) *links {
	if in.role == p.prefill.role {
		return &p.links[0]
	}
	return &p.links[1]
}

// queueTransfer queues the transfer of a hand-off at startMs and returns its end: the time at which it has
// passed the links of both sides, plus the fixed latency.
func (p *Pair) queueTransfer(h *pendingHandoff, startMs float64) float64 {
	prompt := h.request.InputTokens
	sent := p.Transfer.sent(prompt, h.missing)
	bytes := float64(sent) * p.TokenBytes
	if p.Layout != nil {
		bytes = p.Layout.TransferBytes(int(prompt), int(sent), p.TensorParallel, p.TokenBytes)
	}
	if p.Links == [2]Link{} { // no shared links, so the transfer waits for no other
		return startMs + p.Transfer.moveMs(bytes)
	}
	endMs := startMs
	for side, c := range p.pools() {
		instance, rank := h.row.Seat(c.role)
		endMs = max(endMs, p.links[side].carry(*instance, *rank, bytes, startMs))
	}
	return endMs + p.Transfer.LatencyMs
}
