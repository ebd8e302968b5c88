package compare

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/rundir"
)

// fact is one property of a run. Runs omit the facts that they did not record.
type fact struct{ what, value string }

// differences lists the facts that both sides record and that vary between runs. If the runs pair up,
// a fact counts only where it differs within a pair.
func (c *comparison) differences(factsOf func(*run) []fact) []Difference {
	var order []string
	values := map[string]*[2][]string{}
	for _, r := range c.all {
		var ofPartner []fact
		if r.partner != nil {
			ofPartner = factsOf(r.partner)
		}
		for _, f := range factsOf(r) {
			if slices.Contains(ofPartner, f) {
				continue
			}
			if values[f.what] == nil {
				values[f.what], order = &[2][]string{}, append(order, f.what)
			}
			if side := &values[f.what][r.side]; !slices.Contains(*side, f.value) {
				*side = append(*side, f.value)
			}
		}
	}
	list := []Difference{}
	for _, what := range order {
		base := values[what][0]
		new := values[what][1]
		seedsOfLogs := c.Base.Log && c.New.Log && c.shared.requests // they vary alike on both sides
		alike := (len(base) == 1 || seedsOfLogs) && slices.Equal(slices.Sorted(slices.Values(base)), slices.Sorted(slices.Values(new)))
		if base != nil && new != nil && !alike {
			list = append(list, Difference{what, joinFew(base), joinFew(new)})
		}
	}
	return list
}

// joinFew joins at most three values.
func joinFew(values []string) string {
	if len(values) > 3 {
		values = append(values[:3:3], "…")
	}
	return strings.Join(values, " / ")
}

// compareWork checks that all runs did the same work.
func (c *comparison) compareWork() {
	c.Work = c.differences(func(r *run) []fact { return r.facts })
	c.SameWork = len(c.Work) == 0
}

// work returns the facts about a run's workload, in reporting order.
func (c *comparison) work(r *run) ([]fact, error) {
	digest := r.Run.Digest()
	if r.differsOnlyInPriorities() {
		digest = r.Digest()
	}
	digest = strings.TrimPrefix(digest, "sha256:")
	facts := []fact{{"trace", digest[:min(len(digest), 12)]}}
	logs := c.Base.Log && c.New.Log
	switch {
	case logs && c.shared.requests:
		facts = nil
	case logs: // a digest says nothing of a log
		facts[0].value = [...]string{c.Base.Name, c.New.Name}[r.side]
	case r.equivalentBaseRun != nil && !r.differsOnlyInPriorities():
		facts[0].value += " (the same times and lengths, so it may differ in priorities or prefixes)"
	}
	for _, t := range r.Info.Traces {
		if t.Partitions != nil { // the digest does not cover them
			facts = append(facts, fact{"folders of the trace", fmt.Sprintf("%s (%.8x)", joinFew(t.Partitions), sha256.Sum256(fmt.Append(nil, t.Partitions)))})
		}
	}
	if hits := r.trace().RecordedHitRatio; hits != nil && !logs && !c.shared.requests {
		facts = append(facts, fact{"recorded cache hits", FormatShare(*hits)})
	}
	if c.Base.Live && c.New.Live && r.Setting("arrival.users").Exists() {
		facts = append(facts, fact{"spread of think times", human.Percent(r.Setting("arrival.think_spread").Num)})
	}
	if c.IsTimedLoop {
		return append(facts, c.timedLoopWork(r)...), nil
	}
	count := func(what string, n float64) {
		if !math.IsNaN(n) {
			facts = append(facts, fact{what, human.Count(n)})
		}
	}
	if logs && c.shared.requests && r.statesLoad() && r.CoversPeriod() { // a faster server is sent more
		_, output := r.MeanLengths()
		count("mean output tokens", output)
	} else {
		count("offered requests", r.Figure(summarykey.AccountingOffered))
		count("input tokens", r.Figure(summarykey.TotalInputTokens))
		count("output tokens", r.Figure(summarykey.TotalOutputTokens))
	}
	if !c.shared.requests || r.equivalentBaseRun != nil || logs {
		count("further choices", float64(r.trace().OtherChoices))
	}
	if first := c.reference(r); first.Requests.Len > 0 && r.Requests.Len > 0 && first.Digest() == r.Digest() {
		name := first.Name
		if r.partner != nil {
			name = "the base run"
		}
		count("requests not in "+name, float64(r.Requests.Len-r.paired))
		count("requests with other token counts", r.otherLengths(first))
	}
	for _, f := range []fact{{"forced tokens", "fidelity.tokens_forced"}, {"verified tokens", "fidelity.tokens_verified"},
		{"executed tools", "tools.run"}, {"failed tools", "tools.failed"}} {
		count(f.what, runs.Number(r.Live.Get(f.value)))
	}
	if forced := r.Live.Get("fidelity.experts_forced"); forced.Exists() { // its size depends on the cache hits, which are a result
		verified := r.Live.Get("fidelity.experts_verified").Int()
		answer := map[bool]string{false: "no", true: "yes"}
		facts = append(facts, fact{"forced experts", answer[forced.Int() > 0]}, fact{"verified experts", answer[verified > 0 && verified == forced.Int()]})
	}
	calls, ms, err := r.Tools()
	count("tool calls", calls)
	if r.Live.Get("tools.run").Int() == 0 { // the time of executed tools is a result
		count("ms in tools", ms)
	}
	kinds, mine := map[string]float64{}, r.Outcomes()
	for _, other := range c.all {
		maps.Copy(kinds, other.Outcomes())
	}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		count(kind, mine[kind])
	}
	return facts, err
}

