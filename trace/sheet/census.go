package sheet

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// isChosen leaves out the rows and the runs of other models than the one that the user named.
func (f *format) isChosen(w *row) error {
	only := f.options.OnlyModel
	if only == "" {
		return nil
	}
	hadRuns := w.runs != nil
	w.runs = slices.DeleteFunc(w.runs, func(run usage.Run) bool { return run.Model != only })
	if len(w.runs) > 0 || !hadRuns && w.model == only {
		return nil
	}
	if !f.checked {
		f.otherModels.Add(w.model)
	}
	return trace.LeaveOut(trace.OtherModel)
}

// isFirst leaves out a row that repeats an earlier one. Validation reads the rows in order, so it
// meets the first of them first.
func (f *format) isFirst(w *row) error {
	first, repeated := f.repeated[w.identity]
	switch {
	case !repeated || first == w.at:
	case first.File == nil:
		f.repeated[w.identity] = w.at
	default:
		return trace.LeaveOut(trace.Duplicate)
	}
	return nil
}

// census counts what the optional columns say of the requests, during validation.
type census struct {
	identities, sessions []uint64 // a hash for each row that has one
	models               readerkit.Models
	evidence             map[string]*usage.Evidence // by model
	traces               []uint64                   // the first different ones, up to manyTraces
	overlaps             overlaps
	exports              exports
	images               imageCensus
	stamps               stamps
	ticks                fileTicks
	firstHits            firstHits
	awaited              lenders
	unsized              int // rows
	calls                int
	oddCacheStatus       string // a value that says neither hit nor miss
	wordyPriority        bool   // some priority is no whole number

	moreInput, moreOutput, fromTotal int // rows, as in [row]
	split                            int // rows with several runs of a model
	failed                           int // rows that have a part of their answer
	logged                           int // rows that state their cached tokens
	cachedTokens                     int64
}

// manyTraces is the number of traces from which one session for all of them is no conversation.
const manyTraces = 3

func newCensus() census {
	return census{exports: exports{}, models: readerkit.Models{}, evidence: map[string]*usage.Evidence{},
		ticks: fileTicks{}, firstHits: firstHits{ofSessions: map[uint64]firstHit{}, alone: map[int32]int{}}, awaited: newLenders(),
		overlaps: overlaps{countedTwice: map[string]int{}, totalTooLow: map[string]int{}}}
}

func (c *census) add(w *row) {
	if w.identity != 0 {
		c.identities = append(c.identities, w.identity)
	}
	if w.session != "" {
		c.sessions = append(c.sessions, token.Identity(w.session))
	}
	c.calls++
	c.models.Add(w.model)
	c.overlaps.add(w)
	c.images.add(&w.images)
	if w.traceID != 0 && len(c.traces) < manyTraces && !slices.Contains(c.traces, w.traceID) {
		c.traces = append(c.traces, w.traceID)
	}
	if w.evidence.Cached > 0 {
		if c.evidence[w.model] == nil {
			c.evidence[w.model] = &usage.Evidence{}
		}
		c.evidence[w.model].Add(w.evidence)
	}
	if w.cached >= 0 {
		c.logged, c.cachedTokens = c.logged+1, c.cachedTokens+int64(min(w.cached, w.input))
	}
	if w.unsized {
		c.unsized++
		c.awaited.await(w)
	} else if w.cached >= 0 {
		c.firstHits.add(w)
	}
	if w.result.finish == trace.FinishFailed {
		c.failed++
	}
	if w.moreInput {
		c.moreInput++
	}
	if w.fromTotal {
		c.fromTotal++
	} else if w.moreOutput {
		c.moreOutput++
	}
}

// repeats sorts hashes and counts those that occur more than once.
func repeats(hashes []uint64) map[uint64]int32 {
	slices.Sort(hashes)
	counts := map[uint64]int32{}
	for i := 1; i < len(hashes); i++ {
		if h := hashes[i]; h == hashes[i-1] {
			counts[h] = max(counts[h], 1) + 1
		}
	}
	return counts
}

