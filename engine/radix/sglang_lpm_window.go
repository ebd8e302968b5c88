package radix

import "slices"

// Constants of SGLang 1.0 BoundedLpmAdmission.
const (
	lpmWindowSize = 64
	longPrefix    = 4096 // shared tokens that make a prefix worth protecting
)

// lpmWindow returns how many leading requests of a long queue the lpm policy ranks, or 0 if no window is open.
//
// lpm (longest prefix match) leaves a long queue in arrival order. If that order would evict shared prefixes totalling
// 1.5 times the pool before they are reused, SGLang 1.0 opens a window over the first requests. Only those are then
// ranked and admitted, until none of them is left.
func (s *queueSorter) lpmWindow(queue []*request) (n int) {
	if s.windowed { // count what is left of the open window; requests return from a load to the front
		for n < len(queue) && (queue[n].inWindow || queue[n].loaded) {
			n++
		}
	}
	if n == 0 && s.version.windowsLongQueue && len(queue) > longQueue {
		first := queue[:lpmWindowSize]
		s.longSorts++
		if s.longSorts%recheckEvery == 1 && 2*s.atRisk(first) >= 3*s.pool.Size() { // checked only now and then
			for _, q := range first {
				q.inWindow = true
			}
			n = lpmWindowSize
		}
	}
	s.windowed = n > 0
	return n
}

// atRisk adds up the long shared prefixes that would be evicted if the list ran in its order. A prefix is at risk if
// the pool cannot hold it together with all requests that come between one use of it and the next.
func (s *queueSorter) atRisk(list []*request) (tokens int) {
	for i, q := range list {
		behind := list[i+1:]
		next := slices.IndexFunc(behind, func(o *request) bool { return commonPrefix(q, o) >= longPrefix })
		if next < 0 {
			continue
		}
		prefix := commonPrefix(q, behind[next])
		between := behind[:next]
		distinct := prefix - longestCommonPrefix(q, between) // tokens to keep meanwhile, shared ones counted once
		for j, o := range between {
			distinct += o.seqLen() - longestCommonPrefix(o, between[:j])
		}
		if distinct > s.pool.Size() {
			tokens += prefix
		}
	}
	return tokens
}

// commonPrefix returns the length of the common prefix of two requests.
func commonPrefix(a, b *request) int {
	return a.claim.Content.Mismatch(&b.claim.Content.Runs, 0, min(a.seqLen(), b.seqLen()))
}

func longestCommonPrefix(q *request, others []*request) (tokens int) {
	for _, o := range others {
		tokens = max(tokens, commonPrefix(q, o))
	}
	return tokens
}
