package ui

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/metrics"
)

// formValues are those of a form or a URL.
type formValues url.Values

// get returns the value of a field, or that of the example if the field is missing.
func (v formValues) get(f formField) string {
	if given := v[f.name]; given != nil {
		return strings.TrimSpace(given[0])
	}
	return f.example
}

func (v formValues) set(f formField, value string) { v[f.name] = []string{value} }

// letters returns those of the setups. Without any, there is the first.
func (v formValues) letters() []string {
	return slices.DeleteFunc(slices.Clone(letters), func(setupLetter string) bool {
		return setupLetter != letters[0] && v[gpuField.forSetup(setupLetter).name] == nil
	})
}

// nextLetter returns that of a free card, or else of the last.
func (v formValues) nextLetter() string {
	free := lists.Filter(letters, func(setupLetter string) bool { return !slices.Contains(v.letters(), setupLetter) })
	return append(free, letters[len(letters)-1])[0]
}

func (v formValues) line(setupLetter string) string { return v.get(lineField.forSetup(setupLetter)) }

// takesModel reports whether a setup serves the model under "Model".
func (v formValues) takesModel(setupLetter string) bool {
	return !v.described(setupLetter) || v.get(renameField.forSetup(setupLetter)) != ""
}

func (v formValues) hasLog() bool { return len(v.ids(logSlot)) > 0 }

// axis returns the kind of load.
func (v formValues) axis() string {
	if v[axisField.name] == nil && v.hasLog() {
		return byScale
	}
	return v.get(axisField)
}

func (v formValues) isBatch() bool { return v.axis() == byBatch }

func (v formValues) loadField() formField {
	switch {
	case v.isBatch() && v.hasLog():
		return copiesField
	case v.isBatch():
		return countField
	case v.axis() == byScale:
		return scaleField
	}
	f := loadField
	f.key = "arrival." + v.axis()
	return f
}

func (v formValues) load() float64 { return toNumber(v.get(v.loadField())) }

// shapeFields returns the fields that describe the requests.
func (v formValues) shapeFields() []formField {
	if v.hasLog() || v.axis() == byScale {
		return logFields
	}
	fields := []formField{inputField, outputField, spreadField, prefixField, contentField}
	if !v.isBatch() { // which has no conversations
		fields = append(fields, cachedField)
	}
	if v.axis() == byUsers {
		fields = append(fields, pauseField)
	}
	return append(fields, imageFields...)
}

// trafficFields returns the fields outside the setups that apply. The browser hides the others.
func (v formValues) trafficFields() []formField {
	fields := append([]formField{axisField, v.loadField()}, v.shapeFields()...)
	if v.isBatch() {
		return append(fields, deadlineField)
	}
	if v.axis() == byRate {
		fields = append(fields, burstsField)
	}
	return append(fields, ttftField, tpotField, attainField)
}

// fieldsOf returns the fields that bear on a setup.
func (v formValues) fieldsOf(setupLetter string) []formField {
	fields := append(v.trafficFields(), modelField)
	for _, f := range setupFields {
		fields = append(fields, f.forSetup(setupLetter))
	}
	return fields
}

// fieldOf returns the field that sets a key for a setup.
func (v formValues) fieldOf(setupLetter, key string) (f formField, ok bool) {
	for _, f := range v.fieldsOf(setupLetter) {
		if f.sets(key) {
			return f, true
		}
	}
	return f, false
}

// checkedForm is a form whose values have the right shape. It spells command lines, and the program judges them.
type checkedForm struct {
	formValues
	model   string              // as the catalogue names it; "" if other inputs name all models
	files   map[string][]upload // by their slots
	engines map[string]string   // by the letters of the setups that have a token budget
	rebuilt *rebuiltTraffic     // nil unless the logs hold only what servers have counted

	contradicted bool // a benchmark lies outside the range of the first setup
}

