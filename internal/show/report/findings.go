package report

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/metrics"
)

// findings lists the findings of all runs. Among several systems, it names those that have each.
func (rep *Report) findings() metrics.Findings {
	var sources []findingSource
	var pools []metrics.Deployment
	for _, s := range rep.fleets {
		pools = append(pools, s.runs[0].Deployments()...)
		sources = append(sources, findingSource{s.name, compare.FindingsOf(plainRuns(s.runs))})
	}
	all := attribute(sources)
	all.Join(study.AcrossEngines(pools)...)
	return all
}

// findingsOfMany lists the findings of the sides of many comparisons. Those of a comparison count as its new side's.
func findingsOfMany(results []*compare.Result) metrics.Findings {
	var sources []findingSource
	add := func(name string, findings ...metrics.Finding) {
		i := slices.IndexFunc(sources, func(s findingSource) bool { return s.name == name })
		if i < 0 {
			i = len(sources)
			sources = append(sources, findingSource{name: name})
		}
		sources[i].findings.Join(findings...)
	}
	for _, r := range results {
		add(r.Base.Name, r.Base.Findings...)
		add(r.New.Name, slices.Concat(r.New.Findings, r.Findings)...)
	}
	return attribute(sources)
}

// findingSource is a system and its findings.
type findingSource struct {
	name     string
	findings metrics.Findings
}

// attribute lists each finding once, after the names of the sources that have it. Of many sources' findings
// with the same code, the first stands for the others.
func attribute(sources []findingSource) (all metrics.Findings) {
	var names, alike [][]string // by finding
	for _, s := range sources {
		for _, f := range s.findings {
			if i := slices.Index(all, f); i >= 0 {
				names[i] = page.AppendNew(names[i], s.name)
				continue
			}
			i := slices.IndexFunc(all, func(other metrics.Finding) bool { return other.Code == f.Code && other.Weight == f.Weight })
			if len(sources) > mostInFull && i >= 0 && !slices.Contains(names[i], s.name) {
				alike[i] = page.AppendNew(alike[i], s.name)
				continue
			}
			all = append(all, f)
			names = append(names, []string{s.name})
			alike = append(alike, nil)
		}
	}
	for i, f := range all {
		if ofFew := len(sources) > 2 && len(names[i])+len(alike[i]) < len(sources); ofFew {
			all[i] = f.AtMost(metrics.Caution) // the other systems can still be compared
		}
		switch {
		case len(sources) == 1:
		case len(names[i]) == len(sources):
			all[i].Text = "all runs: " + f.Text
		case alike[i] != nil:
			all[i].Text = strings.Join(names[i], ", ") + ": " + f.Text + " It is similar in " + strings.Join(alike[i], ", ") + "."
		default:
			all[i].Text = strings.Join(names[i], ", ") + ": " + f.Text
		}
	}
	return all
}
