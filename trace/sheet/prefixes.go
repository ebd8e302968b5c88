package sheet

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// blockSize is the tokens per block id of a rebuilt prompt: vLLM's default block.
const blockSize = 16

// maxRecent limits the contexts of a session that a later prompt can extend.
const maxRecent = 32

// context is the prompt and output of a call: the first blocks of an earlier context, and then
// tokens of its own. These all have one id, so a later prompt can include the output although that
// starts inside a block.
type context struct {
	parent        *context
	id            uint64
	kept          int32 // blocks of the parent
	input, length int32 // tokens of the prompt, and with the output
	atMs          float64
}

// blockIDs returns the ids of the context's prompt.
func (c *context) blockIDs() []uint64 {
	ids := make([]uint64, (int(c.input)+blockSize-1)/blockSize)
	for end := len(ids); end > 0; c = c.parent {
		for ; end > int(c.kept); end-- {
			ids[end-1] = c.id
		}
	}
	return ids
}

// history holds the calls of a session so far.
type history struct {
	turns  int32
	recent []*context // oldest first
}

// latest returns the last of the contexts that fits, or nil.
func latest(all []*context, fits func(*context) bool) *context {
	for _, c := range slices.Backward(all) {
		if fits(c) {
			return c
		}
	}
	return nil
}

// rebuilder gives content to the calls of a log, in order of time.
type rebuilder struct {
	sharing
	open   map[uint64]*history // by hashed session, until its last row
	lastID uint64
	// common is the source of hits that no session explains, such as those on a system prompt.
	common *context
	// longest holds the contexts that are longer than all later ones, oldest first.
	longest []*context
	tips    tips

	onlyCounts bool    // calls get no content
	warmMs     float64 // from this time on, the log holds the recent calls
	hits       hitCounts
}

// hitCounts says what became of the logged hits.
type hitCounts struct {
	continued int   // calls whose session was inferred
	lost      int64 // cached tokens that no row explains
	// Calls without a count of cached tokens extend their session, or else have no hit.
	assumed, blank int
	// The lost and the uncached tokens of the calls from [rebuilder].warmMs on.
	lostWhenWarm, missedWhenWarm int64
	early                        opening // the calls before that
	underWay                     int     // sessions that began before the log
}

func newRebuilder(s sharing) *rebuilder {
	return &rebuilder{sharing: s, open: map[uint64]*history{}, common: &context{input: s.prefix, length: s.prefix}}
}

// call sets the turn and the content of n. It takes the logged cached tokens from n.Keep.
func (r *rebuilder) call(n *trace.Node, atMs float64) {
	h, cached := r.enter(n), n.Keep
	n.Keep = 0
	if !r.hasContent() {
		return
	}
	from, keep := r.common, min(r.prefix, n.InputTokens)
	lacksSession := n.Session == "" || h == nil && r.madeUpSessions
	infers := r.limitsHits && r.infers && lacksSession
	source := r.source
	if cached < 0 {
		cached = 0
		if n.Turn > 0 && r.reported.isUnreported(n.Session) {
			source = SharingSessions
			r.hits.assumed++
		} else {
			r.hits.blank++
		}
	}
	switch source {
	case SharingLogged:
		cached -= cached % blockSize
		own := h.source(cached)
		if infers {
			own = r.infer(n, cached, atMs)
		}
		from, keep = r.hit(h, own, cached)
		r.count(n.InputTokens, cached, keep, atMs)
	case SharingSessions:
		c, tokens := h.extended(n.InputTokens)
		if tokens > keep {
			from, keep = c, tokens
		}
	}
	if r.onlyCounts && atMs < r.warmMs {
		r.noteEarly(n, from, keep, cached, atMs)
	}
	r.opening.mark(n, int(r.lastID))
	r.lastID++
	c := &context{
		atMs: atMs, parent: from, id: r.lastID, kept: keep / blockSize, input: n.InputTokens,
		length: max(n.InputTokens, n.InputTokens+n.OutputTokens),
	}
	for c.parent != nil && c.parent.kept >= c.kept { // it adds nothing to the kept blocks
		c.parent = c.parent.parent
	}
	if !r.onlyCounts {
		n.Input = token.Blocks(c.blockIDs(), blockSize, int(n.InputTokens), 0)
		n.Output = trace.BlockOutput(c.id, int(n.OutputTokens), 0)
	}
	if infers {
		r.tips.add(&tip{context: c, session: strings.Clone(n.Session), turn: n.Turn, timeMs: atMs})
	}
	if h != nil {
		h.recent = append(h.recent[max(0, len(h.recent)+1-maxRecent):], c)
	}
	for len(r.longest) > 0 && r.longest[len(r.longest)-1].length <= c.length {
		r.longest = r.longest[:len(r.longest)-1]
	}
	r.longest = append(r.longest, c)
}

