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

// slowdownPercent is the error of the model that the second curve assumes.
const slowdownPercent = "25"

// argsFor returns the command-line arguments for the fields that have a value.
func (v formValues) argsFor(fields ...formField) (args []string) {
	for _, f := range fields {
		value := v.get(f)
		if value == "" {
			continue
		}
		if f.name == cachedField.name { // its flag counts the system prompt too
			value = formatDecimal(toNumber(value) + math.Ceil(1000*v.systemPromptPercent())/1000)
		}
		args = append(args, f.formatArg(value))
	}
	return args
}

// withFiles adds files to a command, each after a flag.
func (c command) withFiles(flag string, files ...upload) command {
	for _, file := range files {
		c = c.withArgs(flag + file.path)
		c.files = append(slices.Clip(c.files), file)
	}
	return c
}

// serverCommand returns a command with the launch line or the files of a setup, and all that [checkedForm.withSetup]
// adds.
func (q *checkedForm) serverCommand(name, setupLetter string, fields ...formField) command {
	c := command{args: []string{name}, launchLine: q.launchLine(setupLetter)}
	for _, file := range serverDescriptions(q.filesBySlot[serverSlot.forSetup(setupLetter).name]) {
		if file.kind == scriptFile {
			c.launchLine = file.script
			c.files = append(c.files, file)
		} else {
			c = c.withFiles("--deployment=", file)
		}
	}

	// "-" makes the program read the launch line from standard input.
	if c.launchLine != "" {
		c = c.withArgs(launchLineField.formatArg("-"))
	}
	return q.withSetup(c, setupLetter, fields)
}

// withSetup adds the model of a setup, its settings that no field holds, and some of its fields.
func (q *checkedForm) withSetup(cmd command, setupLetter string, fields []formField) command {
	if q.usesFormModel(setupLetter) && q.modelName != "" {
		cmd = cmd.withArgs(modelField.formatArg(q.modelName))
	} else if q.usesFormModel(setupLetter) {
		cmd = cmd.withFiles("--model=", q.filesBySlot[modelFile]...)
	}

	for _, file := range q.filesBySlot[settingsSlot.forSetup(setupLetter).name] {
		cmd.files = append(slices.Clip(cmd.files), file)
		for _, setting := range file.settings {
			if q.needsRebuilding() && keys.Within(setting.Key, "trace") { // see [checkedForm.withRebuildArgs]
				continue
			}

			// A field overrides the file, unless it is empty, or cannot be empty and still has its first value.
			f, hasField := q.fieldOf(setupLetter, setting.Key)
			isUntouched := q.get(f) == "" || (f.required && q.get(f) == f.example)
			if !hasField || isUntouched {
				cmd = cmd.withArgs("--set=" + setting.Key + "=" + string(setting.Value))
			}
		}
	}

	for _, f := range fields {
		// SGLang's token budget has another key, chunked_prefill_size.
		if f.name == tokenBudgetField.name && q.engineBySetup[setupLetter] == "sglang" {
			f.configKey = f.altConfigKey
		}
		cmd = cmd.withArgs(q.argsFor(f.forSetup(setupLetter))...)
	}
	return cmd
}

// withRequests adds the logs, or the lengths of assumed requests.
func (q *checkedForm) withRequests(c command) command {
	if q.rebuiltTraffic != nil {
		return c.withFiles("--trace=", q.rebuiltTraffic.file)
	}
	return c.withFiles("--trace=", q.filesBySlot[logFile]...).
		withArgs(q.argsFor(q.requestFields()...)...)
}

// withTraffic adds all but the servers and the kind of load to a command.
func (q *checkedForm) withTraffic(c command, setupLetter string) command {
	c = q.withFit(c, setupLetter)
	c = q.withRequests(c)
	if q.isBatch() {
		if hours := q.get(deadlineField); hours != "" {
			c = c.withArgs("--slo=makespan<="+hours+"h", "--attain=100%")
		}
		return c.withArgs(q.argsFor(q.loadField())...)
	}

	if q.loadKind() == byRate && q.get(burstsField) != "" {
		c = c.withArgs("--arrival=gamma").withArgs(q.argsFor(burstsField)...)
	}

	var bounds []string
	for _, f := range []formField{ttftField, tpotField} {
		if ms := q.get(f); ms != "" {
			bounds = append(bounds, f.name+"<="+ms+"ms")
		}
	}
	return c.withArgs("--slo=" + strings.Join(bounds, ",")).withArgs(q.argsFor(attainField)...)
}

