package kvcache

import "github.com/reprise-sim/reprise/internal/trace/token"

// Radix is a pool of pages under a radix tree, as in SGLang. A page is free, private to one
// [Claim], or in the tree, where it is locked or evictable. The tree deduplicates content. All
// sizes are in tokens. The cost of an operation depends on the number of nodes and content runs,
// not on the page size.
//
// The free, evictable and locked tokens and the claims' private pages always add up to size. A node is locked while the
// path of some claim includes it, and only unlocked leaves are evicted. Of the two parts of a split node, the upper one
// has the earlier tokens and is nearer to the root.
type Radix struct {
	RadixRules
	pageSize, size                            int
	freeTokens, evictableTokens, lockedTokens int

	root        Prefix
	children    map[uint64]*Prefix // by Prefix.key
	leaves      leafHeap
	freeNodes   *Prefix // removed nodes, linked through parent
	freeChains  []*nodeChain
	clock       int // logical time: it advances with every use and every new node
	numReleases int // claims that have left their Keep with a path
	onEvict     func(c *Content, from, to int)

	sidePool   *Side // nil for a model with full attention only
	hasWindows bool  // sidePool holds sliding windows, not Mamba states
}

// RadixRules configures a tree. The zero value is SGLang's UnifiedRadixCache with LRU eviction;
// AISimulate 0.13 sets Trims, Extends and QuietSplit.
type RadixRules struct {
	Disabled   bool // nothing enters the tree
	Eviction   Eviction
	Trims      bool // eviction takes only the pages it needs, not whole leaves
	Extends    bool // an insert lengthens a leaf that no other claim has locked
	QuietSplit bool // both parts of a split node keep its access time

	ProtectedHits *int // under [SLRU], the inserts from which a node is protected; nil: 2
	TailTokens    int  // under [TLRU], the last tokens of a path, which its next prompt may have to compute again

	StatesPerPath StatesPerPath
}

// StatesPerPath says how many recurrent states a path keeps when it gets a new one.
type StatesPerPath uint8

// Under each limit, locked states stay, and so do those that a fork needs.
const (
	OneState StatesPerPath = iota
	TwoStates
	AllStates
)

// Content is the tokens of one request. The tree refers to it while it caches any of them.
type Content struct {
	token.Runs
	Words []uint64 // block hashes for block events; the tree does not read them
}

// Prefix is a node of the tree: it holds tokens [from, to) after those of its parent.
type Prefix struct {
	content  *Content
	parent   *Prefix
	from, to int
	// key finds the node in Radix.children: it is the hash of the first page plus the parent's salt, which is unique to
	// the parent. A split hands the key to the upper part and leaves the salt with the lower one, so children keep
	// their keys.
	key, salt uint64

	chain     *nodeChain // the run of nodes along which locks and lookups move in one step
	createdAt int        // on the tree's clock
	accessStats
	numChildren int32
	numClaims   int32 // claims whose paths end here
	heapPos     int32 // 1-based position in the leaf heap; 0: absent
	side        sideData
}

// Len returns the number of tokens from the root to the end of the node.
func (n *Prefix) Len() int { return n.to }

// Claim is one request's allocation: a locked path and private pages after it.
type Claim struct {
	Content  *Content
	Priority int   // priority of the nodes it inserts, see [ByPriority]
	Keep     *Keep // the value that its path gets when it is released; may be nil

	tip            *Prefix // the node at which its locked path ends; nil: none
	heldTokens     int     // see Held
	insertedTokens int     // the end of its path after its last insert
	side           sideClaim
}

// Held returns the token capacity of the claim's pages, including shared pages.
func (c *Claim) Held() int { return c.heldTokens }

// Shared returns how many of the claim's leading tokens are in the tree.
func (c *Claim) Shared() int {
	if c.tip == nil {
		return 0
	}
	return c.tip.to
}

// Alone reports whether the path ends in a leaf that no other claim has locked.
func (c *Claim) Alone() bool { return c.tip.numChildren == 0 && c.tip.numClaims == 1 }