// read checks a form. Models and GPUs must be names of the catalogue, because their flags also take paths.
func (s *Server) read(ctx context.Context, v formValues) (*checkedForm, *commandError) {
	q := &checkedForm{formValues: maps.Clone(v), files: map[string][]upload{}, engines: map[string]string{}}
	q.set(axisField, v.axis())
	for _, step := range []func(*checkedForm) *commandError{s.readFiles, s.readFields, (*checkedForm).checkTraffic, (*checkedForm).checkLoadAndSLO, s.readModel} {
		if r := step(q); r != nil {
			return nil, r
		}
	}
	for _, setupLetter := range q.letters() {
		mayNameGPU := q.isCorrected() && q.usesFit(setupLetter) || q.isDeployed(setupLetter)
		if q.get(gpuField.forSetup(setupLetter)) == "" && !mayNameGPU {
			return nil, ask(gpuField.forSetup(setupLetter).name, "Which GPU does setup %s have?", strings.ToUpper(setupLetter))
		}
		s.readEngine(ctx, q, setupLetter)
	}
	return q, nil
}

// isCorrected reports whether a fitted model describes its server.
func (q *checkedForm) isCorrected() bool {
	return slices.ContainsFunc(q.files[fittedFile], func(u upload) bool { return u.model != "" })
}

// leavesLayout reports whether nothing says on how many GPUs a setup runs. A server that was measured, or whose KV cache
// size is given, has a layout of its own.
func (q *checkedForm) leavesLayout(setupLetter string) bool {
	isStated := q.get(tpField.forSetup(setupLetter)) != "" || q.described(setupLetter) || q.files[settingsSlot.forSetup(setupLetter).name] != nil
	isMeasured := setupLetter == letters[0] && (q.files[benchmarkFile] != nil || q.needsRebuilding())
	hasOwnFigures := q.isCorrected() && q.usesFit(setupLetter) || q.get(cacheSizeField.forSetup(setupLetter)) != ""
	return !isStated && !isMeasured && !hasOwnFigures
}

// readFields gives each field its plain value.
func (s *Server) readFields(q *checkedForm) *commandError {
	unread := maps.Clone(q.formValues)
	for _, one := range q.slots() {
		delete(unread, one.name)
	}
	for _, setupLetter := range q.letters() {
		for _, f := range sourceFields {
			delete(unread, f.forSetup(setupLetter).name)
		}
		hasServer := q.isCorrected() || q.files[serverSlot.forSetup(setupLetter).name] != nil
		for _, f := range q.fieldsOf(setupLetter) {
			delete(unread, f.name)
			// A field that is missing must not fall back on its example if a file describes the same thing.
			_, isOfSetup := setupField(f.key)
			isCorrectedModel := f.name == modelField.name && q.isCorrected()
			if isOfSetup && hasServer || isCorrectedModel {
				f.example = ""
			}
			if f.column != "" {
				f.options = q.columns()
			}
			value, r := s.validateField(f, q.get(f))
			if r != nil {
				return r
			}
			q.set(f, value)
		}
	}
	for _, other := range otherGPUs {
		for _, f := range []formField{other.gpu, other.price} {
			delete(unread, f.name)
			value, r := s.validateField(f, q.get(f))
			if r != nil {
				return r
			}
			q.set(f, value)
		}
	}
	if len(unread) > 0 {
		return refuse("", "This question has no field %q.", slices.Sorted(maps.Keys(unread))[0])
	}
	return nil
}

func (q *checkedForm) columns() []option {
	options := listed("")
	for _, log := range q.files[logFile] {
		options = append(options, listed(log.columns...)...)
	}
	return options
}

// validateField returns the plain form of a value, and refuses one that is not of the field's kind.
func (s *Server) validateField(f formField, value string) (string, *commandError) {
	options := s.catalogue.options(f)
	switch {
	case value == "" && f.required:
		return "", refuse(f.name, "“%s” needs a value.", f.label)
	case value == "", f.key == modelField.key: // a model that no setup serves may be unknown
	case f.key == gpuField.key:
		if gpuNamed(value) == "" {
			return "", refuse(f.name, "The catalogue has no GPU %q. Choose one from the list.", value)
		}
		return gpuNamed(value), nil
	case options != nil && !f.takesOthers:
		if !slices.ContainsFunc(options, func(o option) bool { return o.value == value }) {
			return "", refuse(f.name, "“%s” has no choice %q.", f.label, value)
		}
	case f.form != nil:
		if !f.form.MatchString(value) {
			return "", refuse(f.name, "“%s” cannot be %q. %s.", f.label, value, f.help)
		}
	default:
		plain, ok := f.plainNumber(value)
		if !ok {
			return "", refuse(f.name, "“%s” cannot be %q. Write a number, such as 2.5, 1,500 or 8k.", f.label, value)
		}
		return plain, nil
	}
	return value, nil
}

