package ui

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/metrics"
)

// errorText returns the whole message of a refusal in the page's words.
func (v formValues) errorText(x string, r *commandError) string {
	var all advice.Advice
	if !r.needsMatch() { // the advice then says what to enter as the labels
		for _, p := range r.Problems {
			all = all.And(p.Advice)
		}
	}

	text := withCapital(v.namedFields(x).inOwnWords(r.Message, all))
	if inputField.sets(all.Key) {
		text += "\n  Enter your load and its mean lengths under “Traffic” instead."
	}
	return text
}

// refusedTrial shows why a trial of a setup did not run.
func (q *checkedForm) refusedTrial(x string, p *study.Point) g.Node {
	return problem(withCapital(q.namedFields(x).inOwnWords(p.Reason, p.ReasonAdvice)))
}

// follow returns the button that follows advice on a setup or leads to its field, or nil if there is no such field.
func (q *checkedForm) follow(x string, a advice.Advice) g.Node {
	f, hasField := q.fieldOf(x, a.Key)
	switch {
	case a.Key == "arrival."+byUsers && q.axis() != byUsers:
		return setter("Count users or agents", url.Values{axisField.name: {byUsers}})
	case a.Key == "arrival.mode", a.Key == scaleField.key && q.hasLog() && !hasField:
		return goTo(axisField)
	case !hasField:
		return nil
	case f.name == modelField.name:
		return g.Group{pickFile("Choose its config.json"),
			g.If(!q.takesModel(x), setter("Enter the model’s name", url.Values{modelField.name: {q.model}, renameField.forSetup(x).name: {"on"}}))}
	case a.Value == "":
		return goTo(f)
	}
	return q.change(x, map[string]string{a.Key: a.Value})
}

// change returns the button that gives keys their values, or nil unless each has a field.
func (q *checkedForm) change(x string, settings map[string]string) g.Node {
	set := url.Values{}
	var texts []string
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		f, ok := q.fieldOf(x, key)
		if !ok {
			return nil
		}
		value := f.displayValue(settings[key])
		set.Set(f.name, value)
		if i := slices.IndexFunc(f.options, func(o option) bool { return o.value == value && o.text != value }); i >= 0 {
			value = "“" + f.options[i].text + "”"
		}
		texts = append(texts, "“"+f.label+"” to "+value)
	}
	if set.Has(prefixField.name) { // it takes the place of the earlier turns
		set.Set(cachedField.name, "")
	}
	return g.If(texts != nil, setter("Set "+strings.Join(texts, " and "), set))
}

// finding shows a finding about a setup.
func (q *checkedForm) finding(x, class string, f metrics.Finding) g.Node {
	text := q.namedFields(x).inOwnWords(f.Text, f.Advice)
	return h.P(h.Class(class), g.Text(text+" "), q.follow(x, cmp.Or(f.Advice, advice.Advice{Key: f.Setting})))
}

// weighty shows the findings that are more than notes.
func (q *checkedForm) weighty(x string, found metrics.Findings) g.Node {
	return g.Map(found, func(f metrics.Finding) g.Node { return g.If(f.Weight != metrics.Note, q.finding(x, "caution", f)) })
}

// failure says why the command of a setup gave no result, and marks the fields at fault.
func (q *checkedForm) failure(x string, r *commandError) (nodes g.Group) {
	for _, p := range r.Problems {
		p.Text = cmp.Or(p.Text, r.Message)
		nodes = append(nodes, q.commandProblem(x, p))
	}
	if r.Size != nil {
		nodes = append(nodes, paragraph(r.Size.Text+"."))
	}
	return append(nodes, g.If(r.Problems == nil, problem(r.Message)))
}

// commandProblem shows one problem of a setup's command, with the button that follows its advice.
func (q *checkedForm) commandProblem(x string, p study.Problem) g.Node {
	f, hasField := q.fieldAtFault(x, p)
	if p.Advice.Key == "" && p.Key == modelField.key && !q.takesModel(x) {
		p.Text = "The model of this server is not in the catalogue, and its config.json cannot be read here."
		p.Advice.Key = p.Key
	}

	fields := q.namedFields(x)
	switch {
	case f.hasFlag(p.Flag):
		fields[p.Flag] = f
	case p.Key != "" && !hasField:
		fields.forgetKeys()
		p.Text = strings.TrimPrefix(p.Text, p.Flag+": ") // the page has passed the user's file with this flag
	}
	text := fields.inOwnWords(p.Text, p.Advice)

	// The setting at fault is named once.
	subject := p.Key
	if hasField {
		subject = f.quotedLabel()
	}
	if p.Advice.Key == "" && !strings.Contains(text, subject) {
		text = subject + ": " + text
	}
	if subject == "" || !strings.HasPrefix(text, subject) {
		text = withCapital(text)
	}
	return g.Group{h.P(h.Class("problem"), g.Text(text+" "), q.follow(x, p.Advice)), g.If(hasField, faulty(f.name))}
}

func (q *checkedForm) fieldAtFault(x string, p study.Problem) (f formField, ok bool) {
	for _, f := range slices.Concat([]formField{lineField.forSetup(x)}, q.fieldsOf(x)) {
		if f.sets(p.Key) || f.hasFlag(p.Flag) {
			return f, true
		}
	}
	return q.loadField(), p.Flag == "--vary"
}

// lacksGPU reports whether a setup has no result because none of its inputs names a GPU.
func (q *checkedForm) lacksGPU(x string, r *commandError) bool {
	return r != nil && q.get(gpuField.forSetup(x)) == "" && slices.ContainsFunc(r.Problems, func(p study.Problem) bool {
		f, _ := q.fieldAtFault(x, p)
		return f.key == gpuField.key
	})
}
