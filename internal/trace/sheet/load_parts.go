package sheet

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
)

// A client's file may hold several loads of a test. Validation surveys them, and each can then be read from its own
// section of the file, with the columns, the units and the clock format of the whole.

// MinMeanPartRows is the mean number of rows below which a load column is a gauge, or each row sums up a run.
const MinMeanPartRows = 5

// ErrRowsAreRuns refuses a measurement without start times that has too few rows at each load.
var ErrRowsAreRuns = usererr.New("the rows seem to sum up runs, because they have no start times and too few share a load").
	Remedy("Give a file with a row for each request, in which the rows of a load stand together.")

// newSurvey returns nil unless the trace is a single file with measured times and either a load column or several lists.
func (f *logFormat) newSurvey() *loadSurvey {
	if f.isPart || !f.options.fillsGaps() || f.keepIDs || len(f.files) == 0 {
		return nil
	}

	isDivided := len(f.files) > 1 && f.options.lists != nil &&
		f.options.Columns.Concurrency != NoColumn && f.options.Columns.Rate != NoColumn
	for in, file := range f.files {
		isOtherFile := in != f.inputs[0] && (f.options.lists[in] == nil || in.Path() != f.inputs[0].Path())
		if isOtherFile || file.measures == nil || !file.measures.isTimed() {
			return nil
		}
		isDivided = isDivided || file.hasLoadColumn()
	}

	if !isDivided {
		return nil
	}
	return &loadSurvey{}
}

// describeLoadTest sets [trace.Report].LoadTest if the survey shows one.
func (f *logFormat) describeLoadTest(report *trace.Report) error {
	survey := f.survey
	if survey == nil || len(survey.runs) == 0 {
		return nil
	}

	statesLoad := slices.ContainsFunc(survey.runs, func(run loadRun) bool { return run.load != statedLoad{} })
	hasWallClock := f.clockFile != nil && f.reading().Origin != "0"
	if err := f.checkLoadCells(statesLoad && !hasWallClock); err != nil {
		return err
	}
	if !statesLoad && len(survey.runs) == 1 {
		return nil
	}

	numRequests := 0
	for _, run := range survey.runs {
		numRequests += run.numAnswered + run.numFailed
	}
	if len(survey.runs) > 1 && numRequests < MinMeanPartRows*len(survey.runs) {
		if report.Untimed > 0 {
			return usererr.Of(ErrRowsAreRuns).At(survey.runs[1].firstPlace.String())
		}
		return nil
	}

	clocks := survey.clocks()
	if hasWallClock && !wallClockShowsTest(survey.runs, clocks) {
		f.tryStampsAsEnds()
		return nil
	}
	if !hasWallClock && survey.keepsTimeOrder() && loadsMix(survey.runs, clocks) {
		return nil
	}

	report.LoadTest = &trace.LoadTest{Parts: f.loadParts(clocks)}
	if !hasWallClock {
		f.noteConflict(report, clocks)
	} else if sorted := byFirstStart(clocks); len(sorted) > 0 {
		report.LoadTest.FirstUnixMs = sorted[0].firstStartMs()
		report.LoadTest.LastUnixMs = sorted[len(sorted)-1].lastStartMs()
	}
	return nil
}

// tryStampsAsEnds asks for another pass if the timestamps show a load test only as the ends of its requests.
func (f *logFormat) tryStampsAsEnds() {
	isOpen := func(file *fileLayout) bool { return file.measures.stampsMayBeEnds && !file.measures.stampsAreEnds }
	if !isOpen(f.clockFile) || slices.ContainsFunc(f.survey.endsMs, math.IsNaN) {
		return
	}

	backdated := loadSurvey{runs: f.survey.runs, endsMs: f.survey.startsMs}
	for i, stampMs := range f.survey.startsMs {
		latencyMs := f.survey.endsMs[i] - stampMs
		backdated.startsMs = append(backdated.startsMs, stampMs-latencyMs)
	}
	if !wallClockShowsTest(backdated.runs, backdated.clocks()) {
		return
	}

	for _, file := range f.files {
		if isOpen(file) {
			file.measures.stampsAreEnds = true
			f.needsReread = true
		}
	}
}

