package sheet

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// The names of the format, for tables and for JSON rows.
const (
	Name     = "csv"
	JSONName = "json-log"
)

// Open validates the files and returns their trace.
func Open(inputs []*trace.Input) (trace.Trace, error) { return OpenWith(inputs, Options{}) }

// OpenWith is [Open] with options.
func OpenWith(inputs []*trace.Input, o Options) (trace.Trace, error) {
	f, err := newFormat(inputs, o)
	if err != nil {
		return nil, err
	}
	if f.unordered == nil || f.order != table.UnknownOrder {
		return f.open(f.order)
	}
	// A later row may rule one order out. Within one day the order does not matter.
	byDay, dayErr := f.open(table.DayFirst)
	byMonth, monthErr := f.open(table.MonthFirst)
	switch {
	case dayErr != nil:
		return byMonth, monthErr
	case monthErr != nil || max(byDay.Report().LastMs, byMonth.Report().LastMs) < 86400e3:
		return byDay, nil
	}
	message := usererr.New("%s has dates like %q, and no row shows whether the day or the month comes first",
		usererr.This, f.unordered.first).Remedy("Write the dates like 2024-03-01.")
	return nil, f.unordered.timeFault("dates like 2024-03-01", message)
}

// fileLayout is the layout detected from the start of a file.
type fileLayout struct {
	*columns
	times
	header trace.Place
	above  int32 // the last line that is not data

	timeFlag string // proposes a column of times, if it has none

	hasRows     bool  // validation has met a whole row
	suspectLine int32 // the last line that validation has met, if it is torn
	tornLine    int32 // the line that is left out for that
}

// timeFault refuses the file's arrival column as a whole.
func (f *fileLayout) timeFault(want string, message *usererr.Error) error {
	return f.header.Fault(f.name(arrival), strconv.Quote(f.first), want).Worded(message)
}

// format implements [trace.RowFormat] for the files of one trace.
type format struct {
	name      string
	options   Options
	inputs    []*trace.Input
	files     map[*trace.Input]*fileLayout // without empty files
	timed     *fileLayout                  // first file with dates, else first with times
	mixed     bool                         // some have dates, others times from 0
	unordered *fileLayout                  // a file with ambiguous dates like 01/02/2024

	order     table.DateOrder
	firstDate time.Time
	origin    time.Duration        // time 0, relative to firstDate
	totals    map[trace.Place]bool // rows that sum up the others
	keepIDs   bool                 // requests keep the ids of a per_request.csv
	begun     bool                 // validation has a reader
	checked   bool                 // validation is complete
	reread    bool                 // validation disproved an assumption

	repeated    map[uint64]trace.Place // the first row of each identity that several rows have
	copies      map[trace.Place]bool   // the rows that another file has too; nil until they are known
	namesakes   int                    // rows with the id and the counts of a row in another file, at another time
	otherModels readerkit.Models
	spans       spans
	cacheApart  map[string]bool // the models whose input counts lack the cached tokens
	lowTotals   map[string]bool // the models whose totals lack some parts of the usage
	collected   *lenders        // nil except during the pass that collects them
	lenders     lenders

	filling       filling
	failures      []failure
	failedAnswers int // rows that have a part of their answer
}

