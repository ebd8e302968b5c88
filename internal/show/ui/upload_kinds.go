package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/traffic"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/sheet"
)

// The kinds of uploads.
const (
	logFile        = "log" // a request log, a recording, or any other trace
	benchmarkFile  = "benchmark"
	fittedFile     = "fitted"
	modelFile      = "config"     // a model's config.json
	deploymentFile = "deployment" // a manifest or a compose file
	engineLog      = "engine-log"
	logExcerpt     = "log-excerpt" // an engine log without the start-up lines that describe its server
	scriptFile     = "script"      // a launch line in a file
	settingsFile   = "settings"    // a configuration of Reprise
	fleetSettings  = "fleet"       // not a file: the settings of a search's fleet that have no field
)

// maxDescriptionBytes is how much of a file is searched for the description of a model or a server.
const maxDescriptionBytes = 4 << 20

// fewTasks is the number of agent tasks below which a log counts as a sample,
// whose start times do not represent a real load.
const fewTasks = 100

// benchmarkFormats are the formats of traces that benchmark tools write as their results.
var benchmarkFormats = []string{"vllm-bench", "guidellm", "aiperf-profile"}

var (
	deploymentKey = regexp.MustCompile(`(?m)^["']?(apiVersion|services)["']? *:`)
	// looseModelPattern matches a config.json that is not strict JSON, such as one with the Infinity of Mamba models.
	looseModelPattern   = regexp.MustCompile(`^(\s|(//|#).*)*\{\s*\n(?s:.*)"num_hidden_layers"\s*:`)
	gpuCataloguePattern = regexp.MustCompile(`(?i)^(\s|"?#.*)*[\w",;\t ]*\bbf16_tflops\b`)
	sectionKey          = regexp.MustCompile(`(?m)^(trace|engine|latency|cluster|sla) *:\s*($|[{#])`)
)

// whyUnusable returns the reason why the page cannot use a file that only the command line accepts,
// or "" for other files.
func whyUnusable(text []byte) string {
	switch gjson.GetBytes(text, "schema").Str {
	case rundir.InfoSchema, metrics.SummarySchema, study.SweepSchema, study.RecommendationSchema:
		return "it is the result of an earlier run. Drop that run’s configuration and log, or see its report with reprise ui FOLDER."
	}
	if gpuCataloguePattern.Match(text) {
		return "it is a catalogue of GPUs, and the page has only the GPUs of its list."
	}
	return ""
}

// detectConfigKind returns the kind of a file that describes a model or a server, or "".
func detectConfigKind(text []byte) string {
	hasKey := func(keys ...string) bool {
		return json.Valid(text) && slices.ContainsFunc(gjson.GetManyBytes(text, keys...), gjson.Result.Exists)
	}
	switch {
	case gjson.GetBytes(text, "schema").Str == fit.CardSchema:
		return fittedFile
	case hasKey("model_type", "architectures", "num_hidden_layers") ||
		(!json.Valid(text) && looseModelPattern.Match(text)):
		return modelFile
	case hasKey("apiVersion", "services") || deploymentKey.Match(text):
		return deploymentFile
	case sectionKey.Match(text):
		return settingsFile
	}
	return ""
}

// readFileHead returns the first part of a file as UTF-8.
func readFileHead(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	r, err := textfile.NewReader(file)
	if err != nil {
		return nil, err
	}

	text, err := io.ReadAll(io.LimitReader(r, maxDescriptionBytes))
	return textfile.Clean(text), err
}

// identifyUpload sets the kind of an upload, and the fields that belong to that kind. If no reader accepts the file, it
// returns the error from reading the file as a log.
func (s *Server) identifyUpload(ctx context.Context, file *upload) (err error) {
	text, _ := readFileHead(file.path) // the log reader will report an unreadable file
	if why := whyUnusable(text); why != "" {
		return fmt.Errorf("%s is not used, because %s", file.name, why)
	}

	file.kind = detectConfigKind(text)
	switch file.kind {
	case fittedFile:
		file.fittedModel = gjson.GetBytes(text, "settings.model_name").Str
		file.fittedGPU = gjson.GetBytes(text, "settings.gpu").Str
		file.missesTTFT = gjson.GetBytes(text, `findings.#(code=="ttft_unexplained")`).Exists()
		file.hasConfigWarning = gjson.GetBytes(text, `findings.#(code=="description_in_doubt")`).Exists()

		// The error can be ignored, because the program validates the file.
		_ = json.Unmarshal([]byte(gjson.GetBytes(text, "deployment").Raw), &file.fittedServer)
	case settingsFile:
		file.settings, err = readSettings(file.name, text)
	case "":
		err = s.identifyByProgram(ctx, file, text)
	}
	return err
}

// identifyByProgram finds the kind of an upload by trying the program's readers on it.
func (s *Server) identifyByProgram(ctx context.Context, file *upload, text []byte) error {
	cmd := command{files: []upload{*file}}
	var log struct {
		Format       string
		Tasks, Calls int
		Untimed      int `json:"untimed_tasks"`
	}
	err := s.executor.runJSON(ctx, cmd.withArgs("trace", "validate", file.path), &log, nil)

	// A file that is not a trace, or from whose counters a trace must be rebuilt, may be an engine log.
	lacksRequestRows := err != nil || log.Format == frommetrics.Format
	switch kind := enginelog.KindOf(file.path); {
	case lacksRequestRows && kind == enginelog.Alone:
		file.kind = logExcerpt
		if hasStartupLines(file.path) {
			file.kind = engineLog
		}
		file.hasRequests = err == nil
	case lacksRequestRows && kind == enginelog.WithResult:
		file.kind = benchmarkFile
	case err == nil && !slices.Contains(benchmarkFormats, log.Format):
		file.kind = logFile
		file.isPrometheus = lacksRequestRows && !frommetrics.IsFile(text)
		file.numTasks = log.Tasks
		file.numCalls = log.Calls
		file.lacksTimes = log.Untimed > 0
		if file.lacksTimes && log.Calls == log.Tasks {
			file.columns, _ = unknownColumns(file.path)
		}
	case err != nil && asCommandError(err).needsMatch():
		file.kind = logFile
		file.isPrometheus = true
	case err == nil, !traffic.IsSavedPage(file.path) && s.executor.runJSON(ctx, cmd.withArgs("explain", file.path), &struct{}{}, nil) == nil:
		file.kind = benchmarkFile
	case isLaunchScript(text):
		file.kind = scriptFile
		file.script = string(text)
	default:
		// What remains is usable only as a table whose columns the user can assign.
		file.kind = logFile
		file.columns, file.missingRoles = unknownColumns(file.path)
		file.lacksTimes = slices.Contains(file.missingRoles, timeColumn)
		if file.columns == nil {
			return errors.New(formValues{}.errorText(allSetupLetters[0], asCommandError(err)))
		}
	}
	return nil
}

func hasStartupLines(path string) bool {
	log, err := enginelog.Open(path)
	return err == nil && log.Arguments != ""
}

func isLaunchScript(text []byte) bool {
	_, err := fleetcmd.ParseFleet(string(text), func(string) ([]byte, error) {
		return []byte("{}"), nil
	})
	return err == nil
}

func unknownColumns(path string) (names, missingRoles []string) {
	in, err := trace.OpenInput(path)
	if err != nil {
		return nil, nil
	}
	head, _ := in.Head() // after an error, no columns are found
	return sheet.Unknown(head)
}
