package ui

import (
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/latency/predict"
)

// slowerBy is the error of the model that the second curve assumes.
const slowerBy = "25"

// arguments spells the fields that have a value.
func (v formValues) arguments(fields ...formField) (args []string) {
	for _, f := range fields {
		value := v.get(f)
		if value == "" {
			continue
		}
		if f.name == cachedField.name { // its flag counts the system prompt too
			value = decimal(toNumber(value) + math.Ceil(1000*v.systemPromptPercent())/1000)
		}
		args = append(args, f.argument(value))
	}
	return args
}

// withFiles adds files to a command, each after a flag.
func (c command) withFiles(flag string, files ...upload) command {
	for _, file := range files {
		c = c.with(flag + file.path)
		c.files = append(slices.Clip(c.files), file)
	}
	return c
}

// server returns a command with the launch line or the files of a setup, and then as [checkedForm.withSetup] does.
func (q *checkedForm) server(name, setupLetter string, fields ...formField) command {
	c := command{args: []string{name}, line: q.line(setupLetter)}
	for _, file := range describing(q.files[serverSlot.forSetup(setupLetter).name]) {
		if file.kind == scriptFile {
			c.line = file.script
			c.files = append(c.files, file)
		} else {
			c = c.withFiles("--deployment=", file)
		}
	}
	if c.line != "" {
		c = c.with(lineField.argument("-"))
	}
	return q.withSetup(c, setupLetter, fields)
}

// withSetup adds the model of a setup, its settings that no field holds, and some of its fields.
func (q *checkedForm) withSetup(c command, setupLetter string, fields []formField) command {
	if q.takesModel(setupLetter) && q.model != "" {
		c = c.with(modelField.argument(q.model))
	} else if q.takesModel(setupLetter) {
		c = c.withFiles("--model=", q.files[modelFile]...)
	}
	for _, file := range q.files[settingsSlot.forSetup(setupLetter).name] {
		c.files = append(slices.Clip(c.files), file)
		for _, m := range file.settings {
			if q.needsRebuilding() && keys.Within(m.Key, "trace") { // see [checkedForm.rebuilding]
				continue
			}
			// A field overrides the file, unless it is empty, or cannot be empty and still has its first value.
			f, hasField := q.fieldOf(setupLetter, m.Key)
			isUntouched := q.get(f) == "" || f.required && q.get(f) == f.example
			if !hasField || isUntouched {
				c = c.with("--set=" + m.Key + "=" + string(m.Value))
			}
		}
	}
	for _, f := range fields {
		if f.name == budgetField.name && q.engines[setupLetter] == "sglang" {
			f.key = f.otherKey
		}
		c = c.with(q.arguments(f.forSetup(setupLetter))...)
	}
	return c
}

// withRequests adds the logs, or the lengths of assumed requests.
func (q *checkedForm) withRequests(c command) command {
	if q.rebuilt != nil {
		return c.withFiles("--trace=", q.rebuilt.file)
	}
	return c.withFiles("--trace=", q.files[logFile]...).with(q.arguments(q.shapeFields()...)...)
}

// withTraffic adds all but the servers and the kind of load to a command.
func (q *checkedForm) withTraffic(c command, setupLetter string) command {
	c = q.withFit(c, setupLetter)
	c = q.withRequests(c)
	if q.isBatch() {
		if hours := q.get(deadlineField); hours != "" {
			c = c.with("--slo=makespan<="+hours+"h", "--attain=100%")
		}
		return c.with(q.arguments(q.loadField())...)
	}
	if q.axis() == byRate && q.get(burstsField) != "" {
		c = c.with("--arrival=gamma").with(q.arguments(burstsField)...)
	}
	var bounds []string
	for _, f := range []formField{ttftField, tpotField} {
		if ms := q.get(f); ms != "" {
			bounds = append(bounds, f.name+"<="+ms+"ms")
		}
	}
	return c.with("--slo=" + strings.Join(bounds, ",")).with(q.arguments(attainField)...)
}

// sweep returns the command for all figures of a setup: the user's load, the highest one, and both on slower servers.
// A batch has only one run.
func (q *checkedForm) sweep(u *setup) command {
	c := q.server("sweep", u.letter, setupFields...)
	for _, f := range layoutFields {
		if u.layout != nil && u.layout.Settings[f.key] > 0 {
			c = c.with(f.argument(strconv.Itoa(u.layout.Settings[f.key])))
		}
	}
	for _, r := range u.repairs {
		c = c.with("--set=" + r.Key + "=" + strconv.Itoa(r.Value))
	}
	c = q.withTraffic(c, u.letter)
	if q.isBatch() {
		return c.with("--vary=arrival=burst")
	}
	return c.with("--vary="+q.axis()+"="+q.get(q.loadField())+",max", "--model-error="+slowerBy+"%")
}

// recommend returns the command that searches for a fleet which keeps some fields of a setup. It lacks the GPUs.
func (q *checkedForm) recommend(setupLetter string, kept []formField) command {
	c := q.withTraffic(q.server("recommend", setupLetter, kept...), setupLetter)
	if q.isBatch() {
		return c.with("--arrival=burst")
	}
	return c.with("--" + q.axis() + "=" + q.get(q.loadField()))
}

// explain returns the command that holds a benchmark or an engine's log against a setup.
func (q *checkedForm) explain(setupLetter string, file upload) command {
	fields := except(setupFields, priceField)
	if file.kind == engineLog { // it knows its server, so the other fields are changes to try
		fields = []formField{gpuField, workloadField}
	}
	c := q.server("explain", setupLetter, fields...)
	if file.kind == engineLog && ofKind(c.files, engineLog) != nil {
		c = q.withSetup(command{args: []string{"explain"}}, setupLetter, fields)
	}
	if q.isCorrected() && ofKind(c.files, deploymentFile) == nil {
		c = c.with(q.leftToCorrection(setupLetter)...)
	}
	return c.withFiles("", file)
}

// leftToCorrection spells the empty fields for which a correction stands, because explain takes none.
func (q *checkedForm) leftToCorrection(setupLetter string) (args []string) {
	measured := q.files[fittedFile][0]
	add := func(applies bool, f formField, value string) {
		if applies && q.get(f) == "" {
			args = append(args, f.argument(value))
		}
	}
	add(true, gpuField.forSetup(setupLetter), measured.gpu)
	add(!q.described(setupLetter) && q.files[modelFile] == nil, modelField, measured.model)
	add(!q.described(setupLetter), tpField.forSetup(setupLetter), strconv.Itoa(max(1, measured.server.TensorParallel)))
	add(!q.described(setupLetter), engineField.forSetup(setupLetter), measured.server.Backend)
	return args
}

// readable returns all that a command with uploads may read: those, the user's catalogue, and what a launch line
// names that the user has typed. It returns nil for a command without uploads.
func (c command) readable() (paths []string) {
	if c.files == nil {
		return nil
	}
	paths = []string{predict.ModelsFile(), c.out}
	for _, file := range c.files {
		paths = append(paths, file.path)
	}
	if c.line == "" || ofKind(c.files, scriptFile) != nil {
		return paths
	}
	fleet, err := fleetcmd.ParseFleet(c.line, func(path string) ([]byte, error) {
		paths = append(paths, path)
		return beginning(path)
	})
	if err != nil { // the command will say so
		return paths
	}
	for _, pool := range fleet.Pools {
		model := pool.Command().Model()
		paths = append(paths, model)
		if cached := hub.Cached(model); cached != nil {
			paths = append(paths, filepath.Join(cached.Dir, "..", "..")) // the repository of the snapshot
		}
	}
	return paths
}
