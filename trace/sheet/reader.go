package sheet

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// row is a request.
type row struct {
	at            trace.Place
	id            string        // "" if the request is named after its line
	timeMs        float64       // NaN if there is none
	date          time.Duration // after the format's first date
	input, output int32
	labelled      bool // its first cell says "Total" or the like
}

// reader reads the rows of one pass.
type reader struct {
	format *format
	cells  []string
	name   []byte
	sums   map[*trace.Input]*sums
	ids    map[uint64]bool // hashes of the request ids, during validation

	earliest, latest time.Duration // dates of the rows built so far

	input *trace.Input // input of the last row; saves two map lookups per row
	file  *file
	sum   *sums
}

// sums finds a row of totals in one file.
type sums struct {
	rows, labelled int
	input, output  int64
	largest        row
}

// missing lists the spellings of a null value.
var missing = []string{"", "null", "NULL", "None", "NaN", "nan", "NA", "N/A", "n/a", `\N`, "-"}

// enter switches to the given file.
func (r *reader) enter(in *trace.Input) {
	if in == r.input {
		return
	}
	if r.sums[in] == nil {
		r.sums[in] = &sums{}
	}
	r.input, r.file, r.sum = in, r.format.files[in], r.sums[in]
}

// Parse reads one row. A request without output failed and is left out.
func (r *reader) Parse(line []byte, at trace.Place, w *row, slab *trace.Slab) error {
	r.enter(at.File)
	f := r.file
	if f == nil || at.Line <= f.above {
		return trace.ErrNoRow
	}
	var bad *table.Mismatch
	if r.cells, bad = f.cells(line, r.cells); bad != nil {
		return at.Fault("", bad.Found, bad.Want)
	}
	if len(r.cells) == 0 {
		return trace.ErrNoRow
	}
	w.at, w.timeMs, w.labelled = at, trace.Untimed(), table.IsTotal(r.cells)
	if r.format.keepIDs && f.id >= 0 && !table.Shortened(r.cells[f.id]) {
		w.id = trace.CurrentID(table.UnescapeFormula(slab.Text(textfile.UTF8([]byte(r.cells[f.id])))))
	}
	err := r.time(f, w)
	if w.labelled && (err != nil || r.format.totals[at]) {
		return trace.LeaveOut("a row of totals")
	}
	if err != nil {
		return err
	}
	return r.lengths(f, w)
}

// time reads a row's arrival.
func (r *reader) time(f *file, w *row) error {
	if !f.has(arrival) {
		return nil
	}
	text := f.timeText(r.cells)
	if table.Shortened(text) {
		return w.at.Fault(f.name(arrival), quote(text), table.WantDigits)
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
			return w.at.Fault(f.name(arrival), quote(text), "a date within ten years of "+f.first+": a column cannot mix two clocks")
		}
	}
	if f.first == "" { // no clock: the rows above are bad too
		return w.at.Fault(f.name(arrival), quote(text), "a valid time in the first MiB of the file")
	}
	if k != f.clock {
		return w.at.Fault(f.name(arrival), quote(text), fmt.Sprintf("%v like %s: a column cannot mix two clocks", f.clock, f.first))
	}
	w.timeMs = ms
	return nil
}

// lengths reads a row's token counts.
func (r *reader) lengths(f *file, w *row) (err error) {
	if w.input, err = r.tokens(f, input, w.at); err != nil {
		if slices.Contains(missing, r.cells[f.at(input)]) && slices.Contains(missing, r.cells[f.at(output)]) {
			return trace.LeaveOut("no token counts")
		}
		return err
	}
	w.output, err = r.tokens(f, output, w.at)
	switch {
	case err != nil:
		return err
	case w.input == 0 && w.output == 0:
		return trace.LeaveOut("no input tokens")
	case w.input == 0:
		return w.at.Fault(f.name(input), "0", "the tokens of a prompt that was answered")
	case w.output == 0:
		return trace.LeaveOut("no output tokens")
	}
	return nil
}

func (r *reader) tokens(f *file, of role, at trace.Place) (int32, error) {
	text := r.cells[f.at(of)]
	n, ok := f.Whole(text, f.at(of))
	if ok && n >= 0 && n <= math.MaxInt32 {
		return int32(n), nil
	}
	want := "a whole number of tokens, from 0 to 2147483647"
	if mark := strings.LastIndexAny(text, ".,"); mark > 0 && mark == len(text)-4 {
		want += ", without a thousands separator"
	}
	return 0, at.Fault(f.name(of), quote(text), want)
}

