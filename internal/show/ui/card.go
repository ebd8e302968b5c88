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

// wasSimulated reports whether the setup was simulated at the user's load, on servers that would start.
func (u *setupResult) wasSimulated() bool {
	p := u.trialAtUserLoad()
	return p != nil &&
		p.Status != study.Refused &&
		p.Reason != study.WouldNotStart &&
		p.GPUs != nil &&
		u.deployments != nil
}

func (u *setupResult) failsToStart() bool {
	p := u.trialAtUserLoad()
	return p != nil && p.Reason == study.WouldNotStart
}

// lacksVerdict reports whether a setup that ran has no verdict.
func (u *setupResult) lacksVerdict() bool {
	meets := u.trialAtUserLoad().Meets
	return meets == nil || (*meets && u.voidFindings != nil)
}

// cannotSimulateLoad reports whether the user's load could not be simulated, although others could.
func (u *setupResult) cannotSimulateLoad() bool {
	p := u.trialAtUserLoad()
	return p != nil && p.Status == study.Refused && u.knee != nil && u.knee.Meets != nil
}

// render returns the part of a card below its controls.
func (u *setupResult) render(form *checkedForm) g.Node {
	return g.Group{
		u.renderOutcome(form),
		u.renderCautions(form),
		u.renderMemory(form),
		u.renderAssumptions(form),
	}
}

// renderOutcome shows the verdict with its metrics, or the reason why there is none.
func (u *setupResult) renderOutcome(form *checkedForm) g.Node {
	trial := u.trialAtUserLoad()
	switch {
	case u.cmdErr != nil && u.cmdErr.Shortage != nil:
		return u.renderShortage(form, u.cmdErr.Shortage)
	case form.lacksGPU(u.letter, u.cmdErr):
		return g.Group{renderVerdict(styleUnknown, "No verdict"), form.renderCommandError(u.letter, u.cmdErr)}
	case u.cmdErr != nil && !u.wasSimulated():
		return g.Group{renderVerdict(styleBad, "Cannot run"), form.renderCommandError(u.letter, u.cmdErr)}
	case trial == nil:
		return renderVerdict(styleUnknown, "No verdict")
	case u.failsToStart():
		return u.renderStartFailure(form)
	case u.cannotSimulateLoad():
		return g.Group{
			renderVerdict(styleUnknown, "No verdict"),
			h.Div(h.Class("figures"), u.capacityTile(form)),
			form.renderRefusedTrial(u.letter, trial),
			invalidFieldMarker(form.loadField().name),
		}
	case !u.wasSimulated():
		return g.Group{renderVerdict(styleBad, "Cannot run"), form.renderRefusedTrial(u.letter, trial)}
	case form.isBatch() && trial.Job != nil:
		return u.renderBatch(form, trial)
	}

	style, text := styleBad, "Misses the SLO"
	if u.lacksVerdict() || form.isContradicted(u.letter) {
		style, text = styleUnknown, "No verdict"
	} else if u.meetsSLO() {
		style, text = styleGood, "Meets the SLO"
	}

	return g.Group{
		renderVerdict(style, text, h.Span(g.Text(trial.Percentile+":")),
			renderLatency(trial, "TTFT", trial.TTFTMs, form.get(ttftField)),
			renderLatency(trial, "TPOT", trial.TPOTMs, form.get(tpotField))),
		h.Div(h.Class("figures"), u.capacityTile(form), costTile(trial)), u.renderThroughput(*trial, style == styleBad),
		g.Iff(style == styleBad && trial.Attainment != nil, func() g.Node {
			if trial.Overloaded {
				return paragraph("Your load overloads this setup, so its queue keeps growing.")
			}
			return paragraph(
				"At your load, " + human.Attainment(*trial.Attainment) + " of the requests are fast enough.")
		}),
		g.Iff(u.cmdErr != nil, func() g.Node { return form.renderCommandError(u.letter, u.cmdErr) }),
		g.If(style != styleUnknown, u.renderVerdictCaveat(form)), h.Div(h.Class("actions"), u.moreGPUsButton()),
	}
}

