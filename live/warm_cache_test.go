package live

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/live/force"
)

func TestAFewHitsAreAWarmCacheIfTheyAreMostOfANewPrompt(t *testing.T) {
	for name, c := range map[string]struct {
		prompt       []uint32
		cached, want int32
	}{
		"a new prompt":       {prompt: []uint32{9, 8, 7, 6, 5}, cached: 4, want: 2},
		"a common beginning": {prompt: []uint32{9, 8, 7, 6, 5}, cached: 2},
		"sent in this run":   {prompt: []uint32{1, 2, 3, 4, 9}, cached: 4},
		"a long prompt":      {prompt: make([]uint32, 40), cached: 7},
	} {
		var sent sentPrefixes
		earlier := &force.Call{Prompt: []uint32{1, 2, 3, 4, 5, 6}}
		sent.add(prefixesOf(earlier))

		prefixes := prefixesOf(&force.Call{Prompt: c.prompt})
		sent.add(prefixes)

		expect.Same(t, name, sent.unexplainedTokens(prefixes, len(c.prompt), c.cached), c.want)
	}
}

func TestAPrefixIsRepeatedIfTwoCallsHaveSentIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var sent sentPrefixes
		callsByHash := map[uint64]int{}
		prompts := rapid.SliceOf(rapid.SliceOf(rapid.Uint32Range(0, 1))).Draw(t, "prompts")
		for _, prompt := range prompts {
			prefixes := prefixesOf(&force.Call{Prompt: prompt})
			sent.add(prefixes)
			for _, p := range prefixes {
				callsByHash[p.hash]++
			}
		}

		for hash, calls := range callsByHash {
			if isRepeated := sent.byHash[hash].isRepeated; isRepeated != (calls > 1) {
				t.Fatalf("a prefix of %d calls is repeated: %v", calls, isRepeated)
			}
		}
	})
}
