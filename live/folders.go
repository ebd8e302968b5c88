package live

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// folders manages the output folder, which has a subfolder per repetition if there are several. It never mixes the
// repetitions of two runs. A run that is to overwrite another is written to a folder beside the old one, and replaces
// the old one only once it is finished.
type folders struct {
	dir     string              // "": nothing is written
	each    bool                // one subfolder per repetition
	old     string              // the folder to replace once the run is finished; "" if there is none
	oldAt   time.Time           // when the run in old was written, to notice if another process replaces it
	kept    map[int]*Repetition // complete repetitions of a resumed run
	attempt string              // makes a resumed run's cache salts unique

	mu            sync.Mutex    // any goroutine may abort
	open          *rundir.Draft // the incomplete files of the current repetition
	predictionDir string        // "" unless this replay writes a prediction
}

// newFolders checks that all repetitions can be written, and starts the first.
func newFolders(o *Options, repetitions int) (*folders, error) {
	f := &folders{dir: o.Out, each: repetitions > 1}
	if f.dir == "" {
		return f, nil
	}
	if err := f.check(repetitions, o.Overwrite || o.Resume); err != nil {
		return nil, err
	}
	if later := rundir.Later(f.dir); o.Resume && later != "" {
		return nil, usererr.New("--resume cannot continue %s, because %s holds a later run", f.dir, later).
			Remedy("Continue that run with --out %s, or remove its folder.", later)
	}
	// An earlier run that is not resumed stays as it is until this one is finished; see [folders.conclude].
	if at := rundir.Written(f.dir); !at.IsZero() && (!o.Resume || replacing(f.of(1))) {
		beside, err := rundir.Beside(f.dir)
		if err != nil {
			return nil, err
		}
		f.old = f.dir
		f.oldAt = at
		f.dir = beside
	}
	_, err := f.begin(1)
	return f, err
}

// check refuses a folder that is in use, or that holds anything but an earlier run which may be replaced.
func (f *folders) check(repetitions int, overwrite bool) error {
	for i := 1; i <= repetitions && input.Exists(f.of(i)); i++ {
		if err := notRunning(f.of(i)); err != nil {
			return err
		}
		if !overwrite && input.Exists(journalPath(f.of(i))) {
			return usererr.New("the folder %s holds an unfinished replay", f.dir).
				Remedy("Add --resume to run its incomplete repetitions again, or --overwrite to replace it.").
				Remedy("To recover what it has measured, run: reprise replay finish %s", f.dir)
		}
	}
	entries, err := rundir.Entries(f.dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if !f.each {
		_, err := rundir.Create(f.dir, overwrite)
		return err
	}
	for _, e := range entries {
		if !rundir.IsRepetition(e) && e.Name() != rundir.PredictionFolder {
			return usererr.New("the folder %s holds %s, which is no part of a run of several repetitions", f.dir, e.Name()).
				Remedy("Choose a new or empty folder for --out.")
		}
		if _, err := rundir.Create(filepath.Join(f.dir, e.Name()), overwrite); err != nil {
			return err
		}
	}
	return err
}

// of returns the folder of a repetition, counted from 1.
func (f *folders) of(repetition int) string {
	if f.each {
		return rundir.RepetitionDir(f.dir, repetition)
	}
	return f.dir
}

// begin returns the draft of a repetition, or nil if no files are written. The first draft is
// created before any request is sent.
func (f *folders) begin(repetition int) (d *rundir.Draft, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.dir == "" || repetition == 1 && f.open != nil:
		return f.open, nil
	case repetition == 1 || f.kept != nil:
		d, err = rundir.Redo(f.of(repetition))
	default: // overwrite only a folder without a result, which a killed process has left
		d, err = rundir.Create(f.of(repetition), rundir.Written(f.of(repetition)).IsZero())
	}
	f.open = d
	return d, err
}

// beginPrediction returns the folder for the simulation of the replay's work.
func (f *folders) beginPrediction() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.predictionDir = filepath.Join(f.dir, rundir.PredictionFolder)
	return f.predictionDir
}

// finished reports whether a result is good enough to replace an earlier run. All repetitions must have run to their
// end, without losing a server, and with more completed than failed calls.
func (r *Result) finished(repetitions int) bool {
	for _, one := range r.Repetitions {
		a := &one.Summary.Accounting
		lostServer := one.Outage() != nil || one.Failures.Kinds[metrics.Unreachable] > 0
		if one.Dir == "" || one.Info.Interrupted || lostServer || a.Completed <= a.Failed {
			return false
		}
	}
	return len(r.Repetitions) == repetitions
}

// conclude lets a finished run replace the earlier one. Any other run stays beside it.
func (f *folders) conclude(r *Result, finished bool) error {
	f.mu.Lock() // an abort waits for the move
	defer f.mu.Unlock()
	switch {
	case f.old == "":
		return nil
	case !finished:
		r.Unchanged = f.old
		if input.Exists(f.dir) {
			r.Beside = f.dir
		}
		return nil
	case !rundir.Written(f.old).Equal(f.oldAt):
		return usererr.New("another run has written to %s meanwhile, so the results of this one are in %s", f.old, f.dir).
			Remedy("Give each run its own --out.")
	}
	if err := rundir.Replace(f.old, f.dir); err != nil {
		return err
	}
	f.dir, f.old = f.old, ""
	for i, one := range r.Repetitions {
		one.Dir = f.of(i + 1)
	}
	return nil
}

// abort deletes the draft of the current repetition: its files that are not yet complete.
func (f *folders) abort() (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.predictionDir != "" && rundir.Written(f.dir).IsZero() { // nothing was measured
		_ = os.RemoveAll(f.predictionDir)
	}
	if f.open != nil {
		err = f.open.Abort()
	}
	if f.old != "" {
		_ = os.Remove(f.dir) // only if it is empty
	}
	return err
}
