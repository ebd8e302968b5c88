package sheet

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// row is a request.
type row struct {
	at            trace.Place
	id            string        // "" if the request is named after its line
	timeMs        float64       // NaN if there is none
	date          time.Duration // after the format's first date
	input, output int32
	labelled      bool // its first cell says "Total" or the like
	unsized       bool // it was served, but lacks a count

	session, model string
	class          string
	priority       int32
	hasPriority    bool
	cached         int32  // -1 if unknown
	identity       uint64 // hash of its request id, time and counts; 0 without an id
	request        uint64 // the same without the time
	ownID          uint64 // hash of its request id alone
	result         servingResult
	traceID        uint64      // hashed; 0 without one
	runs           []usage.Run // the calls of a response that has several
	evidence       usage.Evidence
	overlap        overlap
	images         images
	// Cached and reasoning tokens were added to the counts, since the provider counts them apart.
	// With fromTotal, only the row's total showed that.
	moreInput, moreOutput, fromTotal bool
}

// reader reads the rows of one pass.
type reader struct {
	format *format
	splitter
	borrowing
	name   []byte
	sums   map[*trace.Input]*sums
	ids    map[uint64]bool // hashes of the request ids, during validation
	census census
	// isFirstPass is set for the reader that validates. Rows out of order are then read twice more.
	isFirstPass bool

	earliest, latest time.Duration // dates of the rows built so far

	input *trace.Input // input of the last row; saves two map lookups per row
	file  *fileLayout
	total *sums
}

// sums finds a row of totals in one file.
type sums struct {
	rows, labelled int
	input, output  int64
	largest        row
}

// missing lists the spellings of a null value.
var missing = []string{"", "null", "NULL", "None", "NaN", "nan", "NA", "N/A", "n/a", `\N`, "-"}

// isMissing reports whether a cell is null. Most start with a digit.
func isMissing(cell string) bool {
	return (cell == "" || cell[0]-'0' > 9) && slices.Contains(missing, cell)
}

// noClass lists those of them that cannot be the name of a region or a tier.
var noClass = []string{"", "null", "NULL", `\N`}

// enter switches to the given file.
func (r *reader) enter(in *trace.Input) {
	if in == r.input {
		return
	}
	if r.sums[in] == nil {
		r.sums[in] = &sums{}
	}
	r.input = in
	r.file = r.format.files[in]
	r.total = r.sums[in]
}

// Parse reads one row.
func (r *reader) Parse(line []byte, at trace.Place, w *row, slab *trace.Slab) error {
	r.enter(at.File)
	f := r.file
	if f == nil || at.Line <= f.above {
		return trace.ErrNoRow
	}
	if at.Line == f.tornLine {
		return trace.LeaveOut(tornLine)
	}
	r.line = at.Line
	cells, bad := f.split(line, &r.splitter)
	if bad != nil {
		r.noteEnd(f.isTorn(line))
		return at.Fault("", bad.Found, bad.Want).Worded(bad.Message)
	}
	if len(cells) == 0 {
		return trace.ErrNoRow
	}
	w.at = at
	w.timeMs = trace.Untimed()
	w.labelled = table.IsTotal(f.written(cells))
	if r.format.keepIDs && f.id >= 0 && !table.Shortened(cells[f.id]) {
		w.id = trace.CurrentID(nameIn(cells[f.id], slab))
	}
	if f.says(model) {
		w.model = nameIn(f.textOf(model, cells), slab)
	}
	if f.class >= 0 && !slices.Contains(noClass, cells[f.class]) {
		w.class = nameIn(cells[f.class], slab)
	}
	timeErr := r.time(f, w)
	r.noteEnd(timeErr != nil && f.endsInTornDate(cells))
	if w.labelled && (timeErr != nil || r.format.totals[at]) {
		return trace.LeaveOut(rowOfTotals)
	}
	if timeErr != nil && f.isCallKind(cells) {
		return timeErr
	}
	if err := r.call(f, w, line); err != nil {
		return err
	}
	if timeErr != nil { // --rows plain keeps rows of any kind
		return timeErr
	}
	if r.explore {
		f.watch(cells)
		r.watchCacheStatus(f)
	}
	r.measure(f, w, slab)
	return r.identify(f, w, slab)
}

