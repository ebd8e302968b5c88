package sheet

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/reading"
)

// row is a request.
type row struct {
	at            trace.Place
	id            string        // "" if the request is named after its line
	timeMs        float64       // NaN if there is none
	date          time.Duration // after the format's first date
	input, output int32
	labelled      bool // its first cell says "Total" or the like

	session, model string
	class          string
	cached         int32  // -1 if unknown
	identity       uint64 // hash of its request id, time and counts; 0 without an id
	served         served
	// Cached and reasoning tokens were added to the counts. With corrected and fromTotal, only the
	// row's other counts showed that they were missing.
	moreInput, moreOutput, corrected, fromTotal bool
}

// reader reads the rows of one pass.
type reader struct {
	format *format
	cells  []string
	name   []byte
	sums   map[*trace.Input]*sums
	ids    map[uint64]bool // hashes of the request ids, during validation
	census census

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
	if err := r.lengths(f, w); err != nil {
		return err
	}
	r.measure(f, w, slab)
	return r.identify(f, w, slab)
}

// identify reads a row's session, model, class and request id, and leaves it out if it is no request.
func (r *reader) identify(f *file, w *row, slab *trace.Slab) error {
	name := func(m meaning) string {
		return table.UnescapeFormula(slab.Text(textfile.UTF8([]byte(f.text(m, r.cells)))))
	}
	if f.says(model) {
		w.model = name(model)
	}
	if f.class >= 0 && !slices.Contains(noClass, r.cells[f.class]) {
		w.class = table.UnescapeFormula(slab.Text(textfile.UTF8([]byte(r.cells[f.class]))))
	}
	if f.says(session) {
		w.session = name(session)
		if table.Shortened(w.session) {
			return w.at.Fault(f.nameOf(session), quote(w.session), table.WantDigits)
		}
	}
	if err := r.isRequest(f, w); err != nil {
		return err
	}
	if id := f.text(requestID, r.cells); id != "" {
		at := token.Chain(token.Key(token.Identity(id)), token.Identity(f.timeText(r.cells)))
		w.identity = uint64(token.Chain(at, uint64(w.input)<<32|uint64(w.output)))
	}
	return r.format.isFirst(w)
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
	if w.input, err = r.tokens(f, f.at(input), w.at); err != nil {
		if slices.Contains(missing, r.cells[f.at(input)]) && slices.Contains(missing, r.cells[f.at(output)]) {
			return trace.LeaveOut("no token counts")
		}
		return err
	}
	w.output, err = r.tokens(f, f.at(output), w.at)
	w.cached = -1
	if err == nil && f.counts != nil {
		err = r.applyUsage(f, w)
	}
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
	n.Session = w.session
	if w.class != "" {
		n.Details = slab.Details()
		n.Details.Class = w.class
	}
	if r.format.sharing.source == SharingLogged {
		n.Keep = max(0, min(w.cached, w.input)) // for [rebuilder.call], which clears it
	}
	if !r.format.checked {
		r.census.add(w)
	}
	r.enter(w.at.File)
	if r.file.measuring != nil {
		w.record(n, slab)
	}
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
func (r *reader) Describe(h *trace.Header, report *trace.Report) (err error) {
	f := r.format
	if n := len(report.Classes); f.options.ClassColumn != "" && report.Calls > 0 && (n == 0 || n > trace.MaxClasses) {
		return &setting.Error{Field: "class_column", Value: f.options.ClassColumn, Want: fmt.Sprintf("a column with 1 to %d different values", trace.MaxClasses)}
	}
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
	if f.repeated == nil {
		f.repeated = map[uint64]trace.Place{}
		for identity := range repeats(r.census.identities) {
			f.repeated[identity], f.reread = trace.Place{}, true
		}
	}
	for _, in := range f.inputs {
		if s := r.sums[in]; s != nil && s.rows > 0 {
			f.describeFile(f.files[in], s, report)
		}
	}
	r.census.describe(report)
	h.Reading = f.reading()
	f.sharing, err = r.census.chooseSharing(&f.options, report)
	return err
}

// describeFile adds the notes on one file, and finds its row of totals.
func (f *format) describeFile(one *file, s *sums, report *trace.Report) {
	for i, note := range one.notes() {
		if i == 0 && !one.has(arrival) {
			addNote(report, &report.OnArrivals, note)
		} else {
			addNote(report, nil, note)
		}
	}
	one.noteGuesses(report, f.options.TimeUnit != "")
	if one.id >= 0 && !f.keepIDs {
		addNote(report, &report.Minor, "request_id has duplicates: requests are named after their lines")
	}
	switch top := &s.largest; {
	case top.labelled && s.labelled == 1 && 2*int64(top.input) >= s.input:
		f.totals[top.at], f.reread = true, true
	case s.rows > 3 && 2*int64(top.input) == s.input && 2*int64(top.output) == s.output:
		addNote(report, nil, fmt.Sprintf("%v is the sum of all other rows: delete it if it is a row of totals", top.at))
	}
	one.noteMeasures(report)
	one.noteIgnored(report, &f.options)
}

// noteGuesses adds a note for each assumption about the file's times. chosen says that the user
// stated their unit.
func (f *file) noteGuesses(r *trace.Report, chosen bool) {
	if f.clock.unit != nil && !chosen && r.LastMs > r.FirstMs {
		spans := fmt.Sprintf("read as %v, which spans %s", f.clock, span(r.LastMs-r.FirstMs))
		switch {
		case f.stated != nil && reading.Crowded(r, reading.TooFast):
			addNote(r, &r.OnArrivals, fmt.Sprintf("%s is %s for %d requests (--time-unit states its unit)", f.name(arrival), spans, r.Tasks))
		case f.stated != nil:
		case f.clock.unix || f.clock.unit == seconds && plausibleSeconds(r): // the size of Unix times leaves one unit
			addNote(r, &r.Minor, f.name(arrival)+" has no unit: "+spans)
		default:
			addNote(r, &r.OnArrivals, f.name(arrival)+" has no unit: "+spans+" (--time-unit states it)")
		}
	}
	if f.ambiguous != "" {
		addNote(r, nil, fmt.Sprintf("%s: %s is read as a decimal fraction, not as thousands", f.name(arrival), f.ambiguous))
	}
}

// plausibleSeconds reports whether times that were read as seconds can hardly be anything else: as
// milliseconds they would be 500 requests per second, or 100 with fractions of a millisecond.
func plausibleSeconds(r *trace.Report) bool {
	gapMs, mostMs := (r.LastMs-r.FirstMs)/float64(r.Tasks-r.Untimed-1), 2e3
	if math.Mod(r.LastMs, 1000) != 0 {
		mostMs = 10e3
	}
	return gapMs <= mostMs && !reading.Crowded(r, reading.TooFast)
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
