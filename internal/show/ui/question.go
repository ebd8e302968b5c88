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

// values are those of a form or a URL.
type values url.Values

// get returns the value of a field, or that of the example if the field is missing.
func (v values) get(f field) string {
	if given := v[f.name]; given != nil {
		return strings.TrimSpace(given[0])
	}
	return f.example
}

func (v values) set(f field, value string) { v[f.name] = []string{value} }

// letters returns those of the setups. Without any, there is the first.
func (v values) letters() []string {
	return slices.DeleteFunc(slices.Clone(letters), func(x string) bool { return x != letters[0] && v[gpuField.of(x).name] == nil })
}

// nextLetter returns that of a free card, or else of the last.
func (v values) nextLetter() string {
	free := lists.Where(letters, func(x string) bool { return !slices.Contains(v.letters(), x) })
	return append(free, letters[len(letters)-1])[0]
}

func (v values) line(x string) string { return v.get(lineField.of(x)) }

// takesModel reports whether a setup serves the model under "Model".
func (v values) takesModel(x string) bool { return !v.described(x) || v.get(renameField.of(x)) != "" }

func (v values) hasLog() bool { return len(v.ids(logSlot)) > 0 }

// axis returns the kind of load.
func (v values) axis() string {
	if v[axisField.name] == nil && v.hasLog() {
		return byScale
	}
	return v.get(axisField)
}

func (v values) isBatch() bool { return v.axis() == byBatch }

