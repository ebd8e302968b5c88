package report

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

func gpusOf(f *study.Fleet) string { return human.Short(f.GPUs) + plural(f.GPUs, " GPU") }

// Brief describes a fleet in one line.
func Brief(f *study.Fleet) string {
	if f.USDPerHour == nil {
		return f.System
	}
	return fmt.Sprintf("%s; %s/h", f.System, dollars(*f.USDPerHour))
}

// requestWord is "request", or "call" under a load whose tasks have several. The load may be nil.
func requestWord(l *metrics.Load) string {
	if l != nil && !l.SingleCalls {
		return "call"
	}
	return "request"
}

// shownLoad returns the load of the best or the closest fleet, or nil.
func shownLoad(r *study.Recommendation) *metrics.Load {
	return cmp.Or(r.Best, r.Closest, &study.Fleet{}).Load
}

func describeTarget(t *study.Target, l *metrics.Load) string {
	if t.SLA == nil {
		return "no latency targets: a trial passes if it serves every request and is not saturated"
	}
	text := fmt.Sprintf("%.6g %% of the %s within %v", 100*t.Attain, judgedBy(t.SLA, requestWord(l)+"s"), t.SLA)
	if t.SLA.OwnTargets() != nil {
		text += ", in each class"
	}
	if t.WindowMs != nil {
		text += ", in each window of " + human.Bound(*t.WindowMs)
	}
	return text
}

// poolSection shortens the keys of a pool.
var poolSection = strings.NewReplacer(".latency.", " ", ".engine.", " ", ".router.gateway", " gateway")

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

// deciding formats the attainment that the target is held against, and says so if that is not the mean.
func deciding(f *study.Fleet, t *study.Target) string {
	share, of := f.Deciding(t)
	if of == "" {
		return attained(share)
	}
	return attained(share) + " (" + of + ")"
}

// missedPeak continues an attainment with the quarter of an hour that is far worse, or is "".
func missedPeak(f *study.Fleet) string {
	if f.MissedPeak == nil {
		return ""
	}
	return fmt.Sprintf(", but %s in the quarter of an hour from %s", attained(&f.MissedPeak.Attainment), human.Clock(f.MissedPeak.StartMs))
}

func describeAttainment(f *study.Fleet, t *study.Target) string {
	text := deciding(f, t) + missedPeak(f)
	if f.LongPrompts != nil {
		text += "; longest 5 % of prompts: " + attained(f.LongPrompts)
	}
	return text
}

