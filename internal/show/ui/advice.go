package ui

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/metrics"
)

// settingName matches a key or a flag.
var settingName = regexp.MustCompile(`--[a-z-]+|\b[a-z]+(\.\w+)+`)

// inOwnWords returns a finding's text without its advice for the command line. Other mentions of a field's
// key or flag become its label, unless the engines have that flag too.
func (v values) inOwnWords(message string, a advice.Advice) string {
	return settingName.ReplaceAllStringFunc(a.RemoveFrom(message), func(name string) string {
		for _, f := range append(v.fieldsOf(letters[0]), lineField) {
			if f.sets(name) || (f.hasFlag(name) && !f.isEngineFlag()) {
				return f.quotedLabel()
			}
		}
		return name
	})
}

// logErrorText returns the refusal of a log in the page's words.
func (s *Server) logErrorText(form values, r *refusal) string {
	message := r.Message
	for _, p := range r.Problems {
		if inputField.sets(p.Advice.Key) {
			message = strings.Replace(message, p.Advice.Text, "Enter your load and its mean lengths under “Traffic” instead.", 1)
		}
	}
	return withCapital(s.catalogue.errorWording(form, letters[0]).reword(message))
}

// refusedTrial shows why a trial of a setup did not run.
func (q *question) refusedTrial(x, reason string) g.Node {
	return problem(withCapital(q.catalogue.errorWording(q.values, x).rewordReason(reason)))
}

// follow returns the button that follows advice on a setup or leads to its field, or nil if there is no such field.
func (q *question) follow(x string, a advice.Advice) g.Node {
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
			g.If(!q.takesModel(x), setter("Enter the model’s name", url.Values{modelField.name: {q.model}, renameField.of(x).name: {"on"}}))}
	case a.Value == "":
		return goTo(f)
	}
	return q.change(x, map[string]string{a.Key: a.Value})
}

// change returns the button that gives keys their values, or nil unless each has a field.
func (q *question) change(x string, settings map[string]string) g.Node {
	set := url.Values{}
	var texts []string
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		f, ok := q.fieldOf(x, key)
		if !ok {
			return nil
		}
		value := f.shown(settings[key])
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
func (q *question) finding(x, class string, f metrics.Finding) g.Node {
	return h.P(h.Class(class), g.Text(q.inOwnWords(f.Text, f.Advice)+" "), q.follow(x, cmp.Or(f.Advice, advice.Advice{Key: f.Setting})))
}

// weighty shows the findings that are more than notes.
func (q *question) weighty(x string, found metrics.Findings) g.Node {
	return g.Map(found, func(f metrics.Finding) g.Node { return g.If(f.Weight != metrics.Note, q.finding(x, "caution", f)) })
}

// failure says why the command of a setup gave no result, and marks the fields at fault.
func (q *question) failure(x string, r *refusal) (nodes g.Group) {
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
func (q *question) commandProblem(x string, p study.Problem) g.Node {
	f, hasField := q.fieldAtFault(x, p)
	if p.Advice.Text == "" && p.Key == modelField.key && !q.takesModel(x) {
		p.Text = "The model of this server is not in the catalogue, and its config.json cannot be read here."
		p.Advice.Key = p.Key
	}

	button := q.follow(x, p.Advice)
	if button != nil {
		p.Text = strings.Replace(p.Text, p.Advice.Text, "", 1)
	}

	wording := q.catalogue.errorWording(q.values, x)
	wording.keepsKeys = p.Key != "" && !hasField
	if lineField.hasFlag(p.Flag) || p.Flag == deploymentFlag {
		wording = wording.withoutEngineFlags()
	}
	text := wording.reword(p.Text)

	// The setting at fault is named once.
	subject := p.Key
	if hasField {
		subject = f.quotedLabel()
	}
	if p.Advice == (advice.Advice{}) && !strings.Contains(text, subject) {
		text = subject + ": " + text
	}
	if subject == "" || !strings.HasPrefix(text, subject) {
		text = withCapital(text)
	}
	return g.Group{h.P(h.Class("problem"), g.Text(text+" "), button), g.If(hasField, faulty(f.name))}
}

func (q *question) fieldAtFault(x string, p study.Problem) (f field, ok bool) {
	for _, f := range slices.Concat([]field{lineField.of(x)}, q.fieldsOf(x)) {
		if f.sets(p.Key) || f.hasFlag(p.Flag) {
			return f, true
		}
	}
	return q.loadField(), p.Flag == "--vary"
}

// lacksGPU reports whether a setup has no result because none of its inputs names a GPU.
func (q *question) lacksGPU(x string, r *refusal) bool {
	return r != nil && q.get(gpuField.of(x)) == "" && slices.ContainsFunc(r.Problems, func(p study.Problem) bool {
		f, _ := q.fieldAtFault(x, p)
		return f.key == gpuField.key
	})
}