// renderThroughput gives the rate and the price of output tokens at the user's load, and at the capacity. A load that
// misses the SLO has no price.
func (u *setupResult) renderThroughput(atUserLoad study.Point, missesSLO bool) g.Node {
	line := func(where string, p *study.Point) g.Node {
		return h.P(h.Span(g.Text(where+": ")),
			g.Text(human.Join(" at ", throughputText(p), tokenPriceText(p))))
	}

	if missesSLO {
		atUserLoad.USDPerMillion = nil
	}
	lines := g.Group{line("At your load", &atUserLoad)}
	switch k := u.knee; {
	case k == nil || k.At == nil:
	case k.Fails == nil:
		lines = append(lines, line("At the highest load tried", k.At))
	default:
		lines = append(lines, line("At the SLO’s limit", k.At))
	}
	return h.Div(h.Class("tokens"), lines)
}

func throughputText(p *study.Point) string {
	if p.OutputPerS == nil {
		return ""
	}
	return human.Number(*p.OutputPerS) + " output tokens/s"
}

func tokenPriceText(p *study.Point) string {
	if p.USDPerMillion == nil {
		return ""
	}
	return page.Dollars(*p.USDPerMillion) + " per million"
}

// renderBatch says when the setup ends the job, and what that costs.
func (u *setupResult) renderBatch(form *checkedForm, p *study.Point) g.Node {
	mark := renderVerdict(styleBad, "Does not "+form.goalText())
	if u.lacksVerdict() || form.isContradicted(u.letter) {
		mark = renderVerdict(styleUnknown, "No verdict")
	} else if u.meetsSLO() {
		mark = renderVerdict(styleGood, "Can "+form.goalText())
	}

	end := study.EndRange(p.Job.EndMs, p.Expected)
	hours := human.Short(p.Job.GPUHours)
	price := tile("cost", "Cost", hours, "GPU-hours", "no price entered")
	if p.Job.USD != nil {
		price = tile("cost", "Cost", page.Dollars(*p.Job.USD), "in all", tokenPriceText(p)+" output tokens")
	}
	duration := tile(
		"duration",
		"Duration",
		human.Duration(p.Job.EndMs),
		"on "+formatExact(*p.GPUs)+" "+page.Plural(*p.GPUs, "GPU"),
		throughputText(p),
	)

	return g.Group{
		mark,
		h.Div(h.Class("figures"), duration, price),
		h.Div(h.Class("actions"), u.moreGPUsButton()),
		g.If(end != "", hint("On real servers, expect it to end after "+end+".")),
	}
}

// shorterContext returns the context with which the servers would start, if that holds the longest request, or else 0.
func (u *setupResult) shorterContext() int {
	if len(u.deployments) != 1 ||
		u.contextTooShort(contextField.configKey, strconv.Itoa(u.deployments[0].ContextThatFits)) {
		return 0
	}
	return u.deployments[0].ContextThatFits
}

// moreGPUsButton offers the smallest layout that holds the requests, if the setup's does not.
func (u *setupResult) moreGPUsButton() g.Node {
	return g.Iff(u.sweep != nil && u.sweep.Layout != nil, func() g.Node {
		return u.layoutButton(u.sweep.Layout)
	})
}

