// Package usage normalizes the token counts that providers report: the prompt includes cache reads
// and writes, and the output includes reasoning. A [Report] accumulates the usage objects of one
// response and returns its [Tokens].
package usage

import (
	"math"
	"slices"

	"github.com/tidwall/gjson"
)

// Tokens are the counts of one call; -1 is unknown.
type Tokens struct {
	Prompt, Output, Cached int32
	// Corrected is set if the input count excluded cached tokens that it should have included.
	Corrected bool
}

// Report collects the usage of one response, which a stream may send in parts.
type Report struct {
	n    [counts]int64
	from [counts]*provider // nil: not reported

	// CacheApart says that the input count lacks the cached tokens, whatever the names suggest.
	CacheApart bool
}

// Add parses a usage object. Counts are cumulative, so a later one replaces an earlier one unless
// it is 0: some servers send 0 for counts that they have already reported.
func (r *Report) Add(object gjson.Result) {
	var part Report
	for count := range counts {
		for i := range providers {
			p := &providers[i]
			v := object.Get(p.paths[count])
			isCount := v.Type == gjson.Number && v.Num >= 0 && v.Num <= math.MaxInt32
			// The first provider's field that is present counts, unless it is 0 and a later one is not.
			if isCount && (part.from[count] == nil || part.n[count] == 0 && v.Num > 0) {
				part.n[count], part.from[count] = int64(v.Num), p
			}
		}
	}
	allCached := part.n[cacheRead]+part.n[cacheWrite] > 0 // an input count of 0 is then real
	for count, p := range part.from {
		acceptsZero := r.from[count] == nil || count == input && allCached
		if p != nil && (part.n[count] > 0 || acceptsZero) {
			r.n[count], r.from[count] = part.n[count], p
		}
	}
}

// Field is one of a provider's counts.
type Field struct {
	count int
	from  *provider
}

// Named returns the field at a path of a usage object. It panics if no provider has that path.
func Named(path string) Field {
	for i := range providers {
		if count := slices.Index(providers[i].paths[:], path); count >= 0 {
			return Field{count, &providers[i]}
		}
	}
	panic("usage: no field " + path)
}

// Set records a count that a log holds in a column of its own. Of several columns for one count,
// the first that is not 0 is used.
func (r *Report) Set(f Field, n int32) {
	if r.from[f.count] == nil || r.n[f.count] == 0 && n > 0 {
		r.n[f.count], r.from[f.count] = int64(n), f.from
	}
}

// Tokens returns the counts so far.
func (r *Report) Tokens() Tokens {
	n := r.n
	cache := n[cacheRead] + n[cacheWrite]
	rest := func() int64 { return n[total] - n[input] - n[output] }
	beside := r.CacheApart || r.excluded(cacheRead) || r.excluded(cacheWrite)
	// An input count that should include the cached tokens evidently does not if it is smaller than they are, or if
	// they, and not the reasoning tokens, are what the total has left over.
	inputLacksCache := cache > n[input] || rest() == cache && rest() != n[reasoning]
	corrected := !beside && r.from[input] != nil && cache > 0 && inputLacksCache
	if beside || corrected {
		n[input] += cache
	}
	switch p := r.from[reasoning]; {
	case p != nil && (p.excludesReasoning || n[reasoning] > n[output] || rest() == n[reasoning]):
		n[output] += n[reasoning]
	case p == nil && r.from[input] == &providers[0] && rest() > 0: // Gemini's reasoning shows in the total only
		n[output] += rest()
	}
	known := func(count int) int32 {
		// Cached tokens alone do not tell the length of the prompt.
		if r.from[count] == nil && (n[count] == 0 || count == input) {
			return -1
		}
		return int32(min(n[count], math.MaxInt32))
	}
	return Tokens{known(input), known(output), known(cacheRead), corrected}
}

// Reasoning returns the number of output tokens that are reasoning, or -1 if it is not reported.
func (r *Report) Reasoning() int32 {
	if r.from[reasoning] == nil {
		return -1
	}
	return int32(r.n[reasoning])
}

// excluded reports whether the provider excludes a cache count from the input count.
func (r *Report) excluded(count int) bool {
	p, in := r.from[count], r.from[input]
	return p != nil && in != nil && p.excludesCache && p.paths[input] == in.paths[input]
}
