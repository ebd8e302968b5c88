package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/net/http/httpguts"

	"github.com/reprise-sim/reprise/internal/base/text/example"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/shell"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/fit"
	"github.com/reprise-sim/reprise/internal/plan/fit/livefit"
	"github.com/reprise-sim/reprise/internal/replay"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
)

// defaultFitFile is the default of --out with --target. A measurement takes too long for its result to be discarded.
const defaultFitFile = "fitted.json"

// runsSuffix is appended to --out to name the folder that holds the measured runs.
const runsSuffix = ".runs"

// runTarget measures the server of --target, and fits a correction to the measurements.
func (f *fitFlags) runTarget(cmd *cobra.Command, args []string) error {
	var abort aborter
	ctx, stop := onInterrupt(cmd.Context(), &abort)
	defer stop()

	apiKey := strings.TrimSpace(os.Getenv(apiKeyVariable))
	opts := livefit.Options{
		WhileBusy: f.whileBusy,
		Live:      replay.Options{Tool: toolInfo(), Key: apiKey, Begun: abort.setCleanup},
	}
	if err := f.checkTarget(cmd, args, opts.Live.Key); err != nil {
		return err
	}
	base, pace, err := f.loadServerConfig(cmd, nil)
	if err != nil {
		return err
	}

	server, err := livefit.QueryServer(ctx, f.targetURL, base.Written().Latency.ModelName, &opts.Live)
	if err != nil {
		return asRunFailure(err)
	}
	if warning := server.Unsimulated(); warning != "" {
		printRemark(cmd.ErrOrStderr(), warning)
	}
	probe, err := livefit.New(ctx, base, server, f.outFile+runsSuffix, pace.Concurrency)
	if err != nil {
		return err
	}

	bar := newLiveProgress(cmd.ErrOrStderr(), false, nil) // each load is announced instead
	defer bar.stop()
	opts.Live.Progress = bar.update
	opts.Say = func(line string) { printProgress(bar.writerAbove(cmd.ErrOrStderr()), line) }

	abort.runningMessage = "interrupted: the same command goes on with the finished loads in " +
		f.outFile + runsSuffix + ", if the server's token counter has not moved"
	abort.isRunning.Store(true)
	err = asRunFailure(probe.Measure(ctx, opts))
	bar.stop()
	if err == nil {
		err = f.fitProbe(ctx, cmd, probe, base, pace)
	}

	if err != nil && ctx.Err() != nil {
		printRemark(cmd.ErrOrStderr(), abort.runningMessage)
		return errInterrupted
	}
	return err
}

// checkTarget rejects the inputs that a measurement cannot use, gives --out its default, and normalizes the URL.
func (f *fitFlags) checkTarget(cmd *cobra.Command, args []string, apiKey string) error {
	for _, name := range []string{"pass-log", "requests", "rate", "shared-prefix"} {
		if cmd.Flags().Changed(name) {
			return conflictWithTarget("--" + name)
		}
	}
	switch {
	case len(args) > 0:
		return conflictWithTarget("the file " + args[0])
	case !httpguts.ValidHeaderFieldValue(apiKey):
		return usererr.New("%s has a line break or another control character", apiKeyVariable).
			Remedy("Set it to the key alone.")
	case f.outFile == "" && pathExists(defaultFitFile):
		return usererr.New("the default output %s already exists", defaultFitFile).OfFlag("--out").
			Remedy("Add --out %s to replace it, or choose another --out.", defaultFitFile)
	}

	f.outFile = cmp.Or(f.outFile, defaultFitFile)
	if info, err := os.Stat(f.outFile); err == nil && !info.Mode().IsRegular() {
		return usererr.Invalid("--out", f.outFile, "a regular file, beside which the runs are kept")
	}

	f.targetURL = dialect.Target(f.targetURL)
	s := replay.Defaults()
	s.Targets, s.Run = []string{f.targetURL}, "fit"
	return withFlagNames(cmd.Flags(), s.Validate())
}

func conflictWithTarget(subject string) error {
	return usererr.Conflict(subject, "--target").Because("a measurement sends loads of its own").
		Remedy("Remove one of them.")
}

// refitSavedRuns fits the runs of an earlier measurement again.
func (f *fitFlags) refitSavedRuns(cmd *cobra.Command, dir string) error {
	base, pace, err := f.loadServerConfig(cmd, nil)
	if err != nil {
		return err
	}
	if pace != (measurement.Pace{}) {
		return usererr.New("--rate and --concurrency cannot be used with %s, which states its own loads", dir).
			Remedy("Remove them.")
	}

	p, err := livefit.Open(base, dir)
	if err != nil {
		return err
	}
	return f.fitProbe(cmd.Context(), cmd, p, base, pace)
}

// fitProbe fits a finished measurement, and prints its curve. base and pace are what the user gave.
func (f *fitFlags) fitProbe(
	ctx context.Context, cmd *cobra.Command, probe *livefit.Probe, base *config.Base, pace measurement.Pace,
) error {
	correction, err := probe.Prepare()
	if err != nil {
		return err
	}
	correction.Findings.Join(f.unusedKeyFindings(cmd, base, pace)...)
	outcome, err := correction.Solve(ctx)
	if err != nil {
		return err
	}

	if f.json && probe.BatchLimit() != "" {
		printRemark(cmd.ErrOrStderr(), probe.BatchLimit())
	}
	if outcome.Refusal != nil && f.targetURL != "" {
		outcome.Refusal = usererr.Of(outcome.Refusal).
			Remedy("To fit the same runs again, give the folder %s in place of --target and --concurrency.",
				f.outFile+runsSuffix)
	}
	if err := f.saveAndPrint(cmd, outcome, curveTable(probe, outcome), page.Table{Findings: outcome.Findings}); err != nil ||
		f.json || f.outFile == "" {
		return err
	}

	next := "reprise recommend --fitted " + shell.Quote(f.outFile) +
		" --input 2000 --output 200 --rate 20 " + example.SLOFlag
	_, err = fmt.Fprintf(cmd.OutOrStdout(),
		"\nNext, size a fleet with your own log, or with your lengths, rate and SLO:\n  %s\n", next)
	return asRunFailure(err)
}

// curveTable sets the measured medians of each load beside the predicted ones.
func curveTable(probe *livefit.Probe, outcome *fit.Outcome) page.Table {
	table := page.Table{
		Title: "Medians as measured, and as predicted before and after the fit:",
		Head:  page.Cells("load", "requests", "TPOT", "before", "after", "TTFT", "before", "after"),
	}
	requests := outcome.Card.Requests
	for i, p := range append(slices.Clip(requests.Points), *requests.Check) {
		row := []string{probe.Loads[i].Name, probe.Loads[i].Pace()}
		for _, ms := range []float64{
			p.Measured.TPOTMs, p.Before.TPOTMs, p.Predicted.TPOTMs,
			p.Measured.TTFTMs, p.Before.TTFTMs, p.Predicted.TTFTMs,
		} {
			row = append(row, human.Missing)
			if ms > 0 {
				row[len(row)-1] = human.Duration(ms)
			}
		}
		table.Add(page.Cells(row...)...)
	}

	if outcome.Refusal == nil {
		check := requests.Check
		table.Note = fmt.Sprintf(
			"The load \"check\" was held out of the fit: its TPOT is predicted %s off, and its TTFT %s.",
			human.Change(check.Predicted.TPOTMs/check.Measured.TPOTMs),
			human.Change(check.Predicted.TTFTMs/check.Measured.TTFTMs))
	}
	table.Note = strings.TrimSpace(probe.BatchLimit() + " " + table.Note)
	return table
}