// checkLoadCells refuses a load that cannot be read, if the user has named its column or isLikelyTest is set. A
// service's log may have other things under such a name.
func (f *logFormat) checkLoadCells(isLikelyTest bool) error {
	fault, key := f.survey.badCell, loadSettingKeys[f.survey.badKind]
	if fault == nil || !(isLikelyTest || f.files[f.survey.runs[0].firstPlace.File].isUserNamed(key)) {
		return nil
	}

	message := usererr.Invalid(usererr.This, usererr.Words("%s", human.Printable(fault.Value)), fault.Want).
		Remedy("Correct or remove this row.").
		Advise("trace.column", "If the column states no load, use %s.", flagFor(key, NoColumn))
	return &trace.Refusal{Faults: []*trace.Fault{fault.Worded(message)}}
}

// byFirstStart returns the clocks that have times, the earliest first.
func byFirstStart(clocks []runClock) []runClock {
	clocks = slices.DeleteFunc(slices.Clone(clocks), func(c runClock) bool { return c.Starts == nil })
	slices.SortStableFunc(clocks, func(a, b runClock) int { return cmp.Compare(a.firstStartMs(), b.firstStartMs()) })
	return clocks
}

// wallClockShowsTest tells a load test with dates or Unix times from a service's log with a gauge or a limit. Such a
// clock cannot restart, so the loads of a test follow each other, none exceeds what it states, and most reach it.
func wallClockShowsTest(runs []loadRun, clocks []runClock) bool {
	// Some clients stamp all the rows of a load with the one time at which they saved it. That is no clock.
	clocks = slices.Clone(clocks)
	for i := range clocks {
		if c := &clocks[i]; len(c.Starts) >= MinMeanPartRows && c.firstStartMs() == c.lastStartMs() {
			*c = runClock{}
		}
	}

	sorted := byFirstStart(clocks)
	for i := 1; i < len(sorted); i++ {
		const roundingSteps = 10
		slackMs := min(secondMs, roundingSteps*max(sorted[i-1].stepMs, sorted[i].stepMs))
		if sorted[i].firstStartMs()+slackMs < sorted[i-1].lastEndMs() {
			return false
		}
	}

	numReaching, numBelow := 0, 0
	for i, run := range runs {
		switch clock := &clocks[i]; {
		case clock.Starts == nil || run.load == statedLoad{}:
		case clock.contradiction(run.load) != "":
			return false
		case clock.reaches(run.load):
			numReaching += run.numAnswered
		default:
			numBelow += run.numAnswered
		}
	}
	return numReaching >= numBelow
}

// loadsMix reports whether some run cannot be judged by itself, on a clock that never restarts. It exceeds its stated
// load, or all its requests began among those of the run before it.
func loadsMix(runs []loadRun, clocks []runClock) bool {
	for i, run := range runs {
		if clocks[i].contradiction(run.load) != "" {
			return true
		}
	}

	sorted := byFirstStart(clocks)
	for i := 1; i < len(sorted); i++ {
		if sorted[i].lastStartMs()+sorted[i].slackMs(0) < sorted[i-1].lastEndMs() {
			return true
		}
	}
	return false
}

// loadParts returns a part for each run of the survey. The file is divided when the first part is opened.
func (f *logFormat) loadParts(clocks []runClock) (parts []trace.LoadPart) {
	runs := f.survey.runs
	sections := sync.OnceValues(func() ([]*trace.Input, error) { return sectionsOf(runs) })

	for i, run := range runs {
		part := trace.LoadPart{
			Concurrency: int(run.load[loadConcurrency]),
			Rate:        run.load[loadRate],
			NumRequests: run.numAnswered + run.numFailed,
			NumFailed:   run.numFailed,
			ClockDoubt:  clocks[i].contradiction(run.load),
		}
		if run.numAnswered > 0 {
			part.Open = func() (trace.Trace, error) {
				sections, err := sections()
				if err != nil {
					return nil, err
				}
				t, err := f.openSection(sections[i], f.files[run.firstPlace.File], part.ClockDoubt != "")
				if err == nil && part.ClockDoubt == "" {
					clocks[i].NoteClosedLoop(t.Report(), part.Concurrency)
				}
				if err == nil && i == 0 {
					addWarmUpRows(t.Report(), f.options.numListedWarmUps)
				}
				return t, err
			}
		}
		parts = append(parts, part)
	}
	return parts
}

