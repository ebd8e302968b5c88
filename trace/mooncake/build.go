package mooncake

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// counts collects statistics for the report's notes.
type counts struct {
	withIDs, withoutIDs int    // requests
	pauses              int    // between turns
	inferred            int    // pauses inferred from start times
	split               int    // sessions with rows in several files
	flat                int    // rows without a session
	alike               *row   // a row whose session id matches flatTask
	clocks              [2]row // first row with a relative time, and with a Unix time
}

// flatTask matches the task ids of rows without a session; see [trace.Place.AppendTaskID].
var flatTask = regexp.MustCompile(`^(file[0-9]+:)?request_[0-9]+$`)

// Build converts a standalone row or a session to a task.
func (r *reader) Build(rows []row, t *trace.Task, slab *trace.Slab) error {
	t.Nodes = slab.Nodes(len(rows))
	if rows[0].session == "" {
		w := &rows[0]
		t.ID = slab.Text(w.at.AppendTaskID(r.name[:0]))
		t.ReleaseMs = w.timeMs
		r.node(w, &t.Nodes[0], t.ID, 0, slab)
		r.counts.flat++
		return nil
	}
	r.sort(rows)
	first := &rows[r.order[0]]
	if first.delayMs > 0 {
		return readerkit.DelayOnFirstTurn(first.at, first.delayMs)
	}
	t.ID, t.ReleaseMs = first.session, first.timeMs
	if flatTask.MatchString(t.ID) {
		r.counts.alike = &row{at: first.at, session: t.ID}
	}
	edges := slab.Edges(len(rows) - 1)
	lastMs := math.NaN() // last known start
	for turn, i := range r.order {
		w, n := &rows[i], &t.Nodes[turn]
		r.node(w, n, t.ID, turn, slab)
		if turn > 0 {
			pause, inferred, err := r.pause(w, lastMs)
			if err != nil {
				return err
			}
			n.After = edges[turn-1 : turn : turn]
			n.After[0] = trace.Edge{From: int32(turn) - 1, DelayMs: pause, Inferred: inferred}
			r.record(w, n, slab)
		}
		if !math.IsNaN(w.timeMs) {
			lastMs = w.timeMs
		}
	}
	r.countSession(rows)
	r.deltas.addSession(rows, r.order)
	return nil
}

// sort orders a session's turns by time. An untimed turn follows the row above it.
func (r *reader) sort(rows []row) {
	r.order, r.times = r.order[:0], r.times[:0]
	ms := math.Inf(-1)
	for i := range rows {
		if t := rows[i].timeMs; !math.IsNaN(t) {
			ms = t
		}
		r.order = append(r.order, i)
		r.times = append(r.times, ms)
	}
	slices.SortStableFunc(r.order, func(a, b int) int { return cmp.Compare(r.times[a], r.times[b]) })
}

// pause returns the think time before a turn: its delay, or else the difference of start times.
func (r *reader) pause(w *row, lastMs float64) (ms float64, inferred bool, err error) {
	r.counts.pauses++
	switch {
	case !math.IsNaN(w.delayMs):
		return w.delayMs, false, nil
	case math.IsNaN(w.timeMs):
		return 0, false, nil
	case math.IsNaN(lastMs):
		message := usererr.New("the turn has a timestamp, but no earlier turn of its session has one to measure the pause from").
			Remedy("Give the turn a delay, or an earlier turn a timestamp.")
		return 0, false, w.at.Fault("delay", "nothing", "a delay, or a timestamp on a turn before this one").Worded(message)
	}
	r.counts.inferred++
	return w.timeMs - lastMs, true, nil
}

// node fills in the node of a row.
func (r *reader) node(w *row, n *trace.Node, task string, turn int, slab *trace.Slab) {
	n.ID = r.id(w, turn, slab)
	n.Session = w.session
	n.Turn = int32(turn)
	n.Line = w.at.Line
	n.InputTokens = w.input
	n.OutputTokens = w.output
	n.Priority = w.priority
	n.NoPriority = !w.hasPriority
	n.Input = r.prompt(w, n.ID, task, slab)
	r.counts.noteClock(w)
	if w.outputIDs != nil {
		n.Output = slab.Seq(token.IDs(w.outputIDs))
	}
	if w.strict != 0 || w.class != "" || w.rank != nil || w.images > 0 || w.imageTokens > 0 {
		n.Details = slab.Details()
		n.Details.Images = w.images
		n.Details.ImageTokens = w.imageTokens
		n.Details.StrictPriority = w.strict
		n.Details.Class = w.class
		n.Details.DPRank = w.rank
	}
}

// id returns a row's request_id, falling back to session and turn, then to its line.
func (r *reader) id(w *row, turn int, slab *trace.Slab) string {
	switch {
	case w.request != "":
		return w.request
	case w.session != "":
		r.name = append(append(r.name[:0], w.session...), ':')
		r.name = strconv.AppendInt(r.name, int64(turn), 10)
	default:
		r.name = w.at.AppendNodeID(r.name[:0])
	}
	return slab.Text(r.name)
}

// prompt returns a row's prompt content, or nil if it has no ids.
func (r *reader) prompt(w *row, id, task string, slab *trace.Slab) *token.Seq {
	if w.ids == nil {
		r.counts.withoutIDs++
		return nil
	}
	r.counts.withIDs++
	size, length := r.format.blockSize, int(w.input)
	covered := length
	if r.format.cover == trace.CoverFull {
		covered = len(w.ids) * size
	}
	prompt := slab.Seq(token.Blocks(w.ids, size, covered, r.scope(w, task)))
	if covered < length {
		return prompt.Extend(covered, trace.PrivatePrompt(id, length-covered))
	}
	return prompt
}

