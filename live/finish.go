package live

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/live/probe"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// Finish rebuilds the output files of a replay that was killed or could not write them, from the journals in its
// folder. Open calls count as unfinished. The result includes repetitions that were already complete. If only writing
// fails, Finish returns both the result and the error. If the killed run was meant to overwrite the run in dir, it is
// rebuilt in its own folder beside dir, and dir stays unchanged.
func Finish(dir string) (*Result, error) {
	result := &Result{}
	if err := separate(dir); err != nil {
		return result, err
	}
	if later := rundir.Later(dir); later != "" && rundir.HasJournal(later) && !rundir.HasJournal(dir) {
		result.Unchanged = dir
		result.Beside = later
		dir = later
	}
	dirs := []string{dir}
	for i := 1; input.Exists(rundir.RepetitionDir(dir, i)); i++ {
		dirs = append(dirs, rundir.RepetitionDir(dir, i))
	}
	for _, dir := range dirs {
		one, err := finish(dir)
		if one != nil {
			result.Repetitions = append(result.Repetitions, one)
			result.Interrupted = result.Interrupted || one.Info.Interrupted
		}
		if err != nil {
			return result, err
		}
	}
	if len(result.Repetitions) == 0 {
		noJournal := usererr.New("%s holds no %s with measurements", dir, rundir.JournalFile)
		if !input.Exists(dir) {
			noJournal = usererr.New("the folder %s does not exist", dir)
		}
		return result, noJournal.Remedy("Name the --out folder of a replay that was killed.")
	}
	return result, nil
}

// separate handles a folder in which an earlier version has left the journal of a killed run among the files of the run
// that it was overwriting ([replacing]). It moves that journal to a folder beside dir.
func separate(dir string) error {
	for _, inner := range []string{".", rundir.RepetitionDir("", 1)} {
		if from := filepath.Join(dir, inner); replacing(from) && notRunning(from) == nil {
			beside, err := rundir.Beside(dir)
			if err != nil {
				return err
			}
			to, now := filepath.Join(beside, inner), time.Now()
			return errors.Join(os.MkdirAll(to, 0o777), os.Rename(journalPath(from), journalPath(to)), os.Chtimes(journalPath(to), now, now))
		}
	}
	return nil
}