func (q *checkedForm) checkTraffic() *commandError {
	for _, log := range q.files[logFile] {
		for _, f := range slices.Backward(columnFields) {
			switch {
			case q.get(f) != "":
			case f.column != timeColumn && slices.Contains(log.unknown, f.column):
				return ask(f.name, "Which column of %s is which? Choose them under “Traffic”.", log.name)
			case f.column == timeColumn && log.untimed && q.axis() == byScale:
				return ask(axisField.name, "%s has no known arrival times. Choose their column, or count the load in another way.", log.name)
			}
		}
	}
	switch {
	case q.axis() == byScale && !q.hasLog():
		return ask(axisField.name, "The load is counted in multiples of a log. Drop that log, or count the load in another way.")
	case !q.isBatch() && q.get(ttftField) == "" && q.get(tpotField) == "":
		return refuse(ttftField.name, "Give a time for the first token, for each further token, or for both.")
	case q.systemPromptPercent() > 0 && q.systemPromptPercent()+toNumber(q.get(cachedField)) >= 100:
		return refuse(prefixField.name, "The system prompt and the earlier turns are parts of the prompt, so together they must be shorter.")
	case toNumber(q.get(cachedField)) >= 100:
		return refuse(cachedField.name, "%s must be below 100 %% of the prompt, but is %s %%.", cachedField.quotedLabel(), q.get(cachedField))
	}
	return nil
}

// checkLoadAndSLO checks the fields that become only a part of a flag's value, which the program's error would quote whole.
func (q *checkedForm) checkLoadAndSLO() *commandError {
	load := q.loadField()
	for _, f := range []formField{load, ttftField, tpotField, deadlineField} {
		if q.get(f) != "" && toNumber(q.get(f)) == 0 {
			return refuse(f.name, "%s must be above 0.", f.quotedLabel())
		}
	}

	isCount := q.axis() == byUsers || q.axis() == byConcurrency
	if isCount && q.load() != math.Trunc(q.load()) {
		return refuse(load.name, "%s must be a whole number of %s, but is %s.", load.quotedLabel(), q.unit(), q.get(load))
	}
	return nil
}

// systemPromptPercent returns the system prompt in per cent of the prompt.
func (v formValues) systemPromptPercent() float64 {
	return 100 * toNumber(v.get(prefixField)) / max(1, toNumber(v.get(inputField)))
}

func (s *Server) readModel(q *checkedForm) *commandError {
	text := q.get(modelField)
	isGiven := q.files[modelFile] != nil || text == "" && q.isCorrected()
	if isGiven || !slices.ContainsFunc(q.letters(), q.takesModel) {
		return nil
	}
	if text == "" {
		return ask(modelField.name, "Which model do you serve?")
	}
	q.model = s.catalogue.modelNamed(text)
	if q.model == "" {
		return refuse(modelField.name, "The catalogue has no model %q.", text)
	}
	return nil
}

// readEngine lets a version choose its engine. The key of a token budget depends on the engine, so if only another
// input names that, a run of one request tells it.
func (s *Server) readEngine(ctx context.Context, q *checkedForm, setupLetter string) {
	ofVersion, _, _ := strings.Cut(q.get(versionField.forSetup(setupLetter)), "-")
	q.engines[setupLetter] = cmp.Or(q.get(engineField.forSetup(setupLetter)), ofVersion)
	q.set(engineField.forSetup(setupLetter), q.engines[setupLetter])
	if q.engines[setupLetter] != "" || q.get(budgetField.forSetup(setupLetter)) == "" {
		return
	}
	if mayNameEngine := q.described(setupLetter) || q.isCorrected(); !mayNameEngine {
		return
	}
	var run struct{ Deployments []metrics.Deployment }
	c := q.withFit(q.server("simulate", setupLetter, except(setupFields, budgetField)...), setupLetter)
	_ = s.program.ask(ctx, c.with("--input=16", "--output=1", "--limit=1", "--arrival=burst"), &run, nil) // the card will show the error
	for _, d := range run.Deployments {
		q.engines[setupLetter] = d.Engine
	}
}
