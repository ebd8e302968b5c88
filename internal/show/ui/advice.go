package ui

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// settingName matches a key or a flag.
var settingName = regexp.MustCompile(`--[a-z-]+|\b[a-z]+(\.\w+)+`)

// inOwnWords returns a message of the program without its advice for the command line. Other mentions of a field's
// key or flag become its label, unless the engines have that flag too.
func (v values) inOwnWords(message string, a advice.Advice) string {
	message = a.RemoveFrom(message)
	return settingName.ReplaceAllStringFunc(advice.Among(message).RemoveFrom(message), func(name string) string {
		for _, f := range append(v.fieldsOf(letters[0]), lineField) {
			isOwnFlag := name == "--"+f.flag && f.column == "" && f.flag != tpField.flag && f.flag != modelField.flag
			if f.sets(name) || isOwnFlag {
				return "“" + f.label + "”"
			}
		}
		return name
	})
}

// withoutAdvice returns the refusal of an upload in the page's words.
func (v values) withoutAdvice(r *refusal) error {
	message := r.Message
	for _, p := range r.Problems {
		message = v.inOwnWords(message, p.Advice)
		if inputField.sets(p.Advice.Key) {
			message += ". Enter your load and its mean lengths under “Traffic” instead."
		}
	}
	return errors.New(message)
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
		text := cmp.Or(p.Text, r.Message)
		f, hasField := q.fieldAtFault(x, p)
		switch {
		case p.Advice.Text != "":
		case p.Key == modelField.key && !q.takesModel(x):
			text = "The model of this server is not in the catalogue, and its config.json cannot be read here."
			p.Advice.Key = p.Key
		case hasField:
			first, _, _ := strings.Cut(text, "\n") // further lines are help with flags
			text = "“" + f.label + "”: " + first
		default:
			text = human.Join(": ", p.Key, text)
		}
		nodes = append(nodes, q.finding(x, "problem", metrics.Finding{Text: text, Advice: p.Advice}), g.If(hasField, faulty(f.name)))
	}
	if r.Size != nil {
		nodes = append(nodes, paragraph(r.Size.Text+"."))
	}
	return append(nodes, g.If(r.Problems == nil, problem(r.Message)))
}

func (q *question) fieldAtFault(x string, p study.Problem) (f field, ok bool) {
	for _, f := range slices.Concat([]field{lineField.of(x)}, q.fieldsOf(x)) {
		isItsFlag := f.flag != "" && p.Flag == "--"+f.flag && f.column == ""
		if f.sets(p.Key) || isItsFlag {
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
