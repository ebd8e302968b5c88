package stats

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
)

// Sharing measures prefix reuse. A prompt is a list of blocks, each identified by its content and its
// prefix. A trace with block ids defines its own blocks, including a partial last one. Token ids are
// split into full blocks of BlockSize tokens.
//
// A block is a hit if it and all blocks before it are cached when the prompt arrives. Prompts arrive
// in the given Order. Caches are LRU. After a lookup, a prompt's blocks are touched in reverse order,
// so that its prefix is evicted last.
type Sharing struct {
	BlockSize int     `json:"block_size"`
	Blocks    int     `json:"blocks"` // total over all prompts
	Distinct  int     `json:"distinct"`
	Hits      int     `json:"hits"`     // with an unlimited cache
	HitRate   float64 `json:"hit_rate"` // Hits / Blocks
	Caches    []Cache `json:"caches"`
	Shared    int     `json:"shared_between_sessions"` // distinct blocks used by several sessions
	Order     string  `json:"order"`
	Curve     *Curve  `json:"-"`
}

// Cache holds the hits at one cache size.
type Cache struct {
	Blocks  int     `json:"blocks"`
	Hits    int     `json:"hits"`
	HitRate float64 `json:"hit_rate"`
}

// sharingCount counts the hits of all cache sizes in one pass. An LRU cache has a block if fewer
// blocks than its size were used since (Mattson et al., Evaluation techniques for storage hierarchies,
// 1970). A prompt is a path in a trie, so the blocks last used by one prompt are consecutive, and so
// are their reuse distances.
type sharingCount struct {
	Sharing
	trie     tasks.Trie[use]
	lastUsed fenwick     // number of blocks last used by each prompt
	slopes   map[int]int // see newCurve
	found    []blockRun
}

// use records the users of a run of blocks.
type use struct {
	prompt  int    // the latest
	task    uint64 // the task of that prompt
	tokens  int    // length of that task's longest prompt through the run
	session uint64 // 0 if there were several
}

type blockRun struct{ prompt, blocks int }

// prompt counts a prompt and returns the number of its tokens reused from the same task. A block that an
// earlier prompt only started counts with the tokens that it had then.
func (c *sharingCount) prompt(words []uint64, tokens int, task, session uint64) (reused int) {
	if len(words) == 0 {
		return 0
	}
	me, depth := len(c.lastUsed), 0
	c.found = c.found[:0]
	hits := c.trie.Add(words, use{me, task, tokens, session}, func(blocks int, u *use) {
		if n := len(c.found); n == 0 || c.found[n-1].prompt != u.prompt {
			c.found = append(c.found, blockRun{prompt: u.prompt})
		}
		c.found[len(c.found)-1].blocks += blocks
		depth += blocks
		if u.task == task {
			reused = min(depth*c.BlockSize, u.tokens, tokens)
			u.tokens = max(u.tokens, tokens)
		} else {
			u.tokens = tokens
		}
		u.prompt, u.task = me, task
		if u.session != session && u.session != 0 {
			u.session, c.Shared = 0, c.Shared+blocks
		}
	})
	for _, s := range c.found { // latest prompt first, so no sum sees the changes before it
		distance := c.Distinct - c.lastUsed.sum(s.prompt+1)
		c.slopes[distance]++
		c.slopes[distance+s.blocks]--
		c.lastUsed.add(s.prompt, -s.blocks)
	}
	c.lastUsed.push(len(words))
	c.Blocks = c.Blocks + len(words)
	c.Hits = c.Hits + hits
	c.Distinct = c.Distinct + len(words) - hits
	return reused
}

// sharing returns the figures, nil if there was no block.
func (c *sharingCount) sharing(sizes []int) *Sharing {
	if c.Blocks == 0 {
		return nil
	}
	s := c.Sharing
	s.HitRate, s.Curve = float64(s.Hits)/float64(s.Blocks), newCurve(c.slopes, s.Blocks)
	for _, size := range slices.Sorted(slices.Values(sizes)) {
		s.Caches = append(s.Caches, s.Curve.At(size))
	}
	return &s
}
