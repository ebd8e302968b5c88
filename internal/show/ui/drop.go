package ui

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// drop puts the files of one drop into a form.
type drop struct {
	formValues
	server *Server
	typed  []string // the fields that the user has filled, even if with the value of the example
	letter string   // the setup that takes a server
	filled []string // the slots that have got a file
	said   []string
}

// take answers with the values that a form has with some uploads, and with remarks on those.
func (s *Server) take(w http.ResponseWriter, r *http.Request) {
	if !parseForm(w, r) {
		return
	}
	query := r.URL.Query()
	d := drop{formValues: maps.Clone(formValues(r.PostForm)), server: s, typed: query["typed"], letter: query.Get("card")}
	if !slices.Contains(letters, d.letter) {
		d.letter = d.freeSetup()
	}
	// A later kind completes or overrides what an earlier one has put into the fields.
	for _, kind := range []string{logFile, benchmarkFile, logExcerpt, deploymentFile, engineLog, scriptFile, settingsFile, modelFile, fittedFile} {
		for _, id := range query["id"] {
			if file, _ := s.uploads.get(id); file.kind == kind {
				d.take(id, file)
			}
		}
	}
	maps.DeleteFunc(d.formValues, func(name string, now []string) bool { return slices.Equal(now, r.PostForm[name]) })
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"set": url.Values(d.formValues).Encode(), "remark": strings.Join(d.said, "\n")}) // it fails only if the browser has left
}

func (d *drop) isMissing(id string) bool {
	_, ok := d.server.uploads.get(id)
	return !ok
}

// freeSetup returns the setup that waits for a file. Or else it is the first, unless that has a server already.
func (d *drop) freeSetup() string {
	inputs := func(setupLetter string) []string {
		return slices.Concat(d.ids(serverSlot.forSetup(setupLetter)), d.ids(settingsSlot.forSetup(setupLetter)))
	}
	for _, setupLetter := range d.letters() {
		if slices.ContainsFunc(inputs(setupLetter), d.isMissing) {
			return setupLetter
		}
	}
	if first := letters[0]; d.line(first) == "" && len(inputs(first)) == 0 {
		return first
	}
	return d.nextLetter()
}

func (d *drop) isExample(f formField) bool {
	return d.get(f) == f.example && !slices.Contains(d.typed, f.name)
}

// clearExamples empties the fields whose values are not the user's.
func (d *drop) clearExamples(fields ...formField) {
	for _, f := range lists.Filter(fields, d.isExample) {
		d.set(f, "")
	}
}

// add puts an upload into a slot. It reports whether that is news, rather than the return of a missing file.
func (d *drop) add(to slot, id string, file upload) (isNew bool) {
	ids := d.ids(to)
	for _, other := range ids {
		if old, _ := d.server.uploads.get(other); old.name == file.name && old.sum == file.sum {
			d.said = append(d.said, file.name+" is here already, and counts once.")
			return false
		}
	}
	missing := slices.IndexFunc(ids, d.isMissing)
	switch {
	case missing >= 0:
		ids[missing] = id
	case to.single && !slices.Contains(d.filled, to.name):
		ids = []string{id}
	default:
		ids = append(ids, id)
	}
	d.filled = append(d.filled, to.name)
	d.set(to.formField, strings.Join(ids, ","))
	return missing < 0
}

func (d *drop) take(id string, file upload) {
	if file.hasRequests && slices.ContainsFunc(d.ids(logSlot), d.isMissing) {
		d.add(logSlot, id, file)
	}
	switch file.kind {
	case logFile:
		isFirst := !d.hasLog()
		if d.add(logSlot, id, file) && isFirst && d.isExample(axisField) {
			d.set(axisField, file.naturalAxis())
		}
	case benchmarkFile, logExcerpt:
		d.add(benchmarkSlot, id, file)
	case modelFile:
		if d.isExample(modelField) && d.get(modelSlot.formField) == "" {
			d.clearExamples(tpField.forSetup(letters[0]))
		}
		if d.add(modelSlot, id, file) && !slices.ContainsFunc(d.letters(), d.takesModel) {
			d.set(renameField.forSetup(letters[0]), "on")
		}
	case fittedFile:
		if d.add(fittedSlot, id, file) && file.model != "" {
			d.yieldTo(file)
			maps.Copy(d.formValues, d.scopeOf(file))
		}
	case settingsFile:
		d.takeSettings(file)
	default:
		d.clearSetup(serverSlot.forSetup(d.letter))
		d.add(serverSlot.forSetup(d.letter), id, file)
	}
}

// naturalAxis returns the kind of load that a log can answer.
func (u upload) naturalAxis() string {
	switch {
	case u.calls > u.tasks && u.tasks < fewTasks:
		return byUsers
	case u.untimed && u.unknown == nil:
		return byRate
	}
	return byScale
}

// yieldTo empties the fields in which the example would override the server of a correction.
func (d *drop) yieldTo(correction upload) {
	isOwnModel := !d.isExample(modelField) && d.get(modelField) != ""
	if isOwnModel && !d.server.catalogue.isSameModel(d.get(modelField), correction.model) {
		return
	}
	d.clearExamples(modelField)
	for _, setupLetter := range d.letters() {
		d.clearExamples(tpField.forSetup(setupLetter), instancesField.forSetup(setupLetter))
		if gpuNamed(correction.gpu) != gpuField.example {
			d.clearExamples(gpuField.forSetup(setupLetter), priceField.forSetup(setupLetter))
		}
	}
}

// clearSetup makes room for the first file of a server, unless the setup waits for it. The user's GPU and price stay.
func (d *drop) clearSetup(to slot) {
	setupLetter := d.letter
	hasBegun := slices.Contains(d.filled, serverSlot.forSetup(setupLetter).name) || slices.Contains(d.filled, settingsSlot.forSetup(setupLetter).name)
	if hasBegun || slices.ContainsFunc(d.ids(to), d.isMissing) {
		return
	}
	for _, f := range slices.Concat(setupFields, sourceFields) {
		if f.name == gpuField.name || f.name == priceField.name {
			d.clearExamples(f.forSetup(setupLetter))
		} else {
			d.set(f.forSetup(setupLetter), "")
		}
	}
}

func (d *drop) takeSettings(file upload) {
	if slices.Contains(d.filled, settingsSlot.forSetup(d.letter).name) {
		d.letter = d.nextLetter()
	}
	to := settingsSlot.forSetup(d.letter)
	if slices.Contains(d.filled, to.name) {
		d.said = append(d.said, file.name+" is not used, because all setups are taken.")
		return
	}
	d.clearSetup(to)
	d.clearExamples(modelField)
	d.filled = append(d.filled, to.name)
	hasTrace := slices.ContainsFunc(file.settings, func(m study.Member) bool { return m.Key == "trace.path" })
	if hasTrace {
		d.set(axisField, byScale)
	}
	if unused := d.server.takeSettings(d.formValues, d.letter, file); unused != nil {
		d.said = append(d.said, "The page writes no files, so it does not use "+strings.Join(unused, ", ")+" of "+file.name+".")
	}
}
