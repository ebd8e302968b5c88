package report

import (
	"strings"

	"github.com/reprise-sim/reprise/metrics"
)

// findings lists the findings of all runs, each once. Among several runs, it names those that have it.
func (rep *Report) findings() (all metrics.Findings) {
	names := map[metrics.Finding][]string{}
	for _, r := range rep.runs {
		for _, f := range r.Findings() {
			all.Join(f)
			names[f] = append(names[f], r.Name)
		}
	}
	for i, f := range all {
		switch {
		case !rep.several():
		case len(names[f]) == len(rep.runs):
			all[i].Text = "all runs: " + f.Text
		default:
			all[i].Text = strings.Join(names[f], ", ") + ": " + f.Text
		}
	}
	return all
}