func quote(cell string) string { return strconv.Quote(jsonrow.Excerpt([]byte(cell))) }

// Label marks every row as a separate task.
func (r *reader) Label(w *row) trace.Label { return trace.Label{TimeMs: w.timeMs} }

// Build converts a row to a task.
func (r *reader) Build(rows []row, t *trace.Task, slab *trace.Slab) error {
	w := &rows[0]
	t.ID, t.ReleaseMs, t.Nodes = w.id, w.timeMs, slab.Nodes(1)
	if t.ID == "" {
		r.name = w.at.AppendTaskID(r.name[:0])
		t.ID = slab.Text(r.name)
	}
	if r.format.keepIDs && !r.format.checked {
		r.ids[token.Identity(t.ID)] = true
	}
	n := &t.Nodes[0]
	n.ID, n.Line, n.InputTokens, n.OutputTokens = t.ID, w.at.Line, w.input, w.output
	r.enter(w.at.File)
	r.sum.add(w)
	r.earliest, r.latest = min(r.earliest, w.date), max(r.latest, w.date)
	return nil
}

func (s *sums) add(w *row) {
	s.rows, s.input, s.output = s.rows+1, s.input+int64(w.input), s.output+int64(w.output)
	if w.labelled {
		s.labelled++
	}
	if w.input >= s.largest.input {
		s.largest = *w
	}
}

// Describe reports how the files were read, and corrects the assumptions of [format.open].
func (r *reader) Describe(h *trace.Header, report *trace.Report) error {
	f := r.format
	if r.earliest < f.origin { // shifting all dates keeps their order
		f.origin = r.earliest
		f.reread = f.mixed // but not their place among times from 0
		report.FirstMs, report.LastMs = 0, float64(r.latest-r.earliest)/1e6
	}
	if f.keepIDs && len(r.ids) < report.Calls { // several runs were joined
		f.keepIDs, f.reread = false, true
	}
	if f.mixed {
		report.Notes = append(report.Notes, "some files have dates and others times from 0: the earliest date is taken as 0")
	}
	for _, in := range f.inputs {
		s := r.sums[in]
		if s == nil || s.rows == 0 {
			continue
		}
		notes := append(f.files[in].notes(), f.files[in].guesses(report)...)
		if !f.files[in].has(arrival) {
			report.OnArrivals = append(report.OnArrivals, notes[0])
		}
		if f.files[in].id >= 0 && !f.keepIDs {
			const note = "request_id has duplicates: requests are named after their lines"
			notes, report.Minor = append(notes, note), append(report.Minor, note)
		}
		switch top := &s.largest; {
		case top.labelled && s.labelled == 1 && 2*int64(top.input) >= s.input:
			f.totals[top.at], f.reread = true, true
		case s.rows > 3 && 2*int64(top.input) == s.input && 2*int64(top.output) == s.output:
			notes = append(notes, fmt.Sprintf("%v is the sum of all other rows: delete it if it is a row of totals", top.at))
		}
		for _, note := range notes {
			if !slices.Contains(report.Notes, note) {
				report.Notes = append(report.Notes, note)
			}
		}
	}
	h.Reading = f.reading()
	return nil
}

// guesses returns a note for each assumption about the file's times.
func (f *file) guesses(r *trace.Report) (notes []string) {
	if f.clock.unit != nil && f.stated == nil && r.LastMs > r.FirstMs {
		note := fmt.Sprintf("%s has no unit: read as %v, which spans %s", f.name(arrival), f.clock, span(r.LastMs-r.FirstMs))
		if f.clock.unix { // the size of the numbers leaves one unit
			r.Minor = append(r.Minor, note)
		} else {
			note += " (name it timestamp_s or timestamp_ms to choose)"
			r.OnArrivals = append(r.OnArrivals, note)
		}
		notes = append(notes, note)
	}
	if f.ambiguous != "" {
		notes = append(notes, fmt.Sprintf("%s: %s is read as a decimal fraction, not as thousands", f.name(arrival), f.ambiguous))
	}
	return notes
}

func (f *format) reading() trace.Reading {
	r := trace.Reading{Prompts: trace.PromptsWhole}
	switch {
	case f.timed == nil:
	case f.timed.clock.date:
		r.Unit, r.Origin = "dates", "earliest row"
	case f.timed.clock.unix:
		r.Unit, r.Origin = f.timed.clock.unit.words[1], "1970"
	default:
		r.Unit, r.Origin = f.timed.clock.unit.words[1], "0"
	}
	return r
}