// rowOfTotals is the reason for leaving out the last row of a spreadsheet.
const rowOfTotals = "a row of totals"

// nameIn returns a cell as the name of something.
func nameIn(cell string, slab *trace.Slab) string {
	return table.UnescapeFormula(slab.Text(textfile.UTF8([]byte(cell))))
}

// call reads a row's counts, and leaves it out if they are not those of a call.
func (r *reader) call(f *fileLayout, w *row, line []byte) error {
	hasCounts, err := r.lengths(f, w)
	if err != nil {
		return err
	}
	if f.says(parentID) || f.says(kind) {
		if err := r.isSpanCall(f, w); err != nil {
			return err
		}
	}
	unanswered := !hasCounts || w.output == 0
	if unanswered && f.measuring != nil && f.measuring.finish(r.cells) != "" {
		return r.leaveOutFailure(f, w)
	}
	if hasCounts && f.says(runs) {
		r.readRuns(f, w)
	}
	w.unsized = (w.input == 0 || w.output == 0) && r.isUnsized(f, w, line)
	if !hasCounts && !w.unsized {
		return trace.LeaveOut("no token counts")
	}
	if f.says(imageCount) || f.says(imageTokens) {
		r.readImages(f, w)
	}
	return r.checkLengths(f, w)
}

// identify reads a row's session and ids, and leaves it out if it is no request.
func (r *reader) identify(f *fileLayout, w *row, slab *trace.Slab) error {
	if f.says(session) {
		w.session = nameIn(f.textOf(session, r.cells), slab)
		if table.Shortened(w.session) {
			return w.at.Fault(f.nameOf(session), quote(w.session), table.WantDigits).Worded(table.RoundedNumber(w.session))
		}
	}
	if id := f.textOf(traceID, r.cells); id != "" && f.exporter == general && !f.isNamed(meaningWords[session]) {
		w.traceID = token.Identity(id)
	}
	if f.says(priority) {
		if err := r.readPriority(f, w); err != nil {
			return err
		}
	}
	if err := r.isRequest(f, w); err != nil {
		return err
	}
	if id := f.textOf(requestID, r.cells); id != "" {
		w.ownID = token.Identity(id)
		w.request = uint64(token.Chain(token.Key(w.ownID), uint64(w.input)<<32|uint64(w.output)))
		w.identity = uint64(token.Chain(token.Key(w.request), token.Identity(f.timeText(r.cells))))
	}
	if r.format.copies[w.at] {
		return trace.LeaveOut(trace.Duplicate)
	}
	return cmp.Or(r.format.isEcho(w), r.format.isFirst(w))
}

// time reads a row's arrival.
func (r *reader) time(f *fileLayout, w *row) error {
	if !f.has(arrival) {
		return nil
	}
	text := f.timeText(r.cells)
	if table.Shortened(text) {
		return w.at.Fault(f.name(arrival), quote(text), table.WantDigits).Worded(table.RoundedNumber(text))
	}
	ms, k, ok := f.number(text)
	if !ok {
		t, ok := table.Date(text, r.format.order)
		if !ok {
			return w.at.Fault(f.name(arrival), quote(text), wantTime)
		}
		w.date = t.Sub(r.format.firstDate)
		ms, k = float64(w.date-r.format.origin)/1e6, clock{date: true}
		if f.clock.date && w.date.Abs().Milliseconds() > maxOffsetMs { // such as 1970-01-01 for "unknown"
			return readerkit.MixedClocks(w.at, f.name(arrival), quote(text), "a date within ten years of "+f.first)
		}
	}
	if f.first == "" { // no clock: the rows above are bad too
		message := usererr.New("%s is %s, but no row in the first MiB of the file has a valid time", usererr.This, quote(text))
		return w.at.Fault(f.name(arrival), quote(text), "a valid time in the first MiB of the file").Worded(message)
	}
	if k != f.clock {
		return readerkit.MixedClocks(w.at, f.name(arrival), quote(text), fmt.Sprintf("%v like %s", f.clock, f.first))
	}
	w.timeMs = ms
	return nil
}

