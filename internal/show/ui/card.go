package ui

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"

	"github.com/tidwall/gjson"
	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// ran reports whether the setup was simulated at the user's load, on servers that would start.
func (u *setup) ran() bool {
	p := u.trialAtUserLoad()
	return p != nil && p.Status != study.Refused && p.Reason != study.WouldNotStart && p.GPUs != nil && u.deployments != nil
}

func (u *setup) failsToStart() bool {
	p := u.trialAtUserLoad()
	return p != nil && p.Reason == study.WouldNotStart
}

// undecided reports whether a setup that ran has no verdict.
func (u *setup) undecided() bool {
	meets := u.trialAtUserLoad().Meets
	return meets == nil || *meets && u.voids != nil
}

// refusesLoad reports whether the user's load could not be simulated, although others could.
func (u *setup) refusesLoad() bool {
	p := u.trialAtUserLoad()
	return p != nil && p.Status == study.Refused && u.knee != nil && u.knee.Meets != nil
}

// result is the part of a card below its controls.
func (u *setup) result(q *checkedForm) g.Node {
	return g.Group{u.outcome(q), u.cautions(q), u.memory(q), u.assumptions(q)}
}

// outcome is the verdict with its figures, or the reason why there is none.
func (u *setup) outcome(q *checkedForm) g.Node {
	p := u.trialAtUserLoad()
	switch {
	case u.refusal != nil && u.refusal.Shortage != nil:
		return u.shortage(q, u.refusal.Shortage)
	case q.lacksGPU(u.letter, u.refusal):
		return g.Group{verdict(unknown, "No verdict"), q.renderCommandError(u.letter, u.refusal)}
	case u.refusal != nil && !u.ran():
		return g.Group{verdict(bad, "Cannot run"), q.renderCommandError(u.letter, u.refusal)}
	case p == nil:
		return verdict(unknown, "No verdict")
	case u.failsToStart():
		return u.wouldNotStart(q)
	case u.refusesLoad():
		return g.Group{verdict(unknown, "No verdict"), h.Div(h.Class("figures"), u.capacity(q)),
			q.renderRefusedTrial(u.letter, p), faulty(q.loadField().name)}
	case !u.ran():
		return g.Group{verdict(bad, "Cannot run"), q.renderRefusedTrial(u.letter, p)}
	case q.isBatch() && p.Job != nil:
		return u.batch(q, p)
	}
	style, text := bad, "Misses the SLO"
	if u.undecided() || q.isContradicted(u.letter) {
		style, text = unknown, "No verdict"
	} else if u.meets() {
		style, text = good, "Meets the SLO"
	}
	return g.Group{
		verdict(style, text, h.Span(g.Text(p.Percentile+":")),
			latencyAt(p, "TTFT", p.TTFTMs, q.get(ttftField)), latencyAt(p, "TPOT", p.TPOTMs, q.get(tpotField))),
		h.Div(h.Class("figures"), u.capacity(q), cost(p)), u.tokens(*p, style == bad),
		g.Iff(style == bad && p.Attainment != nil, func() g.Node {
			if p.Overloaded {
				return paragraph("Your load overloads this setup, so its queue keeps growing.")
			}
			return paragraph("At your load, " + human.Attainment(*p.Attainment) + " of the requests are fast enough.")
		}),
		g.Iff(u.refusal != nil, func() g.Node { return q.renderCommandError(u.letter, u.refusal) }),
		g.If(style != unknown, u.reversal(q)), h.Div(h.Class("actions"), u.moreGPUs()),
	}
}

// tokens gives the rate and the price of output tokens at the user's load, and at the capacity. A load that misses the
// SLO has no price.
func (u *setup) tokens(given study.Point, misses bool) g.Node {
	line := func(where string, p *study.Point) g.Node {
		return h.P(h.Span(g.Text(where+": ")), g.Text(human.Join(" at ", tokensPerS(p), perMillion(p))))
	}
	if misses {
		given.USDPerMillion = nil
	}
	lines := g.Group{line("At your load", &given)}
	switch k := u.knee; {
	case k == nil || k.At == nil:
	case k.Fails == nil:
		lines = append(lines, line("At the highest load tried", k.At))
	default:
		lines = append(lines, line("At the SLO’s limit", k.At))
	}
	return h.Div(h.Class("tokens"), lines)
}

func tokensPerS(p *study.Point) string {
	if p.OutputPerS == nil {
		return ""
	}
	return human.Number(*p.OutputPerS) + " output tokens/s"
}

func perMillion(p *study.Point) string {
	if p.USDPerMillion == nil {
		return ""
	}
	return page.Dollars(*p.USDPerMillion) + " per million"
}