// noteEarly adds a call to the log's opening. It keeps some tokens of a context, and had others cached in the log.
func (r *rebuilder) noteEarly(n *trace.Node, from *context, keep, cached int32, atMs float64) {
	c := earlyCall{atMs: atMs - (r.warmMs - recentMs), input: n.InputTokens}
	c.History = trace.History{Tokens: keep, Common: max(r.prefix, r.systemPrompt), BeforeLog: n.Turn == 0, AgeMs: atMs - from.atMs}
	if c.BeforeLog {
		c.AgeMs = c.atMs
	}
	if c.BeforeLog && r.limitsHits {
		c.Tokens = cached
	}
	r.hits.early = append(r.hits.early, c)
}

// enter numbers a call in its session and returns the session's history, or nil if it is alone.
func (r *rebuilder) enter(n *trace.Node) *history {
	if n.Session == "" {
		return nil
	}
	key := token.Identity(n.Session)
	if r.turns[key] == 0 {
		return nil
	}
	h := r.open[key]
	if h == nil {
		h = &history{}
		r.open[key] = h
	}
	n.Turn = h.turns
	h.turns++
	if h.turns == r.turns[key] {
		delete(r.open, key)
	}
	return h
}

// infer puts a call into the session of the call that its hit continues, and returns that call. If there is none,
// it starts a session, and returns nil.
func (r *rebuilder) infer(n *trace.Node, cached int32, atMs float64) *context {
	n.Session = cmp.Or(n.Session, n.ID)
	if cached <= r.systemPrompt {
		return nil
	}
	t := r.tips.take(cached, r.cacheStep, atMs, r.oldest)
	if t == nil {
		return nil
	}
	n.Session = t.session
	n.Turn = t.turn + 1
	r.hits.continued++
	return t.context
}

// count notes how many of a call's cached tokens it has kept.
func (r *rebuilder) count(input, cached, kept int32, atMs float64) {
	if !r.limitsHits {
		return
	}
	lost := int64(max(0, cached-max(kept, r.systemPrompt)))
	r.hits.lost += lost
	if atMs >= r.warmMs {
		r.hits.lostWhenWarm += lost
		r.hits.missedWhenWarm += int64(input - cached)
	}
}

// hit returns the context that a logged hit came from, and how many of the cached tokens it has. own is the
// context of the call's session that explains the hit, or nil.
func (r *rebuilder) hit(h *history, own *context, cached int32) (*context, int32) {
	if own == nil && r.limitsHits && h != nil { // the rows between are missing
		own = latest(h.recent, func(c *context) bool { return c.length > r.systemPrompt })
	}
	if own != nil {
		return own, min(cached, own.length)
	}
	if r.limitsHits {
		cached = min(cached, r.systemPrompt)
	}
	holds := func(c *context) bool { return c.length >= cached }
	if !holds(r.common) && len(r.longest) > 0 {
		r.common = latest(r.longest, holds)
		if r.common == nil { // the hit is on a prompt from before the log
			r.common = r.longest[0]
		}
	}
	return r.common, min(cached, r.common.length)
}

// cacheStep is the coarsest step in which caches commonly report hits: OpenAI's 128 tokens.
const cacheStep = 128

// source returns the context of the session that best explains a hit, or nil. A hit that ends
// where a prompt or its output did continues that call, which tells interleaved sub-agents apart.
// Otherwise it is the latest that is long enough, or the last if rows seem to be missing.
func (h *history) source(cached int32) *context {
	if h == nil {
		return nil
	}
	for _, fits := range []func(*context) bool{
		func(c *context) bool { return c.length >= cached && c.input-cacheStep <= cached },
		func(c *context) bool { return c.length >= cached },
		func(c *context) bool { return c.length >= cached/2 },
	} {
		if c := latest(h.recent, fits); c != nil {
			return c
		}
	}
	return nil
}

// extended returns the latest context with a shorter prompt, and the tokens of it that a prompt of
// this length repeats: the output too if there is room for it.
func (h *history) extended(input int32) (*context, int32) {
	if h == nil {
		return nil, 0
	}
	switch c := latest(h.recent, func(c *context) bool { return c.input < input }); {
	case c == nil:
		return nil, 0
	case c.length <= input:
		return c, c.length
	default:
		return c, c.input
	}
}
