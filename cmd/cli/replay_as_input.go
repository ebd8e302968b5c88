package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/shell"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/rundir"
)

// checkReplayInputs rejects the folder of several replays as an input, and that of a sweep unless its best trial is to be
// repeated. For a single replay with a prediction, it remarks that only the workload is used, and not the fleet.
func checkReplayInputs(cmd *cobra.Command, args []string, quiet bool) error {
	for _, dir := range args {
		if filepath.Base(dir) == rundir.InfoFile {
			dir = filepath.Dir(dir)
		}
		if first := firstOfSeveralReplays(dir); first != "" {
			return usererr.New("%s holds several replays", dir).Remedy("Give one of them, such as %s.", first)
		}
		isRepeated := repeatingVerbs[cmd.Name()] != "" && input.Exists(filepath.Join(dir, study.BestTrialFile))
		if isSweepFolder(dir) && !isRepeated {
			return sweepFolderError(dir)
		}

		if prediction := runs.PredictionOf(dir); isRun(dir) && prediction != "" && !quiet {
			printRemark(cmd.ErrOrStderr(), fmt.Sprintf("only the workload of %s is taken; %s has its fleet too",
				dir, prediction))
		}
	}
	return nil
}

// repeatingVerbs holds the commands that repeat the best trial of a sweep's folder.
var repeatingVerbs = map[string]string{"replay": "replaying", "simulate": "simulating"}

// chooseFileOfSweep says which file stands for a sweep's folder among the arguments. A simulation takes the longer run
// that has the sweep's figures, unless the command gives the run a length of its own.
func chooseFileOfSweep(cmd *cobra.Command, args []string, sources *config.Sources, quiet bool) {
	i := slices.IndexFunc(args, isSweepFolder)
	if i < 0 {
		return
	}

	longerRun := sweep.LongerRunIn(args[i])
	if cmd.Name() == "simulate" && longerRun != "" && !setsRunLength(sources) {
		sources.File = longerRun
	}
	if !quiet {
		printRemark(cmd.ErrOrStderr(), repeatingVerbs[cmd.Name()]+" the sweep's best trial, "+sources.File)
	}
}

func setsRunLength(sources *config.Sources) bool {
	assignments := slices.Clone(sources.Set)
	for _, short := range sources.Short {
		assignments = append(assignments, short.Set)
	}

	return slices.ContainsFunc(assignments, func(assignment string) bool {
		key, _, _ := strings.Cut(assignment, "=")
		return keys.Within(key, "arrival.profile") || keys.Within(key, "limits") || keys.Within(key, "metrics")
	})
}

func sweepFolderError(dir string) *usererr.Error {
	return usererr.New("%s holds the results of a sweep, and is neither a trace nor a run", dir).
		Remedy("Give the trace or the configuration that the sweep ran, with the settings of one of its rows.").
		Remedy("To draw the results, run: reprise report %s --html sweep.html", shell.Quote(dir))
}

func isSweepFolder(dir string) bool {
	return input.Exists(filepath.Join(dir, study.SweepFile)) &&
		input.Exists(filepath.Join(dir, study.ResultsFile)) &&
		!isRun(dir)
}

// firstOfSeveralReplays returns the first run in a folder of repetitions or of two sides, and otherwise "".
func firstOfSeveralReplays(dir string) string {
	entries, _ := rundir.Entries(dir) // a file has none
	for _, entry := range entries {
		if !rundir.IsRepetition(entry) &&
			!slices.Contains([]string{"base", "new", rundir.PredictionFolder}, entry.Name()) {
			return "" // it may be a folder of traces
		}
	}

	base := filepath.Join(dir, "base")
	for _, run := range []string{rundir.RepetitionDir(dir, 1), rundir.RepetitionDir(base, 1), base} {
		if input.Exists(filepath.Join(run, rundir.LiveFile)) {
			return run
		}
	}
	return ""
}