// renderStartFailure gives the engine's reasons, and offers the context or the layout with which it would start.
func (u *setupResult) renderStartFailure(form *checkedForm) g.Node {
	offer := u.moreGPUsButton()
	if tokens := u.shorterContext(); tokens > 0 {
		offer = g.Group{
			offer,
			setFieldsButton("Limit the context to "+human.Counted(tokens, "token"), url.Values{
				contextField.forSetup(u.letter).name: {strconv.Itoa(tokens)},
			}),
		}
		if u.deployments[0].MemoryShare > 0 {
			offer = g.Group{
				offer,
				hint("The size of the KV cache is an estimate, so this limit leaves 1 GB free. If you have the server’s log, enter its “" +
					cacheSizeField.label + "” under “More settings”."),
			}
		}
	} else if len(u.deployments) == 1 && u.deployments[0].ContextThatFits > 0 {
		offer = g.Group{offer, hint("A context that fits would be shorter than your longest requests.")}
	}

	if context := form.get(contextField.forSetup(u.letter)); u.findings.Has("beyond_context") && context != "" {
		offer = g.Group{
			offer,
			setFieldsButton("The server scales RoPE to this context", url.Values{
				ropeField.forSetup(u.letter).name: {context},
			}),
		}
	}

	reasons := g.Map(u.voidFindings, func(f metrics.Finding) g.Node {
		if offer != nil && contextField.setsKey(f.Advice.Key) && f.Advice.Value == "" {
			f.Advice.Key = "" // the offer already has a button with a value
		}
		return form.renderFinding(u.letter, "problem", f)
	})
	return g.Group{renderVerdict(styleBad, "Would not start"), reasons, h.Div(h.Class("actions"), offer)}
}

func renderVerdict(style, text string, latencies ...g.Node) g.Node {
	return h.Div(h.Class("verdict"), statusPill(style, text), h.Div(latencies...))
}

func renderLatency(p *study.Point, name string, ms *float64, limitMs string) g.Node {
	if ms == nil {
		return nil
	}
	return h.Span(h.Title(p.Percentile+" at your load"), g.Text(name+" "),
		h.B(
			g.If(limitMs != "" && *ms > toNumber(limitMs), h.Class(styleBad)),
			g.Text(human.Duration(*ms)),
		))
}

func tile(class, name, value, unit, remark string) g.Node {
	return h.Div(
		h.Class(class),
		h.Span(g.Text(name)),
		h.B(g.Text(value), h.I(g.Text(" "+unit))),
		h.Small(g.Text(remark)),
	)
}

func (u *setupResult) capacityTile(form *checkedForm) g.Node {
	const name = "Capacity"
	switch k := u.knee; {
	case k == nil && !u.hasEnded():
		return tile("capacity pending", name, "…", "", "searching")
	case k == nil || (k.Meets == nil && k.Fails == nil):
		return tile("capacity", name, human.Missing, "", "not found")
	case k.Meets == nil:
		return tile("capacity", name, "none", "", cmp.Or(u.lowestCapacityText(),
			"no load that was tried meets the SLO"))
	case k.Fails == nil:
		return tile("capacity", name, "≥\u00a0"+formatExact(*k.Meets),
			form.loadUnitFor(*k.Meets), u.lowestCapacityText())
	default:
		return tile("capacity", name, formatExact(*k.Meets),
			form.loadUnitFor(*k.Meets), u.lowestCapacityText())
	}
}

func costTile(p *study.Point) g.Node {
	if p.USDPerHour == nil {
		return tile("cost", "Cost", formatExact(*p.GPUs), page.Plural(*p.GPUs, "GPU"), "no price entered")
	}
	return tile(
		"cost",
		"Cost",
		page.Dollars(*p.USDPerHour),
		"an hour",
		"for "+formatExact(*p.GPUs)+" "+page.Plural(*p.GPUs, "GPU"),
	)
}

