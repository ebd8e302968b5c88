package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/measured"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// logsAsRuns lets logs with measured times stand among the runs of compare and report. It writes each as
// a run in a temporary folder.
type logsAsRuns struct {
	dir   string // "" until a log is met
	count int
}

// open is [runs.OpenGroups] for paths that may be logs.
func (l *logsAsRuns) open(paths [][]string, want runs.Columns) ([][]*runs.Run, error) {
	all := slices.Concat(paths...)
	logs := map[string]string{} // by their folders
	var replaced [][]string
	for _, group := range paths {
		group = slices.Clone(group)
		for i, path := range group {
			if !isLog(path) {
				continue
			}
			dir, err := l.write(path, all)
			if err != nil {
				return nil, err
			}
			group[i], logs[dir] = dir, path
		}
		replaced = append(replaced, group)
	}
	groups, err := runs.OpenGroups(replaced, want)
	for _, r := range slices.Concat(groups...) {
		if path, ok := logs[r.Dir]; ok {
			r.Name = logName(path, all)
		}
	}
	return groups, err
}

// logName returns a log's name without its folder, unless another argument has that name too.
func logName(path string, all []string) string {
	name := filepath.Base(path)
	if slices.ContainsFunc(all, func(other string) bool { return other != path && filepath.Base(other) == name }) {
		return path
	}
	return name
}

// isLog reports whether a path is a file that does not stand for the folder of a run.
func isLog(path string) bool {
	info, err := os.Stat(path)
	name := filepath.Base(path)
	return err == nil && !info.IsDir() && name != rundir.InfoFile && name != rundir.SummaryFile
}

// write returns the folder of a log's run.
func (l *logsAsRuns) write(path string, others []string) (dir string, err error) {
	t, err := openLikeItsRun(path, others)
	if err != nil {
		return "", fmt.Errorf("%w\nwant the folder of a run, as --out writes it, or a log with measured times", err)
	}
	if l.dir == "" {
		if l.dir, err = os.MkdirTemp("", "reprise-log-"); err != nil {
			return "", fail(err)
		}
	}
	l.count++
	dir = filepath.Join(l.dir, strconv.Itoa(l.count))
	if err := measured.WriteRun(dir, t, tool()); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return dir, nil
}

// openLikeItsRun opens a log with the settings of the first run that has read the same file, or else
// with the defaults.
func openLikeItsRun(path string, others []string) (trace.Trace, error) {
	for _, other := range others {
		dirs, err := runs.Find(other)
		if err != nil {
			continue
		}
		r, err := rundir.Open(dirs[0])
		if err != nil || len(r.Info.Traces) != 1 || r.Info.Traces[0].Path != filepath.Base(path) {
			continue
		}
		if settings, err := config.TraceOfRun(filepath.Join(dirs[0], rundir.InfoFile), []string{path}); err == nil {
			return settings.Open()
		}
	}
	settings := config.Defaults().Trace
	settings.Path = []string{path}
	return settings.Open()
}

// close removes the temporary folder.
func (l *logsAsRuns) close() {
	if l.dir != "" {
		_ = os.RemoveAll(l.dir) // the system clears what is left
	}
}
