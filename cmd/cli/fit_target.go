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

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/questions/fitting/livefit"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/text/example"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/shell"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/live"
)

// defaultFitFile is the --out of a measurement, which takes too long to be only a check.
const defaultFitFile = "fitted.json"

// runsSuffix turns the name of a fit into that of the folder with its runs.
const runsSuffix = ".runs"

// runTarget measures a server, and fits a correction to that.
func (f *fitFlags) runTarget(cmd *cobra.Command, args []string) error {
	var abort aborter
	ctx, stop := onInterrupt(cmd.Context(), &abort)
	defer stop()
	key := strings.TrimSpace(os.Getenv(keyVariable))
	o := livefit.Options{WhileBusy: f.whileBusy, Live: live.Options{Tool: tool(), Key: key, Begun: abort.arm}}
	if err := f.checkTarget(cmd, args, o.Live.Key); err != nil {
		return err
	}
	base, pace, err := f.describe(cmd, nil)
	if err != nil {
		return err
	}
	server, err := livefit.Ask(ctx, f.target, &o.Live)
	if err != nil {
		return fail(err)
	}
	if doubt := server.Unsimulated(); doubt != "" {
		remark(cmd.ErrOrStderr(), doubt)
	}
	p, err := livefit.New(base, server, f.out+runsSuffix, pace.Concurrency)
	if err != nil {
		return err
	}
	bar := newLiveProgress(cmd.ErrOrStderr(), false)
	defer bar.stop()
	o.Live.Progress = func(now live.Progress) {
		now.Calls++ // a full bar would end, and this one serves all loads
		bar.update(now)
	}
	o.Say = func(line string) { remark(bar.beside(cmd.ErrOrStderr()), line) }
	abort.left = "interrupted: the same command goes on with the finished loads in " + f.out + runsSuffix + ", if the server's token counter has not moved"
	abort.running.Store(true)
	err = fail(p.Measure(ctx, o))
	bar.stop()
	if err == nil {
		err = f.fitProbe(ctx, cmd, p, base, pace)
	}
	if err != nil && ctx.Err() != nil {
		remark(cmd.ErrOrStderr(), abort.left)
		return errInterrupted
	}
	return err
}

// checkTarget refuses what a measurement cannot use, and settles its --out.
func (f *fitFlags) checkTarget(cmd *cobra.Command, args []string, key string) error {
	for _, name := range []string{"pass-log", "requests", "rate", "shared-prefix"} {
		if cmd.Flags().Changed(name) {
			return conflictWithTarget("--" + name)
		}
	}
	switch {
	case len(args) > 0:
		return conflictWithTarget("the file " + args[0])
	case !httpguts.ValidHeaderFieldValue(key):
		return usererr.New("%s has a line break or another control character", keyVariable).Remedy("Set it to the key alone.")
	case f.out == "" && exists(defaultFitFile):
		return usererr.New("the default output %s already exists", defaultFitFile).OfFlag("--out").
			Remedy("Add --out %s to replace it, or choose another --out.", defaultFitFile)
	}
	f.out = cmp.Or(f.out, defaultFitFile)
	if info, err := os.Stat(f.out); err == nil && !info.Mode().IsRegular() {
		return usererr.Invalid("--out", f.out, "a regular file, beside which the runs are kept")
	}
	f.target = dialect.Root(f.target)
	s := live.Defaults()
	s.Targets, s.Run = []string{f.target}, "fit"
	return byFlag(cmd.Flags(), s.Validate())
}

func conflictWithTarget(subject string) error {
	return usererr.Conflict(subject, "--target").Because("a measurement sends loads of its own").Remedy("Remove one of them.")
}

// runKept fits the runs of an earlier measurement again.
func (f *fitFlags) runKept(cmd *cobra.Command, dir string) error {
	base, pace, err := f.describe(cmd, nil)
	if err != nil {
		return err
	}
	if pace != (measurement.Pace{}) {
		return usererr.New("--rate and --concurrency cannot be used with %s, which states its own loads", dir).Remedy("Remove them.")
	}
	p, err := livefit.Open(base, dir)
	if err != nil {
		return err
	}
	return f.fitProbe(cmd.Context(), cmd, p, base, pace)
}

// fitProbe fits a finished measurement, and prints its curve. base and pace are what the user gave.
func (f *fitFlags) fitProbe(ctx context.Context, cmd *cobra.Command, p *livefit.Probe, base *config.Base, pace measurement.Pace) error {
	correction, err := p.Prepare()
	if err != nil {
		return err
	}
	correction.Findings.Join(f.unused(cmd, base, pace)...)
	o, err := correction.Solve(ctx)
	if err != nil {
		return err
	}
	if f.json && p.BatchLimit() != "" {
		remark(cmd.ErrOrStderr(), p.BatchLimit())
	}
	if o.Refusal != nil && f.target != "" {
		o.Refusal = usererr.Of(o.Refusal).
			Remedy("To fit the same runs again, give the folder %s in place of --target and --concurrency.", f.out+runsSuffix)
	}
	if err := f.conclude(cmd, o, curveTable(p, o), page.Table{Findings: o.Findings}); err != nil || f.json || f.out == "" {
		return err
	}
	next := "reprise recommend --fitted " + shell.Quote(f.out) + " --input 2000 --output 200 --rate 20 " + example.SLOFlag
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "\nNext, size a fleet with your own log, or with your lengths, rate and SLO:\n  %s\n", next)
	return fail(err)
}

// curveTable sets the measured medians of each load beside the predicted ones.
func curveTable(probe *livefit.Probe, o *fitting.Outcome) page.Table {
	t := page.Table{
		Title: "Medians as measured, and as predicted before and after the fit:",
		Head:  page.Cells("load", "clients", "TPOT", "before", "after", "TTFT", "before", "after"),
	}
	for i, p := range slices.Concat(o.Card.Requests.Points, o.HeldOut) {
		row := []string{probe.Loads[i].Name, fmt.Sprint(probe.Loads[i].Clients)}
		for _, ms := range []float64{
			p.Measured.TPOTMs, p.Before.TPOTMs, p.Predicted.TPOTMs,
			p.Measured.TTFTMs, p.Before.TTFTMs, p.Predicted.TTFTMs,
		} {
			row = append(row, human.Duration(ms))
		}
		t.Add(page.Cells(row...)...)
	}
	if o.Refusal == nil {
		check := o.HeldOut[0]
		t.Note = fmt.Sprintf("The load \"check\" was held out of the fit: its TPOT is predicted %s off, and its TTFT %s.",
			human.Change(check.Predicted.TPOTMs/check.Measured.TPOTMs), human.Change(check.Predicted.TTFTMs/check.Measured.TTFTMs))
	}
	t.Note = strings.TrimSpace(probe.BatchLimit() + " " + t.Note)
	return t
}