// repeatsAReplaysLoad reports whether all runs store the same load, and at least one is a replay.
func (c *comparison) repeatsAReplaysLoad() bool {
	load := c.all[0].storedLoad()
	hasOtherLoad := func(r *run) bool { return !reflect.DeepEqual(r.storedLoad(), load) }
	return load != nil && slices.ContainsFunc(c.all, (*run).IsLive) && !slices.ContainsFunc(c.all, hasOtherLoad)
}

// storedLoad returns the settings that decide when the calls of a trace are sent. It returns nil if the run lacks
// them, or if it executed its tools, which they do not say.
func (r *run) storedLoad() any {
	sections := r.Info.Config
	if r.Info.Live != nil {
		sections = r.Info.Live.Workload
	}

	if !gjson.GetBytes(sections, "arrival").Exists() || r.Live.Get("tools.run").Int() > 0 {
		return nil
	}
	return gjson.GetBytes(sections, "{arrival,limits,seed}").Value()
}

// timedLoopWork returns the facts about a timed closed loop that do not depend on the server's speed.
func (c *comparison) timedLoopWork(r *run) []fact {
	return []fact{
		{"requests with other token counts", human.Count(r.otherLengths(c.reference(r)))},
		{"rejected requests", human.Count(r.Figure(summarykey.AccountingRejected))},
		{"failed requests", human.Count(r.Figure(summarykey.AccountingFailed))},
		{"failed tools", human.Count(r.Live.Get("tools.failed").Num)},
	}
}

// otherLengths counts the requests that completed in both runs with different token counts.
func (r *run) otherLengths(first *run) (n float64) {
	in, out := r.Requests.Numbers("input_tokens"), r.Requests.Numbers("output_tokens")
	firstIn, firstOut := first.Requests.Numbers("input_tokens"), first.Requests.Numbers("output_tokens")
	for i, row := range r.inFirst {
		if row >= 0 && r.Completed[i] && first.Completed[row] && math.Abs(in[i]-firstIn[row])+math.Abs(out[i]-firstOut[row]) > 0 {
			n++
		}
	}
	return n
}

// changedSettings lists the settings, the servers and the versions that differ.
func (c *comparison) changedSettings() []Difference {
	keys, settings := c.varyingKeys()
	return c.differences(func(r *run) (facts []fact) {
		for _, key := range keys {
			if c.knows(r, key) {
				facts = append(facts, fact{key, cmp.Or(settings[r][key], "not set")})
			}
		}
		for _, in := range r.Info.Inputs {
			facts = append(facts, fact{"content of " + in.Name, fmt.Sprintf("%.12s", in.Digest)})
		}
		if slices.ContainsFunc(c.sides[1], (*run).differsOnlyInPriorities) {
			facts = append(facts, fact{"file with the priorities", fmt.Sprintf("%s (%.12s)", r.trace().Path, strings.TrimPrefix(r.Run.Digest(), "sha256:"))})
		}
		if c.Base.Live != c.New.Live && r.cacheSalt() != "" {
			facts = append(facts, fact{"cache_salt", r.cacheSalt()})
		}
		if live := r.Info.Live; live != nil {
			for _, t := range live.Targets {
				facts = append(facts, fact{"server", cmp.Or(t.Server, "unknown")}, fact{"served model", t.Model})
				if t.MaxModelLen > 0 {
					facts = append(facts, fact{contextLength, human.Count(float64(t.MaxModelLen))})
				}
			}
		} else {
			flags := cmp.Or(r.Info.ServerCommand, &rundir.ServerCommand{}).Unmodelled
			facts = append(facts, fact{"flags that the simulation ignores", cmp.Or(strings.Join(flags, " "), "none")})
		}
		facts = append(facts, r.serverSettings()...)
		if r.Info.Tool.Version == "" { // a program that uses the library wrote the run
			return facts
		}
		return append(facts, fact{"reprise", fmt.Sprintf("%s (%.7s)", r.Info.Tool.Version, r.Info.Tool.Commit)})
	})
}