// scope returns the namespace of a row's block ids.
func (r *reader) scope(w *row, task string) uint64 {
	switch r.format.ids {
	case trace.IDsFile:
		return w.at.File.Scope()
	case trace.IDsSession:
		return trace.SessionScope(w.at.File, task)
	}
	return 0
}

// record stores the recorded start time of a later turn.
func (r *reader) record(w *row, n *trace.Node, slab *trace.Slab) {
	if math.IsNaN(w.timeMs) {
		return
	}
	if n.Details == nil {
		n.Details = slab.Details()
	}
	n.Details.Recorded = slab.Recorded()
	*n.Details.Recorded = trace.Recorded{StartMs: w.timeMs, FirstTokenMs: math.NaN(), EndMs: math.NaN()}
}

func (r *reader) countSession(rows []row) {
	for i := range rows {
		if rows[i].at.File != rows[0].at.File {
			r.counts.split++
			return
		}
	}
}

// noteClock remembers the first row on each clock.
func (c *counts) noteClock(w *row) {
	const yearMs = 365 * 86400e3
	for i, is := range [...]bool{w.timeMs < yearMs, trace.IsUnixMs(w.timeMs)} {
		if is && c.clocks[i].at.File == nil {
			c.clocks[i] = row{at: w.at, timeMs: w.timeMs}
		}
	}
}

// Describe fills in the header and the report's notes.
func (r *reader) Describe(h *trace.Header, report *trace.Report) error {
	f, c := r.format, &r.counts
	note := func(format string, args ...any) {
		report.Notes = append(report.Notes, fmt.Sprintf(format, args...))
	}
	switch {
	case c.withIDs > 0:
		h.Depth = trace.Blocks
		h.BlockSize = f.blockSize
		h.IDs = f.ids
		h.IDsCover = f.cover
		if c.withoutIDs > 0 {
			report.NoteOnRows(c.withoutIDs, fmt.Sprintf("%d of %d requests have no hash_ids: they share nothing", c.withoutIDs, c.withIDs+c.withoutIDs))
		}
	default:
		if err := f.asked.checkUnused(); err != nil {
			return err
		}
	}
	if c.flat > 0 && c.alike != nil {
		message := usererr.New("session_id is %q, a form that is reserved for rows without a session", c.alike.session).
			Remedy("Rename the session.")
		return c.alike.at.Fault("session_id", c.alike.session, "another name").Worded(message)
	}
	h.Reading = trace.Reading{Unit: cmp.Or(f.asked.TimeUnit, "ms"), Origin: "0", Prompts: trace.PromptsWhole}
	if small, unix := &c.clocks[0], &c.clocks[1]; unix.at.File != nil {
		h.Reading.Origin = "1970"
		if small.at.File != nil {
			unixTimes := fmt.Sprintf("Unix time in milliseconds as at %v", unix.at)
			return readerkit.MixedClocks(small.at, "timestamp", number(small.timeMs), unixTimes)
		}
	}
	if f.asked.TimeUnit == "" {
		questionUnit(report, c.withIDs > 0)
	}
	switch d := &r.deltas; {
	case d.declared || f.asked.Prompts == trace.PromptsWhole:
	case f.asked.Prompts == "auto" && f.blockSize == DefaultBlockSize && d.conclusive():
		return ErrDeltas
	case 2*d.unrelated > c.pauses:
		text := fmt.Sprintf("%d of %d later turns share no prefix with the previous turn: %s", d.unrelated, c.pauses, readAdded)
		report.AddNote(trace.Note{Text: text, Advice: readAdded})
	}
	pick := readerkit.PickModel // which reads the rows as a request log
	if c.withIDs > 0 || c.pauses > 0 {
		pick = readerkit.SplitByModel
	}
	for _, doubt := range r.unread.Notes(Name, pick) {
		report.AddNote(doubt)
	}
	readerkit.NoteNotRead(report, r.unread.Names())
	if c.inferred > 0 {
		note("%d of %d think times come from start times and include the service time of the turn before", c.inferred, c.pauses)
	}
	if c.split > 0 {
		note("%s with rows in several files: merged by session id", human.Plural(c.split, "session"))
		report.Minor = append(report.Minor, report.Notes[len(report.Notes)-1])
	}
	return nil
}

// questionUnit adds a note if the timestamps may be seconds. Other tools write these field names
// with seconds, such as guidellm in its replay traces, and then mostly without block ids.
func questionUnit(r *trace.Report, withIDs bool) {
	perSecond := float64(readerkit.TooFast)
	if !withIDs {
		perSecond = 100
	}
	if !withIDs && r.LastMs != math.Trunc(r.LastMs) {
		perSecond = 10
	}
	spanMs := r.LastMs - r.FirstMs
	switch {
	case trace.IsUnixMs(1000 * r.FirstMs):
		text := fmt.Sprintf("timestamps look like Unix seconds, but this format has milliseconds: they span %.6g ms %s", spanMs, readSeconds)
		r.AddNote(trace.Note{Text: text, Advice: readSeconds, OnArrivals: true})
	case readerkit.Crowded(r, perSecond):
		text := fmt.Sprintf("timestamps are read as milliseconds, so %d tasks arrive within %.6g ms %s", r.Tasks-r.Untimed, spanMs, stateUnit)
		r.AddNote(trace.Note{Text: text, Advice: stateUnit, OnArrivals: true})
	}
}

// number formats a number for an error message.
func number(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

var (
	readAdded   = advice.On("trace.prompts", "if rows hold only the new tokens, use --prompts added")
	readSeconds = advice.On("trace.time_unit", "(--time-unit s reads seconds)")
	stateUnit   = advice.On("trace.time_unit", "(--time-unit s or ms states the unit)")
)
