package report

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/metrics"
)

// attained formats a share with one decimal. It rounds down, so that a miss never looks like the target.
func attained(share *float64) string { return human.Attainment(orNaN(share)) }

func dollars(usd float64) string {
	if math.IsNaN(usd) {
		return human.Missing
	}
	return "$" + human.Fixed(usd, max(2, human.Decimals(usd)))
}

func gpusOf(f *study.Fleet) string { return human.Short(f.GPUs) + plural(f.GPUs, " GPU") }

func plural(n float64, thing string) string {
	if n == 1 {
		return thing
	}
	return thing + "s"
}

// costOf returns the GPUs of a fleet, and its price if it has one.
func costOf(f *study.Fleet) string {
	if f.USDPerHour == nil {
		return gpusOf(f)
	}
	return fmt.Sprintf("%s, %s/h", gpusOf(f), dollars(*f.USDPerHour))
}

// Brief describes a fleet in one line.
func Brief(f *study.Fleet) string {
	if f.USDPerHour == nil {
		return f.System
	}
	return fmt.Sprintf("%s; %s/h", f.System, dollars(*f.USDPerHour))
}

func describeTarget(t *study.Target) string {
	if t.SLA == nil {
		return "no latency targets: a trial passes if it serves every call and is not saturated"
	}
	text := fmt.Sprintf("%.6g %% of the %s within %v", 100*t.Attain, judgedBy(t.SLA, "calls"), t.SLA)
	if t.SLA.OwnTargets() != nil {
		text += ", in each class"
	}
	if t.WindowMs != nil {
		text += ", in each window of " + human.Duration(*t.WindowMs)
	}
	return text
}

// poolSection shortens the keys of a pool.
var poolSection = strings.NewReplacer(".latency.", " ", ".engine.", " ")

// plainSettings lists the settings of a fleet that its description leaves out.
func plainSettings(f *study.Fleet) string {
	shown := []string{"gpu", "tensor_parallel_size", "dp_size", "expert_parallel_size", "num_instances", "mode", "name", "input_length_min", "backend",
		"pipeline_parallel_size", "decode_context_parallel_size"}
	var parts, ofLevers []string
	for _, n := range needsOf(f) {
		ofLevers = append(ofLevers, n.keys...)
	}
	for _, m := range f.Settings {
		name, value := m.Key[strings.LastIndexByte(m.Key, '.')+1:], strings.Trim(string(m.Value), `"`)
		switch {
		case slices.ContainsFunc(f.Repairs, func(r study.Repair) bool { return strings.HasSuffix(m.Key, r.Key) }):
		case slices.Contains(ofLevers, m.Key):
		case name == "input_length_max":
			parts = append(parts, "border at "+value+" tokens")
		case !slices.Contains(shown, name):
			parts = append(parts, poolSection.Replace(plainSection.ReplaceAllString(m.Key, ""))+" "+value)
		}
	}
	return strings.Join(parts, ", ")
}

func describeAttainment(f *study.Fleet) string {
	text := attained(f.Attainment)
	if w := f.WorstWindow; w != nil && w.LengthMs > 0 {
		text += fmt.Sprintf("; worst %s: %s", human.Duration(w.LengthMs), attained(&w.Attainment))
	}
	if f.LongPrompts != nil {
		text += "; longest 5 % of prompts: " + attained(f.LongPrompts)
	}
	return text
}

func describeMisses(f *study.Fleet) string {
	var parts []string
	for i, n := range []int64{f.Misses.TTFT, f.Misses.TPOT, f.Misses.E2E, f.Misses.NotCompleted} {
		if n > 0 {
			parts = append(parts, human.Count(float64(n))+plural(float64(n), " call")+" "+[...]string{"missed TTFT", "missed TPOT", "missed E2E", "did not complete"}[i])
		}
	}
	if n := f.Misses.Tasks; n > 0 {
		parts = append(parts, human.Count(float64(n))+plural(float64(n), " task")+" missed the bounds for tasks")
	}
	if f.Saturated {
		parts = append(parts, "its queue keeps growing")
	}
	return strings.Join(parts, ", ")
}

// verdict says how a fleet did beside the best one.
func verdict(f *study.Fleet) string {
	switch {
	case f.Meets:
		return attained(f.Attainment)
	case f.Saturated:
		return attained(f.Attainment) + " with a growing queue"
	}
	return attained(f.Attainment) + ", which misses the target"
}

