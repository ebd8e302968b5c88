package sheet

import (
	"fmt"
	"io"
	"math"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// filling holds the guesses that turn the rows of a log into traffic. The opposite of a guess is a copy with
// one field changed.
type filling struct {
	rows trace.Trace
	sharing
	spreading
	unsized      int  // rows that borrow lengths
	tripleFailed bool // answers that failed are three times as long as the log says
	startsWarm   bool // see [opening.warmed]
}

// open starts a pass, whose calls go through r.
func (g *filling) open(r *rebuilder) (trace.Source, error) {
	src, err := g.rows.Tasks()
	if err != nil {
		return nil, err
	}
	if g.spreading != (spreading{}) {
		src = &spreader{Source: src, spreading: g.spreading}
	}
	return tasks.Map(src, func(task *trace.Task) bool {
		for i := range task.Nodes {
			n := &task.Nodes[i]
			if g.tripleFailed && n.Details != nil && n.Details.Finish == trace.FinishFailed {
				n.OutputTokens = min(3*n.OutputTokens, jsonrow.MaxTokens)
			}
			r.call(n, task.ReleaseMs)
		}
		return true
	}), nil
}

// apply returns the traffic, and what became of its logged hits.
func (g filling) apply() (t *tasks.Derived, hits hitCounts, err error) {
	t = &tasks.Derived{Head: g.rows.Header(), Counts: *g.rows.Report()}
	if h := &t.Head; g.hasContent() {
		h.Depth = trace.Blocks
		h.BlockSize = blockSize
		h.IDs = trace.IDsFile
		h.IDsCover = trace.CoverStarted
	}
	changesTotals := g.spreading != (spreading{}) || g.unsized > 0 || g.tripleFailed
	followsSessions := g.limitsHits || g.guesses && g.source == SharingSessions
	if changesTotals || followsSessions {
		hits, err = g.survey(&t.Counts)
	}
	if followsSessions && t.Counts.Untimed == 0 && len(hits.early) > 0 {
		if g.startsWarm {
			hits.early = hits.early.warmed()
		} else if g.source == SharingSessions {
			hits.early.guessHistories()
		}
		hits.underWay, t.Counts.OpeningMs = hits.early.underWay()
	}
	if hits.underWay > 0 {
		g.opening = hits.early
	}
	g.infers = hits.continued > 0
	t.Open = func() (trace.Source, error) { return g.open(newRebuilder(g.sharing)) }
	return t, hits, err
}

// survey makes a pass without content, and corrects the totals and the span in a report.
func (g *filling) survey(report *trace.Report) (hitCounts, error) {
	r := newRebuilder(g.sharing)
	r.onlyCounts = true
	r.warmMs = report.FirstMs + recentMs
	src, err := g.open(r)
	if err != nil {
		return hitCounts{}, err
	}
	defer src.Close()
	report.InputTokens = 0
	report.OutputTokens = 0
	for i := 0; ; i++ {
		task, err := src.Next()
		if err == io.EOF {
			return r.hits, nil
		}
		if err != nil {
			return hitCounts{}, err
		}
		if i == report.Untimed {
			report.FirstMs = task.ReleaseMs
		}
		if !math.IsNaN(task.ReleaseMs) {
			report.LastMs = task.ReleaseMs
		}
		for _, n := range task.Nodes {
			report.InputTokens += int64(n.InputTokens)
			report.OutputTokens += int64(n.OutputTokens)
		}
	}
}

// assume lists an assumption. oppose turns the guesses into its opposite.
func (g filling) assume(report *trace.Report, name, note string, oppose func(*filling)) {
	oppose(&g)
	report.Assumptions = append(report.Assumptions, trace.Assumption{Name: name, Note: note, Opposite: func() (trace.Trace, error) {
		t, _, err := g.apply()
		return t, err
	}})
}

// fill returns the traffic of the validated rows, with a report that states the guesses.
func (f *format) fill(rows trace.Trace) (trace.Trace, error) {
	g := f.filling
	g.rows = rows
	g.describeRows(rows.Report())
	t, hits, err := g.apply()
	if err != nil || !f.options.guesses() {
		return t, err
	}
	report := t.Report()
	g.describeHits(report, hits)
	if g.source == SharingSessions && report.Untimed == 0 && hits.mayStartWarm() {
		g.assume(report, tasks.NewSessions, "", func(g *filling) { g.startsWarm = true })
	}
	if g.widthMs == minuteMs {
		g.assume(report, tasks.WholeMinutes, wholeMinutes, func(g *filling) { g.widthMs /= 2 })
	}
	if f.failedAnswers > 0 {
		g.assume(report, tasks.FailedAnswers, failedNote(f.failedAnswers), func(g *filling) { g.tripleFailed = true })
	}
	return t, nil
}

var wholeMinutes = "the times are whole minutes, so the arrivals of each are spread over it at random, and shorter bursts are unknown " + keepTimes.Text

// summarize adds a guess to the few words on how the log was read.
func summarize(report *trace.Report, guess string) {
	report.Summary += "; " + guess
	report.Filled = true
}

// describeRows states the guesses about times and lengths.
func (g *filling) describeRows(report *trace.Report) {
	switch g.widthMs {
	case secondMs:
		summarize(report, "arrivals spread over their whole seconds")
		const text = "the times are whole seconds, so the arrivals of each are spread over it at random "
		report.AddNote(trace.Note{Text: text + keepTimes.Text, Advice: keepTimes, Minor: true})
	case minuteMs:
		summarize(report, "arrivals spread over their whole minutes")
		report.AddNote(trace.Note{Text: wholeMinutes, Advice: keepTimes, OnArrivals: true})
	}
	if g.unsized > 0 {
		rows := human.Plural(g.unsized, "row")
		summarize(report, "lengths borrowed for "+rows)
		report.NoteOnRows(g.unsized, "token counts are missing in "+rows+" that did not fail, so each borrows the lengths of another row")
	}
	for _, left := range report.LeftOut {
		if left.Reason == tornLine {
			summarize(report, human.Plural(left.Rows, "cut-off line")+" left out")
		}
	}
}

// describeHits states the guesses about the hits that no logged session explains.
func (g *filling) describeHits(report *trace.Report, hits hitCounts) {
	if hits.continued > 0 || hits.lost > 0 {
		g.assume(report, tasks.UnexplainedHits, "", func(g *filling) { g.limitsHits = false })
	}
	if hits.continued > 0 {
		note := fmt.Sprintf("sessions are inferred from the cached tokens of %s; a column session_id would state them", human.Plural(hits.continued, "request"))
		summarize(report, "sessions inferred")
		report.NoteOnRows(hits.continued, note)
		g.assume(report, tasks.InferredSessions, note, func(g *filling) { g.oldest = true })
	}
	if hits.assumed > 0 {
		rows := human.Plural(hits.assumed, "row")
		summarize(report, "hits assumed for "+rows)
		report.NoteOnRows(hits.assumed, "cached tokens are missing in "+rows+", so each is assumed to extend the latest shorter prompt of its session")
	}
	if hits.blank > 0 && g.reported != nil {
		note := "cached tokens are missing in " + human.Plural(hits.blank, "row") + ", which is taken for no hit"
		if g.reported.hasZeros {
			report.NoteOnRows(hits.blank, note)
		} else {
			addNote(report, &report.Minor, note)
		}
	}
	share := float64(hits.lost) / float64(report.InputTokens)
	note := fmt.Sprintf("%s of the prompt tokens were hits on prompts that the log does not hold, and count as misses", human.Percent(share))
	if hits.underWay > 0 {
		sessions := human.Plural(hits.underWay, "session") + " began before the log"
		summarize(report, sessions)
		text := sessions + "; simulated at the logged times, they find their history cached as often as later turns do "
		report.AddNote(trace.Note{Text: text + startCold.Text, Advice: startCold, Minor: true})
		note += " unless the fleet would have kept them from before its start"
	}
	const leastShare = 0.005
	switch {
	case 10*hits.lostWhenWarm > hits.missedWhenWarm && share >= leastShare: // they add a tenth to the prefills
		note += "; that goes on after ten minutes, as in a sample of rows, so export whole sessions"
		addNote(report, nil, note)
		g.assume(report, tasks.LostHits, note, func(g *filling) { g.sharing = sharing{source: SharingLogged} })
	case hits.lost > 0:
		addNote(report, &report.Minor, note)
	}
	if share >= leastShare && hits.underWay == 0 {
		summarize(report, fmt.Sprintf("hits on prompts outside the log (%s) count as misses", human.Percent(share)))
	}
}
