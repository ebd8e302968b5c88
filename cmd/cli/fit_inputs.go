package cli

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/plan/loadtest"
	"github.com/reprise-sim/reprise/internal/plan/logruns"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/trace"
)

func isSimulation(path string) bool {
	r, err := rundir.Open(path)
	return err == nil && r.Info.Kind != rundir.KindLive
}

var passLogField = lazyregexp.New(`(?i)\bt_(start|end)_ns|decode_reqs`)

// holdsRequests reports whether an argument of fit is a request log, a benchmark's result or a live sweep, rather
// than a pass log.
func holdsRequests(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		isFolder := err == nil && info.IsDir()
		return path == "-" || (isFolder && (logruns.IsLog(path) || loadtest.RunsIn(path) != nil))
	}

	in, err := trace.OpenInput(path)
	if err != nil {
		return false
	}
	head, _ := in.Head() // the reader of pass logs reports an error
	return len(head) > 0 && !passLogField.Match(head)
}

// measurementPaths expands the arguments of fit or explain into files and runs. A folder of repetitions or of a live
// sweep is replaced by its runs.
func measurementPaths(args []string) (paths []string, err error) {
	for _, path := range args {
		if _, err := os.Stat(path); err != nil && path != "-" {
			return nil, usererr.Of(err).Remedy(measurementRemedy)
		}

		result := stored.At(path)
		if result.Kind == stored.TwoSides {
			sides := stored.SideDirs(path)
			return nil, usererr.New("the folder %s holds two sides, whose servers differ", path).
				Remedy("Name either %s.", usererr.Or(sides[:]))
		}

		// Try the path as a run or its repetitions, and then as a live sweep. Anything else is kept as it is.
		runPaths, err := runs.Find(path)
		if err != nil {
			runPaths = loadtest.RunsIn(result.Dir)
		}
		if runPaths == nil {
			runPaths = []string{path}
		}
		paths = append(paths, runPaths...)
	}
	return paths, nil
}

// isOnCommandLine reports whether a key was set by a flag or by --set.
func (f *correctionFlags) isOnCommandLine(cmd *cobra.Command, key string) bool {
	byFlag := func(k tunable.Flag) bool {
		return keys.Within(key, k.Key) && cmd.Flags().Changed(k.Name)
	}
	bySet := func(assignment string) bool {
		name, _, _ := strings.Cut(assignment, "=")
		name = strings.TrimSpace(name)
		return keys.Within(key, name) || keys.Within(name, key)
	}
	return slices.ContainsFunc(f.keyFlags.shortFlags, byFlag) || slices.ContainsFunc(f.set, bySet)
}

// withoutFileKeys returns base without the keys in a section, except those set by a flag or by --set.
func (f *correctionFlags) withoutFileKeys(cmd *cobra.Command, base *config.Base, section string) *config.Base {
	for _, leaf := range base.Leaves() {
		if keys.Within(leaf.Path, section) && !f.isOnCommandLine(cmd, leaf.Path) {
			base = base.Without(leaf.Path)
		}
	}

	// A warm-up that has lost its length would be refused.
	if warmUp := base.Written().Metrics.WarmUp; warmUp != nil && warmUp.Tasks == nil && warmUp.Seconds == nil {
		base = base.Without("metrics.warm_up")
	}
	return base
}

// loadServerConfig returns the configuration of the measured servers, and the load that the flags state.
// Without --config, simulations describe their own servers. paths is nil for the runs of --target.
func (f *fitFlags) loadServerConfig(
	cmd *cobra.Command, paths []string,
) (base *config.Base, pace measurement.Pace, err error) {
	flags := cmd.Flags()
	if flags.Changed("input") && (paths == nil || slices.ContainsFunc(paths, holdsMetrics) || slices.ContainsFunc(paths, isEngineLog)) {
		return nil, pace, usererr.New("--input applies only to a file with a row for each request").OfFlag("--input").
			Remedy("Remove it, because this measurement shows the lengths of its prompts.")
	}

	sources := config.Sources{Traceless: true, Set: f.correction.set}
	onlyRuns := !slices.ContainsFunc(paths, func(path string) bool { return stored.In(path).Kind != stored.Run })
	usesRunConfig := f.configFile == "" &&
		onlyRuns &&
		paths != nil &&
		isSimulation(paths[0]) &&
		!flags.Changed("server-command") &&
		!flags.Changed("deployment")
	if f.configFile != "" {
		sources.File = stored.WithSetups(f.configFile)[0]
	} else if usesRunConfig {
		sources.File = filepath.Join(paths[0], rundir.InfoFile)
	}

	// A preset is the name of a backend with an optional suffix, or "plain", which names no backend.
	if preset := f.settings.Engine; flags.Changed("engine") {
		backend, _, _ := strings.Cut(preset, "-")
		if backend != "plain" {
			sources.Short = append(sources.Short, config.Short{
				Flag: "--engine",
				Set:  fmt.Sprintf("engine.backend=%q", backend),
			})
		}
		if backend != preset || preset == "plain" {
			sources.Short = append(sources.Short, config.Short{
				Flag: "--engine",
				Set:  fmt.Sprintf("latency.engine=%q", preset),
			})
		}
	}

	if rate := flags.Lookup("rate"); slices.Contains([]string{"inf", "infinity"}, strings.ToLower(rate.Value.String())) {
		pace.Rate = math.Inf(1)
		rate.Changed = false // arrival.rate takes only finite numbers
	}

	if err := f.correction.keyFlags.applyToSources(flags, &sources); err != nil {
		return nil, pace, err
	}
	base, err = loadBaseToRun(cmd, sources)
	if err != nil {
		return nil, pace, err
	}

	// The trace section of a configuration file describes the trace that was replayed, not the runs' logs.
	if onlyRuns {
		base = f.correction.withoutFileKeys(cmd, base, "trace")
	}

	// The autoscaler that a search has proposed is no part of the servers that --instances counts.
	isProposed := stored.OfSetup(sources.File).Kind == stored.Recommendation &&
		base.Fixes("cluster.scaling.policy") &&
		!f.correction.isOnCommandLine(cmd, "cluster.scaling")
	if isProposed && flags.Changed("instances") {
		base = base.Without("cluster.scaling")
	}

	// --target sends its own loads, so the warm-up and window in a configuration file do not apply.
	if paths == nil {
		base = f.correction.withoutFileKeys(cmd, base, "metrics")
	}

	// --gpu and --model replace the latency settings of the simulation.
	if usesRunConfig && flags.Changed("gpu") && flags.Changed("model") {
		for _, key := range []string{
			"model", "path", "speedup", "decode_speedup", "request_us", "prompt_token_us", "prefill_ms", "decode_ms",
		} {
			base = f.correction.withoutFileKeys(cmd, base, "latency."+key)
		}
	}

	arrival := &base.Written().Arrival
	if f.correction.isOnCommandLine(cmd, "arrival.rate") && arrival.Rate != nil {
		pace.Rate = *arrival.Rate
	}
	if f.correction.isOnCommandLine(cmd, "arrival.concurrency") && arrival.Concurrency != nil {
		pace.Concurrency = *arrival.Concurrency
	}
	if checkOf(cmd) != nil {
		return nil, pace, f.endCheck(cmd, base, pace, paths)
	}

	logs := base.Written().Trace
	logs.Path = paths
	protectTextOfLog(&logs)
	return base, pace, nil
}