// finish returns the repetition in dir, which it rebuilds if a journal is left. It returns nil if dir holds none.
func finish(dir string) (*Repetition, error) {
	if err := notRunning(dir); err != nil {
		return nil, err
	}
	f, err := os.Open(journalPath(dir))
	if errors.Is(err, os.ErrNotExist) {
		return load(dir)
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	h, err := readHistory(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	}
	if h.plan == nil { // killed before its first call
		return nil, nil
	}
	if done, _ := load(dir); done != nil && done.Info.Wall.Started.Equal(h.plan.Info.Wall.Started) {
		return done, os.Remove(f.Name()) // killed after its files were complete
	}
	return h.write(dir)
}

// write rebuilds the repetition and writes its files.
func (h *history) write(dir string) (*Repetition, error) {
	draft, err := rundir.Redo(dir)
	if err != nil {
		return nil, err
	}
	defer draft.Abort()
	files, err := newFiles(draft, h.settings.Router.Mode, false, h.plan.Classes != nil) // routing decisions are not in the journal
	if err != nil {
		return nil, err
	}
	one, err := h.rebuild(files)
	if err == nil {
		err = one.write(draft, dir, *h.plan, make([]*probe.Counters, len(h.plan.Servers)))
	}
	return one, err
}

// history is the contents of a journal.
type history struct {
	plan     *plan
	settings Settings
	releases map[int32]*release
	events   []entry
	lastMs   float64 // the latest time at which the replay is known to have run
	damage   linelog.Damage
}

func readHistory(r io.Reader) (h *history, err error) {
	h = &history{releases: map[int32]*release{}}
	h.damage, err = linelog.Read(r, h.take)
	switch {
	case err != nil, h.plan == nil && h.damage.Lines == nil:
		return h, err
	case h.plan == nil || h.plan.Version != journalVersion || h.plan.Info.Live == nil:
		return nil, usererr.New("line 1 is not the plan of a replay in version %d of the journal's format", journalVersion).
			Remedy("Finish the replay with the release of Reprise that ran it, or replay again.")
	}
	return h, json.Unmarshal(h.plan.Info.Config, &h.settings)
}

// take adds a line of the journal, and reports whether it was usable. verified says that its checksum is right.
func (h *history) take(line []byte, verified bool) bool {
	var e entry
	if !verified || json.Unmarshal(line, &e) != nil {
		return false
	}
	if e.End != nil && e.End.Release == nil {
		return false
	}
	if e.End != nil { // an end event repeats its release, in case the release's own line is damaged
		e.Release = e.End.Release
		if ms := float64(e.End.Line.LastByteMs); ms > h.lastMs {
			h.lastMs = ms
		}
	}
	if c := e.Release; c != nil {
		h.releases[c.Row] = c
		h.lastMs = max(h.lastMs, c.DueMs)
	}
	h.plan = cmp.Or(h.plan, e.Plan)
	h.lastMs = max(h.lastMs, e.AliveMs)
	h.events = append(h.events, e)
	return true
}

// rebuild feeds the events to a new collector.
func (h *history) rebuild(f *files) (*Repetition, error) {
	b, p := newCollector(&h.settings, f, h.plan.Classes), *h.plan
	defer b.close()
	b.fidelity = p.Planned
	b.tasks.Judge(h.settings.SLA, p.Alone.Of)
	open := h.release(b)
	gone := map[string]bool{} // by URL: the server's last call found it unreachable
	for _, e := range h.events {
		if e.Tool != nil {
			b.tool(nil, *e.Tool, e.Stopped)
		} else if e.End != nil && open[e.End.Release] && e.End.valid(len(b.gaps)) {
			delete(open, e.End.Release)
			b.end(nil, e.End)
			gone[e.End.Line.Target] = e.End.Line.Reason == metrics.Unreachable
		}
	}
	for _, c := range slices.SortedFunc(maps.Keys(open), byRow) {
		b.end(nil, unanswered(c, metrics.Unfinished, metrics.Interrupted, "the journal does not have its end", h.lastMs))
	}
	b.flush()
	b.failures.Gone = slices.DeleteFunc(slices.Clone(h.settings.Targets), func(url string) bool { return !gone[url] })
	notReleased := map[metrics.Reason]int64{}
	p.InTrace = max(p.InTrace, int64(b.ended))
	if p.InTrace > int64(b.ended) {
		notReleased[metrics.Interrupted] = p.InTrace - int64(b.ended)
	}
	p.Info.Wall.LoopMs, p.Info.Wall.TotalMs = h.lastMs, h.lastMs
	one, err := p.summarize(b, &h.settings, notReleased, slices.Repeat([]int64{-1}, len(h.settings.Targets)))
	if err != nil {
		return nil, err
	}
	one.Info.Interrupted = one.Summary.Accounting.Unfinished+one.Summary.Accounting.NotReleased > 0
	one.Notes = append(one.Notes, fromJournal)
	one.drafts = p.draftsOf(b, counts{})
	if h.damage.Lines != nil {
		one.Summary.Findings.Add(journalDamaged, "Results are missing: %s; replay again.", h.damage.String())
	}
	one.examine()
	if i := slices.IndexFunc(h.events, func(e entry) bool { return e.Load != nil }); i >= 0 {
		one.Summary.Findings.Join(h.events[i].Load.Findings...)
		one.Summary.SetLoad(h.events[i].Load.Load)
		judgeSLO(one.Summary)
	} else {
		h.describeCutLoad(one.Summary)
	}
	return one, b.err
}

// judgeSLO records whether a replay met the SLO, unless a finding says that its result is void.
func judgeSLO(s *metrics.Summary) {
	if s.Findings.Of(metrics.Void) == nil {
		slo.Record(s)
	}
}

// describeCutLoad describes the load of a run that was killed before its driver could judge that load. Such a load does
// not count as reached.
func (h *history) describeCutLoad(s *metrics.Summary) {
	l := h.plan.Load
	if l == nil || l.String() == "" { // the journal of an older version, or a trace as recorded
		return
	}
	startsMs := map[string]float64{}
	for _, c := range h.releases {
		if c.Of != nil {
			startsMs[c.Of.ID] = c.Of.StartMs
		}
	}
	if all := slices.Sorted(maps.Values(startsMs)); len(all) > 0 {
		l.Tasks = len(all)
		l.SpanS = (all[len(all)-1] - all[0]) / 1000
	}
	s.SetLoad(l)
	s.Findings.Add("load_not_reached", "The replay was killed before it could show that its load was reached and steady: run it again with --resume.")
}

// valid reports whether the outcome is possible in a run with this number of servers.
func (e *outcome) valid(servers int) bool {
	chunksHaveServer := e.Target >= 0 || len(e.Line.Chunks) == 0
	return int(e.Target) < servers && chunksHaveServer && e.Verdict <= rundir.Unfaithful
}

func byRow(a, b *release) int { return cmp.Compare(a.Row, b.Row) }

// release registers all tasks and calls with b, as the driver did, and returns the calls.
func (h *history) release(b *collector) map[*release]bool {
	type key struct {
		id      string
		startMs float64
	}
	calls, tasks := map[*release]bool{}, map[key]*metrics.OpenTask{}
	taskOf := func(s *taskState) *metrics.OpenTask {
		if s == nil {
			return nil
		}
		k := key{s.ID, s.StartMs}
		if tasks[k] == nil {
			tasks[k] = b.tasks.Release(s.ID, s.Calls, s.StartMs)
			tasks[k].ToolCalls, tasks[k].Resumed = s.ToolCalls, s.Resumed
		}
		return tasks[k]
	}
	if i := slices.IndexFunc(h.events, func(e entry) bool { return e.PrimedMs != nil }); i >= 0 {
		b.tasks.Begin(*h.events[i].PrimedMs)
	}
	for _, c := range slices.SortedFunc(maps.Values(h.releases), byRow) {
		b.tasks.Send(taskOf(c.Of), float64(c.MovedMs))
		b.arrive(c)
		calls[c] = true
	}
	for _, e := range h.events {
		if task := taskOf(e.Task); task != nil {
			task.Tools = e.Task.Tools
			b.tasks.End(task, e.Task.EndMs)
		}
	}
	return calls
}