// RecommendationTables returns the answer, what else was found, and the findings. dir is the folder with
// its files, or "".
func RecommendationTables(r *study.Recommendation, dir string) []Table {
	if onlyFrontier(r) {
		return slices.DeleteFunc(frontierAnswer(r), Table.isEmpty)
	}
	var others Table
	others.addSavings(r)
	if r.Best != nil {
		others.addText("buckets", bucketsPay(r.Alternatives))
		others.addAlternatives(r)
	}
	others.addEdit(r.Deployment)
	others.addSearch(r)
	others.addText("trace", r.Trace)
	tables := []Table{answerTable(r), comparisonTable(r), others}
	if len(r.Frontier) > 0 {
		tables = append(tables, frontierTables(r.Frontier)...)
	}
	tables = append(tables, Table{Findings: withoutOverload(r)})
	if r.Best != nil && dir != "" && !isRefuted(r) {
		traffic := "the trace"
		if l := r.Best.Load; l != nil && l.Assumed != nil {
			traffic = `calls from "reprise trace generate"`
		}
		tables = append(tables, Table{Note: "Before you buy, " + startOne(r, dir) + ", replay " + traffic + `, and fit the model.`})
	}
	return slices.DeleteFunc(tables, Table.isEmpty)
}

// startOne says how to start one instance of the best fleet.
func startOne(r *study.Recommendation, dir string) string {
	if r.NoCommand {
		return `start one instance with the settings of "` + filepath.Join(dir, study.ConfigFile) + `"`
	}
	return `run "` + filepath.Join(dir, study.LaunchFile) + ` one"`
}

// withoutOverload returns the findings of an answer without the advice to add instances: the closest fleet
// has all that it may have.
func withoutOverload(r *study.Recommendation) metrics.Findings {
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f metrics.Finding) bool { return f.Code == "overload" })
}

// answerTable describes the best fleet, or else the closest.
func answerTable(r *study.Recommendation) Table {
	t, best := Table{Title: "No fleet meets the target."}, r.Best
	if best != nil {
		t.Title = headline(best)
		if isRefuted(r) {
			t.Title = "No fleet holds when the traffic goes on."
			_, price := priceOf(best)
			t.addText("passes once", sketch(best)+" ("+price+")")
		}
		t.addText("most traffic", mostTraffic(r))
		t.addPools(best)
		if best.Load != nil {
			t.addText("load", describeLoad(r))
		}
		t.addText("cost", tokenCost(best))
		t.addText("", steadyCost(r))
		t.addText("settings", describeSettings(best))
		t.addText("router", r.Router)
	}
	t.addText("target", describeTarget(&r.Target))
	if f := r.Closest; f != nil {
		t.addClosest(f)
	}
	if best != nil {
		t.addAttainment(r)
	}
	if f := r.Baseline; f != nil {
		t.addText("today", costOf(f)+"; attainment "+verdict(f))
	}
	if f := r.BestMeasured; f != nil && !slices.ContainsFunc(r.Comparisons, func(c study.Comparison) bool { return c.Fleet != nil && c.Fleet.Digest == f.Digest }) {
		t.addText("best measured", Brief(f))
	}
	if best != nil {
		t.addText("margin", cmp.Or(headroom(r), margin(r)))
		t.addText("model error", modelError(r))
		t.addText("to buy", describePurchase(r.ToBuy, best))
	}
	return t
}

// addClosest describes the fleet that missed the target least.
func (t *Table) addClosest(f *study.Fleet) {
	if gpus := gpuTypes(f); gpus == "" {
		t.addText("closest", strings.TrimSuffix(Brief(f)+"; "+plainSettings(f), "; "))
		t.addText("needs", describeNeeds(f))
	} else {
		if f.USDPerHour != nil {
			gpus += " for " + dollars(*f.USDPerHour) + " an hour"
		}
		t.addText("closest", gpus)
		t.addPools(f)
		t.addText("settings", describeSettings(f))
	}
	t.addText("attainment", describeAttainment(f))
	t.addText("misses", describeMisses(f))
}

// mostTraffic names the load that a search for the highest one has found, or is "".
func mostTraffic(r *study.Recommendation) string {
	if r.MaxLoad == nil {
		return ""
	}
	load := fmt.Sprintf("%v times the given load", *r.MaxLoad)
	if l := r.Best.Load; l != nil && l.Users != nil && float64(*l.Users) == *r.MaxLoad {
		load = human.Plural(*l.Users, "user")
	}
	load += " on at most " + human.Plural(r.Search.MaxGPUs, "GPU")
	if loadFellShort(r) {
		load += ", and more could not be tried"
	}
	return load
}