// NewRadix returns an empty pool.
func NewRadix(pages, pageSize int, rules RadixRules) *Radix {
	size := pages * pageSize
	return &Radix{
		RadixRules: rules, pageSize: pageSize, size: size, freeTokens: size,
		children: map[uint64]*Prefix{}, leaves: newLeafHeap(rules),
	}
}

// Size returns the number of tokens that all pages hold.
func (t *Radix) Size() int { return t.size }

// Free returns the token capacity of the free pages.
func (t *Radix) Free() int { return t.freeTokens }

// Evictable returns the number of tokens in unlocked nodes.
func (t *Radix) Evictable() int { return t.evictableTokens }

// Locked returns the number of tokens in locked nodes.
func (t *Radix) Locked() int { return t.lockedTokens }

// Available returns the free plus evictable tokens, the most that [Radix.MakeRoom] can provide.
func (t *Radix) Available() int { return t.freeTokens + t.evictableTokens }

// Down rounds tokens down to whole pages.
func (t *Radix) Down(tokens int) int {
	if mask := t.pageSize - 1; t.pageSize&mask == 0 { // a power of two needs no division
		return tokens &^ mask
	}
	return tokens - tokens%t.pageSize
}

// Up rounds tokens up to whole pages.
func (t *Radix) Up(tokens int) int { return t.Down(tokens + t.pageSize - 1) }

// Peek returns how many of the first limit tokens of c are cached. It changes nothing.
func (t *Radix) Peek(c *Content, limit int) int {
	_, end := t.descend(&t.root, c, limit)
	return end
}

// descend returns the node in which the cached prefix of c ends, and the length of that prefix, at most limit. It
// starts at the given node, which must lie on the prefix.
func (t *Radix) descend(node *Prefix, c *Content, limit int) (*Prefix, int) {
	for {
		next, end := t.matchChild(node, c, limit)
		if next == nil {
			return node, end
		}

		entersLongChain := next.chain != node.chain && next.chain.tail != next
		if end == next.to && entersLongChain {
			next, end = t.followChain(next, c, limit)
		}
		if end < next.to {
			return next, end
		}
		node = next
	}
}

// Match finds the same prefix as [Radix.Resumable], ends a node there and marks the path as used. The
// result is valid until the next eviction.
func (t *Radix) Match(c *Content, limit int) *Prefix {
	n, end := t.descend(&t.root, c, limit)
	if end < n.to {
		n = t.split(n, end)
		if t.QuietSplit { // both parts keep their access time, so mark only the nodes above them
			t.touchPath(n.parent)
			return n
		}
	}
	return t.touchMatch(n)
}

// touchMatch marks the path to n as used, and returns n. In a hybrid model it first backs up to the last node at which
// a request can resume, and returns that node.
func (t *Radix) touchMatch(n *Prefix) *Prefix {
	if t.sidePool != nil {
		n, _ = t.resumePoint(n, n.to)
		t.clock++
		t.touchSideData(n)
	}
	t.touchPath(n)
	return n
}

// Bookmark remembers the node at which a sequence's cached prefix ended. The zero value remembers nothing.
type Bookmark struct {
	node               *Prefix
	salt, nextPageHash uint64 // the salt of the node, and the hash of the sequence's page after it
}

// Refresh has the effect of [Radix.Match] under SGLang's rules. If it is repeated with the same
// arguments, it does not read the sequence again unless the tree has changed at the bookmark.
func (t *Radix) Refresh(c *Content, limit int, b *Bookmark) {
	n := b.node
	isValid := n != nil && n.salt == b.salt                   // a removed or reused node has another salt
	if !isValid || t.children[b.salt+b.nextPageHash] != nil { // a child with that key would continue the prefix
		if !isValid {
			n = &t.root
		}
		var end int
		n, end = t.descend(n, c, limit)
		if end < n.to {
			n = t.split(n, end)
		}
		*b = Bookmark{
			node:         n,
			salt:         n.salt,
			nextPageHash: c.Hash(end, min(end+t.pageSize, limit)),
		}
	}
	t.touchMatch(n)
}

// Lock locks the path to tip for c and unlocks its previous path.
func (t *Radix) Lock(c *Claim, tip *Prefix) {
	t.lockPath(c, tip)
	if t.sidePool != nil {
		t.lockSideData(c, tip)
	}
}

