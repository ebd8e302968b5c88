package loadtest

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/rundir"
)

// loadDir is the folder of one load, such as rate-8.
type loadDir struct {
	dir, axis string
	load      float64
	run       *rundir.Run // nil until it is opened, and if the replay was killed
}

// loadsIn lists the loads in a folder that have a result or a journal.
func loadsIn(dir string) (loads []*loadDir) {
	entries, _ := os.ReadDir(dir) // a missing folder has none
	for _, e := range entries {
		flag, label, _ := strings.Cut(e.Name(), "-")
		load, err := strconv.ParseFloat(label, 64)
		s := &loadDir{dir: filepath.Join(dir, e.Name()), axis: "arrival." + flag, load: load}
		if err == nil && sweep.IsLoad(s.axis) && !rundir.Written(s.dir).IsZero() {
			loads = append(loads, s)
		}
	}
	return loads
}

// open reads the run of a load, if it has one.
func (s *loadDir) open() (err error) {
	if !exists(filepath.Join(s.dir, rundir.InfoFile)) {
		return nil
	}
	s.run, err = rundir.Open(s.dir)
	if err == nil && s.run.Info.Live == nil {
		err = usererr.New("the folder %s holds a simulation, not a replay", s.dir).Remedy("Move it out of the sweep's folder.")
	}
	return err
}

// complete reports whether the load ran to its end, on servers that stayed and with a client that kept up.
func (s *loadDir) complete() bool {
	if s.run == nil || s.run.Info.Interrupted {
		return false
	}
	found := s.run.Summary.Findings
	return !found.Has("server_lost") && !found.Has("invalid_run")
}

// removable refuses a load that is being measured, or whose folder holds files of the user.
func (s *loadDir) removable() error {
	if linelog.InUse(filepath.Join(s.dir, rundir.JournalFile)) {
		return usererr.New("%s is being written by a running replay", s.dir).Remedy("Wait until it ends, or choose another --out.")
	}
	_, err := rundir.Create(s.dir, true) // it writes nothing to a folder that exists
	return err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// written returns when a load was last written in dir, or zero.
func written(dir string) (last time.Time) {
	for _, s := range loadsIn(dir) {
		if at := rundir.Written(s.dir); at.After(last) {
			last = at
		}
	}
	return last
}

// later returns the folder from [rundir.Beside] with the latest sweep, if that is later than the one in dir.
func later(dir string) (found string) {
	last := written(dir)
	whole, _ := filepath.Abs(dir) // if this fails, so does all else
	for _, place := range [][2]string{{filepath.Join(dir, ".."), filepath.Base(whole) + "."}, {dir, ""}} {
		name := regexp.MustCompile("^" + regexp.QuoteMeta(place[1]+atomicfile.Unfinished(1)) + `(-\d+)?$`)
		entries, _ := os.ReadDir(place[0])
		for _, e := range entries {
			if other := filepath.Join(place[0], e.Name()); name.MatchString(e.Name()) && written(other).After(last) {
				found = other
				last = written(other)
			}
		}
	}
	return found
}

// resultsIn returns the sweep whose results a folder holds, without its rows, or nil.
func resultsIn(dir string) *study.Sweep {
	var s study.Sweep
	if study.Read(filepath.Join(dir, study.SweepFile), study.SweepSchema, &s) != nil {
		return nil
	}
	return &s
}

// Absent refuses a folder with the results of a live sweep, which a simulation must not replace unasked.
// It reads only the start of sweep.json, which may be that of a large grid.
func Absent(dir string) error {
	if dir == "" {
		return nil
	}
	head := make([]byte, 256)
	if f, err := os.Open(filepath.Join(dir, study.SweepFile)); err == nil {
		_, _ = io.ReadFull(f, head) // a short file leaves zeros
		f.Close()
	}
	if !gjson.GetBytes(head, "live").Bool() {
		return nil
	}
	return usererr.New("the folder %s holds the results of a live sweep", dir).Remedy(otherFolderOrOverwrite)
}

const otherFolderOrOverwrite = "Choose another --out, or add --overwrite."

// recordFile is the name of a [record].
const recordFile = "replays.json"

// record says what a sweep was asked to measure. A run.json has only what a replay made of that.
type record struct {
	*Work
	Runs []string `json:"runs"` // the names of its replays
}

// readRecord returns the record of a folder, which is empty if an earlier version wrote that.
func readRecord(dir string) (r record, err error) {
	path := filepath.Join(dir, recordFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	r.Work = &Work{Settings: live.Defaults(), Reading: config.Defaults().Trace} // for the settings that its version lacked
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return r, usererr.New("%s cannot be read: %w", path, err).Remedy("Restore the file as the sweep wrote it, or remove it.")
	}
	return r, nil
}

func (r *record) write(dir string) error {
	return atomicfile.WriteJSON(filepath.Join(dir, recordFile), r)
}

// RunsIn returns the folders of the finished replays in that of a live sweep, by rising load, or nil.
func RunsIn(dir string) (runs []string) {
	loads := loadsIn(dir)
	slices.SortFunc(loads, func(a, b *loadDir) int { return cmp.Compare(a.load, b.load) })
	for _, s := range loads {
		if exists(filepath.Join(s.dir, rundir.InfoFile)) {
			runs = append(runs, s.dir)
		}
	}
	return runs
}