// clockMs returns what the log's clock showed at a row's arrival.
func (r *reader) clockMs(w *row) float64 {
	if r.file.clock.date {
		return float64(r.format.firstDate.Add(w.date).UnixMicro()) / 1e3
	}
	return w.timeMs
}

func quote(cell string) string { return strconv.Quote(jsonrow.Excerpt([]byte(cell))) }

// Label marks every row as a separate task.
func (r *reader) Label(w *row) trace.Label { return trace.Label{TimeMs: w.timeMs} }

// Build converts a row to a task.
func (r *reader) Build(rows []row, t *trace.Task, slab *trace.Slab) error {
	w := &rows[0]
	t.ID = w.id
	t.ReleaseMs = w.timeMs
	t.Nodes = slab.Nodes(max(1, len(w.runs)))
	if t.ID == "" {
		r.name = w.at.AppendTaskID(r.name[:0])
		t.ID = slab.Text(r.name)
	}
	if r.format.keepIDs && !r.format.checked {
		r.ids[token.Identity(t.ID)] = true
	}
	r.enter(w.at.File)
	if f := r.format; f.copies == nil && len(f.inputs) > 1 && !f.options.Plain && !f.keepIDs {
		r.census.exports.add(w)
	}
	r.earliest, r.latest = min(r.earliest, w.date), max(r.latest, w.date)
	if !r.format.checked {
		r.census.ticks.add(r.file, r.clockMs(w))
	}
	r.lend(w)
	if w.runs == nil {
		r.node(w, t.ID, &t.Nodes[0], slab)
		if r.file.measuring != nil {
			w.record(&t.Nodes[0], r.file.measuring.isTimed(), slab)
			if !r.format.checked && r.file.measuring.mayStampEnds && !r.file.measuring.fromEnds {
				r.census.stamps.add(w)
			}
		}
		return nil
	}
	for i, run := range w.runs { // each waits for the one before
		one := row{
			at: w.at, timeMs: w.timeMs, session: w.session, class: w.class, priority: w.priority,
			hasPriority: w.hasPriority, model: run.Model, input: run.Prompt, output: run.Output, cached: run.Cached,
			images: w.images,
		}
		if i == 0 {
			one.identity = w.identity
			r.node(&one, t.ID, &t.Nodes[i], slab)
		} else {
			r.node(&one, t.ID+"/"+strconv.Itoa(i), &t.Nodes[i], slab)
			t.Nodes[i].After = append(slab.Edges(1)[:0], trace.Edge{From: int32(i - 1)})
		}
	}
	r.census.split++
	return nil
}

// node fills in the call of a row, and counts it.
func (r *reader) node(w *row, id string, n *trace.Node, slab *trace.Slab) {
	n.ID = id
	n.Line = w.at.Line
	n.InputTokens = w.input
	n.OutputTokens = w.output
	n.Session = w.session
	n.Priority = w.priority
	n.NoPriority = !w.hasPriority
	if w.class != "" {
		n.Details = slab.Details()
		n.Details.Class = w.class
	}
	w.images.attach(n, slab)
	if r.format.filling.source == SharingLogged {
		n.Keep = min(w.cached, w.input) // for [rebuilder.call], which clears it
	}
	if !r.format.checked {
		r.census.add(w)
	}
	r.total.add(w)
}

func (s *sums) add(w *row) {
	s.rows = s.rows + 1
	s.input = s.input + int64(w.input)
	s.output = s.output + int64(w.output)
	if w.labelled {
		s.labelled++
	}
	if w.input >= s.largest.input {
		s.largest = *w
	}
}
