package ui

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// measuredLoad is an element of the loads of "reprise explain --json".
type measuredLoad struct {
	TTFT       *expectation `json:"ttft_ms"`
	TPOT       *expectation `json:"tpot_ms"`
	E2E        *expectation `json:"e2e_ms"`
	Throughput *expectation `json:"output_throughput_tok_s"`
	Queued     bool
	Traffic    map[string]json.RawMessage
}

type expectation struct {
	Measured, Expected, Low, High float64
	Position                      string
}

// fields returns the values that give the form the traffic of a benchmark. Its load stays if the benchmark states none.
func (l measuredLoad) fields(axis string) formValues {
	v := formValues{axisField.name: {axis}}
	for _, other := range []string{byRate, byConcurrency, byBatch} {
		with := formValues{axisField.name: {other}}
		if load := l.Traffic[with.loadField().key]; load != nil {
			v = with
			v.set(v.loadField(), string(load))
		}
	}
	for _, f := range except(append(v.shapeFields(), burstsField), pauseField) {
		v.set(f, gjson.ParseBytes(l.Traffic[f.key]).String())
	}
	return v
}

// table shows the figures of a load, and offers its traffic unless a log is the traffic.
func (q *checkedForm) table(l measuredLoad) g.Node {
	t := page.Table{Head: page.Cells("", "measured", "expected", "usual range", "")}
	add := func(name string, e *expectation, format func(float64) string) {
		if e != nil {
			t.Add(page.Cells(name, format(e.Measured), format(e.Expected), format(e.Low)+" to "+format(e.High), e.Position)...)
		}
	}
	add("TTFT", l.TTFT, human.Duration)
	add("TPOT", l.TPOT, human.Duration)
	add("E2E", l.E2E, human.Duration)
	add("output tokens/s", l.Throughput, human.Number)
	return g.Group{page.HTMLTable(t), g.If(l.Traffic != nil && !q.hasLog(), h.P(setter("Use its traffic", url.Values(l.fields(q.axis())))))}
}

// explanation is what explain says of a file.
type explanation struct {
	panel   g.Node
	loads   []measuredLoad
	differs bool // the speed of a benchmark is not as expected
	queued  bool // its requests waited longer than any speed explains
}

// explained holds a benchmark's result or an engine's log against a setup.
func (s *Server) explained(ctx context.Context, q *checkedForm, setupLetter string, file upload) (e explanation) {
	title := "Your benchmark against setup A: " + file.name
	if file.kind != benchmarkFile {
		title = "Your server’s log against setup " + strings.ToUpper(setupLetter) + ": " + file.name
	}
	use := q.asTraffic(setupLetter, file)
	var speed struct {
		Text, Server string
		Normal       *bool
		WouldFit     []remedy `json:"would_fit"`
		Loads        []measuredLoad
		Findings     metrics.Findings
		Limits       struct{ Text string }
	}
	c := q.explain(setupLetter, file)
	if err := s.program.ask(ctx, c, &speed, nil); err != nil {
		r := asRefusal(err)
		var why g.Node = q.renderCommandError(setupLetter, r)
		if slices.ContainsFunc(r.Problems, func(p study.Problem) bool { return p.Flag == "--"+byRate }) {
			why = problem("This result does not say how its requests were sent. Paste the benchmark’s command too, above its output.")
		}
		return explanation{panel: banner(title, why, use, c)}
	}
	mark := pill(bad, "Not as expected")
	if speed.Normal == nil || speed.Findings.Of(metrics.Void) != nil {
		mark = pill(unknown, "No verdict")
	} else if *speed.Normal {
		mark = pill(good, "As expected")
	} else if file.kind != benchmarkFile { // it may be as fast as expected, and have a queue
		mark = pill(bad, "Needs attention")
	} else {
		e.differs = true
		e.queued = slices.ContainsFunc(speed.Loads, func(l measuredLoad) bool { return l.Queued })
	}
	if e.differs && !e.queued {
		speed.Limits.Text = "" // it would read as the cause of the difference
	}
	if speed.WouldFit != nil {
		u := s.simulated(ctx, q, setupLetter)
		speed.WouldFit = lists.Filter(speed.WouldFit, func(r remedy) bool { return !u.cutsRequests(contextField.key, r.settings()[contextField.key]) })
	}
	remedies := h.Div(h.Class("actions"), g.Map(speed.WouldFit, func(r remedy) g.Node { return q.settingsButton(setupLetter, r.settings()) }))
	content := g.Group{paragraph(human.Join(" ", speed.Text, speed.Limits.Text)), paragraph(q.basis(setupLetter, file, speed.Server)),
		g.Map(speed.Loads, q.table), remedies, q.renderCautions(setupLetter, speed.Findings)}
	e.panel = banner(title, content, g.Group{mark, use}, c)
	e.loads = speed.Loads
	return e
}

// isContradicted reports whether a benchmark contradicts the speed at which a setup is simulated.
func (q *checkedForm) isContradicted(setupLetter string) bool {
	isMended := q.usesFit(setupLetter) && !q.files[fittedFile][0].missesTTFT
	return q.contradicted && setupLetter == letters[0] && !isMended
}

// remedy is a change with which a server would start.
type remedy struct{ Settings []string }

func (r remedy) settings() map[string]string {
	settings := map[string]string{}
	for _, assignment := range r.Settings {
		key, value, _ := strings.Cut(assignment, "=")
		settings[key] = value
	}
	return settings
}

// basis says with what a command has compared a file, and what the cards take from that file.
func (q *checkedForm) basis(setupLetter string, file upload, server string) string {
	text := "The expected figures are for " + cmp.Or(server, "such a server") + ", before any fit"
	switch file.kind {
	case engineLog:
		return text + ". The setup takes its settings from " + describing(q.files[serverSlot.forSetup(setupLetter).name])[0].name + ", but not its speed."
	case logExcerpt:
		return text + ". The log lacks its start-up lines, so give setup A the settings of the server that wrote it."
	}
	return text + ". If you measured another model or GPU, change setup A to match. Times are medians, or else means."
}

// asTraffic returns the button that makes an engine's log the traffic, with the others beside it, if it counts requests.
func (q *checkedForm) asTraffic(setupLetter string, log upload) g.Node {
	var ids []string
	for _, file := range slices.Concat(q.files[serverSlot.forSetup(setupLetter).name], q.files[benchmarkFile]) {
		if file.hasRequests {
			ids = append(ids, filepath.Base(file.path))
		}
	}
	text := "Use its traffic"
	if len(ids) > 1 {
		text = "Use the traffic of " + human.Plural(len(ids), "log")
	}
	return g.If(log.hasRequests && !q.hasLog(), setter(text, url.Values{logSlot.name: {strings.Join(ids, ",")}, axisField.name: {byScale}}))
}
