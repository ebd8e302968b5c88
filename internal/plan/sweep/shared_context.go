package sweep

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"
)

// ContextKey limits the lengths of generated traffic.
const ContextKey = "trace.context"

// SharedContexts gives setups that are compared one generated traffic. Alone, each setup would get lengths that fit its
// own context, so a shorter context would win by its easier requests. All get the shortest context instead, because a
// user who considers a setup has prompts that fit it. The zero value changes no setup.
type SharedContexts struct {
	tokensByMeans map[string]int // by [meansKey]; it lacks the means for which all setups get the same lengths anyway
}

// ShareContexts finds the contexts that setups share. Setups with other mean lengths are kept apart. A setup that is
// invalid, as it is if its context cannot hold the means, shortens nothing. Nor does one that states [ContextKey].
func ShareContexts(setups iter.Seq[*config.Base]) SharedContexts {
	trafficsByMeans := map[string][]frommeans.Traffic{}
	for setup := range setups {
		if !fitsTrafficToContext(setup) {
			continue
		}
		if resolved, err := setup.Resolve(); err == nil {
			key := meansKey(setup)
			trafficsByMeans[key] = lists.AppendMissing(trafficsByMeans[key], *resolved.AssumedTraffic())
		}
	}

	shared := SharedContexts{tokensByMeans: map[string]int{}}
	for key, traffics := range trafficsByMeans {
		tokens := ShortestContext(traffics)
		if tokens > 0 && slices.ContainsFunc(traffics, func(t frommeans.Traffic) bool { return shortens(tokens, t) }) {
			shared.tokensByMeans[key] = tokens
		}
	}
	return shared
}

// For returns the value of [ContextKey] for one of the setups, or 0 if the setup stays as it is.
func (s SharedContexts) For(setup *config.Base) (tokens int) {
	tokens = s.ofMeans(setup)
	if tokens == 0 {
		return 0
	}

	// With the key, a setup that cannot hold the means would no longer be refused.
	resolved, err := setup.Resolve()
	if err != nil {
		return 0
	}
	if own := resolved.AssumedTraffic().Context; own > 0 && own < tokens {
		return 0
	}
	return tokens
}

// ofMeans returns the context that is shared at the mean lengths of a configuration, or 0.
func (s SharedContexts) ofMeans(b *config.Base) int {
	if !fitsTrafficToContext(b) {
		return 0
	}
	return s.tokensByMeans[meansKey(b)]
}

// Tokens lists the distinct contexts that shorten some setup's lengths, in rising order.
func (s SharedContexts) Tokens() []int {
	return slices.Compact(slices.Sorted(maps.Values(s.tokensByMeans)))
}

// fitsTrafficToContext reports whether a setup has generated traffic whose lengths its servers' context limits.
func fitsTrafficToContext(setup *config.Base) bool {
	traffic := &setup.Written().Trace
	return traffic.Input != nil && traffic.Output != nil && traffic.Context == 0
}

// meansKey identifies the mean lengths of generated traffic.
func meansKey(setup *config.Base) string {
	traffic := &setup.Written().Trace
	return fmt.Sprint(*traffic.Input, *traffic.Output, optional.Or(traffic.Images, -1), " ", traffic.ImageSize)
}

// ShortestContext returns the shortest of the traffics' contexts that holds the means of all, or 0 if none has a limit.
// Those means can differ only in the tokens that each model gives an image.
func ShortestContext(traffics []frommeans.Traffic) (tokens int) {
	meanTokens := 0.0
	for _, t := range traffics {
		meanTokens = max(meanTokens, t.Prompt()+t.Output)
	}

	for _, t := range traffics {
		if float64(t.Context) >= meanTokens && (tokens == 0 || t.Context < tokens) {
			tokens = t.Context
		}
	}
	return tokens
}

// shortens reports whether a traffic has shorter requests within a context than within its own.
func shortens(contextTokens int, traffic frommeans.Traffic) bool {
	if traffic.Context > 0 && traffic.Context <= contextTokens {
		return false
	}

	within := traffic
	within.Context = contextTokens
	return longestLengths(within) != longestLengths(traffic)
}

// longestLengths returns the tokens of the longest prompt and the longest output in a sample of a traffic.
func longestLengths(traffic frommeans.Traffic) (tokens [2]int32) {
	const anySeed = 1
	sample, err := traffic.Sample(anySeed)
	if err != nil { // the trial reports it
		return tokens
	}

	_ = trace.Each(sample, func(task *trace.Task) error { // the sample is in memory
		for i := range task.Nodes {
			tokens[0] = max(tokens[0], task.Nodes[i].InputTokens)
			tokens[1] = max(tokens[1], task.Nodes[i].OutputTokens)
		}
		return nil
	})
	return tokens
}

// shareContexts is [ShareContexts] for the points of a grid.
func (g Grid) shareContexts(base *config.Base) SharedContexts {
	// The load and the seed change no context, so one value stands for all.
	setups := slices.Clone(g)
	for i, axis := range setups {
		if IsLoad(axis.Name) || axis.Name == study.SeedAxis {
			setups[i].Values = axis.Values[:1]
		}
	}
	if setups.Size() == 1 || len(base.Written().Trace.Path) > 0 || g.Sets(base, ContextKey) {
		return SharedContexts{}
	}

	return ShareContexts(func(yield func(*config.Base) bool) {
		for i := range setups.Size() {
			if setup, err := setups.Apply(base, setups.Choice(i)); err == nil && !yield(setup) {
				return
			}
		}
	})
}

// withContext returns a configuration whose generated traffic fits a context.
func withContext(b *config.Base, tokens int) *config.Base {
	b, _ = b.With(newAssignment(ContextKey, tokens).As(keys.Varied)) // a valid assignment
	return b
}