// newFormat reads the start of each file.
func newFormat(inputs []*trace.Input, o Options) (*format, error) {
	f := &format{options: o, inputs: inputs, files: map[*trace.Input]*fileLayout{}, name: Name}
	for _, in := range inputs {
		if err := f.add(in); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// add reads the start of a file.
func (f *format) add(in *trace.Input) error {
	head, skipped, err := in.HeadAt()
	if err != nil || len(head) == 0 {
		return err
	}
	c := findColumns(head, &f.options, readerkit.PartitionsOf(in.Path()))
	if c == nil {
		const header = "a header like timestamp,input_tokens,output_tokens"
		message := usererr.New("the file has no column names").Remedy("Begin it with %s.", header)
		return trace.Place{File: in, Line: skipped + 1}.Fault("", "no column names", header).Worded(message)
	}
	one := &fileLayout{columns: c, header: trace.Place{File: in, Line: skipped + int32(max(c.Line, 1))}, above: skipped + int32(c.LastLine)}
	f.keepIDs = f.keepIDs || c.id >= 0
	f.files[in] = one
	if c.root != nil {
		f.name, one.above = JSONName, 0
	}
	if err := one.checkNamed(func(string) bool { return true }); err != nil {
		return err
	}
	if err := c.check(one.header, head); err != nil {
		return err
	}
	c.stated = cmp.Or(unitNamed(f.options.TimeUnit), c.stated)
	if f.options.Milliseconds {
		c.guessed = milliseconds
	}
	c.findThousands(head)
	if c.has(arrival) {
		one.times = c.detectClock(head)
	} else {
		one.timeFlag = c.propose(head)
	}
	c.measuring = one.findMeasures(head)
	if len(c.fields) == 0 && !bytes.Contains(head, []byte("{")) { // otherwise a later row may have what an option needs
		if err := f.options.check(one); err != nil {
			return err
		}
	}
	if one.first == "" {
		return nil
	}
	f.timed, f.order = cmp.Or(f.timed, one), cmp.Or(f.order, one.order)
	if one.needsOrder {
		f.unordered = one
	}
	switch other := f.timed.clock; {
	case one.serial:
		message := usererr.New("%s has times like %q, which may be a spreadsheet's serial dates or seconds", usererr.This, one.first).
			Remedy("Name the column timestamp_days for serial dates, or timestamp_s for seconds.")
		return one.timeFault("a unit", message)
	case other.unix != one.clock.unix:
		otherTimes := fmt.Sprintf("%v as in %s", other, f.timed.header.File.Name())
		return readerkit.MixedClocks(one.header, one.name(arrival), strconv.Quote(one.first), otherTimes)
	case other.date != one.clock.date:
		f.mixed = true
		if one.clock.date {
			f.timed = one
		}
	}
	return nil
}

// open checks all rows on a copy of f. It assumes that the first date is the earliest, that the first
// rows show all columns, and that no row is a sum or a duplicate. It reads again until that is corrected.
func (f format) open(order table.DateOrder) (trace.Trace, error) {
	f.order, f.totals = order, map[trace.Place]bool{}
	f.spans = spans{byID: map[uint64]*node{}}
	f.cacheApart = map[string]bool{}
	f.lowTotals = map[string]bool{}
	if f.timed != nil {
		f.firstDate, _ = table.Date(f.timed.first, order)
	}
	for {
		f.reread = false
		f.begun = false
		f.otherModels = readerkit.Models{}
		f.filling = filling{}
		f.failures = nil
		t, err := trace.OpenRows(f.inputs, &f)
		if f.adoptColumns() {
			f.forget()
			continue
		}
		if f.spans.findSums() || f.reread || f.dropTornLines() {
			continue
		}
		if err := cmp.Or(f.checkOptions(), f.explain(err)); err != nil {
			return nil, err
		}
		for _, note := range f.spans.doubts() {
			t.Report().AddNote(note)
		}
		f.checked = true
		f.collected = nil
		return f.fill(t)
	}
}

// adoptColumns gives a meaning to the columns that validation came upon. It reports whether any is read.
func (f *format) adoptColumns() (changed bool) {
	for _, one := range f.files {
		if one.grown {
			before := one.read()
			one.resolve()
			one.adoptOutcomes()
			changed = changed || !slices.Equal(before, one.read())
		}
	}
	return changed
}

// forget drops what was learned from rows that were read with too few columns.
func (f *format) forget() {
	f.spans = spans{byID: map[uint64]*node{}}
	f.repeated = nil
	f.copies = nil
	f.collected = nil
	f.lenders = lenders{}
	clear(f.cacheApart)
	clear(f.lowTotals)
}

// checkOptions refuses the options that have nothing to act on, once all columns are known.
func (f *format) checkOptions() error {
	found := func(name string) bool {
		for _, one := range f.files {
			if i := one.lookUp(name); i >= 0 && one.origins[i] != awaited {
				return true
			}
		}
		return false
	}
	for _, in := range f.inputs {
		if one := f.files[in]; one != nil {
			if err := cmp.Or(one.checkNamed(found), f.options.check(one)); err != nil {
				return err
			}
		}
	}
	return nil
}

// explain adds to an error of validation why no row was left.
func (f *format) explain(err error) error {
	switch {
	case !errors.Is(err, trace.ErrNoRequests):
	case len(f.otherModels) > 0:
		message := usererr.New("%s is %q, but no request of the log has that model", usererr.This, f.options.OnlyModel).
			Remedy("Use one of the log's models: %s", f.otherModels.String())
		return invalid.Setting("only_model", f.options.OnlyModel, message)
	case f.spans.childless > 0:
		return usererr.Of(err).Remedy("Export all runs, not only the roots: the log lacks the calls below %s with their sums.",
			human.Plural(f.spans.childless, "row"))
	}
	return withRemedy(err)
}

func (f *format) Name() string { return f.name }

// Cut lets a quoted cell span lines.
func (f *format) Cut(head []byte) trace.Cut {
	if isJSON(head) {
		return trace.CutOf(head)
	}
	return trace.Records
}

// Begin leaves the header to [reader.Parse], because it may not be the first line.
func (f *format) Begin([]byte, trace.Place) (bool, error) { return false, nil }

func (f *format) NewReader() trace.RowReader[row] {
	isFirstPass := !f.begun
	if isFirstPass {
		f.begun = true
	}
	return &reader{format: f, isFirstPass: isFirstPass, latest: math.MinInt64, sums: map[*trace.Input]*sums{}, ids: map[uint64]bool{}, census: newCensus(),
		splitter: splitter{explore: !f.checked}, borrowing: borrowing{map[uint64]int32{}, map[*reservoir]int{}}}
}
