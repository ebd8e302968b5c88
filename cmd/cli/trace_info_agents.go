package cli

import (
	"cmp"
	"fmt"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/trace/stats"
)

// printAgents prints the figures of a trace with sessions or graphs.
func printAgents(w screen.Writer, s *stats.Stats) {
	a, e := s.Agents, s.Edges
	fmt.Fprintf(w, "\n%s, %s, %s; %s, %d inferred\n", human.Plural(s.Tools, "tool"), human.Plural(s.Waits, "wait"),
		human.Plural(a.SubAgents, "sub-agent"), human.Plural(e.Completion+e.Dispatch+e.Output, "edge"), e.Inferred)
	rows := []distributionRow{
		{"turns of a session", a.Turns}, {"sub-agent depth", a.Depth}, {"fan-out", a.FanOut},
		{"context growth a turn", a.Growth}, {"new tokens a turn", a.New}, {"reused tokens a turn", a.Reused},
		{"ms of critical path", a.CriticalPath}, {"ms of serial time", a.Serial},
	}
	for _, name := range sortedKeys(a.Tools) {
		rows = append(rows, distributionRow{"ms of tool " + human.Printable(cmp.Or(name, "(unnamed)")), a.Tools[name]})
	}
	printDistributions(w, rows)
	if a.UntimedCalls > 0 {
		fmt.Fprintf(w, "%s without a recorded duration, counted as 0 ms\n", human.Plural(a.UntimedCalls, "call"))
	}
	if len(a.ByTurn) > 0 {
		fmt.Fprintln(w)
		t := screen.NewTable("turn", "calls", "mean new tokens", "mean reused tokens")
		t.Numbered = true
		for _, n := range a.ByTurn {
			t.Addf("%s\t%d\t%.1f\t%.1f", n.Turns, n.Calls, float64(n.New)/float64(n.Calls), float64(n.Reused)/float64(n.Calls))
		}
		t.Write(w)
	}
	if f := a.InFlight; f != nil {
		fmt.Fprintf(w, "\ntasks in flight over %d windows of %s: mean %.4g, peak %d at %s\n",
			len(f.Windows), human.Bound(f.WindowMs), f.Mean, f.Peak, moment(f.PeakAtMs))
		printSpark(w, f.Spark())
	}
}
