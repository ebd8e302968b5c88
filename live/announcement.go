package live

import (
	"slices"

	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// noteDetails adds notes that a brief announcement replaces with summary, or leaves out if that is "".
func (r *Replay) noteDetails(summary string, notes ...string) {
	if r.summaryByNote == nil {
		r.summaryByNote = map[string]string{}
	}
	for _, note := range notes {
		r.notes = append(r.notes, note)
		r.summaryByNote[note] = summary
	}
}

// noteWeakerForcing adds the notes on why the servers force less than the trace allows. Most servers force only lengths,
// so one line sums up that case.
func (r *Replay) noteWeakerForcing(notes []string) {
	if r.modes[0].Level() == force.Lengths {
		r.noteDetails("only lengths are forced; --tokens exact forces tokens, or says how to", notes...)
	} else {
		r.notes = append(r.notes, notes...)
	}
}

// Findings returns the findings that are known before the load starts. The results have them too.
func (sides Sides) Findings() (findings metrics.Findings) {
	for _, r := range sides {
		findings.Join(r.findings...)
	}
	return findings
}

// Announcement returns what to tell the user before the load starts, apart from the findings. What several sides
// share is said once. verbose adds what each server supports, and how the calls are forced.
func (sides Sides) Announcement(verbose bool) (lines []string) {
	if verbose {
		for _, r := range sides {
			lines = append(lines, r.Servers()...)
		}
	}

	for _, r := range sides {
		for _, note := range r.announcedNotes(verbose) {
			if !slices.Contains(lines, note) {
				lines = append(lines, note)
			}
		}
	}

	if verbose && len(sides) > 1 {
		lines = append(lines, sides.Agreement())
	}
	return lines
}

// announcedNotes returns the part of one side in [Sides.Announcement].
func (r *Replay) announcedNotes(verbose bool) (notes []string) {
	readerNotes := (&trace.Report{Notes: r.source.Report().Notes}).Remarks() // a simulation also shows them only with -v

	for _, note := range r.notes {
		isFinding := slices.ContainsFunc(r.findings, func(f metrics.Finding) bool { return f.Text == note })
		summary, hasSummary := r.summaryByNote[note]
		isDetail := hasSummary || slices.Contains(readerNotes, note)
		if isDetail && !verbose {
			note = summary
		}
		if note != "" && !isFinding {
			notes = append(notes, note)
		}
	}

	if verbose {
		notes = append(notes, r.Plan()...)
	}
	return notes
}
