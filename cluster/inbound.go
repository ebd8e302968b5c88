package cluster

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// inbound holds the requests that are routed to an instance but have not reached its engine. Routers count
// them as waiting there.
type inbound struct {
	inbox        inbox         // submitted; the engine gets them when its scheduler next runs
	inTransit    []engine.Load // by rank: the load of the requests that the pool still delays
	transitTimes transitTimes  // replaces inTransit if requests are placed ahead of time
	// sentWhileDown holds requests sent to the dead instance. They count as in transit from their arrival,
	// which may be in the future.
	sentWhileDown inbox
	burst         burst
	images        imageQueues
}

// burst describes the requests that were routed to an instance at one instant. vLLM 0.35 tokenizes prompts in
// order of arrival, on one thread (renderer_num_workers), so a short prompt does not overtake a longer one.
type burst struct {
	atMs          float64
	longestPrompt int32
}

// join adds a prompt to the burst. It returns the length of the longest prompt so far, whose tokenizing the new prompt
// must wait for.
func (b *burst) join(promptTokens int32, nowMs float64) int32 {
	if nowMs != b.atMs {
		*b = burst{atMs: nowMs}
	}
	b.longestPrompt = max(b.longestPrompt, promptTokens)
	return b.longestPrompt
}

// expect adds (n = 1) or removes (n = −1) the load of a request in transit.
func (b *inbound) expect(r *engine.Request, n int) {
	b.inTransit[r.Rank].Waiting += n
	b.inTransit[r.Rank].PrefillTokens += n * int(r.InputTokens)
}

// addTo adds to an engine's load l the inbound requests for ranks [from, to) that have arrived by nowMs.
func (b *inbound) addTo(l engine.Load, from, to int32, nowMs float64) engine.Load {
	for b.sentWhileDown.len() > 0 && b.sentWhileDown.nextMs() <= nowMs {
		b.expect(&b.sentWhileDown.pop().request, 1)
	}
	for rank := from; rank < to; rank++ {
		l.Waiting += b.inTransit[rank].Waiting
		l.PrefillTokens += b.inTransit[rank].PrefillTokens
	}
	waiting, tokens := b.inbox.arrived(from, to, nowMs)
	l.Waiting += waiting
	l.PrefillTokens += tokens
	return l
}

// forgetLost stops counting the requests of a dead instance, once the router knows of its death.
func (b *inbound) forgetLost() {
	b.sentWhileDown = inbox{}
	clear(b.inTransit)
}

// submission is a request that the engine has not received yet.
type submission struct {
	atMs    float64
	request engine.Request
}

// inbox holds submissions in order of time.
type inbox struct {
	list []submission
	head int                              // the entries before it have been popped
	sums []struct{ requests, tokens int } // by rank
}

func (b *inbox) len() int             { return len(b.list) - b.head }
func (b *inbox) at(i int) *submission { return &b.list[b.head+i] }

// push appends a request. A full buffer is compacted first, since the inbox may never empty.
func (b *inbox) push(r *engine.Request, atMs float64) {
	if len(b.list) == cap(b.list) {
		b.list = b.list[:copy(b.list, b.list[b.head:])]
		b.head = 0
		b.list = slices.Grow(b.list, len(b.list)+1)
	}
	b.list = b.list[:len(b.list)+1]
	s := &b.list[len(b.list)-1]
	s.atMs = atMs
	s.request = *r
	b.count(r, 1)
}

// count adds (n = 1) or removes (n = −1) a request in the sums.
func (b *inbox) count(r *engine.Request, n int) {
	for int(r.Rank) >= len(b.sums) {
		b.sums = append(b.sums, struct{ requests, tokens int }{})
	}
	b.sums[r.Rank].requests += n
	b.sums[r.Rank].tokens += n * int(r.InputTokens)
}

// arrived counts the requests for ranks [from, to) that have arrived by nowMs, and their prompt tokens.
func (b *inbox) arrived(from, to int32, nowMs float64) (requests, tokens int) {
	if n := b.len(); n > 0 && b.at(n-1).atMs <= nowMs { // all have arrived, so the sums answer
		for rank := int(from); rank < min(int(to), len(b.sums)); rank++ {
			requests = requests + b.sums[rank].requests
			tokens = tokens + b.sums[rank].tokens
		}
		return requests, tokens
	}
	for i := 0; i < b.len() && b.at(i).atMs <= nowMs; i++ {
		if r := &b.at(i).request; from <= r.Rank && r.Rank < to {
			requests = requests + 1
			tokens = tokens + int(r.InputTokens)
		}
	}
	return requests, tokens
}

func (b *inbox) nextMs() float64 {
	if b.len() == 0 {
		return math.Inf(1)
	}
	return b.list[b.head].atMs
}

// pop removes the first submission. The result is valid until the next push.
func (b *inbox) pop() *submission {
	s := &b.list[b.head]
	b.count(&s.request, -1)
	b.head++
	if b.head == len(b.list) {
		b.list = b.list[:0]
		b.head = 0
	}
	return s
}

func (b *inbox) remove(row int32) bool {
	for i := b.head; i < len(b.list); i++ {
		if b.list[i].request.Row == row {
			b.count(&b.list[i].request, -1)
			b.list = append(b.list[:i], b.list[i+1:]...)
			return true
		}
	}
	return false
}
