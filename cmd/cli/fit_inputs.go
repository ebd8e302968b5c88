package cli

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/loadtest"
	"github.com/reprise-sim/reprise/internal/questions/logruns"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/servers/traffic"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

func isRun(path string) bool { return exists(filepath.Join(path, rundir.InfoFile)) }

func isSimulation(path string) bool {
	r, err := rundir.Open(path)
	return err == nil && r.Info.Kind != rundir.KindLive
}

var passField = regexp.MustCompile(`(?i)\bt_(start|end)_ns|decode_reqs`)

// holdsRequests reports whether an argument of fit is a request log or a benchmark's result, and no pass log.
func holdsRequests(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		isFolder := err == nil && info.IsDir()
		return path == "-" || traffic.IsURL(path) || isFolder && logruns.IsLog(path)
	}
	in, err := trace.OpenInput(path)
	if err != nil {
		return false
	}
	head, _ := in.Head() // the reader of pass logs reports an error
	return len(head) > 0 && !passField.Match(head)
}

// refuseURL returns an error if a measurement is given as a URL.
func refuseURL(path string) error {
	if !traffic.IsURL(path) {
		return nil
	}
	return usererr.New("%s is a URL, but a server's speed is read from a run, a log or a benchmark's result", traffic.Public(path)).
		Remedy("Give the server's log, or measure it with reprise fit --target URL.").
		Remedy("To read the traffic from a Prometheus, give its URL to simulate, sweep or recommend.")
}

// measurements returns the files and runs that the arguments of fit --requests stand for. A folder of
// repetitions or of a live sweep stands for its runs.
func measurements(args []string) (paths []string, err error) {
	for _, path := range args {
		if err := refuseURL(path); err != nil {
			return nil, err
		}
		if _, err := os.Stat(path); err != nil && path != "-" {
			return nil, usererr.Of(err).Remedy(nameMeasurement)
		}
		found, err := runs.Find(path)
		if err != nil && runs.Sides(path) != nil {
			return nil, usererr.New("the folder %s holds two sides, whose servers differ", path).
				Remedy("Name either %s.", usererr.Or(runs.Sides(path)))
		}
		if err != nil {
			found = loadtest.RunsIn(path)
		}
		if found == nil {
			found = []string{path}
		}
		paths = append(paths, found...)
	}
	return paths, nil
}

// typed reports whether a flag or --set gave a key, and not a configuration file.
func (f *correctionFlags) typed(cmd *cobra.Command, key string) bool {
	byFlag := func(k keyFlag) bool { return keys.Within(key, k.key) && cmd.Flags().Changed(k.name) }
	bySet := func(assignment string) bool {
		name, _, _ := strings.Cut(assignment, "=")
		name = strings.TrimSpace(name)
		return keys.Within(key, name) || keys.Within(name, key)
	}
	return slices.ContainsFunc(f.keys.all, byFlag) || slices.ContainsFunc(f.set, bySet)
}

// onlyTyped returns base without what a configuration file says in a section.
func (f *correctionFlags) onlyTyped(cmd *cobra.Command, base *config.Base, section string) *config.Base {
	for _, leaf := range base.Leaves() {
		if keys.Within(leaf.Path, section) && !f.typed(cmd, leaf.Path) {
			base = base.Without(leaf.Path)
		}
	}
	return base
}