func (t *Radix) lockPath(c *Claim, tip *Prefix) {
	if tip != c.tip {
		t.addLock(tip, 1)
		t.addLock(c.tip, -1)
	}
	c.tip = tip
	c.heldTokens = max(c.heldTokens, tip.to)
}

// Missing returns the extra capacity that c needs to hold the given number of tokens.
func (t *Radix) Missing(c *Claim, tokens int) int {
	return max(0, t.Up(tokens)-c.heldTokens)
}

// Grow gives c the pages that it is missing. It panics unless they are free.
func (t *Radix) Grow(c *Claim, tokens int) {
	n := t.Missing(c, tokens)
	if t.hasWindows {
		t.sidePool.free -= t.missingWindows(c, tokens)
	}

	c.heldTokens += n
	t.freeTokens -= n
	if t.freeTokens < 0 || (t.hasWindows && t.sidePool.free < 0) {
		panic("kvcache: not enough free pages")
	}
}

// Allocate is like Grow, but evicts first. It changes nothing and returns false if that would not
// free enough.
func (t *Radix) Allocate(c *Claim, tokens int) bool {
	missing := t.Missing(c, tokens)
	lacksWindows := t.hasWindows && t.missingWindows(c, tokens) > t.sidePool.Available()
	if missing > t.Available() || lacksWindows {
		return false
	}

	t.makePageRoom(missing)
	if t.hasWindows {
		t.makeSideRoom(t.missingWindows(c, tokens))
	}
	t.Grow(c, tokens)
	return true
}

// Shrink frees the private pages and states of c.
func (t *Radix) Shrink(c *Claim) {
	if t.sidePool != nil {
		t.sidePool.free += t.sidePool.Owned(c)
		c.side.numStates = 0
		c.side.retiredTokens = 0
	}

	t.freeTokens += c.heldTokens - c.Shared()
	c.heldTokens = c.Shared()
}

// Release frees the private pages of c and unlocks its path.
func (t *Radix) Release(c *Claim) {
	t.leaveKeep(c)
	t.Shrink(c)
	t.addLock(c.tip, -1)
	if t.sidePool != nil {
		t.lockSideData(c, &t.root)
		c.side = sideClaim{}
	}

	c.tip = nil
	c.heldTokens = 0
	c.insertedTokens = 0
}

// Insert adds the full pages among the leading tokens of c to the tree and extends c's path over
// them. It frees duplicate pages and returns the position of the first new page. c must already have a locked path. In
// a tree of Mamba states, c must own a state for the end of these tokens, which the tree takes over.
func (t *Radix) Insert(c *Claim, tokens int) (from int) {
	if t.Disabled {
		return 0
	}
	if t.sidePool == nil {
		return t.insertPages(c, tokens)
	}

	shared := c.Shared()
	owned := t.sidePool.Owned(c)
	from = t.insertPages(c, tokens)
	t.insertSideData(c, shared, from)

	// Free what c has ceased to own. The nodes that took a part of it over have already been charged for that part.
	t.sidePool.free += owned - t.sidePool.Owned(c)
	return from
}

// insertPages is [Radix.Insert] without the side pool. It moves the claim's lock to the end of what the tree already
// has, and then adds the rest.
func (t *Radix) insertPages(c *Claim, tokens int) (from int) {
	end := t.Down(tokens)
	matched, from := t.descend(c.tip, c.Content, end)
	needsSplit := from < matched.to
	if needsSplit {
		matched = t.split(matched, from)
	}

	// The claim's private copies of the pages that the tree already has become free.
	t.freeTokens += from - c.tip.to
	t.lockPath(c, matched)

	switch {
	case from >= end: // nothing is new
	case t.Extends && c.Alone(): // lengthen the leaf in place, unlocked meanwhile to keep the counts right
		t.addLock(matched, -1)
		matched.content = c.Content
		matched.to = end
		matched.longestPath = max(matched.longestPath, end)
		t.evictableTokens += end - from
		t.addLock(matched, 1)
	default:
		t.lockPath(c, t.addLeaf(matched, c, end))
	}

	if needsSplit && t.QuietSplit { // the upper part of the split node keeps its time
		t.touchPath(matched.parent)
		if c.tip != matched {
			c.tip.lastUse = t.clock
		}
	} else {
		t.touchPath(c.tip)
	}

	c.countInsert()
	return from
}