// sectionsOf returns the section of its file that holds each run.
func sectionsOf(runs []loadRun) (sections []*trace.Input, err error) {
	for len(sections) < len(runs) {
		in := runs[len(sections)].firstPlace.File
		var laterStarts []int32
		for _, run := range runs[len(sections)+1:] {
			if run.firstPlace.File != in {
				break
			}
			laterStarts = append(laterStarts, run.firstPlace.Line)
		}

		more, err := in.SplitBefore(laterStarts)
		if err != nil {
			return nil, err
		}
		if len(more) != len(laterStarts)+1 {
			return nil, usererr.New("the file changed while it was being read").At(in.Name()).
				Remedy("Give a copy that nothing writes to.")
		}
		sections = append(sections, more...)
	}
	return sections, nil
}

// openSection reads a section of a file whose layout is known.
func (f *logFormat) openSection(section *trace.Input, whole *fileLayout, ignoresClock bool) (trace.Trace, error) {
	layout := *whole
	layout.headerPlace.File = section
	layout.ignoresClock = ignoresClock

	// The whole file has decided whether its timestamps are ends.
	layout.columnSet = new(*whole.columnSet)
	layout.measures = new(*whole.measures)
	layout.measures.stampsMayBeEnds = layout.measures.stampsMayBeEnds && layout.measures.stampsAreEnds

	part := logFormat{
		name:             f.name,
		options:          f.options,
		inputs:           []*trace.Input{section},
		files:            map[*trace.Input]*fileLayout{section: &layout},
		hasUnusedText:    f.hasUnusedText,
		tokensPerBlockID: f.tokensPerBlockID,
		isPart:           true,
	}
	if layout.firstTimeText != "" {
		part.clockFile = &layout
	}
	return part.open(f.dateOrder)
}

// noteConflict sets [trace.LoadTest].Conflict for a clock without dates, and repeats it as a note.
func (f *logFormat) noteConflict(report *trace.Report, clocks []runClock) {
	test := report.LoadTest
	fact := ""
	for i, part := range slices.Backward(test.Parts) {
		if part.ClockDoubt != "" {
			fact = fmt.Sprintf("the file holds %s, and its clock seems to start again below line %d (%s)",
				human.Counted(len(test.Parts), "load"), f.survey.runs[i].firstPlace.Line, part.ClockDoubt)
		}
	}

	sorted := byFirstStart(clocks)
	for i := 1; i < len(sorted); i++ {
		earlier, startMs := &sorted[i-1], sorted[i].firstStartMs()
		if startMs < earlier.lastStartMs() || startMs == earlier.firstStartMs() {
			fact = fmt.Sprintf("the file holds %s whose clocks overlap", human.Counted(len(test.Parts), "load"))
		}
	}
	if fact == "" {
		return
	}

	flags := f.flagsWithoutLoads()
	test.Conflict = usererr.New("%s", fact).At(f.inputs[0].Name()).
		Remedy("Give it to reprise explain, reprise fit or reprise compare, which read each load by itself.").
		Advise("trace.column", "To run all rows together at their written times, add %s.", flags)

	remedy := advice.On("trace.column", "(%s runs all rows at their written times)", flags)
	report.AddNote(trace.Note{
		Text:       fact + ", so only explain, fit and compare read it " + remedy.Text,
		Advice:     remedy,
		OnArrivals: true,
	})
}

// flagsWithoutLoads returns the flags that make the file one log.
func (f *logFormat) flagsWithoutLoads() (flags string) {
	for kind, key := range loadSettingKeys {
		if slices.ContainsFunc(f.survey.runs, func(run loadRun) bool { return run.load[kind] != 0 }) {
			flags = human.Join(" ", flags, flagFor(key, NoColumn))
		}
	}
	return cmp.Or(flags, flagFor(loadSettingKeys[loadConcurrency], NoColumn))
}

// withoutLoadColumns removes a file's load columns from the names of the columns that were not read.
func (c *columnSet) withoutLoadColumns(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(c.loadColumns[:], func(i int) bool { return i >= 0 && c.Names[i] == name })
	})
}
