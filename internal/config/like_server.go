package config

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/trace"
)

// Like turns a recorded server into configuration keys. The value is "" for a key that the
// server did not report, or whose GPU or model is not known.
func Like(s *trace.Server) map[string]string {
	valuesByKey := map[string]string{
		rulesKey:       "",
		tunable.GPU:    "",
		tunable.Blocks: textIf(s.NumBlocks > 0, strconv.Itoa(s.NumBlocks)),
	}
	command, _, _ := servercmd.FromReport(s) // on an error, the command keeps the arguments before the invalid one
	if translation, err := command.Translate(nil); err == nil {
		for _, setting := range translation.Settings {
			valuesByKey[setting.Key] = strings.Trim(setting.Value, `"`)
		}
		valuesByKey[numInstancesKey] = textIf(s.Parallel.Data > 0 && valuesByKey[tunable.DataParallel] == "",
			strconv.Itoa(translation.Replicas))
	}

	if rules, _ := releases.RulesFor(s.Engine, command.Version); command.Version != "" {
		valuesByKey[rulesKey] = cmp.Or(rules, s.Engine)
	}
	if s.Args["num_speculative_tokens"] != nil || s.Args["speculative_algorithm"] != nil {
		valuesByKey[tunable.Drafts] = "" // servers do not report acceptance rates
	}

	valuesByKey[tunable.Engine] = s.Engine
	valuesByKey[tunable.Model] = ""
	maps.Copy(valuesByKey, hardwareOf(s))
	maps.Copy(valuesByKey, simulatedEngineOf(s))
	return valuesByKey
}

// simulatedEngineOf returns the keys of the engine and the rules that reprise serve simulated, or nil for other servers.
func simulatedEngineOf(s *trace.Server) map[string]string {
	backend, rules, isSimulated := strings.Cut(s.Simulates, "/")
	if !isSimulated {
		return nil
	}
	return map[string]string{tunable.Engine: backend, rulesKey: rules}
}

// withoutServedAPI removes from a report of reprise serve what only describes its API, which is that of one version of
// vLLM. It also returns [simulatedEngineOf], unless the user has chosen another engine.
func (c *Config) withoutServedAPI(report *serverinfo.Report) (_ *serverinfo.Report, engineByKey map[string]string) {
	engineByKey = simulatedEngineOf(&report.Server)
	if engineByKey == nil {
		return report, nil
	}

	backend := cmp.Or(c.explicitValue(tunable.Engine), engineByKey[tunable.Engine])
	if backend != engineByKey[tunable.Engine] {
		engineByKey = nil
	}

	simulated := *report
	simulated.Version = ""
	if simulated.Engine != backend {
		simulated.Engine = ""
	}
	return &simulated, engineByKey
}

// applyRecordedServer applies the report in the header of the trace.
func (c *Config) applyRecordedServer(printLine func(string)) error {
	files := c.Trace
	if len(files.Path) == 0 || slices.Contains(files.Path, "-") {
		return usererr.New("the trace must be the file of a recording, whose header describes the server").
			Remedy("Name a file that reprise record wrote, or remove --like-server.")
	}

	t, err := files.Open()
	if err != nil {
		return err
	}
	if t.Header().Server == nil {
		return usererr.New("the header of %s describes no server", strings.Join(files.Path, ", ")).
			Remedy("Use recordings that reprise record made on one server, or replace --like-server with --model and --gpu.")
	}

	err = c.applyReport(&serverinfo.Report{Name: files.Path[0], Server: *t.Header().Server}, false)
	for _, line := range c.sourceLines() {
		printLine(line)
	}
	return err
}
