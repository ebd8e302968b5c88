package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/token"
)

// promptMargin is how far SGLang's max_req_input_len stays below the context and the pool.
const promptMargin = 6

// placeholder is the dummy prompt that SGLang runs for a rejected request.
var placeholder = token.IDs([]uint32{0})

// refuse applies SGLang's front-end checks. It also rejects prompts that would block the queue
// forever, because admission requires a spare page and some memory beyond it.
func (p *sglangPlanner) refuse(e *engine.Request) string {
	prompt := int(e.InputTokens)
	if p.settings.AutoTruncate {
		prompt = min(prompt, p.truncatedLen())
	}
	switch {
	case prompt >= p.contextLen:
		return tooLong(prompt, p.contextLen)
	case prompt+p.pageSize >= p.pool.Size():
		return p.needsPages(prompt + p.pageSize + 1)
	}
	return ""
}

func (p *sglangPlanner) truncatedLen() int {
	return max(1, min(p.contextLen, p.pool.Size())-promptMargin)
}

// setLengths sets the output limit that the scheduler sees (maxNew) and the true output length (outputLen). It cuts
// both to fit the context and the pool (Scheduler.init_req_max_new_tokens), and handles overlong prompts.
func (p *sglangPlanner) setLengths(q *request) {
	size := p.pool.Size()
	asked := int(q.MaxTokens)
	longest := min(p.contextLen, size)
	q.IgnoreEOS = q.IgnoreEOS || p.settings.IgnoreEOS
	if !q.IgnoreEOS && !q.Hold { // the client may ask for more tokens than a stop token lets it get
		asked = max(asked, int(q.ClientLimit), optional.Or(p.settings.MaxNewTokens, 0))
	}
	roomInContext := longest - q.promptLen - p.outputMargin      // the margins depend on the version of SGLang
	roomInPool := size - p.pool.Up(q.promptLen) - p.pageSize - 1 // a page and a token stay free
	q.maxNew = max(0, min(asked, roomInContext, roomInPool))
	q.outputLen = max(1, min(q.maxNew, int(q.MaxTokens)))
	switch most := longest - p.refusalMargin; {
	case q.promptLen <= most:
	case p.settings.AutoTruncate:
		q.promptLen = p.truncatedLen()
	default: // it runs as a placeholder, and is rejected when that ends
		q.refusal = tooLong(q.promptLen, most)
		if size < p.contextLen {
			q.refusal = p.needsPages(q.promptLen + p.refusalMargin)
		}
		q.Prompt = placeholder
		q.Hold = false
		q.promptLen = 1
		q.outputLen = 0
	}
}

// enqueue appends a new, retracted or preempted request. A full queue rejects it, or a
// less urgent request in its place (Scheduler._add_request_to_queue).
func (p *sglangPlanner) enqueue(q *request) {
	if len(p.waiting) >= optional.Or(p.settings.MaxQueuedRequests, unlimited) {
		worst := slices.MaxFunc(p.waiting, p.sorter.byPriority)
		if p.sorter.priority(q) >= p.sorter.priority(worst) {
			p.reject(q, "queue_full")
			return
		}
		p.reject(worst, "queue_full")
		p.waiting = slices.DeleteFunc(p.waiting, isGone)
	}
	p.waiting = append(p.waiting, q)
	p.sorter.enter(q)
}
