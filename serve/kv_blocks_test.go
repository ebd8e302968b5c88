package serve

import (
	"testing"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/token"
)

// A block is released once no call or instance references it.
func TestUnreferencedBlocksAreReleased(t *testing.T) {
	b := newBlockRegistry(2)
	one := &call{prompt: []uint32{1, 2, 3, 4}, output: []uint32{5}}
	two := &call{prompt: []uint32{1, 2}, output: []uint32{9, 9}}
	forgetOne, forgetTwo := b.registerCall(one), b.registerCall(two)
	words := token.IDs(one.prompt).Words(nil, 2)
	for range 2 { // storing a block twice is a no-op
		b.convertEvent(0, &engine.BlockEvent{Kind: engine.Stored, Words: words, From: 0, To: 1})
	}

	forgetOne()
	forgetTwo()
	if len(b.blocksByHash) != 1 {
		t.Errorf("%d blocks are known; want 1", len(b.blocksByHash))
	}

	b.convertEvent(0, &engine.BlockEvent{Kind: engine.Evicted, Words: words, From: 0, To: 1})
	if len(b.blocksByHash)+len(b.isCached) != 0 {
		t.Errorf("%d blocks are known, %d held; want none", len(b.blocksByHash), len(b.isCached))
	}

	if b.convertEvent(0, &engine.BlockEvent{Kind: engine.Used, Words: words, To: 1}) != nil {
		t.Error("a Used event was published")
	}
}
