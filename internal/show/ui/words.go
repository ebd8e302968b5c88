package ui

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/shell"
)

// slowerLabel names the second curve. It is a scenario, and no range of errors.
const slowerLabel = slowerBy + "\u00a0% slower"

// toNumber returns the value of a field that has been checked, or 0 if it is empty.
func toNumber(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64)
	return n
}

// unit returns that of the load.
func (q *checkedForm) unit() string {
	things := "requests"
	if slices.ContainsFunc(q.files[logFile], func(u upload) bool { return u.calls > u.tasks }) {
		things = "tasks"
	}
	ofAxis := map[string]string{byRate: things + "/s", byConcurrency: "concurrent " + things, byUsers: "users", byBatch: things}
	return cmp.Or(q.loadField().unit, ofAxis[q.axis()])
}

// goal says what a setup has to do.
func (q *checkedForm) goal() string {
	switch {
	case !q.isBatch():
		return "meet the SLO"
	case q.get(deadlineField) == "":
		return "serve the whole batch"
	}
	return "meet the deadline"
}

// unitOf returns the unit that follows a load.
func (q *checkedForm) unitOf(load float64) string {
	if load == 1 {
		return strings.NewReplacer("requests", "request", "users", "user", "tasks", "task").Replace(q.unit())
	}
	return q.unit()
}

// loadText writes a load with its unit.
func (q *checkedForm) loadText(load float64) string {
	if load == 1 && q.loadField().key == scaleField.key {
		return "the traffic of the " + page.Plural(float64(len(q.files[logFile])), "log")
	}
	return figure(load) + "\u00a0" + q.unitOf(load)
}

// figure writes a load or a count in full: rounding could lift a capacity above what was found.
func figure(v float64) string {
	_, decimals, _ := strings.Cut(strconv.FormatFloat(v, 'f', -1, 64), ".")
	return human.Fixed(v, min(len(decimals), 6))
}

func gigabytes(bytes float64) string { return human.Fixed(bytes/1e9, 1) + "\u00a0GB" }

func statement(title, detail string, more ...g.Node) g.Node {
	return g.Group{h.H1(g.Text(title)), h.P(g.Text(detail), g.Group(more))}
}

func section(title string, content ...g.Node) g.Node {
	return h.Section(h.H2(g.Text(title)), g.Group(content))
}

func hint(text string) g.Node { return g.If(text != "", h.P(h.Class("hint"), g.Text(text))) }

func problem(text string) g.Node { return h.P(h.Class("problem"), g.Text(text)) }

func button(text string, attributes ...g.Node) g.Node {
	return h.Button(h.Type("button"), g.Group(attributes), g.Text(text))
}

// setter is a button that gives fields new values.
func setter(text string, v url.Values, attributes ...g.Node) g.Node {
	return button(text, h.Data("set", v.Encode()), g.Group(attributes))
}

// goTo is a button that leads to a field.
func goTo(f formField) g.Node { return button("Go to “"+f.label+"”", h.Data("lead", f.name)) }

// pickFile is a button that asks for a file.
func pickFile(text string) g.Node { return button(text, h.Data("lead", "pick")) }

// faulty tells the script which fields to mark.
func faulty(names ...string) g.Node {
	return g.Map(names, func(name string) g.Node { return h.Span(h.Hidden(""), h.Data("faulty", name)) })
}

func chip(setupLetter string) g.Node {
	return h.Span(h.Class("chip "+setupLetter), g.Text(strings.ToUpper(setupLetter)))
}

// The styles of a pill.
const (
	good    = "good"
	bad     = "bad"
	unknown = "unknown"
)

func pill(style, text string) g.Node {
	sign := map[string]string{good: "✓", bad: "✕", unknown: "?"}[style]
	return h.Span(h.Class("pill "+style), h.Span(h.Aria("hidden", "true"), g.Text(sign+" ")), g.Text(text))
}

func reportLink(id, text string) g.Node {
	return h.A(h.Href("report/"+id), h.Target("_blank"), g.Text(text))
}

// words returns a command as a person would type it, each flag with its value. Files have the names that
// they were uploaded with, and a launch line has no secrets.
func (c command) words() []string {
	words := []string{"reprise"}
	for _, arg := range c.args {
		flag, value, isFlag := strings.Cut(arg, "=")
		if !isFlag || !strings.HasPrefix(arg, "--") {
			flag, value = "", arg
		}
		for _, file := range c.files {
			if value == file.path && value != "" {
				value = file.name
			}
		}
		value = shell.Quote(value)
		if flag == "--"+lineField.flag {
			value = "- < launch-line.txt"
			if line, ok := servercmd.WithoutSecrets(c.line); ok {
				value = shell.Quote(line)
			}
		}
		words = append(words, human.Join(" ", flag, value))
	}
	return words
}

func (c command) render(mark g.Node) g.Node {
	words := g.Map(c.words(), func(word string) g.Node {
		if strings.Contains(word, "\n") {
			return g.Text(word + " ")
		}
		return g.Group{h.Span(g.Text(word)), g.Text(" ")} // which keeps a flag and its value on one line
	})
	return h.Div(h.Class("command"), mark, h.Code(words), button("Copy", h.Class("copy")))
}

func commands(q *checkedForm, setups []*setup) g.Node {
	return h.Section(h.Class("panel"), h.H2(g.Text("The same on the command line")),
		g.Map(q.files[fittedFile], func(u upload) g.Node { return g.Iff(u.origin != nil, func() g.Node { return u.origin.render(nil) }) }),
		g.Iff(q.rebuilt != nil, func() g.Node { return q.rebuilt.command.render(nil) }),
		g.Map(setups, func(u *setup) g.Node { return q.sweep(u).render(chip(u.letter)) }))
}

// aboutModel describes the model of the field, and names the setups that serve another.
func (s *Server) aboutModel(q *checkedForm) g.Node {
	var about string
	if m := s.catalogue.model(q.model); m != nil {
		about = billions(m.Parameters) + " parameters"
		if m.MoE {
			about += fmt.Sprintf(" (%s active)", billions(m.Active))
		}
		about += " in " + m.Weights
		if m.Context > 0 {
			about += ", a context of " + human.Counted(m.Context, "token")
		}
		if m.Images {
			about += ", takes images"
		}
	}
	if q.model != "" && q.model != q.get(modelField) {
		about = human.Join(": ", "Read as "+q.model, about)
	}
	if q.isCorrected() && q.get(modelField) == "" && q.files[modelFile] == nil {
		about = "The fit was measured with " + q.files[fittedFile][0].model + "."
	}
	nodes := g.Group{hint(about)}
	for _, setupLetter := range q.letters() {
		if !q.takesModel(setupLetter) {
			nodes = append(nodes, hint("Setup "+strings.ToUpper(setupLetter)+" serves the model of its launch line or files instead."))
		}
	}
	return nodes
}

func billions(n int64) string { return human.Short(float64(n)/1e9) + "\u00a0B" }
