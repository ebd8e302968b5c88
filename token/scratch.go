package token

import "slices"

// Scratch is working memory for [Seq.WordsWith] and [Seq.Pack]. It remembers the block hashes of long
// sessions, so that a turn costs its new parts and one copy. It must not be copied after use.
type Scratch struct {
	blockWalker
	hashes          []uint64
	packed          bool
	recentHashes    map[*Seq][]uint64 // by milestone: hashes of leading blocks, at least of those that it keeps
	olderHashes     map[*Seq][]uint64 // recentHashes of the previous generation; the sessions that have ended stay here
	generationTurns int               // turns since the current generation began
}

const (
	// A sequence whose depth is a multiple of milestoneInterval is a milestone. It stands for the turns that follow it.
	milestoneInterval = 16
	// maxSessions bounds the sessions that a Scratch remembers.
	maxSessions = 1024
	// A session is forgotten after one or two generations in which it had no turn.
	turnsPerGeneration = 2 * maxSessions
)

// appendHashes appends the block hashes of s to dst, which must be empty if they are packed.
func (c *Scratch) appendHashes(s *Seq, dst []uint64, blockSize int, packed bool) []uint64 {
	usesCache := c != nil && s != nil && s.depth >= milestoneInterval
	if c == nil {
		c = new(Scratch)
	}
	if c.visit == nil {
		c.visit = c.addBlocks
		c.fastHasher = c
	}

	// The remembered hashes are valid for only one block size and format.
	if blockSize != c.blockSize || packed != c.packed || len(c.recentHashes) > maxSessions {
		c.recentHashes = nil
		c.olderHashes = nil
	}
	if c.generationTurns == turnsPerGeneration {
		c.olderHashes = c.recentHashes
		c.recentHashes = nil
		c.generationTurns = 0
	}
	c.packed = packed

	if !usesCache {
		c.hashes = dst
		if !packed {
			c.hashes = slices.Grow(dst, s.Len()/max(blockSize, 1))
		}
		c.hashFrom(s, blockSize, 0)
		return c.hashes
	}

	// Hash only what follows the remembered blocks, and remember the result under the newest milestone.
	milestone := s.ancestor(s.depth - s.depth%milestoneInterval)
	c.hashFrom(s, blockSize, c.restoreHashes(milestone, blockSize))
	if c.recentHashes == nil {
		c.recentHashes = map[*Seq][]uint64{}
	}
	c.recentHashes[milestone] = c.hashes
	c.generationTurns++
	return append(dst, c.hashes...)
}

// leafHashes holds the hashes of the blocks that end in the leaf of a sequence.
type leafHashes struct {
	blockSize int
	hashes    []uint64
}

// hashFrom adds the hashes of s from token from on, which must begin a block. Blocks that span several trace blocks
// must really be hashed, so each turn of a session caches the hashes of its leaf.
func (c *Scratch) hashFrom(s *Seq, blockSize, from int) {
	isTurn := s != nil && s.depth > 1 // a single call has a prompt and an output
	if c.packed || !isTurn || !s.ancestor(0).leaf.isFinerThan(blockSize) {
		c.walk(s, blockSize, from, s.Len())
		return
	}

	c.blockSize = blockSize
	first := from / blockSize
	end := s.Len() / blockSize
	offset := len(c.hashes) - first // where block 0 would be
	hashes := slices.Grow(c.hashes, end-first)[:offset+end]

	// Fill in the hashes from the back, one ancestor's leaf at a time.
	for ; end > first; s = s.parent {
		parentBlocks := s.keep / blockSize
		if start := max(first, parentBlocks); start < end {
			copy(hashes[offset+start:offset+end], c.hashLeaf(s)[start-parentBlocks:])
			end = start
		}
	}
	c.hashes = hashes
}

func (l *Leaf) isFinerThan(size int) bool { return l.BlockIDs != nil && l.BlockSize < size }

// hashLeaf returns the [leafHashes] of s. It may replace c.hashes.
func (c *Scratch) hashLeaf(s *Seq) []uint64 {
	if cached, ok := s.cachedHashes.Load().(*leafHashes); ok && cached.blockSize == c.blockSize {
		return cached.hashes
	}

	parentBlocks := s.keep / c.blockSize
	c.hashes = make([]uint64, 0, s.Len()/c.blockSize-parentBlocks)
	c.walk(s, c.blockSize, parentBlocks*c.blockSize, s.Len())
	s.cachedHashes.Store(&leafHashes{c.blockSize, c.hashes})
	return c.hashes
}

// restoreHashes starts c.hashes with what is remembered of a milestone or an earlier one, and returns how many tokens
// that covers. Whatever extends a sequence begins with the tokens that the sequence keeps of its parent.
func (c *Scratch) restoreHashes(milestone *Seq, blockSize int) (tokens int) {
	c.hashes = nil
	for ; milestone.depth > 0; milestone = milestone.ancestor(milestone.depth - milestoneInterval) {
		hashes, blocks := c.recentHashes[milestone], milestone.keep/blockSize
		if hashes == nil {
			hashes = c.olderHashes[milestone]
		}
		if hashes == nil || blocks == 0 {
			continue
		}

		// The entry must go, because c.hashes takes over its array and will overwrite the end.
		delete(c.recentHashes, milestone)
		delete(c.olderHashes, milestone)
		if c.packed {
			c.hashes = Packed(hashes).Runs(0, blocks)
			c.hashes[len(c.hashes)-2] = uint64(blocks)
		} else {
			c.hashes = hashes[:blocks]
		}
		return blocks * blockSize
	}
	return 0
}

func (c *Scratch) addBlocks(b *block, repeat int) {
	if c.packed {
		p := Packed(c.hashes)
		c.hashes = p.appendRun(repeat, b.runHash(p.Len()*c.blockSize))
		return
	}

	hashes, hash := c.hashes, b.contentHash()
	for range repeat {
		hashes = append(hashes, hash)
		hash = b.nextContentHash(hash)
	}
	c.hashes = hashes
}
