package tasks

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// SaltField is the parameter of a request that confines its cache hits to requests with the same value. vLLM hashes it
// into a prompt's first block (generate_block_hash_extra_keys), on which the hashes of all later blocks depend.
const SaltField = "cache_salt"

// CacheSalt returns the cache salt with which a call was recorded, or "".
func CacheSalt(n *trace.Node) string {
	if n.Details == nil || n.Details.Sampling == nil {
		return ""
	}
	return gjson.GetBytes(n.Details.Sampling, SaltField).Str
}

// SaltedPrompt returns a call's prompt as a prefix cache sees it. Its first token depends on the [CacheSalt], so calls
// with different salts have no common prefix, and calls with the same salt keep theirs.
func SaltedPrompt(n *trace.Node) *token.Seq {
	salt := CacheSalt(n)
	if salt == "" || n.Input.Len() == 0 {
		return n.Input
	}

	firstToken := n.Input.FirstKeys(nil, 1, 1)[0]
	saltedToken := token.Chain(firstToken, token.Identity(salt))
	return token.Stream(uint64(saltedToken), 1).Extend(1, n.Input.Skip(1))
}

// SaltedBlocks is like [SaltedPrompt] for the [Blocks] of a call's prompt, which it does not modify.
func SaltedBlocks(n *trace.Node, blocks []uint64) []uint64 {
	salt := CacheSalt(n)
	if salt == "" || len(blocks) == 0 {
		return blocks
	}

	salted := slices.Clone(blocks)
	salted[0] = BlockID(token.Identity(salt), blocks[0])
	return salted
}

// SaltAliases numbers cache salts, so that a redacted trace tells only which of them are equal. The zero value is
// ready, and safe for concurrent use.
type SaltAliases struct {
	mu           sync.Mutex
	numberBySalt map[string]int
}

// JSON returns the alias of a salt as a JSON string, such as "redacted-1".
func (a *SaltAliases) JSON(salt string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.numberBySalt == nil {
		a.numberBySalt = map[string]int{}
	}

	if a.numberBySalt[salt] == 0 {
		a.numberBySalt[strings.Clone(salt)] = len(a.numberBySalt) + 1
	}
	return `"redacted-` + strconv.Itoa(a.numberBySalt[salt]) + `"`
}
