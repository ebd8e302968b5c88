package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/results/compare"
)

// system is a run, or several that repeat it.
type system struct {
	name, settings string
	runs           []*run
}

// bySystem joins the runs of a group that have the same settings.
func (rep *Report) bySystem() (list []system) {
	for i, settings := range rep.labels(func(string) bool { return true }) {
		r := rep.runs[i]
		k := slices.IndexFunc(list, func(s system) bool { return s.settings == settings && s.runs[0].group == r.group })
		if k < 0 {
			k, list = len(list), append(list, system{name: r.Name, settings: settings})
		}
		s := &list[k]
		s.runs = append(s.runs, r)
		if first := s.runs[0]; first != r {
			s.name = first.Name
			if first.IsRepetition() {
				s.name = first.FolderName()
			}
		}
	}
	return list
}

func (rep *Report) openingOfSeveral() *opening {
	o, first, systems := &opening{findings: rep.findings()}, rep.runs[0], rep.fleets
	var w hardware
	var origins []string
	for _, r := range rep.runs {
		own := r.hardware()
		w.models, w.gpus, origins = appendNew(w.models, own.models...), appendNew(w.gpus, own.gpus...), appendNew(origins, r.origin())
	}
	o.origin = strings.Join(origins, " · ")
	o.title = cmp.Or(w.title(math.NaN()), "A fleet")
	if all(rep.runs, func(r *run) bool { return r.traffic() == first.traffic() }) {
		o.lead = "Each run was offered " + first.traffic() + ". "
	}
	if all(rep.runs, func(r *run) bool { return r.load() == first.load() }) || o.lead != "" && len(systems) == 1 {
		o.title += " " + first.load()
	} else if o.lead != "" {
		o.title += " with " + requests(first.Figure("accounting.offered"))
	} else {
		o.title += " under several loads"
	}
	o.lead += rep.changes()
	var names []string
	for _, s := range systems {
		c := card{name: s.name, colour: runColour(s.runs[0].colour), settings: s.settings, tiles: rep.tiles(s.runs)}
		if len(s.runs) > 1 {
			c.name += fmt.Sprintf(", mean of %d runs", len(s.runs))
		}
		o.cards, names = append(o.cards, c), append(names, s.name)
	}
	if len(names) == 2 {
		o.title += ": " + names[1] + " against " + names[0]
	}
	o.answer = rep.answerOfSeveral(systems)
	for _, c := range rep.comparisons {
		o.findings.Join(c.Findings...)
	}
	return o
}

// changes says in which settings the runs differ.
func (rep *Report) changes() string {
	var topics []string
	for _, c := range rep.comparisons {
		for _, d := range c.Changed {
			topics = appendNew(topics, topicOf(d.What))
		}
	}
	if topics == nil {
		return "The runs have the same configuration."
	}
	return "They differ in " + listOf(topics) + "."
}

// answerOfSeveral judges the systems by their targets or, without targets, against each other.
func (rep *Report) answerOfSeveral(systems []system) answer {
	const most = 5
	a := rep.targetAnswer(systems)
	if len(rep.comparisons) == 1 {
		c := rep.comparisons[0]
		headline, style := comparisonHeadline(c)
		figures := comparisonFigures(c) + "."
		if a.headline == "" {
			a.headline, a.style = headline, style
		} else {
			figures = headline + ": " + figures
		}
		a.reasons = append(a.reasons, figures)
		if c.NoVerdict != "" && c.Method != compare.Crossed {
			a.reasons = append(a.reasons, "There is no statistical verdict: "+c.NoVerdict+".")
		}
		return a
	}
	for _, c := range rep.comparisons[:min(most, len(rep.comparisons))] {
		headline, _ := comparisonHeadline(c)
		a.reasons = append(a.reasons, headline+".")
	}
	if more := len(rep.comparisons) - most; more > 0 {
		a.reasons = append(a.reasons, human.Plural(more, "more comparison")+" below.")
	}
	switch {
	case a.headline != "":
	case rep.comparisons == nil:
		a.headline = "No latency target was set"
	default:
		a.headline = "Compared with " + rep.comparisons[0].Base.Name
	}
	return a
}

