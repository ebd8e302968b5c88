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

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// runFact is one property of a run. Runs omit the facts that they did not record.
type runFact struct{ name, value string }

// differences lists the facts that both sides record and that vary between runs. If the runs pair up,
// a fact counts only where it differs within a pair.
func (c *comparison) differences(factsOf func(*comparedRun) []runFact) []Difference {
	var order []string
	valuesByName := map[string]*[2][]string{}

	// Collect the distinct values of each fact on each side.
	for _, r := range c.allRuns {
		var partnerFacts []runFact
		if r.partner != nil {
			partnerFacts = factsOf(r.partner)
		}
		for _, f := range factsOf(r) {
			if slices.Contains(partnerFacts, f) {
				continue
			}
			if valuesByName[f.name] == nil {
				valuesByName[f.name], order = &[2][]string{}, append(order, f.name)
			}
			if side := &valuesByName[f.name][r.side]; !slices.Contains(*side, f.value) {
				*side = append(*side, f.value)
			}
		}
	}

	differences := []Difference{}
	for _, name := range order {
		base := valuesByName[name][0]
		new := valuesByName[name][1]

		// Logs of the same requests may use several seeds,
		// so a fact may have several values as long as both sides have the same ones.
		seedsOfLogs := c.Base.Log && c.New.Log && c.overlap.sameRequests
		alike := (len(base) == 1 || seedsOfLogs) &&
			slices.Equal(slices.Sorted(slices.Values(base)), slices.Sorted(slices.Values(new)))
		if base != nil && new != nil && !alike {
			differences = append(differences, Difference{name, joinFew(base), joinFew(new)})
		}
	}
	return differences
}

func joinFew(values []string) string {
	if len(values) > 3 {
		values = append(values[:3:3], "…")
	}
	return strings.Join(values, " / ")
}

func (c *comparison) compareWork() {
	c.Work = c.differences(func(r *comparedRun) []runFact { return r.workFacts })
	c.SameWork = len(c.Work) == 0
}

// collectWorkFacts returns the facts about a run's workload, in reporting order.
func (c *comparison) collectWorkFacts(r *comparedRun) ([]runFact, error) {
	digest := r.Run.Digest()
	if r.differsOnlyInPriorities() {
		digest = r.Digest()
	}
	digest = strings.TrimPrefix(digest, "sha256:")
	facts := []runFact{{"trace", digest[:min(len(digest), 12)]}}

	bothLogs := c.Base.Log && c.New.Log
	switch {
	case bothLogs && c.overlap.sameRequests:
		facts = nil
	case bothLogs: // a digest says nothing of a log
		facts[0].value = [...]string{c.Base.Name, c.New.Name}[r.side]
	case r.equivalentBaseRun != nil && !r.differsOnlyInPriorities():
		facts[0].value += " (the same times and lengths, so it may differ in priorities or prefixes)"
	}

	for _, t := range r.Info.Traces {
		if t.Partitions != nil { // the digest does not cover them
			facts = append(facts, runFact{
				"folders of the trace",
				fmt.Sprintf("%s (%.8x)", joinFew(t.Partitions), sha256.Sum256(fmt.Append(nil, t.Partitions))),
			})
		}
	}
	if hits := r.traceInfo().RecordedHitRatio; hits != nil && !bothLogs && !c.overlap.sameRequests {
		facts = append(facts, runFact{"recorded cache hits", human.Percent(*hits)})
	}
	if c.Base.Live && c.New.Live && r.Setting("arrival.users").Exists() {
		facts = append(facts, runFact{"spread of think times", human.Percent(r.Setting("arrival.think_spread").Num)})
	}
	facts = append(facts, c.adapterFacts(r)...)

	// In a timed closed loop, the counts below depend on the system's speed, so they do not describe the workload.
	if c.IsTimedLoop {
		return append(facts, c.timedLoopWork(r)...), nil
	}

	addCount := func(name string, n float64) {
		if !math.IsNaN(n) {
			facts = append(facts, runFact{name, human.Count(n)})
		}
	}
	if bothLogs && c.overlap.sameRequests && r.logReportsLoad() && r.CoversPeriod() { // a faster server is sent more
		_, output := r.MeanLengths()
		addCount("mean output tokens", output)
	} else {
		addCount("offered requests", r.Figure(summarykey.AccountingOffered))
		addCount("input tokens", r.Figure(summarykey.TotalInputTokens))
		addCount("output tokens", r.Figure(summarykey.TotalOutputTokens))
	}
	if !c.overlap.sameRequests || r.equivalentBaseRun != nil || bothLogs {
		addCount("further choices", float64(r.traceInfo().OtherChoices))
	}

	if reference := c.referenceRun(r); reference.Requests.Len > 0 &&
		r.Requests.Len > 0 &&
		reference.Digest() == r.Digest() {
		name := reference.Name
		if r.partner != nil {
			name = "the base run"
		}
		addCount("requests not in "+name, float64(r.Requests.Len-r.numPaired))
		addCount("requests with other token counts", r.countLengthMismatches(reference))
	}

	// Each entry holds a fact's name and its path in the replay's summary.
	for _, f := range []runFact{
		{"forced tokens", "fidelity.tokens_forced"},
		{"unfaithful calls", "fidelity.calls_unfaithful"},
		{"executed tools", "tools.run"},
		{"failed tools", "tools.failed"},
	} {
		addCount(f.name, runs.Number(r.Live.Get(f.value)))
	}

	// A server may stream no id for a token that it has generated rightly, as llama.cpp does inside a character. So
	// the verified tokens tell runs apart only if a call has differed.
	if slices.ContainsFunc(c.allRuns, (*comparedRun).hasUnfaithfulCalls) {
		addCount("verified tokens", runs.Number(r.Live.Get("fidelity.tokens_verified")))
	}

	// The number of forced experts depends on the cache hits, which are a result, so only yes or no is compared.
	if forced := r.Live.Get("fidelity.experts_forced"); forced.Exists() {
		verified := r.Live.Get("fidelity.experts_verified").Int()
		answer := map[bool]string{false: "no", true: "yes"}
		facts = append(facts,
			runFact{"forced experts", answer[forced.Int() > 0]},
			runFact{"verified experts", answer[verified > 0 && verified == forced.Int()]},
		)
	}

	calls, ms, err := r.Tools()
	addCount("tool calls", calls)
	if r.Live.Get("tools.run").Int() == 0 { // the time of executed tools is measured, not part of the workload
		addCount("ms in tools", ms)
	}

	// List every outcome that any run has, so that a count of 0 is compared too.
	kinds, outcomes := map[string]float64{}, r.Outcomes()
	for _, other := range c.allRuns {
		maps.Copy(kinds, other.Outcomes())
	}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		addCount(kind, outcomes[kind])
	}
	return facts, err
}