// batch says when the setup ends the job, and what that costs.
func (u *setup) batch(q *checkedForm, p *study.Point) g.Node {
	mark := verdict(bad, "Does not "+q.goal())
	if u.undecided() || q.isContradicted(u.letter) {
		mark = verdict(unknown, "No verdict")
	} else if u.meets() {
		mark = verdict(good, "Can "+q.goal())
	}
	end := study.EndRange(p.Job.EndMs, p.Expected)
	hours := human.Short(p.Job.GPUHours)
	price := tile("cost", "Cost", hours, "GPU-hours", "no price entered")
	if p.Job.USD != nil {
		price = tile("cost", "Cost", page.Dollars(*p.Job.USD), "in all", perMillion(p)+" output tokens")
	}
	duration := tile("duration", "Duration", human.Duration(p.Job.EndMs), "on "+figure(*p.GPUs)+" "+page.Plural(*p.GPUs, "GPU"), tokensPerS(p))
	return g.Group{mark, h.Div(h.Class("figures"), duration, price), h.Div(h.Class("actions"), u.moreGPUs()),
		g.If(end != "", hint("On real servers, expect it to end after "+end+"."))}
}

// shorterContext returns the context with which the servers would start, if that holds the longest request, or else 0.
func (u *setup) shorterContext() int {
	if len(u.deployments) != 1 || u.cutsRequests(contextField.key, strconv.Itoa(u.deployments[0].ContextThatFits)) {
		return 0
	}
	return u.deployments[0].ContextThatFits
}

// moreGPUs offers the smallest layout that holds the requests, if the setup's does not.
func (u *setup) moreGPUs() g.Node {
	return g.Iff(u.sweep != nil && u.sweep.Layout != nil, func() g.Node { return u.offerLayout(u.sweep.Layout) })
}

// wouldNotStart gives the engine's reasons, and offers the context or the layout with which it would start.
func (u *setup) wouldNotStart(q *checkedForm) g.Node {
	offer := u.moreGPUs()
	if tokens := u.shorterContext(); tokens > 0 {
		offer = g.Group{offer, setter("Limit the context to "+human.Counted(tokens, "token"), url.Values{contextField.forSetup(u.letter).name: {strconv.Itoa(tokens)}})}
		if u.deployments[0].MemoryShare > 0 {
			offer = g.Group{offer, hint("The size of the KV cache is an estimate, so this limit leaves 1 GB free. If you have the server’s log, enter its “" + cacheSizeField.label + "” under “More settings”.")}
		}
	} else if len(u.deployments) == 1 && u.deployments[0].ContextThatFits > 0 {
		offer = g.Group{offer, hint("A context that fits would be shorter than your longest requests.")}
	}
	if context := q.get(contextField.forSetup(u.letter)); u.findings.Has("beyond_context") && context != "" {
		offer = g.Group{offer, setter("The server scales RoPE to this context", url.Values{ropeField.forSetup(u.letter).name: {context}})}
	}
	reasons := g.Map(u.voids, func(f metrics.Finding) g.Node {
		if offer != nil && contextField.sets(f.Advice.Key) && f.Advice.Value == "" {
			f.Advice.Key = "" // the offer has a value
		}
		return q.renderFinding(u.letter, "problem", f)
	})
	return g.Group{verdict(bad, "Would not start"), reasons, h.Div(h.Class("actions"), offer)}
}

func verdict(style, text string, latencies ...g.Node) g.Node {
	return h.Div(h.Class("verdict"), pill(style, text), h.Div(latencies...))
}

func latencyAt(p *study.Point, name string, ms *float64, bound string) g.Node {
	if ms == nil {
		return nil
	}
	return h.Span(h.Title(p.Percentile+" at your load"), g.Text(name+" "),
		h.B(g.If(bound != "" && *ms > toNumber(bound), h.Class(bad)), g.Text(human.Duration(*ms))))
}

func tile(class, name, value, unit, remark string) g.Node {
	return h.Div(h.Class(class), h.Span(g.Text(name)), h.B(g.Text(value), h.I(g.Text(" "+unit))), h.Small(g.Text(remark)))
}

func (u *setup) capacity(q *checkedForm) g.Node {
	const name = "Capacity"
	switch k := u.knee; {
	case k == nil && !u.ended():
		return tile("capacity pending", name, "…", "", "searching")
	case k == nil || k.Meets == nil && k.Fails == nil:
		return tile("capacity", name, human.Missing, "", "not found")
	case k.Meets == nil:
		return tile("capacity", name, "none", "", cmp.Or(u.lowestCapacity(), "no load that was tried meets the SLO"))
	case k.Fails == nil:
		return tile("capacity", name, "≥\u00a0"+figure(*k.Meets), q.unitOf(*k.Meets), u.lowestCapacity())
	default:
		return tile("capacity", name, figure(*k.Meets), q.unitOf(*k.Meets), u.lowestCapacity())
	}
}

