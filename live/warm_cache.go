package live

import (
	"sync"

	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/token"
)

// Prefixes that an earlier run has left in a server's cache make a replay look faster than it is. To detect them, the
// client remembers hashes of the prefixes that it sends. If a server reports more cached tokens for a call than any
// other call of this repetition shares with it, the cache was warm.

// WarmCache counts cache hits that no call of a repetition explains: an earlier run or another
// client left those tokens on the server.
type WarmCache struct {
	Calls  int   `json:"calls"`
	Tokens int64 `json:"tokens_at_least"`
}

type prefixHash struct {
	tokens int32
	hash   uint64
}

// prefixStep is the length up to which every prefix is hashed, and the smallest distance between later hashes.
const prefixStep = 8

// prefixesOf hashes prefixes of the prompt followed by the recorded output. Beyond the first few, their lengths grow by
// about a quarter each, so that even a long call costs only some dozen entries.
func prefixesOf(c *force.Call) (prefixes []prefixHash) {
	hash := token.Identity(c.Salt)
	n := int32(0)
	next := int32(prefixStep)
	for _, ids := range [][]uint32{c.Prompt, c.Output} {
		for _, id := range ids {
			hash = (hash ^ uint64(id)) * 0x100000001b3 // FNV-1a
			n++
			if n < prefixStep || n == next {
				prefixes = append(prefixes, prefixHash{n, hash})
			}
			if n == next {
				next += max(prefixStep, n/4/prefixStep*prefixStep)
			}
		}
	}
	return prefixes
}

// sentPrefixes tracks which prefixes were sent more than once. It is safe for concurrent use.
//
// Most prompts soon differ from all others. So only the first new prefix of a call gets a map entry at once, and each
// longer prefix gets one when a second call has sent the prefix before it. That keeps a long run's memory small.
type sentPrefixes struct {
	mu     sync.Mutex
	byHash map[uint64]sentPrefix
}

type sentPrefix struct {
	isRepeated   bool
	longerHashes []uint64 // the further prefixes of the only call that has sent this one
}

func (s *sentPrefixes) add(prefixes []prefixHash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byHash == nil {
		s.byHash = map[uint64]sentPrefix{}
	}

	for i, p := range prefixes {
		earlier, wasSent := s.byHash[p.hash]
		if !wasSent {
			s.byHash[p.hash] = sentPrefix{longerHashes: hashesOf(prefixes[i+1:])}
			return
		}

		s.byHash[p.hash] = sentPrefix{isRepeated: true}
		if longer := earlier.longerHashes; len(longer) > 0 {
			s.byHash[longer[0]] = sentPrefix{longerHashes: longer[1:]}
		}
	}
}

func hashesOf(prefixes []prefixHash) []uint64 {
	hashes := make([]uint64, len(prefixes))
	for i, p := range prefixes {
		hashes[i] = p.hash
	}
	return hashes
}

// unexplainedTokens returns a lower bound on a call's cached tokens that no other call has sent. Unrelated prompts may
// begin alike, so a prefix shorter than prefixStep counts only if it is over half of the prompt.
func (s *sentPrefixes) unexplainedTokens(prefixes []prefixHash, promptTokens int, cached int32) int32 {
	minTokens := int32(min(prefixStep, promptTokens/2+1))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range prefixes {
		if p.tokens >= minTokens && !s.byHash[p.hash].isRepeated {
			// No other call had this prefix, so this run explains a hit of at most p.tokens − 1.
			return max(0, cached-p.tokens+1)
		}
	}
	return 0
}
