package report

import (
	"embed"
	"encoding/json"
	"io"
	"slices"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/page"
)

//go:embed assets/*.js
var scripts embed.FS

// pageScript concatenates the scripts, so that they share one scope.
func pageScript() string {
	var script []byte
	files, _ := scripts.ReadDir("assets") // embedded files cannot fail to read
	for _, f := range files {
		text, _ := scripts.ReadFile("assets/" + f.Name())
		script = append(script, text...)
	}
	return string(script)
}

// pageData is the input of the page's script; web/types.d.ts describes it.
type pageData struct {
	Runs       []pageRun   `json:"runs"`
	FromMs     float64     `json:"from"`
	ToMs       float64     `json:"to"`
	TimeSteps  []float64   `json:"timeSteps"`
	TimePoints int         `json:"timePoints"`
	Plots      []page.Plot `json:"plots"` // those that change with the runs shown
	Packed     string      `json:"packed"`
}

type pageRun struct {
	Name    string         `json:"name"`
	Number  int            `json:"number"`
	Columns []packedColumn `json:"columns"`
}

// WriteHTML writes one self-contained page.
func (rep *Report) WriteHTML(w io.Writer) error {
	distributions := rep.pageDistributions()
	overTime, flatNote := rep.pagePlots()
	data, err := rep.pageData(slices.Concat(distributions, overTime))
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(data) // it escapes <, so no name can end the script element
	if err != nil {
		return err
	}

	tasks, err := rep.renderTasks()
	if err != nil {
		return err
	}
	opening := rep.opening()
	if rep.isAboutAgent() {
		if err := rep.runs[0].describeAgent(opening); err != nil {
			return err
		}
	}

	body := h.Body(rep.header(opening), rep.sections(tasks, distributions, overTime, flatNote),
		h.Footer(g.Text("Made by Reprise. This file holds every request and loads nothing.")),
		h.Script(h.Type("application/json"), h.ID("data"), g.Raw(string(encoded))),
		h.Script(h.Type("module"), g.Raw(pageScript())))
	return h.Doctype(h.HTML(h.Lang("en"), page.Head(opening.Title), body)).Render(w)
}

// header renders the first screen and the run toggles.
func (rep *Report) header(o *page.Opening) g.Node {
	toggle := func(r *run) g.Node {
		return button(
			h.Class("key"),
			h.Aria("pressed", "true"),
			h.Disabled(),
			page.Swatch(page.RunColour(r.colour)),
			g.Text(r.Name),
		)
	}
	return g.Group{
		o.Render(button(
			h.ID("theme"),
			h.Class(scriptedClass),
			h.Aria("label", "Switch between light and dark"),
			g.Text("◐"),
		)),
		g.If(rep.hasSeveralRuns(),
			h.Div(h.ID("legend"), page.Labelled("group", "Runs shown"), g.Map(rep.runs, toggle))),
	}
}

func (rep *Report) hasSeveralRuns() bool { return len(rep.runs) > 1 }

func (rep *Report) pageData(plots []page.Plot) (d pageData, err error) {
	d = pageData{TimeSteps: page.TimeSteps, TimePoints: timePoints, Plots: []page.Plot{}}
	d.FromMs, d.ToMs = rep.timeSpan()

	for _, plot := range plots {
		if plot.X.Unit == page.ClockTime { // the script downsamples the packed data at each zoom level
			plot.Series = slices.Clone(plot.Series)
			for i := range plot.Series {
				if !plot.Series[i].Dashed {
					plot.Series[i].Line = nil
				}
			}
		}
		d.Plots = append(d.Plots, plot)
	}

	var p columnPacker
	for _, r := range rep.runs {
		d.Runs = append(d.Runs, pageRun{r.Name, r.number, p.packRun(r, rep.keyLatencies(), rep.tailQuantile())})
	}
	d.Packed, err = p.encode()
	return d, err
}

// scriptedClass is the class of elements that show only if the page's script runs.
const scriptedClass = "scripted"

func button(content ...g.Node) g.Node {
	return h.Button(h.Type("button"), g.Group(content))
}
