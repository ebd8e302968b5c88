package cluster

// grow makes room for one more instance.
func (t *tiers) grow() {
	t.dir.Grow(int(t.ranks), t.HostBlocks)
	t.net.Grow(int(t.ranks))
	if t.stores != nil {
		t.stores.seat(t.pool.instances, t.ranks)
	}
}

// wipe discards an instance's blocks and aborts its transfers, as a crash does. The indexes go on listing the blocks
// until forget is called, because the router has not noticed yet.
func (t *tiers) wipe(in *Instance, nowMs float64) {
	for row, l := range t.loads {
		if in.has(l.Target) {
			t.cancel(row)
		}
	}
	t.net.Abort(in.has, nowMs)
	if t.events != nil {
		t.events.receive(in, nowMs)
	}
	in.blocks.outbox = outbox{}
	t.dir.Wipe(in.target(0), in.target(t.ranks))
}

// forget removes an instance's blocks from the meta store and the KV router's index.
func (t *tiers) forget(in *Instance, nowMs float64) {
	if !in.faults.down { // a crashed instance has been wiped already
		t.wipe(in, nowMs)
	}
	t.dir.Withdraw(in.target(0), in.target(t.ranks), nowMs)
	if t.events != nil {
		t.events.dir.Withdraw(in.target(0), in.target(t.ranks), nowMs)
	}
}

// hangEndMs returns when the last hang of a target's instance ends.
func (t *tiers) hangEndMs(target int32) float64 {
	if in := t.pool.instances[target/t.ranks]; in != nil {
		return in.timeline.hangEndMs
	}
	return 0
}
