package ui

import (
	"cmp"
	"net/url"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// namedWorkload holds what "reprise trace info" says of a public trace, in the units of the fields: the mean lengths,
// the prompts' coefficient of variation, the hit rate of an unlimited prefix cache, and the mean think time.
type namedWorkload struct {
	name, source                                       string
	input, output, spread, cachedPercent, pauseSeconds string

	// load and ttftMs are example values that suit these requests: the page's initial setup
	// meets that TTFT at that load.
	load, ttftMs string
}

// namedWorkloads are from github.com/Azure/AzurePublicDataset (AzureLLMInferenceTrace_conv.csv and _code.csv),
// github.com/kvcache-ai/Mooncake (conversation_trace.jsonl) and github.com/callanjfox/kv-cache-tester (13 of its traces).
var namedWorkloads = []namedWorkload{
	{name: "Short chat", input: "1155", output: "211", spread: "1", load: "4", ttftMs: "2000",
		source: "From 19,366 chat requests in Azure’s trace of 2023, which does not record shared prefixes."},
	{name: "Code completion", input: "2048", output: "28", spread: "1", load: "1", ttftMs: "2000",
		source: "From 8,819 code requests in Azure’s trace of 2023, which does not record shared prefixes."},
	{name: "Long chat with history", input: "12035", output: "343", spread: "1.3", cachedPercent: "37",
		load: "0.3", ttftMs: "10000",
		source: "From 12,031 requests in Mooncake’s conversation trace."},
	{name: "Coding agent", input: "51407", output: "537", spread: "0.6", cachedPercent: "90", pauseSeconds: "7",
		load: "4", ttftMs: "5000",
		source: "From 13 sessions in Weka’s traces. It counts agents at work, without their long breaks."},
}

func (w namedWorkload) fieldValues() url.Values {
	return url.Values{
		inputField.name:  {w.input},
		outputField.name: {w.output},
		spreadField.name: {w.spread},
		prefixField.name: {""},
		cachedField.name: {w.cachedPercent},
		pauseField.name:  {cmp.Or(w.pauseSeconds, pauseField.example)},
	}
}

// exampleValues returns the load and the SLO, which the browser's script sets unless the user has entered them. A
// workload with a think time is counted in users, because no other kind of load has one.
func (w namedWorkload) exampleValues() url.Values {
	loadKind := byRate
	if w.pauseSeconds != "" {
		loadKind = byUsers
	}
	return url.Values{
		loadKindField.name: {loadKind},
		loadField.name:     {w.load},
		ttftField.name:     {w.ttftMs},
	}
}

// workloadMenu renders the menu of namedWorkloads. The menu is not a form field: the browser's script selects the entry
// that matches the fields, and shows that entry's source.
func (r formRenderer) workloadMenu() g.Node {
	options := g.Map(namedWorkloads, func(w namedWorkload) g.Node {
		return h.Option(h.Value(w.fieldValues().Encode()),
			h.Data("examples", w.exampleValues().Encode()),
			h.Data("source", w.source), g.Text(w.name))
	})
	custom := h.Option(
		h.Value(""),
		h.Data("source", "Choose a workload like yours, or enter your own lengths."),
		g.Text("Custom lengths"),
	)
	return h.Div(r.visibilityAttrs(inputField),
		h.Label(h.Span(g.Text("Workload")),
			h.Select(h.ID("workload"), h.Aria("describedby", "source"), custom, options)),
		h.P(h.ID("source"), h.Class("hint")))
}
