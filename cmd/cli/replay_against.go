package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/results/page"
	reports "github.com/reprise-sim/reprise/internal/show/report"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/trace"
)

// againstRun implements replay --against, which alternates between two systems and compares them.
type againstRun struct {
	*replayFlags
	cmd   *cobra.Command
	abort *aborter
	dirs  [2]string // run folders of base and new
	sides live.Sides
}

// addAgainst adds the flags of the comparison.
func (f *replayFlags) addAgainst(cmd *cobra.Command) {
	f.comparison.addGates(cmd)
	f.comparison.addPrimary(cmd)
}

// checkAgainst refuses gates that could not be checked after the run.
func (f *replayFlags) checkAgainst(cmd *cobra.Command) error {
	for _, name := range []string{"fail-on-regression", "primary"} {
		if cmd.Flags().Changed(name) && f.against == nil {
			return usererr.Needs("--"+name, "a second system to compare with").
				Remedy("Add --against URL -n 5, or check a single system with --fail-on instead.")
		}
	}
	if f.againstWorkers != nil && f.against == nil {
		return usererr.Needs("--against-worker", "--against").Remedy("Add --against URL, or remove --against-worker.")
	}
	o, err := f.comparison.gatedOptions()
	if err != nil {
		return err
	}
	if n := o.RunsForGates(); n > 0 && f.settings.Repetitions < n {
		return usererr.New("--fail-on-regression needs at least %d runs of each side to show a regression, but has %d",
			n, f.settings.Repetitions).Remedy("Use -n %d or more.", n)
	}
	for _, g := range o.Gates {
		if err := g.CheckLive(f.settings.SLA != nil); err != nil {
			return fmt.Errorf("--fail-on-regression: %w", err)
		}
	}
	return nil
}

// runAgainst runs both sides.
func (f *replayFlags) runAgainst(ctx context.Context, cmd *cobra.Command, t trace.Trace, o live.Options, abort *aborter, bar *liveProgress) (err error) {
	dir, cleanUp := f.out, func() error { return nil }
	abort.left = "interrupted: the same command with --resume keeps the complete repetitions"
	if dir == "" { // the comparison reads run folders
		dir, cleanUp, err = newScratchFolder()
		if err != nil {
			return fail(err)
		}
		abort.left = ""
	}
	defer cleanUp()
	d := againstRun{replayFlags: f, cmd: cmd, abort: abort, dirs: [2]string{filepath.Join(dir, "base"), filepath.Join(dir, "new")}}
	if err := d.prepareSides(ctx, t, o, cleanUp); err != nil {
		return err
	}
	abort.running.Store(true)
	f.announce(cmd, bar, d.sides...)
	f.announceLength(cmd)
	results, err := live.Interleave(ctx, d.sides[0], d.sides[1])
	bar.stop()
	err = fail(err)
	if err == nil {
		err = d.conclude(results)
	}
	return also(also(err, displaced(results[0])), displaced(results[1]))
}

func (d *againstRun) prepareSides(ctx context.Context, t trace.Trace, o live.Options, drop func() error) error {
	o.Begun = func(own func() error) {
		earlier := drop
		drop = func() error { return errors.Join(own(), earlier()) }
		d.abort.arm(drop)
	}
	settings, options := []live.Settings{d.settings, d.settings}, []live.Options{o, o}
	settings[1].Targets, settings[1].Workers = d.against, d.againstWorkers
	for i, dir := range d.dirs {
		settings[i].Run, options[i].Out = d.settings.Run+"-"+filepath.Base(dir), dir // distinct names give distinct cache salts
	}
	sides, failed, err := live.PrepareSides(ctx, settings, t, options)
	if err == nil {
		d.sides = sides
		return d.checkTokenizers(sides)
	}
	if failed == 1 {
		err = ofOtherSide(err)
	}
	return unprepared(ctx, d.cmd, err)
}

// ofOtherSide attributes the errors of servers to the flags that name the second side's.
func ofOtherSide(err error) error {
	flags := map[string]string{"target": "against", "worker": "against-worker"}
	var p setting.Problems
	for _, e := range setting.All(err) {
		e.Field = cmp.Or(flags[e.Field], e.Field)
		p.Add(e)
	}
	return cmp.Or(p.Err(), err)
}

func (d *againstRun) conclude(results [2]*live.Result) error {
	stderr := d.cmd.ErrOrStderr()
	for i, r := range results {
		d.dirs[i] = cmp.Or(r.Beside, d.dirs[i])
	}
	if d.out != "" && !d.quiet && results[0].Unchanged == "" && len(results[0].Repetitions) > 0 {
		remark(stderr, fmt.Sprintf("files of the runs: %s (more figures: reprise compare %[1]s)", d.out))
	}
	if results[0].Interrupted {
		remark(stderr, "interrupted: the runs were not compared")
		return errInterrupted
	}
	o, err := d.comparison.gatedOptions()
	if err != nil {
		return err
	}
	d.comparison.json = d.json
	d.comparison.all = d.verbose
	o.SameWorkload = true
	layOut := func(c reports.Compared, all bool) []page.Table {
		return c.ServerTables(addressOf(results[0]), addressOf(results[1]), all)
	}
	compared := d.comparison.compare(d.cmd, [][]string{d.dirs[:1], d.dirs[1:]}, o, layOut)
	if _, coded := errors.AsType[*failure](compared); !coded {
		compared = fail(compared)
	}
	both := &live.Result{Repetitions: slices.Concat(results[0].Repetitions, results[1].Repetitions)}
	var held error
	for _, one := range both.Repetitions {
		held = cmp.Or(held, d.failOn.check(one.Summary))
	}
	return errors.Join(d.verdict(both), held, compared) // the first sets the exit status
}

// addressOf names the servers of a side as its files do.
func addressOf(side *live.Result) string {
	targets := side.Repetitions[0].Info.Live.Targets
	address := human.HideKeys(targets[0].URL)
	if len(targets) > 1 {
		address += fmt.Sprintf(" (with %d more)", len(targets)-1)
	}
	return address
}
