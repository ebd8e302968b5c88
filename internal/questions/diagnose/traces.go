package diagnose

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// openTrace gives the lab the trace of a simulation. One that cannot be read is an error only if the caller named it.
func (q *inquiry) openTrace() error {
	if len(q.run.Info.Traces) == 0 {
		q.note("The run's requests came from outside, so causes in the cache were not examined and no change was tried.")
		return nil
	}
	base := q.point.Base
	if slices.Contains(base.Written().Trace.Path, "-") && q.options.Trace == nil {
		q.note("The trace came from standard input, so causes in the cache were not examined and no change was tried: give it to reprise explain with --trace.")
		return nil
	}
	err := q.lab.Open(base, nil)
	if err != nil && q.options.Trace == nil {
		q.note("Without the trace, causes in the cache were not examined and no change was tried: give it to reprise explain with --trace. (%s)", sweep.Reason(err))
		return nil
	}
	if err == nil && q.options.Trace != nil {
		err = q.checkDigest(q.lab.Target.TraceDigest)
	}
	if err != nil {
		return err
	}
	q.traced = true
	q.point, err = q.lab.Point(base)
	return err
}

func (q *inquiry) checkDigest(digest string) error {
	if stored := q.run.Info.Traces; len(stored) != 1 || stored[0].Digest != digest {
		return fmt.Errorf("--trace: %s: its digest is not that in %s: want the trace of that run, unchanged",
			strings.Join(q.options.Trace, ", "), filepath.Join(q.dir, rundir.InfoFile))
	}
	return nil
}

// storedTrace opens the trace of a run that is not simulated again. It returns nil if that is of no use or impossible.
func (q *inquiry) storedTrace() (trace.Trace, error) {
	if !q.run.ReportsCacheHits() {
		q.note("The server did not report cached tokens, so causes in the cache were not examined.")
		return nil, nil
	}
	t, err := q.openStored()
	if err == nil {
		err = q.checkDigest(rundir.Digest(t))
	}
	switch {
	case err == nil:
		return t, nil
	case q.options.Trace != nil:
		return nil, err
	}
	q.note("Without the trace, causes in the cache were not examined: give it to reprise explain with --trace.")
	return nil, nil
}

// openStored reads the trace as the run did. A replay keeps only the names of its files, so they are
// looked for beside its folder and in the working directory.
func (q *inquiry) openStored() (trace.Trace, error) {
	info := &q.run.Info
	if info.Live == nil {
		settings, err := config.TraceOfRun(filepath.Join(q.dir, rundir.InfoFile), q.options.Trace)
		if err != nil {
			return nil, err
		}
		if slices.Contains(settings.Path, "-") && q.options.Trace == nil {
			return nil, os.ErrNotExist
		}
		return settings.Open()
	}
	sources := config.Sources{Trace: q.options.Trace}
	if sources.Trace == nil && len(info.Traces) == 1 {
		sources.Trace = nearby(info.Traces[0].Path, filepath.Join(q.dir, ".."), ".")
	}
	for _, key := range slices.Sorted(maps.Keys(info.Live.Reading)) {
		sources.Set = append(sources.Set, key+"="+info.Live.Reading[key])
	}
	base, err := config.LoadBase(sources)
	if err != nil {
		return nil, err
	}
	return base.OpenTrace()
}

// nearby returns the path of a regular file in the first of some folders that has it, or nil.
func nearby(name string, dirs ...string) []string {
	for _, dir := range dirs {
		path := filepath.Join(dir, filepath.Base(name))
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && path != "-" {
			return []string{path}
		}
	}
	return nil
}
