package radix

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/kvcache"
)

// Admission has three tests of memory. The usual one sets an estimate of each request's output aside. A request with
// ignore_eos has a known length, so two further tests look ahead to when requests end and free their pages.

// fits reports whether there is memory for a waiting request whose cached prefix is locked. It
// counts the whole remaining prompt, even if only one chunk will run.
func (a *admission) fits(q *request) bool {
	switch {
	case a.ignoresEOSUncached(q): // SGLang 0.5 without a prefix cache
		return a.fitsUncached(q)
	case q.IgnoreEOS && a.projectsDecodes: // SGLang 1.0
		return a.fitsProjected(q)
	}
	input := q.seqLen() - q.hit
	output := min(max(q.outputsLeft(), 0), a.outputClip)
	return float64(input+output+a.pageSize) < a.remaining() // remaining: available, less the expected outputs
}

// fitsProjected reports whether the peak memory fits if q is admitted (SGLang 1.0 DecodeProjection). Requests with
// ignore_eos have a known length, and are projected to completion. The others count with estimated outputs.
func (a *admission) fitsProjected(q *request) bool {
	input := a.pool.Up(q.seqLen()-q.hit) + a.pageSize // prompt tokens still to allocate: of q, and of this batch
	expected := 0.0                                   // estimated outputs of the running requests of unknown length
	outputs := 0                                      // outputs reserved for such requests in this batch
	for _, o := range a.running {
		if !o.IgnoreEOS {
			expected += a.expectedOutput(o)
		}
	}
	for _, entry := range a.b.entries {
		input += a.pool.Up(entry.seqLen() - entry.kvLen)
		if !entry.IgnoreEOS {
			outputs += a.reservedOutput(entry.request)
		}
	}
	fits := func(peak int) bool {
		return float64(input)+(expected+float64(outputs)+float64(peak)) < float64(a.current())
	}
	all := append(a.members(), q)
	bound := 0 // no less than the peak, and much cheaper to find
	for _, o := range all {
		bound += o.outputsLeft() + 1
	}
	return fits(bound) || fits(a.peak(all))
}

// members returns the requests of the decode batch and the prefill batch.
func (a *admission) members() []*request {
	all := append(make([]*request, 0, len(a.running)+len(a.b.entries)+1), a.running...)
	for _, entry := range a.b.entries {
		all = append(all, entry.request)
	}
	return all
}

// peak returns the most additional tokens that the requests of known length hold at any time, if all decode in step. A
// finishing request frees its private tokens and any tree nodes that it is the last to hold.
func (a *admission) peak(all []*request) (tokens int) {
	steps := func(q *request) int {
		if q.IgnoreEOS && q.outputsLeft() > 0 {
			return q.outputsLeft()
		}
		return unlimited
	}
	slices.SortStableFunc(all, func(x, y *request) int { return steps(x) - steps(y) })
	claims := make([]*kvcache.Claim, len(all))
	ending := 0 // requests of known length, which the sort has put first
	for i, q := range all {
		claims[i] = &q.claim
		if steps(q) < unlimited {
			ending++
		}
	}
	shared := a.pool.LastUse(claims)
	freed := 0
	// Memory peaks just before a request ends. By then, it and all that end later have each grown by its outputs left.
	for i, q := range all[:ending] {
		tokens = max(tokens, (q.outputsLeft()+1)*(ending-i)-freed)
		freed += q.seqLen() - q.claim.Shared() + shared[i]
	}
	return tokens
}

// ignoresEOSUncached reports whether q takes the path of SGLang 0.5's add_one_req_ignore_eos.
func (a *admission) ignoresEOSUncached(q *request) bool {
	return q.IgnoreEOS && a.pool.Disabled && !a.projectsDecodes
}

// ending is a request's expected completion: the steps until then and the tokens it frees.
type ending struct {
	steps  float64
	tokens int
}

func (a *admission) ending(q *request) ending {
	outputs := float64(q.maxNew)
	if !q.IgnoreEOS {
		outputs = float64(outputs * a.ratio.now)
	}
	return ending{outputs - float64(q.outputsDone), q.seqLen()}
}

// fitsUncached is the test for an ignore_eos request without a prefix cache. It goes through the expected completions
// in order. Just before each, more than one token must still be free for every request that runs until then.
func (a *admission) fitsUncached(q *request) bool {
	need := a.pool.Up(q.seqLen()) + a.pageSize
	if need > a.current() || float64(need) > a.remaining() {
		return false
	}
	a.noteEnding(q)
	free := a.current() - need
	for i, e := range a.endings {
		n := float64(len(a.endings) - i) // the requests that run until then
		if float64(free)-float64(e.steps*n) <= n {
			return false
		}
		free += e.tokens
	}
	return true
}

// noteEnding adds q to the sorted endings, which the first call builds. As in SGLang, a later
// request is never inserted after the last entry.
func (a *admission) noteEnding(q *request) {
	e := a.ending(q)
	if a.endings == nil {
		a.endings = []ending{e}
		for _, o := range a.members() {
			a.endings = append(a.endings, a.ending(o))
		}
		a.endings = slices.DeleteFunc(a.endings, func(e ending) bool { return e.steps <= 0 })
		slices.SortStableFunc(a.endings, func(x, y ending) int { return cmp.Compare(x.steps, y.steps) })
	} else if e.steps > 0 {
		at := 0
		for at < len(a.endings)-1 && a.endings[at].steps < e.steps {
			at++
		}
		a.endings = slices.Insert(a.endings, at, e)
	}
}
