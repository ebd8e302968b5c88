package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/trace"
)

// againstRun implements replay --against, which alternates between two systems and compares them.
type againstRun struct {
	*replayFlags
	cmd   *cobra.Command
	abort *aborter
	dirs  [2]string // of base and new
	sides [2]*live.Replay
}

// simulateRecordedst runs both sides. done ends the progress bar.
func (f *replayFlags) simulateRecordedst(ctx context.Context, cmd *cobra.Command, t trace.Trace, o live.Options, abort *aborter, done func()) (err error) {
	dir, cleanUp := f.out, func() error { return nil }
	abort.left = "interrupted: the same command with --resume keeps the complete repetitions"
	if dir == "" { // the comparison reads run folders
		if dir, err = os.MkdirTemp("", "reprise-against-"); err != nil {
			return fail(err)
		}
		cleanUp, abort.left = func() error { return os.RemoveAll(dir) }, ""
	}
	defer cleanUp()
	d := againstRun{replayFlags: f, cmd: cmd, abort: abort, dirs: [2]string{filepath.Join(dir, "base"), filepath.Join(dir, "new")}}
	if err := d.prepareSides(ctx, t, o, cleanUp); err != nil {
		return err
	}
	abort.running.Store(true)
	f.announce(cmd, d.sides[0])
	f.announce(cmd, d.sides[1])
	results, err := live.Interleave(ctx, d.sides[0], d.sides[1])
	if done(); err != nil {
		return fail(err)
	}
	return d.conclude(results)
}

func (d *againstRun) prepareSides(ctx context.Context, t trace.Trace, o live.Options, drop func() error) (err error) {
	for i, targets := range [2][]string{d.settings.Targets, d.against} {
		s := d.settings
		s.Targets, s.Run, o.Out = targets, s.Run+"-"+filepath.Base(d.dirs[i]), d.dirs[i] // distinct names give distinct cache salts
		o.Begun = func(own func() error) {
			earlier := drop
			drop = func() error { return errors.Join(own(), earlier()) }
			d.abort.arm(drop)
		}
		if d.sides[i], err = d.prepare(ctx, d.cmd, s, t, o); err != nil {
			if rest, ok := strings.CutPrefix(err.Error(), "--target"); ok && i == 1 {
				err = errors.New("--against" + rest)
			}
			return errors.Join(err, drop())
		}
	}
	return nil
}

func (d *againstRun) conclude(results [2]*live.Result) error {
	stderr := d.cmd.ErrOrStderr()
	if d.out != "" && !d.quiet && len(results[0].Repetitions) > 0 {
		remark(stderr, fmt.Sprintf("files of the runs: %s (compare them again: reprise compare %s -- %s)", d.out, d.dirs[0], d.dirs[1]))
	}
	if results[0].Interrupted {
		remark(stderr, "interrupted: the runs were not compared")
		return errInterrupted
	}
	printer := compareFlags{json: d.json}
	if err := printer.compare(d.cmd, [][]string{d.dirs[:1], d.dirs[1:]}, compare.Options{}); err != nil {
		return fail(err)
	}
	both := &live.Result{Repetitions: slices.Concat(results[0].Repetitions, results[1].Repetitions)}
	err := d.verdict(both)
	for _, one := range both.Repetitions {
		err = cmp.Or(err, d.failOn.check(one.Summary))
	}
	return err
}