// describe returns the configuration of the measured servers, and the load that the flags state.
// Without --config, simulations describe their own servers. paths is nil for the runs of --target.
func (f *fitFlags) describe(cmd *cobra.Command, paths []string) (base *config.Base, pace measurement.Pace, err error) {
	flags := cmd.Flags()
	sources := config.Sources{Traceless: true, Set: f.correction.set}
	onlyRuns := !slices.ContainsFunc(paths, func(path string) bool { return !isRun(path) })
	ownConfig := f.config == "" && onlyRuns && paths != nil && isSimulation(paths[0]) && !flags.Changed("server-command") && !flags.Changed("deployment")
	if f.config != "" {
		sources.File = setupsOf([]string{f.config})[0]
	} else if ownConfig {
		sources.File = filepath.Join(paths[0], rundir.InfoFile)
	}
	if preset := f.settings.Engine; flags.Changed("engine") {
		backend, _, _ := strings.Cut(preset, "-")
		if backend != "plain" {
			sources.Short = append(sources.Short, config.Short{Flag: "--engine", Set: fmt.Sprintf("engine.backend=%q", backend)})
		}
		if backend != preset || preset == "plain" {
			sources.Short = append(sources.Short, config.Short{Flag: "--engine", Set: fmt.Sprintf("latency.engine=%q", preset)})
		}
	}
	if rate := flags.Lookup("rate"); slices.Contains([]string{"inf", "infinity"}, strings.ToLower(rate.Value.String())) {
		pace.Rate = math.Inf(1)
		rate.Changed = false // arrival.rate takes only finite numbers
	}
	if err := f.correction.keys.apply(flags, &sources); err != nil {
		return nil, pace, err
	}
	base, err = config.LoadBase(sources)
	if err != nil {
		return nil, pace, err
	}
	if onlyRuns { // a file's settings are for the trace that was replayed, not for the runs' logs
		base = f.correction.onlyTyped(cmd, base, "trace")
	}
	if paths == nil { // a file's warm-up is that of other traffic
		base = f.correction.onlyTyped(cmd, base, "metrics")
	}
	if ownConfig && flags.Changed("gpu") && flags.Changed("model") { // they replace the simulation's times
		for _, key := range []string{"model", "path", "speedup", "decode_speedup", "request_us", "prompt_token_us", "prefill_ms", "decode_ms"} {
			base = f.correction.onlyTyped(cmd, base, "latency."+key)
		}
	}
	a := &base.Written().Arrival
	if f.correction.typed(cmd, "arrival.rate") && a.Rate != nil {
		pace.Rate = *a.Rate
	}
	if f.correction.typed(cmd, "arrival.concurrency") && a.Concurrency != nil {
		pace.Concurrency = *a.Concurrency
	}
	return base, pace, nil
}

// unusedByFit are the keys and sections that say nothing of the measured servers or of their files.
var unusedByFit = []string{"arrival", "limits", "sla", "output", "cluster.faults", "cluster.usd_per_gpu_hour",
	"trace.path", "trace.input", "trace.output", "trace.cached", "trace.spread", "trace.pause_s"}

// unused names the keys that a correction does not read. Those of a configuration are expected there, and
// those of a run were given to that run.
func (f *fitFlags) unused(cmd *cobra.Command, base *config.Base, pace measurement.Pace) (found metrics.Findings) {
	const why = "a fit takes its load from the measurements and needs only the servers' settings"
	var typed, configured []string
	for _, key := range keys.Diff(new(config.Defaults()), base.Written()) {
		ofPace := pace != (measurement.Pace{}) && slices.Contains([]string{"arrival.rate", "arrival.concurrency", "arrival.mode"}, key)
		ofLengths := key == "trace.spread" && base.Written().Trace.Input == nil
		switch {
		case ofPace, ofLengths, !slices.ContainsFunc(unusedByFit, func(section string) bool { return keys.Within(key, section) }):
		case f.correction.typed(cmd, key):
			typed = append(typed, key)
		case f.config != "" && !isRun(f.config) && key != "trace.path" && base.Mentions(key):
			configured = append(configured, key)
		}
	}
	found.Join(withoutEffect(asTyped(base, typed), why, metrics.Caution)...)
	found.Join(withoutEffect(configured, why, metrics.Note)...)
	return found
}

// doubtInstances questions a configuration of a whole fleet for a replay that had one target, which is
// more often a trial on one server than a router.
func (f *fitFlags) doubtInstances(cmd *cobra.Command, base *config.Base, path string) (found metrics.Findings) {
	n := base.Written().Cluster.NumInstances
	if f.config == "" || n == nil || *n == 1 || f.correction.typed(cmd, "cluster.num_instances") {
		return nil
	}
	if r, err := rundir.Open(path); err == nil && r.Info.Live != nil && len(r.Info.Live.Targets) == 1 {
		found.Add("description_in_doubt", "%s was sent to one address, but %s has %d instances: state --instances 1 for a single server, or %d for their router.", path, f.config, *n, *n)
	}
	return found
}