// targetAnswer says which systems meet their targets. It has no headline if none has targets.
func (rep *Report) targetAnswer(systems []system) (a answer) {
	var targets, names []string
	var judged, meeting []system
	for _, s := range systems {
		if !math.IsNaN(s.runs[0].attainment()) {
			judged, targets = append(judged, s), appendNew(targets, s.runs[0].required()+" of the "+judgedBy(s.runs[0].Targets(), "requests")+" within "+s.runs[0].Targets().String())
		}
		if all(s.runs, (*run).meets) {
			meeting, names = append(meeting, s), append(names, s.name)
		}
	}
	switch {
	case judged == nil:
		return a
	case len(systems) == 1 && meeting != nil:
		a.headline = "Target met in every run"
	case len(systems) == 1:
		a.headline = "Target missed in at least one run"
	case meeting == nil:
		a.headline = "None meets the target"
	case len(meeting) == 1 && len(judged) == len(systems):
		a.headline = "Only " + names[0] + " meets the target"
	case len(meeting) == 1:
		a.headline = names[0] + " meets the target"
	default:
		a.headline = listOf(names) + " meet the target" + rep.cheapest(meeting)
	}
	a.style = good
	if meeting == nil {
		a.style = bad
	}
	a.reasons = []string{"The target is " + targets[0] + ", without a growing queue."}
	if len(targets) > 1 {
		a.reasons[0] = "The runs have different targets. Each must meet its own, without a growing queue."
	}
	return a
}

// cheapest names the system whose hour costs clearly least, if all have a price, the same traffic and the same targets.
func (rep *Report) cheapest(systems []system) string {
	cost := func(s system) float64 { return rep.price(s.runs[0]) * rep.gpus(s.runs[0]) }
	first := systems[0].runs[0]
	comparable := func(s system) bool {
		r := s.runs[0]
		return cost(s) > 0 && r.Digest() == first.Digest() && r.load() == first.load() && r.Targets().String() == first.Targets().String()
	}
	sorted := slices.SortedStableFunc(slices.Values(systems), func(a, b system) int { return cmp.Compare(cost(a), cost(b)) })
	if !all(systems, comparable) || cost(sorted[0]) > 0.995*cost(sorted[1]) {
		return ""
	}
	return "; " + sorted[0].name + " costs least"
}

// comparisonHeadline sums up the verdicts on the primary figures. Without verdicts, two simulations of
// the same work still show exactly what happens on their trace.
func comparisonHeadline(c *compare.Result) (text, style string) {
	var better, worse, decided bool
	exact := c.NoVerdict != "" && c.Method == compare.Stretches && c.SameWork && c.Base.Completed == c.New.Completed && c.Base.LessWork+c.New.LessWork == ""
	for _, f := range c.Figures {
		switch {
		case !f.Primary:
		case exact && f.Unit == "ms":
			const noticeable = 0.01
			better, worse = better || f.Ratio < 1-noticeable, worse || f.Ratio > 1+noticeable
		default:
			better, worse = better || f.Verdict.Better(), worse || f.Verdict.Worse()
			decided = decided || f.Verdict == compare.NotShown || f.Verdict == compare.Same
		}
	}
	subject := c.New.Name
	if exact {
		subject = "On this trace, " + subject
	}
	switch {
	case c.Method == compare.Crossed:
		return "The simulation against the measurement", ""
	case better && worse:
		return subject + " does partly better and partly worse than " + c.Base.Name, ""
	case better:
		return subject + " does better than " + c.Base.Name, good
	case worse:
		return subject + " does worse than " + c.Base.Name, bad
	case decided && c.NoVerdict == "":
		return "No difference shown between " + c.New.Name + " and " + c.Base.Name, ""
	}
	return "No verdict on " + c.New.Name + " against " + c.Base.Name, ""
}

// comparisonFigures lists the changes of the primary figures, each with its verdict.
func comparisonFigures(c *compare.Result) string {
	var parts []string
	for _, f := range c.Figures {
		if !f.Primary || f.Verdict == compare.NotMeasured {
			continue
		}
		change := amount(f.Base, f.Unit) + " → " + amount(f.New, f.Unit)
		if c.Method == compare.Crossed {
			change += " (" + verdictOf(c, &f.Estimate) + ")"
		} else if f.Verdict != "" {
			change += " (" + string(f.Verdict) + ")"
		}
		parts = append(parts, abbreviations.Replace(f.Label)+" "+change)
	}
	if !c.SameWork {
		parts = append(parts, "the work differs")
	}
	return cmp.Or(strings.Join(parts, "; "), "nothing was measured")
}