// lacksPromptLengths reports whether a measurement has completed requests, but no count of their input tokens.
func (r *comparedRun) lacksPromptLengths() bool {
	return r.IsSummary() && r.Figure(summarykey.AccountingCompleted) > 0 && !(r.Figure(summarykey.TotalInputTokens) > 0)
}

func (c *comparison) warnOfUnknownPrompts() {
	if slices.ContainsFunc(c.allRuns, (*comparedRun).lacksPromptLengths) {
		c.Findings.Add("trace_reading",
			"The measurements lack the lengths of their prompts, so Reprise could not check that both sides had the same prompts.")
	}
}

func (r *comparedRun) hasUnfaithfulCalls() bool {
	return r.Live.Get("fidelity.calls_unfaithful").Int() > 0
}

// sharesLoadWithReplay reports whether all runs store the same load settings, and at least one run is live.
func (c *comparison) sharesLoadWithReplay() bool {
	load := c.allRuns[0].storedLoad()
	hasOtherLoad := func(r *comparedRun) bool { return !reflect.DeepEqual(r.storedLoad(), load) }
	return load != nil &&
		slices.ContainsFunc(c.allRuns, (*comparedRun).IsLive) &&
		!slices.ContainsFunc(c.allRuns, hasOtherLoad)
}

// storedLoad returns the settings that decide when the calls of a trace are sent. It returns nil if the run did not
// store them, or if it executed its tools, whose durations the settings do not determine.
func (r *comparedRun) storedLoad() any {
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
func (c *comparison) timedLoopWork(r *comparedRun) []runFact {
	return []runFact{
		{"requests with other token counts", human.Count(r.countLengthMismatches(c.referenceRun(r)))},
		{"rejected requests", human.Count(r.Figure(summarykey.AccountingRejected))},
		{"failed requests", human.Count(r.Figure(summarykey.AccountingFailed))},
		{"failed tools", human.Count(r.Live.Get("tools.failed").Num)},
	}
}

// countLengthMismatches counts the requests that completed in both runs with different token counts.
func (r *comparedRun) countLengthMismatches(reference *comparedRun) (n float64) {
	in, out := r.Requests.Numbers("input_tokens"), r.Requests.Numbers("output_tokens")
	referenceIn, referenceOut := reference.Requests.Numbers("input_tokens"), reference.Requests.Numbers("output_tokens")
	for i, row := range r.referenceRows {
		if row >= 0 &&
			r.Completed[i] &&
			reference.Completed[row] &&
			math.Abs(in[i]-referenceIn[row])+math.Abs(out[i]-referenceOut[row]) > 0 {
			n++
		}
	}
	return n
}

// changedSettings lists the settings, the servers and the versions that differ.
func (c *comparison) changedSettings() []Difference {
	keys, settings := c.varyingKeys()
	return c.differences(func(r *comparedRun) (facts []runFact) {
		for _, key := range keys {
			if c.supportsKey(r, key) {
				facts = append(facts, runFact{key, cmp.Or(settings[r][key], "not set")})
			}
		}
		for _, in := range r.Info.Inputs {
			facts = append(facts, runFact{"content of " + in.Name, fmt.Sprintf("%.12s", in.Digest)})
		}
		if slices.ContainsFunc(c.runsBySide[1], (*comparedRun).differsOnlyInPriorities) {
			facts = append(facts, runFact{
				"file with the priorities",
				fmt.Sprintf("%s (%.12s)", r.traceInfo().Path, strings.TrimPrefix(r.Run.Digest(), "sha256:")),
			})
		}
		if c.Base.Live != c.New.Live && r.cacheSalt() != "" {
			facts = append(facts, runFact{"cache_salt", r.cacheSalt()})
		}

		if live := r.Info.Live; live != nil {
			for _, t := range live.Targets {
				facts = append(facts, runFact{"server", cmp.Or(t.Server, "unknown")}, runFact{"served model", t.Model})
				if t.MaxModelLen > 0 {
					facts = append(facts, runFact{contextLength, human.Count(float64(t.MaxModelLen))})
				}
			}
		} else {
			flags := cmp.Or(r.Info.ServerCommand, &rundir.ServerCommand{}).Unmodelled
			facts = append(facts, runFact{
				"flags that the simulation ignores",
				cmp.Or(strings.Join(flags, " "), "none"),
			})
		}

		facts = append(facts, r.serverSettings()...)
		if r.Info.Tool.Version == "" { // a program that uses the library wrote the run
			return facts
		}
		return append(facts, runFact{"reprise", fmt.Sprintf("%s (%.7s)", r.Info.Tool.Version, r.Info.Tool.Commit)})
	})
}
