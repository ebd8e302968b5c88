package paged

import "github.com/reprise-sim/reprise/token"

// blockHasher gives requests their block hashes, as vLLM's get_request_block_hasher does. A trace may leave a request's
// tokens unknown. If such blocks must be cached anyway, they get made-up hashes that only this request has.
type blockHasher struct {
	blockSize       int32
	hashesNextToken bool // a block's hash includes the token after it (vLLM 0.35 with a draft model)

	arena   []uint64 // unused rest of the array from which allocHashes cuts
	scratch token.Scratch
}

// blockHashes appends the hashes of a sequence's blocks.
func (h *blockHasher) blockHashes(dst []uint64, seq *token.Seq) []uint64 {
	if h.hashesNextToken {
		return seq.LookaheadWords(dst, int(h.blockSize))
	}
	return seq.WordsWith(&h.scratch, dst, int(h.blockSize))
}

// hashableTokens returns how many tokens of q can lie in hashed blocks. A hash may need the token after its block.
func (h *blockHasher) hashableTokens(q *request) int32 {
	if h.hashesNextToken {
		return q.numTokens() - 1
	}
	return q.numTokens()
}

// hashBlocks ensures that q.lease.Words has the hashes of at least the given number of blocks. Content that the trace
// does not identify is unique to q, and gets hashes from a token stream that its row seeds.
func (h *blockHasher) hashBlocks(q *request, full int32) {
	if q.lease.Words == nil {
		seq := q.promptSeq
		if seq != nil && q.outputSeq != nil {
			seq = seq.Extend(int(q.prompt), q.outputSeq)
		}
		if seq != nil {
			q.lease.Words = h.blockHashes(h.allocHashes(seq.Len()/int(h.blockSize)), seq)
		}
	}
	if have := int32(len(q.lease.Words)); have < full {
		own := token.Stream(uint64(q.row)*2+1, int(full*h.blockSize)).Words(nil, int(h.blockSize))
		q.lease.Words = append(q.lease.Words, own[have:full]...)
	}
}

// hashAllBlocks, for a hybrid model, gives hashes to all blocks that q can reach. It returns how many of them are
// public, which means that routers and cache tiers learn of them: the prompt's, and the output's if others may look it
// up. retained says that the pool may refer to the hashes after q has left, so their array cannot be reused.
func (h *blockHasher) hashAllBlocks(q *request, retained bool) (public int) {
	all := int((q.prompt + q.maxOutputs) / h.blockSize)
	seq := q.promptSeq
	if seq != nil && q.outputSeq != nil {
		seq = seq.Extend(int(q.prompt), q.outputSeq)
	}
	hashes := q.tables.hashes[:0]
	if retained {
		hashes = h.allocHashes(max(all, seq.Len()/int(h.blockSize)))
	}
	if seq != nil {
		hashes = h.blockHashes(hashes, seq)
	}
	public = max(len(hashes), int(q.prompt/h.blockSize))
	for i := len(hashes); i < all; i++ { // unique to q: its row and the block's index, mixed by an odd multiplier
		hashes = append(hashes, (uint64(q.row+1)<<32|uint64(i))*0x9E3779B97F4A7C15)
	}
	q.lease.Words = hashes
	q.tables.hashes = hashes
	return public
}

// allocHashes returns an empty slice with capacity n. Short requests share a backing array, which
// stays alive while the cache refers to any of them.
func (h *blockHasher) allocHashes(n int) []uint64 {
	const shared = 1024
	if n > shared/16 {
		return make([]uint64, 0, n)
	}
	if n > len(h.arena) {
		h.arena = make([]uint64, shared)
	}
	hashes := h.arena[:0:n]
	h.arena = h.arena[n:]
	return hashes
}