// loadFellShort reports whether some run did not have the load that it was given.
func loadFellShort(r *study.Recommendation) bool {
	return r.Findings.Has("load_not_reached") || r.Findings.Has("not_steady") || r.Findings.Has("concurrency_cap")
}

func tokenCost(f *study.Fleet) string {
	if f.USDPerHour == nil || f.USDPerMillion == nil {
		return ""
	}
	text := dollars(*f.USDPerMillion) + " per million output tokens"
	if f.Deployments == nil { // the headline lacks the price
		text = dollars(*f.USDPerHour) + " an hour, " + text
	}
	if f.USDPerMillionTokens != nil {
		text += ", " + dollars(*f.USDPerMillionTokens) + " per million of all tokens"
	}
	return text
}

// steadyPrice returns what a million output tokens cost on the best fleet while the traffic goes on. It is
// nil unless that is clearly less than on the given traffic, whose last calls leave the fleet idle.
func steadyPrice(r *study.Recommendation) *float64 {
	const clearly = 0.97
	if c := r.Confirmation; c != nil && orNaN(c.USDPerMillion) < clearly*orNaN(r.Best.USDPerMillion) {
		return c.USDPerMillion
	}
	return nil
}

// steadyCost continues [tokenCost], or is "".
func steadyCost(r *study.Recommendation) string {
	output := steadyPrice(r)
	if output == nil {
		return ""
	}
	return fmt.Sprintf("%s and %s without the idle time at the end of the trace", dollars(*output), dollars(orNaN(r.Confirmation.USDPerMillionTokens)))
}

// addAttainment says how the best fleet did on the given traffic and on its repetition.
func (t *Table) addAttainment(r *study.Recommendation) {
	text, c := attained(r.Best.Attainment), r.Confirmation
	if w := r.Best.WorstWindow; w != nil && r.Target.WindowMs != nil {
		text += fmt.Sprintf("; worst %s: %s", human.Duration(w.LengthMs), attained(&w.Attainment))
	}
	if c != nil {
		text += fmt.Sprintf("; repeated for %s: %s", repeatedFor(c), attained(c.Attainment))
		if !c.Holds {
			text += ", which does not hold"
		}
	}
	t.addText("attainment", text)
	if c != nil && c.Replaced != nil {
		_, cost := priceOf(c.Replaced)
		replaced := sketch(c.Replaced)
		if replaced == sketch(r.Best) {
			replaced += "; " + describeSettings(c.Replaced)
		}
		t.addText("replaces", fmt.Sprintf("%s (%s), which missed the target on the traffic repeated", replaced, cost))
	}
}

// repeatedFor returns the length of the repeated traffic.
func repeatedFor(c *study.Confirmation) string {
	if minutes := c.SpanMs / 60e3; minutes >= 10 && minutes < 120 {
		return human.Unit(human.Count(minutes), "min")
	}
	return human.Duration(c.SpanMs)
}

// describeLoad says for which load the best fleet was sized.
func describeLoad(r *study.Recommendation) string {
	l := r.Best.Load
	if text := shortLoad(r); text != "" || l.Reached {
		return cmp.Or(text, l.String())
	}
	return cmp.Or(l.String(), "the trace's own, which is not steady") + ", so the fleet was sized on its repetition"
}

// shortLoad warns of a best fleet that was sized on a load that no run reached. It is "" for any other.
func shortLoad(r *study.Recommendation) string {
	f, c := r.Best, r.Confirmation
	if f.Load == nil || f.Load.Reached || c != nil && c.LoadReached {
		return ""
	}
	return cmp.Or(f.Load.String(), "the trace's own, which is not steady") + ", so this fleet may be far too small"
}

// margin says how near the best fleet is to failing. It is "" for the most traffic, which has none.
// isRefuted reports whether the best fleet has stayed although it fails on the traffic repeated.
func isRefuted(r *study.Recommendation) bool { return r.Confirmation != nil && !r.Confirmation.Holds }

// addEdit lists the changes to the user's deployment, which may be nil.
func (t *Table) addEdit(e *study.Edit) {
	if e == nil {
		return
	}
	switch files := strings.Join(e.Files, " and "); {
	case len(e.Changes) == 0:
		t.addText("deployment", "no value of "+files+" changes")
	case e.Written != "":
		t.addText("deployment", fmt.Sprintf("%s differs from %s in %s", e.Written, files, human.Plural(e.Lines, "line")))
	default:
		t.addText("deployment", "change these values of "+files)
	}
	for _, change := range e.Changes {
		t.addText("", change)
	}
	label := "by hand"
	for _, step := range e.ByHand {
		t.addText(label, step)
		label = ""
	}
}
