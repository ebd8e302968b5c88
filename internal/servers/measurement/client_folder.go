package measurement

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/tracefolder"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
)

// warmUpPath matches a file whose name has the word, or that lies in a folder whose name begins with it.
var warmUpPath = lazyregexp.New(`(?i)warm[-_]?up[^/]*$|(^|/)warm[-_]?up`)

// Why a folder's file is skipped.
const (
	warmUpReason    = "a warm-up is no run. To read such a file, give its own name"
	otherFileReason = "it finds no requests with measured times there. To see why, give such a file by its own name"
)

// withoutWarmUps sets the warm-ups among a folder's files apart, unless all are.
func withoutWarmUps(dir string, files []string) (runs, warmUps []string) {
	for _, file := range files {
		if warmUpPath.MatchString(filepath.ToSlash(pathIn(dir, file))) {
			warmUps = append(warmUps, file)
		} else {
			runs = append(runs, file)
		}
	}

	if runs == nil {
		return files, nil
	}
	return runs, warmUps
}

func pathIn(dir, file string) string {
	relative, _ := filepath.Rel(dir, file) // the file was found in that folder
	return relative
}

// noteSkipped tells each source of a folder which of its files were not read.
func noteSkipped(sources []*Source, dir string, skipped []string, reason string) {
	const maxNames = 8
	if skipped == nil {
		return
	}

	var names []string
	for _, file := range skipped[:min(len(skipped), maxNames)] {
		names = append(names, human.Printable(pathIn(dir, file)))
	}
	if len(skipped) > maxNames {
		names = append(names, human.Count(len(skipped)-maxNames)+" more")
	}

	for _, s := range sources {
		s.addRemark("In %s, Reprise skips %s, because %s.",
			dir, usererr.And(names), reason)
	}
}

// clientFile is a file of a folder that has requests with measured times.
type clientFile struct {
	path string
	log  trace.Trace
}

// sourcesOfClientFolder returns the loads of a folder in which each file is a test of its own: the files state their
// loads, or have no start times, or have clocks without dates that overlap. For anything else it returns nil.
func (r *Reader) sourcesOfClientFolder(dir string) (sources []*Source, err error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, nil
	}
	paths, _, _ := tracefolder.Expand([]string{dir}) // the reader of the whole folder reports an error
	paths, warmUps := withoutWarmUps(dir, paths)

	files, others, err := r.openClientFiles(paths)
	if len(files) == 0 {
		return nil, err
	}

	statesLoad := func(f clientFile) bool { return f.log.Report().LoadTest != nil && !r.OneLog }
	isUntimed := func(f clientFile) bool { return lacksStarts(f.log) }
	overlaps := clocksOverlap(files)
	if !overlaps && !slices.ContainsFunc(files, statesLoad) && !slices.ContainsFunc(files, isUntimed) {
		return nil, nil
	}

	for _, file := range files {
		more, err := r.sourcesOfLoads(file.path, file.log)
		if err != nil {
			return nil, err
		}
		sources = append(sources, more...)
	}

	noteSkipped(sources, dir, warmUps, warmUpReason)
	noteSkipped(sources, dir, others, otherFileReason)
	if len(files) > 1 && slices.ContainsFunc(files, func(f clientFile) bool { return f.log.Report().LoadTest == nil }) {
		for _, s := range sources {
			s.addRemark(
				"Each file in %s is read as a test of its own. If they ran at the same time, join them into one file, which is read as one log.",
				dir)
		}
	}
	return sources, nil
}

// openClientFiles opens each file by itself. others have no measured requests, like a client's settings or its summary.
// It returns no file as soon as one shows that the folder is a log in parts.
func (r *Reader) openClientFiles(paths []string) (files []clientFile, others []string, err error) {
	const maxLeadingOthers = 5
	for _, path := range paths {
		if files == nil && len(others) > maxLeadingOthers {
			return nil, nil, nil
		}

		isPackedCopy := func(suffix string) bool {
			plain, isPacked := strings.CutSuffix(path, suffix)
			_, hasPlain := slices.BinarySearch(paths, plain)
			return isPacked && hasPlain
		}
		if isPackedCopy(".gz") || isPackedCopy(".zst") {
			continue
		}

		log, err := r.openLog(path)
		_, hasBadRows := errors.AsType[*trace.Refusal](err)
		switch {
		case hasBadRows && files != nil:
			return nil, nil, err
		case hasBadRows:
			return nil, nil, nil
		case err != nil, log.Report().Measured == 0, opensResultTable(path, log), isSingleSummary(log):
			others = append(others, path)
		case !mayBeClientLog(log):
			return nil, nil, nil
		default:
			files = append(files, clientFile{path, log})
		}
	}
	return files, others, nil
}

// mayBeClientLog reports whether a trace is a request log that states its loads, or has no wall clock.
func mayBeClientLog(log trace.Trace) bool {
	isLog := isRequestLog(log) || (log.Header().Format == "mooncake" && log.Header().Depth == trace.Lengths)
	hasWallClock := log.Header().Reading.Unit == "dates" || trace.IsUnixMs(log.Report().FirstMs)
	return isLog && (log.Report().LoadTest != nil || !hasWallClock)
}

// clocksOverlap reports whether one file's requests begin before another's have all started.
func clocksOverlap(files []clientFile) bool {
	var reports []*trace.Report
	for _, file := range files {
		if report := file.log.Report(); report.Untimed == 0 && file.log.Header().Reading.Unit != "dates" {
			reports = append(reports, report)
		}
	}
	slices.SortFunc(reports, func(a, b *trace.Report) int { return cmp.Compare(a.FirstMs, b.FirstMs) })

	for i := 1; i < len(reports); i++ {
		if reports[i].FirstMs < reports[i-1].LastMs || reports[i].FirstMs == reports[i-1].FirstMs {
			return true
		}
	}
	return false
}
