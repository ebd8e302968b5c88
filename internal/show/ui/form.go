package ui

import (
	"cmp"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// form draws the controls with the values of a URL.
type form struct {
	formValues
	catalogue *catalogue
}

// document is the form, and empty places for the results. Anyone on this machine can fetch it, so it
// holds neither the token nor an id.
func (s *Server) document(v formValues) g.Node {
	f := form{v, &s.catalogue}
	style := func(name string) g.Node { return h.Link(h.Rel("stylesheet"), h.Href("assets/"+name)) }
	return h.Doctype(h.HTML(h.Lang("en"),
		h.Head(h.Meta(h.Charset("utf-8")), h.Meta(h.Name("viewport"), h.Content("width=device-width, initial-scale=1")),
			h.TitleEl(g.Text("Reprise")), h.Link(h.Rel("icon"), h.Href("assets/icon.svg")),
			style("base.css"), style("ui.css"), h.Script(h.Type("module"), h.Src("assets/ui.js"))),
		h.Body(h.Form(h.AutoComplete("off"), g.Attr("spellcheck", "false"),
			h.Div(h.Class("brand"), h.B(g.Text("Reprise")), h.Span(g.Text("capacity planner")), hint("Change any value, and the answer follows.")),
			h.Header(
				h.Div(h.ID("headline"), h.Role("status"), statement("Simulating…", "", h.NoScript(g.Text("This page needs JavaScript.")))),
				button("Find the cheapest fleet", h.ID("search"), h.Class("primary"))),
			h.Aside(f.model(), f.traffic(), f.slo(), f.otherGPUs(), h.Div(h.ID("runs"))),
			h.Main(
				h.Div(h.ID("fleet")), h.Div(h.ID("explained")),
				h.Div(h.Class("setups"), g.Map(letters, f.card), button("+ Compare another setup", h.ID("add"))),
				h.P(h.ID("gigabytes"), h.Class("hint"), g.Text("Memory is in GB of 10⁹ bytes. Vendors count in GiB, so an “80 GB” H100 has 85 GB.")),
				h.Div(h.ID("charts")), h.Div(h.ID("commands")))))))
}

func (f form) model() g.Node {
	return section("Model",
		h.Input(h.Name(modelField.name), h.Aria("label", modelField.label), h.List("models"),
			h.Data("example", modelField.example), h.Value(f.get(modelField)), h.Placeholder("a name or a Hugging Face id")),
		h.DataList(h.ID("models"), g.Map(f.catalogue.modelNames(), func(name string) g.Node { return h.Option(h.Value(name)) })),
		h.Div(h.ID("about"), h.Class("hint")),
		modelSlot.place(), fittedSlot.place())
}

func (f form) traffic() g.Node {
	return section("Traffic",
		logSlot.place(),
		h.Div(h.ID("columns"), f.grid(columnFields, "")),
		h.Div(h.ID("labels"), f.control(matchField, "")),
		f.workloads(),
		h.Div(h.ID("amount"), f.grid([]formField{loadField, scaleField, countField, copiesField, axisField}, "")),
		f.grid([]formField{inputField, outputField, prefixField, cachedField, spreadField, burstsField, pauseField}, ""),
		h.Div(h.ID("users"), h.Data("when", "concurrency log-concurrency"), h.Hidden(""), hint("Concurrent requests are a steady load, not a burst: they start one after another, and each follows as soon as another has ended.")),
		h.Div(h.Data("when", "log-users"), h.Hidden(""), hint("Each user or agent repeats the tasks of the log, with their pauses.")),
		h.Details(f.when(imageFields[0]), h.Summary(g.Text("Images and random tokens")), f.grid(imageFields, ""), f.control(contentField, "")),
		benchmarkSlot.place(),
		h.Label(h.Class("drop"), h.Input(h.Type("file"), h.ID("pick"), h.Multiple()),
			h.B(g.Text("Drop files")), g.Text(" logs, recordings, benchmarks, compose files, manifests or a config.json")),
		h.Details(h.Summary(g.Text("Paste a benchmark or an engine’s log")),
			hint("Paste the benchmark’s command too, above its output."),
			h.Textarea(h.ID("paste"), h.Rows("3"), h.Aria("label", "A benchmark’s output or an engine’s log"), h.Placeholder("vllm bench serve …\n== Serving Benchmark Result =="))),
		h.P(h.ID("upload"), h.Class("problem"), h.Role("alert")))
}

func (f form) slo() g.Node {
	return section("Speed target (SLO)", f.grid([]formField{ttftField, tpotField, deadlineField}, ""), f.control(attainField, ""),
		h.Div(f.when(tpotField), hint("For example, 50 ms per token are 20 tokens a second.")))
}

// when tells the script to which kinds of load a field applies, each without or with a log.
func (f form) when(one formField) g.Node {
	var kinds []string
	for _, axis := range axisField.options {
		for _, log := range []string{"", "log"} {
			if includes(formValues{axisField.name: {axis.value}, logSlot.name: {log}}.trafficFields(), one) {
				kinds = append(kinds, human.Join("-", log, axis.value))
			}
		}
	}
	return g.Group{h.Data("when", strings.Join(kinds, " ")), g.If(!includes(f.trafficFields(), one), h.Hidden(""))}
}

func (f form) card(setupLetter string) g.Node {
	name := "Setup " + strings.ToUpper(setupLetter)
	return h.FieldSet(h.Class("setup "+setupLetter), h.Name(setupLetter), h.Aria("label", name), g.If(!slices.Contains(f.letters(), setupLetter), h.Disabled()),
		h.Div(h.Class("controls"),
			h.Div(h.Class("top"), chip(setupLetter), f.gpu(setupLetter),
				g.If(setupLetter != letters[0], button("×", h.Class("remove"), h.Aria("label", "Remove "+name)))),
			serverSlot.forSetup(setupLetter).place(), settingsSlot.forSetup(setupLetter).place(), h.Input(h.Type("hidden"), h.Name(lineIDField.forSetup(setupLetter).name)),
			f.grid(slices.Insert(slices.Clone(mainFields), 2, routerField), setupLetter),
			h.Div(h.Class("folds"),
				h.Details(h.Summary(g.Text("More settings")), f.grid(moreFields, setupLetter), h.Div(h.Class("lined"), f.control(workloadField, setupLetter))),
				h.Details(h.Summary(g.Text(lineField.label)),
					h.Textarea(h.Name(lineField.forSetup(setupLetter).name), h.Rows("3"), h.Aria("label", lineField.label), h.Placeholder("vllm serve Qwen/Qwen3-32B -tp 2 …")))),
			h.Div(h.Class("lined"), hint("Grey values come from the launch line or the files, or else are defaults of the version shown. A value that you enter overrides them."),
				h.Label(h.Class("tick"), h.Input(h.Type("checkbox"), h.Name(renameField.forSetup(setupLetter).name)), g.Text(renameField.label))),
			h.Label(h.Class("tick unfitted"), h.Input(h.Type("checkbox"), h.Name(unfittedField.forSetup(setupLetter).name)), g.Text(unfittedField.label))),
		h.Div(h.ID("result-"+setupLetter), h.Class("result")))
}

// gpu draws a field for any name of a GPU, and beside it the list of all.
func (f form) gpu(setupLetter string) g.Node {
	one := gpuField.forSetup(setupLetter)
	return g.Group{
		h.Input(h.Name(one.name), h.Aria("label", one.label), h.Value(f.get(one)), h.Data("example", one.example)),
		h.Select(h.Data("fills", one.name), h.Aria("label", "All GPUs"), menu(slices.Concat([]option{{text: "All GPUs"}}, f.catalogue.options(one)), "")),
	}
}

func (f form) grid(fields []formField, setupLetter string) g.Node {
	return h.Div(h.Class("fields"), g.Map(fields, func(one formField) g.Node { return f.control(one, setupLetter) }))
}

// control draws a field, which belongs to a setup unless setupLetter is "".
func (f form) control(one formField, setupLetter string) g.Node {
	options := f.catalogue.options(one)
	isOfTraffic := setupLetter == "" && one.key != gpuField.key && one.key != priceField.key
	if setupLetter != "" {
		one = one.forSetup(setupLetter)
	}
	value := f.get(one)
	common := g.Group{h.Name(one.name), g.If(one.example != "", h.Data("example", one.example)), g.If(one.column != "", h.ID(one.name))}
	empty := cmp.Or(map[string]string{"%": "0"}[one.suffix], "none")
	input := h.Input(common, h.Value(value), g.If(one.form == nil, g.Attr("inputmode", "decimal")), g.If(!one.required, h.Placeholder(empty)))
	if options != nil {
		if setupLetter != "" && options[0].value == "" { // the script labels it with the value in use, which the menu also offers
			options[0].group = "If not set"
		}
		input = h.Select(common, menu(options, value))
	}
	return h.Label(g.If(isOfTraffic, f.when(one)), g.If(one.help != "", h.Title(one.help)), h.Span(g.Text(one.label)),
		h.Div(h.Class("unit"), input, g.If(one.unit != "", h.I(g.Text(one.unit)))))
}

// menu draws options in their groups. An unknown value stays, so that it is refused and not replaced.
func menu(options []option, value string) (nodes g.Group) {
	if !slices.ContainsFunc(options, func(o option) bool { return o.value == value }) {
		options = slices.Concat(options, listed(value))
	}
	var groups []string
	members := map[string]g.Group{}
	for _, o := range options {
		if members[o.group] == nil {
			groups = append(groups, o.group)
		}
		item := h.Option(h.Value(o.value), g.If(o.value == value, h.Selected()), g.Text(cmp.Or(o.text, "default")))
		members[o.group] = append(members[o.group], item)
	}
	for _, name := range groups {
		if name == "" {
			nodes = append(nodes, members[name])
		} else {
			nodes = append(nodes, h.OptGroup(g.Attr("label", name), members[name]))
		}
	}
	return nodes
}

// place holds the ids of a slot, which the script takes from the address, and has room for the names of its files.
func (s slot) place() g.Node {
	return g.Group{h.Input(h.Type("hidden"), h.Name(s.name)), h.Div(h.Class("files"), h.ID("file-"+s.name))}
}

func (s *Server) runLinks() g.Node {
	return g.If(s.runs != nil, section("Runs", g.Map(s.runs, func(r run) g.Node { return reportLink(r.id, r.name) })))
}