func (v values) loadField() field {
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

func (v values) load() float64 { return toNumber(v.get(v.loadField())) }

// shapeFields returns the fields that describe the requests.
func (v values) shapeFields() []field {
	if v.hasLog() || v.axis() == byScale {
		return logFields
	}
	fields := []field{inputField, outputField, spreadField, prefixField, contentField}
	if !v.isBatch() { // which has no conversations
		fields = append(fields, cachedField)
	}
	if v.axis() == byUsers {
		fields = append(fields, pauseField)
	}
	return append(fields, imageFields...)
}

// trafficFields returns the fields outside the setups that apply. The browser hides the others.
func (v values) trafficFields() []field {
	fields := append([]field{axisField, v.loadField()}, v.shapeFields()...)
	if v.isBatch() {
		return append(fields, deadlineField)
	}
	if v.axis() == byRate {
		fields = append(fields, burstsField)
	}
	return append(fields, ttftField, tpotField, attainField)
}

// fieldsOf returns the fields that bear on a setup.
func (v values) fieldsOf(x string) []field {
	fields := append(v.trafficFields(), modelField)
	for _, f := range setupFields {
		fields = append(fields, f.of(x))
	}
	return fields
}

// fieldOf returns the field that sets a key for a setup.
func (v values) fieldOf(x, key string) (f field, ok bool) {
	for _, f := range v.fieldsOf(x) {
		if f.sets(key) {
			return f, true
		}
	}
	return f, false
}

// question is a form whose values have the right shape. It spells command lines, and the program judges them.
type question struct {
	values
	model   string              // as the catalogue names it; "" if other inputs name all models
	files   map[string][]upload // by their slots
	engines map[string]string   // by the letters of the setups that have a token budget
	rebuilt *rebuiltTraffic     // nil unless the logs hold only what servers have counted

	contradicted bool // a benchmark lies outside the range of the first setup
}

// read checks a form. Models and GPUs must be names of the catalogue, because their flags also take paths.
func (s *Server) read(ctx context.Context, v values) (*question, *refusal) {
	q := &question{values: maps.Clone(v), files: map[string][]upload{}, engines: map[string]string{}}
	q.set(axisField, v.axis())
	for _, step := range []func(*question) *refusal{s.readFiles, s.readFields, (*question).checkTraffic, (*question).checkLoadAndSLO, s.readModel} {
		if r := step(q); r != nil {
			return nil, r
		}
	}
	for _, x := range q.letters() {
		mayNameGPU := q.isCorrected() && q.usesFit(x) || q.isDeployed(x)
		if q.get(gpuField.of(x)) == "" && !mayNameGPU {
			return nil, ask(gpuField.of(x).name, "Which GPU does setup %s have?", strings.ToUpper(x))
		}
		s.readEngine(ctx, q, x)
	}
	return q, nil
}

// isCorrected reports whether a fitted model describes its server.
func (q *question) isCorrected() bool {
	return slices.ContainsFunc(q.files[fittedFile], func(u upload) bool { return u.model != "" })
}

// leavesLayout reports whether nothing says on how many GPUs a setup runs. A server that was measured, or whose KV cache
// size is given, has a layout of its own.
func (q *question) leavesLayout(x string) bool {
	isStated := q.get(tpField.of(x)) != "" || q.described(x) || q.files[settingsSlot.of(x).name] != nil
	isMeasured := x == letters[0] && (q.files[benchmarkFile] != nil || q.needsRebuilding())
	hasOwnFigures := q.isCorrected() && q.usesFit(x) || q.get(cacheSizeField.of(x)) != ""
	return !isStated && !isMeasured && !hasOwnFigures
}

// readFields gives each field its plain value.
func (s *Server) readFields(q *question) *refusal {
	unread := maps.Clone(q.values)
	for _, one := range q.slots() {
		delete(unread, one.name)
	}
	for _, x := range q.letters() {
		for _, f := range sourceFields {
			delete(unread, f.of(x).name)
		}
		hasServer := q.isCorrected() || q.files[serverSlot.of(x).name] != nil
		for _, f := range q.fieldsOf(x) {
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
			value, r := s.check(f, q.get(f))
			if r != nil {
				return r
			}
			q.set(f, value)
		}
	}
	for _, other := range otherGPUs {
		for _, f := range []field{other.gpu, other.price} {
			delete(unread, f.name)
			value, r := s.check(f, q.get(f))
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

func (q *question) columns() []option {
	options := listed("")
	for _, log := range q.files[logFile] {
		options = append(options, listed(log.columns...)...)
	}
	return options
}

// check returns the plain form of a value, and refuses one that is not of the field's kind.
func (s *Server) check(f field, value string) (string, *refusal) {
	options := s.catalogue.options(f)
	switch {
	case value == "" && f.needed:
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

func (q *question) checkTraffic() *refusal {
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
	case q.systemShare() > 0 && q.systemShare()+toNumber(q.get(cachedField)) >= 100:
		return refuse(prefixField.name, "The system prompt and the earlier turns are parts of the prompt, so together they must be shorter.")
	case toNumber(q.get(cachedField)) >= 100:
		return refuse(cachedField.name, "%s must be below 100 %% of the prompt, but is %s %%.", cachedField.quotedLabel(), q.get(cachedField))
	}
	return nil
}

// checkLoadAndSLO checks the fields that become only a part of a flag's value, which the program's error would quote whole.
func (q *question) checkLoadAndSLO() *refusal {
	load := q.loadField()
	for _, f := range []field{load, ttftField, tpotField, deadlineField} {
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

// systemShare returns the system prompt in per cent of the prompt.
func (v values) systemShare() float64 {
	return 100 * toNumber(v.get(prefixField)) / max(1, toNumber(v.get(inputField)))
}

func (s *Server) readModel(q *question) *refusal {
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
func (s *Server) readEngine(ctx context.Context, q *question, x string) {
	ofVersion, _, _ := strings.Cut(q.get(versionField.of(x)), "-")
	q.engines[x] = cmp.Or(q.get(engineField.of(x)), ofVersion)
	q.set(engineField.of(x), q.engines[x])
	if q.engines[x] != "" || q.get(budgetField.of(x)) == "" {
		return
	}
	if mayNameEngine := q.described(x) || q.isCorrected(); !mayNameEngine {
		return
	}
	var run struct{ Deployments []metrics.Deployment }
	c := q.withFit(q.server("simulate", x, except(setupFields, budgetField)...), x)
	_ = s.program.ask(ctx, c.with("--input=16", "--output=1", "--limit=1", "--arrival=burst"), &run, nil) // the card will show the error
	for _, d := range run.Deployments {
		q.engines[x] = d.Engine
	}
}