// countInsert counts a hit, for LFU and SLRU, on the nodes that c has added to its path since its last insert.
func (c *Claim) countInsert() {
	c.tip.priority = max(c.tip.priority, c.Priority)
	if c.insertedTokens == 0 { // the first insert covers the whole path, which pathHits records at its last node
		c.tip.pathHits++
	} else {
		for n := c.tip; n.to > c.insertedTokens; n = n.parent {
			n.hits++
		}
	}
	c.insertedTokens = c.tip.to
}

// Favor splits c's path at tokens, rounded down to a page, and raises the first part to c's
// priority plus one. The remainder can then be evicted separately.
func (t *Radix) Favor(c *Claim, tokens int) {
	n := c.tip
	end := t.Down(tokens)
	if end == 0 || end >= n.to {
		return
	}

	for n.from >= end {
		n = n.parent
	}
	if end < n.to {
		n = t.split(n, end)
	}

	n.priority = max(n.priority, c.Priority+1)
	t.touchPath(n)
}

// matchChild returns the child of parent that continues c, and the page-aligned end of the match, at most limit. If no
// child matches, it returns nil and the end of parent.
func (t *Radix) matchChild(parent *Prefix, c *Content, limit int) (next *Prefix, end int) {
	if parent.numChildren > 0 && parent.to+t.pageSize <= limit {
		next = t.children[t.childKey(parent, c)]
	}
	if next == nil {
		return nil, parent.to
	}
	return next, t.Down(c.Mismatch(&next.content.Runs, parent.to+t.pageSize, min(next.to, limit)))
}

// childKey returns the key in children of the node with which c would go on after parent.
func (t *Radix) childKey(parent *Prefix, c *Content) uint64 {
	return parent.salt + c.Hash(parent.to, parent.to+t.pageSize)
}

func (t *Radix) addLeaf(parent *Prefix, c *Claim, end int) *Prefix {
	n := t.addNode(Prefix{
		content: c.Content, parent: parent, from: parent.to, to: end,
		key: t.childKey(parent, c.Content), createdAt: t.clock,
		accessStats: accessStats{priority: c.Priority, longestPath: end},
	})
	parent.numChildren++
	t.joinChain(n)
	t.evictableTokens += end - n.from
	return n
}

// split cuts n at a page boundary and returns the upper part, a new node that takes n's place among its siblings. n
// becomes the lower part, and so keeps its children and claims.
func (t *Radix) split(n *Prefix, position int) *Prefix {
	upper := t.addNode(*n)
	upper.to = position
	upper.numChildren = 1
	upper.numClaims = 0
	upper.pathHits = 0
	upper.heapPos = 0

	n.parent = upper
	n.from = position
	n.key = t.childKey(upper, n.content)
	t.children[n.key] = n

	if !t.QuietSplit {
		upper.lastUse = t.clock
		n.lastUse = t.clock
		t.leaves.update(n)
	}
	if t.sidePool != nil {
		t.sidePool.splitData(upper)
	}
	return upper
}

// addNode stores a copy of node under its key, and gives it a fresh salt. It reuses a removed node if there is one.
func (t *Radix) addNode(node Prefix) *Prefix {
	n := t.freeNodes
	if n == nil {
		n = new(Prefix)
	} else {
		t.freeNodes = n.parent
	}

	t.clock++
	*n = node
	n.salt = uint64(t.clock)
	t.children[n.key] = n
	return n
}

// touchPath marks n and its ancestors as used. It writes only to n: an ancestor inherits pathLastUse when its child is
// evicted. The nodes of a path can share a timestamp, because no two of them are leaves at the same time.
func (t *Radix) touchPath(n *Prefix) {
	t.clock++
	n.lastUse = t.clock
	n.pathLastUse = t.clock
	if n.heapPos > 0 {
		t.leaves.update(n)
	}
}