// renderMemory shows the memory of each pool, and tells the script what the empty fields stand for.
func (u *setupResult) renderMemory(form *checkedForm) (nodes g.Group) {
	if u.autoLayout != nil {
		nodes = append(nodes, hint(u.autoLayout.Layout+" is the smallest layout that holds your requests."))
	}

	for _, d := range u.deployments {
		if form.describesServer(u.letter) || form.hasCorrection() || len(u.deployments) > 1 {
			nodes = append(nodes, hint("Simulated as "+
				human.Join(" ", d.Name, fmt.Sprintf("%d × %s, %s, %s.",
					d.Instances, d.Model, d.Layout, d.Rules))))
		}
		if d.Memory != nil {
			memory := page.PoolMemory(d)
			if u.failsToStart() { // its mean request would leave out the rejected ones
				memory.Remark = ""
			} else if d.Holds != nil && d.Instances > 1 {
				memory.Remark += fmt.Sprintf(" across %d replicas", d.Instances)
			}
			memory.Colour = u.colourIndex()
			nodes = append(nodes, memory.Bar())
		}
	}

	// The script shows the values in use in the card's empty fields, which can describe only a single pool.
	if len(u.deployments) != 1 {
		return nodes
	}
	d := u.deployments[0]
	used := url.Values{
		gpuField.name: {d.GPU}, engineField.name: {d.Engine}, weightsField.name: {d.Weights},
		routerField.name: {d.Router}, versionField.name: {d.Rules}, cacheDtypeField.name: {d.KVCacheDtype},
	}
	if d.MemoryShare > 0 {
		used.Set(memoryField.name, formatExact(d.MemoryShare))
	}

	for name, n := range map[string]int{
		tpField.name: d.TensorParallel, instancesField.name: d.Instances,
		dpField.name: d.DataParallel, epField.name: d.ExpertParallel, ppField.name: d.PipelineParallel,
		contextField.name: d.MaxModelLen, seqsField.name: d.MaxNumSeqs, tokenBudgetField.name: d.TokenBudget,
	} {
		if n > 0 {
			used.Set(name, strconv.Itoa(n))
		}
	}
	return append(nodes, h.Span(h.Hidden(""), h.Data("used", used.Encode())))
}

// layoutButton returns the button that gives the setup a layout.
func (u *setupResult) layoutButton(layout *study.Instance) g.Node {
	changes := url.Values{}
	for key, n := range layout.Settings {
		if f, ok := setupField(key); ok {
			changes.Set(f.forSetup(u.letter).name, strconv.Itoa(n))
		}
	}
	return setFieldsButton(human.Join(" as ", "Use "+human.Plural(layout.GPUs, "GPU"), layout.Layout), changes)
}

// renderShortage says by how much the model is too large, and offers each change with which the server starts.
func (u *setupResult) renderShortage(form *checkedForm, shortage *study.Shortage) g.Node {
	var offers g.Group
	if shortage.Layout != nil {
		offers = append(offers, u.layoutButton(shortage.Layout))
	}
	for _, change := range shortage.Starts {
		f, ok := setupField(change.Key)

		// Skip a change that has no field, and a TP size if a whole layout is offered already.
		if !ok || (f.name == tpField.name && shortage.Layout != nil) {
			continue
		}
		value := gjson.ParseBytes(change.Value).String()
		text := map[string]string{
			tpField.name:      "Use " + human.Plural(change.GPUs, "GPU"),
			weightsField.name: "Use " + value + " weights",
		}[f.name]
		offers = append(offers, setFieldsButton(cmp.Or(text, "Set “"+f.label+"” to "+value), url.Values{
			f.forSetup(u.letter).name: {value},
		}))
	}

	memory := page.MemoryOf(&shortage.Memory)
	memory.Excess = shortage.Excess
	return g.Group{
		renderVerdict(styleBad, "Does not fit"),
		h.P(g.Textf("%s needs %s on each GPU, and may use %s.",
			form.modelDisplayName(u.letter, shortage.Model),
			formatGB(shortage.Needs),
			formatGB(shortage.Memory.Usable))),
		memory.Bar(),
		h.Div(h.Class("actions"), offers),
		g.If(
			offers == nil,
			hint("No single change was found with which it starts. Try a larger GPU, or more GPUs and smaller weights together."),
		),
	}
}
