package probe

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/live/force"
)

// patterned returns a fixed prompt of n ids, made from those of trialPrompt.
func patterned(n int) (prompt []uint32) {
	for i := range n {
		prompt = append(prompt, trialPrompt[(i+i/7)%len(trialPrompt)])
	}
	return prompt
}

// cacheTrial returns the prompt length with which to test the prefix cache. It is longer than any KV block, if the
// context allows, because only full blocks are cached.
func (c *Capabilities) cacheTrial() int {
	longer := 300
	if c.Dialect == dialect.LlamaCpp { // llama.cpp has no KV blocks, and often runs on a CPU
		longer = 16
	}
	if c.MaxModelLen == 0 {
		return longer
	}
	return Smaller(max(1, min(longer, c.MaxModelLen-len(trialOutput)-1)), c.MaxPrompt)
}

// cached sends a prompt and returns its cached tokens, if the server reports them.
func (p *Prober) cached(ctx context.Context, c *Capabilities, m force.Mode, prompt []uint32, salt string) (tokens int, reported bool) {
	call := p.call(c.Model, prompt, trialOutput[:1])
	call.Salt = salt
	n, reported := p.send(ctx, m, call).Usage.Cached()
	return int(n), reported
}

// cache tests the prefix cache by sending the same prompt twice, and then under a salt that no run has used.
func (p *Prober) cache(ctx context.Context, c *Capabilities) {
	m := c.weakest()
	if m == nil {
		return
	}
	prompt := patterned(c.cacheTrial())
	for range 2 {
		cached, reported := p.cached(ctx, c, m, prompt, p.Salt)
		c.CachedTokens, c.PrefixCache = reported, reported && cached > 0
	}
	if !c.PrefixCache {
		return
	}
	if cached, reported := p.cached(ctx, c, m, prompt, rand.Text()); reported {
		c.IgnoresSalt = cached > 0
	}
}

// TakesSalt reports whether a salt keeps the server's cached prefixes apart in mode m, as far as is known.
func (c *Capabilities) TakesSalt(m force.Mode) bool {
	return !c.IgnoresSalt && !slices.Contains(force.StyleOf(m).Omitted(), force.SaltField)
}