// sweepCommand returns the command for all metrics of a setup: the user's load, the highest one, and both on slower
// servers. A batch has only one run.
func (q *checkedForm) sweepCommand(setup *setupResult) command {
	c := q.serverCommand("sweep", setup.letter, setupFields...)
	for _, f := range layoutFields {
		if setup.autoLayout != nil && setup.autoLayout.Settings[f.configKey] > 0 {
			c = c.withArgs(f.formatArg(strconv.Itoa(setup.autoLayout.Settings[f.configKey])))
		}
	}
	for _, r := range setup.repairs {
		c = c.withArgs("--set=" + r.Key + "=" + strconv.Itoa(r.Value))
	}

	c = q.withTraffic(c, setup.letter)
	if q.isBatch() {
		return c.withArgs("--vary=arrival=burst")
	}
	return c.withArgs(
		"--vary="+q.loadKind()+"="+q.get(q.loadField())+",max",
		"--model-error="+slowdownPercent+"%",
	)
}

// recommendCommand returns the command that searches for a fleet which keeps some fields of a setup. It lacks the GPUs.
func (q *checkedForm) recommendCommand(setupLetter string, fixedFields []formField) command {
	c := q.withTraffic(q.serverCommand("recommend", setupLetter, fixedFields...), setupLetter)
	if q.isBatch() {
		return c.withArgs("--arrival=burst")
	}
	return c.withArgs("--" + q.loadKind() + "=" + q.get(q.loadField()))
}

// explainCommand returns the command that compares a benchmark or an engine's log with a setup.
func (q *checkedForm) explainCommand(setupLetter string, file upload) command {
	fields := withoutFields(setupFields, priceField)

	// An engine's log describes its own server, so the setup's other fields are only changes to try.
	if file.kind == engineLog {
		fields = []formField{gpuField, workloadField}
	}

	c := q.serverCommand("explain", setupLetter, fields...)
	if file.kind == engineLog && filesOfKind(c.files, engineLog) != nil {
		c = q.withSetup(command{args: []string{"explain"}}, setupLetter, fields)
	}

	if q.hasCorrection() && filesOfKind(c.files, deploymentFile) == nil {
		c = c.withArgs(q.argsFromCorrection(setupLetter)...)
	}
	return c.withFiles("", file)
}

// argsFromCorrection returns arguments that fill empty fields from the uploaded correction, because "reprise explain"
// takes no correction.
func (q *checkedForm) argsFromCorrection(setupLetter string) (args []string) {
	correction := q.filesBySlot[fittedFile][0]
	add := func(applies bool, f formField, value string) {
		if applies && q.get(f) == "" {
			args = append(args, f.formatArg(value))
		}
	}

	add(true, gpuField.forSetup(setupLetter), correction.fittedGPU)
	add(!q.describesServer(setupLetter) && q.filesBySlot[modelFile] == nil, modelField, correction.fittedModel)
	add(
		!q.describesServer(setupLetter),
		tpField.forSetup(setupLetter),
		strconv.Itoa(max(1, correction.fittedServer.TensorParallel)),
	)
	add(!q.describesServer(setupLetter), engineField.forSetup(setupLetter), correction.fittedServer.Backend)
	return args
}

// readablePaths returns all that a command with uploads may read: the uploads, the user's catalogue, and the paths in a
// launch line that the user has typed. It returns nil for a command without uploads.
func (c command) readablePaths() (paths []string) {
	if c.files == nil {
		return nil
	}

	paths = []string{predict.ModelsFile(), c.outPath}
	for _, file := range c.files {
		paths = append(paths, file.path)
	}
	if c.launchLine == "" || filesOfKind(c.files, scriptFile) != nil {
		return paths
	}

	// Parse the launch line to learn which files and models it names.
	fleet, err := fleetcmd.ParseFleet(c.launchLine, func(path string) ([]byte, error) {
		paths = append(paths, path)
		return readFileHead(path)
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