// endCheck is [endCheck] for a command that compares measurements with the servers that base describes.
func (f *fitFlags) endCheck(cmd *cobra.Command, base *config.Base, pace measurement.Pace, paths []string) error {
	// The GPU and the model may otherwise come from the measurements, which a check does not read.
	if _, err := base.Resolve(); err != nil || base.Written().Latency.GPU == "" {
		return errUncheckable
	}
	checkOf(cmd).findings.Join(slices.Concat(f.unusedKeyFindings(cmd, base, pace), findingsOfBase(base, nil))...)
	return endCheckOfFiles(cmd, paths...)
}

// unusedByFit are the keys and sections that say nothing of the measured servers or of their files.
var unusedByFit = []string{"arrival", "limits", "sla", "output", "cluster.faults", "cluster.usd_per_gpu_hour",
	"trace.path", "trace.input", "trace.output", "trace.cached", "trace.spread", "trace.pause_s"}

// unusedKeyFindings reports the keys that a correction does not read. Keys on the command line get a caution. Keys in a
// configuration file are expected there, and get only a note.
// Keys stored in a run were meant for that run, and get no finding.
func (f *fitFlags) unusedKeyFindings(
	cmd *cobra.Command, base *config.Base, pace measurement.Pace,
) (findings metrics.Findings) {
	const reason = "a fit takes its load from the measurements and needs only the servers' settings"
	hasOwnFile := f.configFile != "" && stored.In(f.configFile).Kind != stored.Run
	var commandLineKeys, fileKeys []string
	for _, key := range keys.Diff(new(config.Defaults()), base.Written()) {
		setsPace := pace != (measurement.Pace{}) &&
			slices.Contains([]string{"arrival.rate", "arrival.concurrency", "arrival.mode"}, key)
		setsLengths := (key == "trace.spread" || key == "trace.input") && base.Written().Trace.Output == nil
		switch {
		case setsPace, setsLengths,
			!slices.ContainsFunc(unusedByFit, func(section string) bool { return keys.Within(key, section) }):
		case f.correction.isOnCommandLine(cmd, key):
			commandLineKeys = append(commandLineKeys, key)
		case hasOwnFile && key != "trace.path" && base.Mentions(key):
			fileKeys = append(fileKeys, key)
		}
	}

	findings.Join(noEffectFinding(namesAsTyped(base, commandLineKeys), reason, metrics.Caution)...)
	findings.Join(noEffectFinding(fileKeys, reason, metrics.Note)...)
	return findings
}

// instanceCountWarning warns if --config describes several instances but the replay at path had one target. Such a
// target is more often a single server than a router.
func (f *fitFlags) instanceCountWarning(
	cmd *cobra.Command, base *config.Base, path string,
) (findings metrics.Findings) {
	n := base.Written().Cluster.NumInstances
	if f.configFile == "" || n == nil || *n == 1 || f.correction.isOnCommandLine(cmd, "cluster.num_instances") {
		return nil
	}
	if r, err := rundir.Open(path); err == nil && r.Info.Live != nil && len(r.Info.Live.Targets) == 1 {
		findings.Add("description_in_doubt",
			"%s was sent to one address, but %s has %d instances: state --instances 1 for a single server, or %d for their router.",
			path, f.configFile, *n, *n)
	}
	return findings
}

// remarker returns a function that prints a remark on how a measurement was read, unless --quiet is given.
func remarker(cmd *cobra.Command) func(text string) {
	return func(text string) {
		if isQuiet, _ := cmd.Flags().GetBool("quiet"); !isQuiet { // a command without the flag is not quiet
			printRemark(cmd.ErrOrStderr(), text)
		}
	}
}

// remarkOnReading prints each of the loads' remarks once.
func remarkOnReading(cmd *cobra.Command, loads []*measurement.Load) {
	var remarks []string
	for _, load := range loads {
		for _, text := range load.Remarks {
			remarks = lists.AppendMissing(remarks, text)
		}
	}
	for _, text := range remarks {
		remarker(cmd)(text)
	}
}
