package refsim

import "slices"

// block is a KV block. Its name encodes the whole prefix through the block, and is empty until the
// block is registered.
type block struct {
	name string
	refs int
}

// pool is the blocks of one instance (docs/design/schedulers.md 1).
type pool struct {
	queue []*block            // free blocks in eviction order
	named map[string][]*block // copies by name, in registration order
	ready map[string]bool     // whether the block has been computed
	size  int
	lost  func(name string) // called when the last copy is evicted
}

func newPool(size int) *pool {
	p := &pool{named: map[string][]*block{}, ready: map[string]bool{}, size: size}
	for range size {
		p.queue = append(p.queue, &block{})
	}
	return p
}

func (p *pool) free() int { return len(p.queue) }
func (p *pool) used() int { return p.size - len(p.queue) }

// take allocates n blocks and evicts their cached content.
func (p *pool) take(n int) []*block {
	var taken []*block
	for _, b := range p.queue[:n] {
		p.forget(b)
		taken = append(taken, &block{refs: 1})
	}
	p.queue = p.queue[n:]
	return taken
}

func (p *pool) forget(b *block) {
	if b.name == "" {
		return
	}
	name := b.name
	at := slices.Index(p.named[b.name], b)
	p.named[name] = slices.Delete(p.named[name], at, at+1)
	b.name = ""
	if len(p.named[name]) == 0 {
		delete(p.ready, name)
		p.lost(name)
	}
}

// hit adds a reference to each block.
func (p *pool) hit(blocks []*block) {
	for _, b := range blocks {
		if b.refs == 0 {
			at := slices.Index(p.queue, b)
			p.queue = slices.Delete(p.queue, at, at+1)
		}
		b.refs++
	}
}

// release drops a reference to each block in reverse order. Cached blocks join the back of the free
// queue, the others its front.
func (p *pool) release(blocks []*block) {
	for _, b := range slices.Backward(blocks) {
		b.refs--
		if b.refs > 0 {
			continue
		}
		if b.name != "" {
			p.queue = append(p.queue, b)
		} else {
			p.queue = slices.Insert(p.queue, 0, b)
		}
	}
}

// find returns the longest cached prefix of names.
func (p *pool) find(hashes []string) []*block {
	var run []*block
	for _, name := range hashes {
		copies := p.named[name]
		if len(copies) == 0 {
			break
		}
		run = append(run, copies[0])
	}
	return run
}

// holds reports whether a computed copy is cached.
func (p *pool) holds(name string) bool { return p.ready[name] }

func (p *pool) register(b *block, name string) {
	b.name = name
	p.named[name] = append(p.named[name], b)
}

// idle counts blocks without a reference.
func idle(blocks []*block) int {
	n := 0
	for _, b := range blocks {
		if b.refs == 0 {
			n++
		}
	}
	return n
}