func describeMisses(f *study.Fleet) string {
	var parts []string
	for i, n := range []int64{f.Misses.TTFT, f.Misses.TPOT, f.Misses.E2E, f.Misses.NotCompleted} {
		if n > 0 {
			parts = append(parts, human.Count(float64(n))+plural(float64(n), " "+requestWord(f.Load))+" "+[...]string{"missed TTFT", "missed TPOT", "missed E2E", "did not complete"}[i])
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
func verdict(f *study.Fleet, t *study.Target) string {
	text := deciding(f, t) + missedPeak(f)
	switch {
	case f.LogDiffers():
		return fmt.Sprintf("%s in the simulation, but %s in your log", attained(&f.Logged.Attainment.Simulated), attained(&f.Logged.Attainment.Measured))
	case f.Unscaled:
		return text + " at that fixed size, without the autoscaler"
	case f.Meets:
		return text
	case f.Saturated:
		return text + " with a growing queue"
	}
	return text + ", which misses the target"
}

// RecommendationTables returns the answer, what else was found, and the findings. dir is the folder with
// its files, or "".
func RecommendationTables(r *study.Recommendation, dir string) []Table {
	if onlyFrontier(r) {
		return slices.DeleteFunc(frontierAnswer(r), Table.isEmpty)
	}
	answer, compared := answerTable(r), comparisonTable(r)
	others := &answer
	if !compared.isEmpty() {
		others = &Table{}
	}
	others.addSavings(r)
	if r.Best != nil {
		others.addText("buckets", bucketsPay(r.Alternatives))
		others.addAlternatives(r)
	}
	others.addEdit(r.Deployment)
	others.addSearch(r)
	if !isVoid(r) {
		others.addText("trace", r.Trace)
	}
	others.addText("not read", human.Names(r.NotRead))
	others.addText("not written", listOf(r.NotWritten))
	tables := []Table{answer}
	if !compared.isEmpty() {
		tables = append(tables, compared, *others)
	}
	if len(r.Frontier) > 0 {
		tables = append(tables, frontierTables(r.Frontier)...)
	}
	tables = append(tables, Table{Findings: withoutOverload(r)})
	if r.Best != nil && dir != "" {
		traffic := "the trace"
		if l := r.Best.Load; l != nil && l.Assumed != nil {
			traffic = `requests from "reprise trace generate"`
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

// isVoid reports whether a finding has taken the place of the answer.
func isVoid(r *study.Recommendation) bool { return r.Findings.Of(metrics.Void) != nil }

// answerTable describes the best fleet, or else the closest.
func answerTable(r *study.Recommendation) (t Table) {
	best := r.Best
	switch {
	case best != nil:
		t.Title = headline(best)
		t.addText("most traffic", mostTraffic(r))
		t.addSetup(best)
		t.addText("router", r.Router)
	case r.Closest != nil:
		t.addClosest(r)
	}
	if best == nil && !isVoid(r) {
		t.Title = "No fleet meets the target."
	}
	t.addText("load", describeLoad(r))
	t.addText("target", describeTarget(&r.Target, shownLoad(r)))
	t.addAttainment(r)
	t.addText("today", describeToday(r))
	if best == nil {
		return t
	}
	t.addText("job", describeJob(r.Best))
	t.addText("cost", tokenCost(r))
	t.addText("to buy", describePurchase(r))
	t.addText("margin", cmp.Or(headroom(r), margin(r)))
	t.addText("if slower", ifSlower(r))
	if f := r.BestMeasured; f != nil && !slices.ContainsFunc(r.Comparisons, func(c study.Comparison) bool { return c.Fleet != nil && c.Fleet.Digest == f.Digest }) {
		t.addText("best measured", Brief(f))
	}
	return t
}

// addClosest describes the fleet that missed the target least. A void makes its settings pointless.
func (t *Table) addClosest(r *study.Recommendation) {
	f := r.Closest
	gpus := gpuTypes(f)
	if gpus == "" {
		t.addText("closest", strings.TrimSuffix(Brief(f)+"; "+plainSettings(f), "; "))
		t.addText("needs", describeNeeds(f))
		return
	}
	t.addText("closest", gpus+forAnHour(f))
	if !isVoid(r) {
		t.addSetup(f)
	}
}

// forAnHour continues a sentence with the price of a fleet, or is "".
func forAnHour(f *study.Fleet) string {
	if f.USDPerHour == nil {
		return ""
	}
	return " for " + dollars(*f.USDPerHour) + " an hour"
}

// describeToday says what today's fleet costs and attains, or is "".
func describeToday(r *study.Recommendation) string {
	f := r.Baseline
	lackedTheLoad := isVoid(r) && !r.Refuted()
	if f == nil || lackedTheLoad {
		return ""
	}
	verb := " attain "
	if f.GPUs == 1 {
		verb = " attains "
	}
	return gpusOf(f) + forAnHour(f) + verb + verdict(f, &r.Target)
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

// tokenCost gives the prices of a million tokens on the best fleet, or is "".
func tokenCost(r *study.Recommendation) string {
	f := r.Best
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
	if c := r.Confirmation; c != nil && orNaN(c.USDPerMillion) == *f.USDPerMillion {
		text += ", while the traffic goes on"
	}
	return text
}

// onRepetition says how a refuted fleet did on the traffic repeated.
func onRepetition(c *study.Confirmation) string {
	text := attained(cmp.Or(c.Lowest, c.Attainment)) + " on the traffic repeated for " + repeatedFor(c)
	if c.Saturated {
		text += ", with a growing queue"
	}
	return text
}

// addAttainment says how the best or the closest fleet did on the given traffic and on its repetition.
func (t *Table) addAttainment(r *study.Recommendation) {
	c := r.Confirmation
	switch {
	case r.Refuted():
		t.addText("attainment", onRepetition(c))
		return
	case r.Closest != nil && isVoid(r):
		t.addText("attainment", attained(r.Closest.Attainment)+", but not under the load that was asked for")
		return
	case r.Closest != nil:
		t.addText("attainment", describeAttainment(r.Closest, &r.Target))
		t.addText("misses", describeMisses(r.Closest))
		return
	case r.Best == nil:
		return
	}
	text := deciding(r.Best, &r.Target) + missedPeak(r.Best)
	if c != nil {
		text += fmt.Sprintf("; on the traffic repeated for %s, %s", repeatedFor(c), attained(cmp.Or(c.Lowest, c.Attainment)))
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
	if seconds := c.SpanMs / 1e3; seconds >= 10 && seconds < 600 {
		return human.Unit(human.Count(seconds), "s")
	}
	return human.Duration(c.SpanMs)
}

// describeLoad says for which load the best or the closest fleet was sized, or is "".
func describeLoad(r *study.Recommendation) string {
	f := cmp.Or(r.Best, r.Closest)
	if f == nil || f.Load == nil {
		return ""
	}
	sizedOnRepetition := r.Confirmation != nil && r.Confirmation.LoadReached && !f.Load.Reached
	if sizedOnRepetition {
		return cmp.Or(f.Load.String(), "the trace's own, which is not steady") + ", so the fleet was sized on its repetition"
	}
	return f.Load.String()
}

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
