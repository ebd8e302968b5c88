package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/questions/diagnose"
	reports "github.com/reprise-sim/reprise/internal/show/report"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// reportedCalls is the size of a run up to which its page tries changes, each of which costs a simulation.
const reportedCalls = 50_000

// explainMiss gives the page of a run that missed its target the cause and the best changes. The page is
// of use without them, so a failure is only remarked on.
func (f *reportFlags) explainMiss(cmd *cobra.Command, page presentable) {
	rep, ofRuns := page.(*reports.Report)
	if !ofRuns || f.html == "" || rep.Missed() == nil || !rep.Missed().Requests.Has("request_id") {
		return
	}
	run := rep.Missed()
	d, err := diagnoseRun(cmd.Context(), cmd, run.Dir, diagnose.Options{Attain: f.report.Attain, MostCalls: reportedCalls}, false)
	if err != nil {
		remark(cmd.ErrOrStderr(), "the page does not say why the SLO was missed: "+usererr.Of(err).OneLine())
		return
	}
	if d.Cause == nil {
		return
	}
	if price := f.report.USDPerGPUHour; price > 0 {
		for _, c := range slices.Concat(d.Changes, d.Pairs) {
			c.USDPerHour = new(price * c.GPUs)
		}
	}
	why := &reports.Why{Cause: d.Text, Notes: d.Notes}
	for _, t := range d.Tables() {
		changes := reports.Changes{Head: t.Head}
		for _, r := range t.Rows {
			changes.Rows = append(changes.Rows, reports.Change{Flags: r.Flags, Price: r.Price, Cells: r.Cells, Meets: r.Meets})
		}
		why.Changes = append(why.Changes, changes)
	}
	if advice, command := d.Advice(run.Name); advice != "" {
		why.Notes = append(why.Notes, advice+" "+command)
	}
	rep.Explain(why)
}
