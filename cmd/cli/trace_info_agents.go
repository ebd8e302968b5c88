package cli

import (
	"cmp"
	"fmt"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/trace/stats"
)

// printAgents prints the statistics of a trace with sessions or graphs.
func printAgents(w screen.Writer, s *stats.Stats) {
	agents, edges := s.Agents, s.Edges
	fmt.Fprintf(w, "\n%s, %s, %s; %s, %d inferred\n",
		human.Plural(s.Tools, "tool"), human.Plural(s.Waits, "wait"), human.Plural(agents.SubAgents, "sub-agent"),
		human.Plural(edges.Completion+edges.Dispatch+edges.Output, "edge"), edges.Inferred)

	rows := []distributionRow{
		{"turns of a session", agents.Turns},
		{"sub-agent depth", agents.Depth},
		{"fan-out", agents.FanOut},
		{"context growth a turn", agents.Growth},
		{"new tokens a turn", agents.New},
		{"reused tokens a turn", agents.Reused},
		{"ms of critical path", agents.CriticalPath},
		{"ms of serial time", agents.Serial},
	}
	for _, name := range sortedKeys(agents.Tools) {
		rows = append(rows, distributionRow{
			"ms of tool " + human.Printable(cmp.Or(name, "(unnamed)")),
			agents.Tools[name],
		})
	}
	printDistributions(w, rows)
	if agents.UntimedCalls > 0 {
		fmt.Fprintf(w, "%s without a recorded duration, counted as 0 ms\n", human.Plural(agents.UntimedCalls, "call"))
	}

	if len(agents.ByTurn) > 0 {
		fmt.Fprintln(w)
		t := screen.NewTable("turn", "calls", "mean new tokens", "mean reused tokens")
		t.Numbered = true
		for _, n := range agents.ByTurn {
			t.Addf("%s\t%d\t%.1f\t%.1f",
				n.Turns, n.Calls, float64(n.New)/float64(n.Calls), float64(n.Reused)/float64(n.Calls))
		}
		t.Write(w)
	}

	if f := agents.InFlight; f != nil {
		fmt.Fprintf(w, "\ntasks in flight over %d windows of %s: mean %.4g, peak %d at %s\n",
			len(f.Windows), human.Bound(f.WindowMs), f.Mean, f.Peak, formatTraceTime(f.PeakAtMs))
		printSparkline(w, f.Spark())
	}
}
