package ui

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// slot is a hidden field that holds the ids of uploads, separated by commas.
type slot struct {
	formField
	kinds  []string
	single bool
}

var (
	logSlot       = slot{formField: formField{name: logFile, label: "Log"}, kinds: []string{logFile, engineLog, logExcerpt}}
	benchmarkSlot = slot{formField: formField{name: benchmarkFile, label: "Measured"}, kinds: []string{benchmarkFile, logExcerpt}}
	fittedSlot    = slot{formField: formField{name: fittedFile, label: "Measured speed"}, kinds: []string{fittedFile}, single: true}
	modelSlot     = slot{formField: formField{name: modelFile, label: "Model"}, kinds: []string{modelFile}, single: true}

	// Each setup has these.
	serverSlot   = slot{formField: formField{name: "files", label: "Server"}, kinds: []string{deploymentFile, engineLog, scriptFile}}
	settingsSlot = slot{formField: formField{name: "settings", label: "Settings"}, kinds: []string{settingsFile, fleetSettings}, single: true}
)

func (s slot) forSetup(letter string) slot {
	s.formField = s.formField.forSetup(letter)
	return s
}

func (v formValues) slots() []slot {
	all := []slot{logSlot, benchmarkSlot, fittedSlot, modelSlot}
	for _, setupLetter := range v.letters() {
		all = append(all, serverSlot.forSetup(setupLetter), settingsSlot.forSetup(setupLetter))
	}
	return all
}

func (v formValues) ids(s slot) []string {
	return strings.FieldsFunc(v.get(s.formField), func(c rune) bool { return c == ',' })
}

// described reports whether a setup has a launch line or the files of a server.
func (v formValues) described(setupLetter string) bool {
	return v.line(setupLetter) != "" || len(v.ids(serverSlot.forSetup(setupLetter))) > 0
}

// ask returns the refusal of a form that lacks an input.
func ask(field, format string, args ...any) *commandError {
	r := refuse(field, format, args...)
	r.title = "An input is missing"
	return r
}

// readFiles finds the uploads of a form. The example never stands in for one that is missing.
func (s *Server) readFiles(q *checkedForm) *commandError {
	for _, one := range q.slots() {
		for _, id := range q.ids(one) {
			file, ok := s.uploads.get(id)
			if !ok || !slices.Contains(one.kinds, file.kind) {
				return ask("", "This link needs a file that is not here (“%s”). Please drop it again, or remove it.", one.label)
			}
			q.files[one.name] = append(q.files[one.name], file)
		}
		files := describing(q.files[one.name])
		if len(files) > 1 && (one.single || ofKind(files, scriptFile) != nil) {
			return refuse("", "%s and %s cannot be used together. Remove one.", files[0].name, files[1].name)
		}
	}
	for _, setupLetter := range q.letters() {
		if q.lacksLine(setupLetter) {
			return ask(lineField.forSetup(setupLetter).name, "This link needs the launch line of setup %s, which is not here. Paste it again, or remove it.", strings.ToUpper(setupLetter))
		}
		if files := q.files[serverSlot.forSetup(setupLetter).name]; files != nil && q.line(setupLetter) != "" {
			return refuse(lineField.forSetup(setupLetter).name, "%s and a launch line both describe setup %s. Remove one.", files[0].name, strings.ToUpper(setupLetter))
		}
	}
	return nil
}

func (v formValues) lacksLine(setupLetter string) bool {
	return v.get(lineIDField.forSetup(setupLetter)) != "" && v.line(setupLetter) == ""
}

// describing returns those of a setup's files that describe its server. An engine's log does so only if it is the
// first of several logs, or alone.
func describing(files []upload) []upload {
	if others := lists.Filter(files, func(u upload) bool { return u.kind != engineLog }); others != nil {
		return others
	}
	return files[:min(1, len(files))]
}

func ofKind(files []upload, kind string) []upload {
	return lists.Filter(files, func(u upload) bool { return u.kind == kind })
}

// inputs draws the uploads of a form, and the lists of the columns that its logs have.
func (s *Server) inputs(v formValues) domUpdates {
	p := domUpdates{}
	var columns []string
	for _, one := range v.slots() {
		var chips g.Group
		for _, id := range v.ids(one) {
			file, _ := s.uploads.get(id)
			columns = append(columns, lists.Filter(file.columns, func(name string) bool { return !slices.Contains(columns, name) })...)
			chips = append(chips, fileChip(one.label, file.name, v.without(one, id)), g.If(file.hasLabels, h.Span(h.Hidden(""), h.Class("labelled"))))
		}
		p["file-"+one.name] = chips
	}
	for _, setupLetter := range lists.Filter(v.letters(), v.lacksLine) {
		p["file-"+serverSlot.forSetup(setupLetter).name] = fileChip(lineField.label, "", url.Values{lineIDField.forSetup(setupLetter).name: {""}})
	}
	for _, f := range columnFields {
		p[f.name] = menu(slices.Concat(f.options, listed(columns...)), v.get(f))
	}
	return p
}

// without returns the changes that remove an upload.
func (v formValues) without(one slot, id string) url.Values {
	rest := slices.DeleteFunc(v.ids(one), func(other string) bool { return other == id })
	set := url.Values{one.name: {strings.Join(rest, ",")}}
	if one.name == modelSlot.name && len(rest) == 0 { // or the example would take its place
		for _, setupLetter := range v.letters() {
			set.Set(renameField.forSetup(setupLetter).name, "")
		}
	}
	if one.name != logSlot.name || len(rest) > 0 {
		return set
	}
	for _, f := range logFields {
		set.Set(f.name, "")
	}
	if v.axis() == byScale {
		set.Set(axisField.name, byRate)
	}
	return set
}

// fileChip shows an input, whose name is "" if it is missing.
func fileChip(label, name string, remove url.Values) g.Node {
	return h.Div(h.Class("file"), h.Span(g.Text(label)), h.B(g.If(name == "", h.Class(bad)), h.Title(name), g.Text(cmp.Or(name, "missing"))),
		setter("×", remove, h.Aria("label", "Remove "+cmp.Or(name, label))))
}

// keepLine stores a launch line under an id that the browser has drawn, so that the address can name it at once.
func (s *Server) keepLine(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxFormBytes))
	if err != nil {
		http.Error(w, fmt.Sprintf("A launch line may have %d KiB.", maxFormBytes>>10), http.StatusRequestEntityTooLarge)
		return
	}
	s.lines.put(id, text, max(len(id)+len(text), leastLineBytes))
}

// keptLine sends a launch line, or nothing if it is not here.
func (s *Server) keptLine(w http.ResponseWriter, r *http.Request) {
	text, _ := s.lines.get(r.PathValue("id"))
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Write(text)
}