func cost(p *study.Point) g.Node {
	if p.USDPerHour == nil {
		return tile("cost", "Cost", figure(*p.GPUs), page.Plural(*p.GPUs, "GPU"), "no price entered")
	}
	return tile("cost", "Cost", page.Dollars(*p.USDPerHour), "an hour", "for "+figure(*p.GPUs)+" "+page.Plural(*p.GPUs, "GPU"))
}

// memory draws the memory of each pool, and tells the script what the empty fields stand for.
func (u *setup) memory(q *checkedForm) (nodes g.Group) {
	if u.layout != nil {
		nodes = append(nodes, hint(u.layout.Layout+" is the smallest layout that holds your requests."))
	}
	for _, d := range u.deployments {
		if q.described(u.letter) || q.isCorrected() || len(u.deployments) > 1 {
			nodes = append(nodes, hint("Simulated as "+human.Join(" ", d.Name, fmt.Sprintf("%d × %s, %s, %s.", d.Instances, d.Model, d.Layout, d.Rules))))
		}
		if d.Memory != nil {
			memory := page.PoolMemory(d)
			if u.failsToStart() { // its mean request would leave out the rejected ones
				memory.Remark = ""
			} else if d.Holds != nil && d.Instances > 1 {
				memory.Remark += fmt.Sprintf(" across %d replicas", d.Instances)
			}
			memory.Colour = u.colour()
			nodes = append(nodes, memory.Bar())
		}
	}
	if len(u.deployments) != 1 {
		return nodes
	}
	d := u.deployments[0]
	used := url.Values{
		gpuField.name: {d.GPU}, engineField.name: {d.Engine}, weightsField.name: {d.Weights},
		routerField.name: {d.Router}, versionField.name: {d.Rules}, cacheField.name: {d.KVCacheDtype},
	}
	if d.MemoryShare > 0 {
		used.Set(memoryField.name, figure(d.MemoryShare))
	}
	for name, n := range map[string]int{
		tpField.name: d.TensorParallel, instancesField.name: d.Instances,
		dpField.name: d.DataParallel, epField.name: d.ExpertParallel, ppField.name: d.PipelineParallel,
		contextField.name: d.MaxModelLen, seqsField.name: d.MaxNumSeqs, budgetField.name: d.TokenBudget,
	} {
		if n > 0 {
			used.Set(name, strconv.Itoa(n))
		}
	}
	return append(nodes, h.Span(h.Hidden(""), h.Data("used", used.Encode())))
}

// offerLayout returns the button that gives the setup a layout.
func (u *setup) offerLayout(in *study.Instance) g.Node {
	set := url.Values{}
	for key, n := range in.Settings {
		if f, ok := setupField(key); ok {
			set.Set(f.forSetup(u.letter).name, strconv.Itoa(n))
		}
	}
	return setter(human.Join(" as ", "Use "+human.Plural(in.GPUs, "GPU"), in.Layout), set)
}

// shortage says by how much the model is too large, and offers each change with which the server starts.
func (u *setup) shortage(q *checkedForm, s *study.Shortage) g.Node {
	var offers g.Group
	if s.Layout != nil {
		offers = append(offers, u.offerLayout(s.Layout))
	}
	for _, fit := range s.Starts {
		f, ok := setupField(fit.Key)
		if !ok || (f.name == tpField.name && s.Layout != nil) {
			continue
		}
		value := gjson.ParseBytes(fit.Value).String()
		text := map[string]string{tpField.name: "Use " + human.Plural(fit.GPUs, "GPU"), weightsField.name: "Use " + value + " weights"}[f.name]
		offers = append(offers, setter(cmp.Or(text, "Set “"+f.label+"” to "+value), url.Values{f.forSetup(u.letter).name: {value}}))
	}
	memory := page.MemoryOf(&s.Memory)
	memory.Excess = s.Excess
	return g.Group{
		verdict(bad, "Does not fit"),
		h.P(g.Textf("%s needs %s on each GPU, and may use %s.", q.modelOf(u.letter, s.Model), gigabytes(s.Needs), gigabytes(s.Memory.Usable))),
		memory.Bar(),
		h.Div(h.Class("actions"), offers),
		g.If(offers == nil, hint("No single change was found with which it starts. Try a larger GPU, or more GPUs and smaller weights together.")),
	}
}