// learn applies what only all rows together show, and asks for another pass if that changes any.
func (f *format) learn(c *census) {
	f.learnEnds(c.stamps)
	for name, e := range c.evidence {
		if e.CacheApart() && e.Corrected < e.Cached && !f.cacheApart[name] {
			f.cacheApart[name] = true
			f.repeated = nil // identities hold the counts
			f.reread = true
		}
	}
	f.distrustTotals(&c.overlaps)
	if c.wordyPriority {
		for _, one := range f.files {
			one.wordyPriority = true
			one.resolve()
		}
		f.reread = true
	}
	if f.copies == nil && !f.reread { // the counts and the times are final
		f.findCopies(c.exports)
		f.reread = len(f.copies) > 0
	}
	oneSession := len(c.sessions) == c.calls && slices.Min(c.sessions) == slices.Max(c.sessions)
	if oneSession && len(c.traces) == manyTraces && f.options.Sharing != SharingSessions {
		for _, one := range f.files {
			one.oneSession = true
			one.resolve()
		}
		f.reread = true
	}
	f.learnLenders(c)
}

// describeEvidence notes the cached tokens that were added although no name asked for it.
func (c *census) describeEvidence(report *trace.Report) {
	corrected := 0
	for _, name := range slices.Sorted(maps.Keys(c.evidence)) {
		e, lesser := c.evidence[name], &report.Minor
		if !e.CacheApart() {
			corrected += int(e.Corrected)
			continue
		}
		whose := "the log"
		if name != "" {
			whose = "the model " + human.Printable(name)
		}
		if !e.Sure() {
			lesser = nil
		}
		addNote(report, lesser, fmt.Sprintf("cached tokens are added to the prompt in %s of %s, since the counts in %s show that the input lacks them",
			human.Plural(e.Cached, "row"), whose, human.Plural(e.Corrected, "row")))
	}
	if corrected > 0 {
		report.NoteOnRows(corrected, fmt.Sprintf("cached tokens are added to the prompt in %s whose counts show that it lacks them, but not in other rows", human.Plural(corrected, "row")))
	}
}

func failedNote(rows int) string {
	return human.Plural(rows, "request") + " failed during the output, as by a timeout, and only the logged part is replayed, so the whole outputs would take longer"
}

// describe notes the models, and the counts that differ from the file's.
func (c *census) describe(report *trace.Report) {
	switch {
	case len(c.models) > 1:
		addNote(report, nil, readerkit.SeveralModels+c.models.String()+"; "+readerkit.PickModel)
	case len(c.models) == 1:
		addNote(report, &report.Minor, fmt.Sprintf("model: %v", c.models))
	}
	if c.moreInput > 0 {
		addNote(report, &report.Minor, fmt.Sprintf("cached tokens are added to the prompt in %s, as the provider counts them separately", human.Plural(c.moreInput, "row")))
	}
	if c.stamps.areEnds() {
		report.AddNote(trace.Note{Code: tasks.StampedAtEnd, OnArrivals: true,
			Text: "the measured times suggest that the timestamps are the ends of the requests, whose bursts differ from those of the arrivals: " +
				"subtract each latency, or rename the column to start_time if it holds starts"})
	}
	c.describeEvidence(report)
	c.overlaps.describe(report)
	c.images.describe(report)
	if c.split > 0 {
		addNote(report, &report.Minor, human.Plural(c.split, "response")+" with several runs of a model: each run is a call")
	}
	if c.failed > 0 {
		report.NoteOnRows(c.failed, failedNote(c.failed))
	}
	if c.oddCacheStatus != "" {
		addNote(report, nil, "the cache status "+c.oddCacheStatus+" is not known, so its rows count as load: remove them if the gateway answered them itself")
	}
	if c.fromTotal > 0 {
		text := fmt.Sprintf("the total exceeds prompt and output in %s: the rest is added to the output as reasoning %s",
			human.Plural(c.fromTotal, "row"), keepCounts)
		report.AddNote(trace.Note{Text: text, Rows: new(c.fromTotal), Advice: keepCounts})
	}
	if c.moreOutput > 0 {
		addNote(report, &report.Minor, fmt.Sprintf("reasoning tokens are added to the output in %s, as the provider counts them separately", human.Plural(c.moreOutput, "row")))
	}
}
