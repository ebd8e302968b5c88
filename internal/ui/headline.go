package ui

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// refused answers a form that gives no command. The old results stay dimmed.
func (s *Server) refused(v values, r *refusal) parts {
	p := parts{"headline": statement("Check your entry", r.Message, faulty(r.field))}
	if r.field == modelField.name {
		like := g.Map(s.catalogue.modelsLike(v.get(modelField)), func(name string) g.Node {
			return setter(name, url.Values{modelField.name: {name}})
		})
		p["about"] = g.Group{h.Div(h.Class("actions"), like), hint("Choose a name from the list. For a model of your own, run reprise catalog add and start this page again.")}
	}
	return p
}

// ran returns the setups that were simulated at the user's load.
func ran(setups []*setup) []*setup {
	return slices.DeleteFunc(slices.Clone(setups), func(u *setup) bool { return !u.ran() })
}

// leader returns the setup that the page speaks of: the cheapest that meets the SLO, or else the first
// that ran, or nil. Unless all have prices, it is the one with the fewest GPUs, and byPrice is false.
func leader(setups []*setup) (lead *setup, byPrice bool) {
	setups = ran(setups)
	meeting := slices.DeleteFunc(slices.Clone(setups), func(u *setup) bool { return !u.meets() })
	if len(meeting) == 0 {
		return append(setups, nil)[0], false
	}
	byPrice = !slices.ContainsFunc(meeting, func(u *setup) bool { return u.given(false).USDPerHour == nil })
	cost := func(u *setup) float64 {
		if byPrice {
			return *u.given(false).USDPerHour
		}
		return *u.given(false).GPUs
	}
	lead = meeting[0]
	for _, u := range meeting {
		if cost(u) < cost(lead) {
			lead = u
		}
	}
	return lead, byPrice
}

// headline is the answer in one sentence, and what it rests on.
func headline(q *question, setups []*setup) g.Node {
	u, byPrice := leader(setups)
	if u == nil {
		return nothingRuns(q, setups)
	}
	p := u.given(false)
	fleet := figure(*p.GPUs) + " × " + strings.ToUpper(q.get(gpuField.of(u.letter)))
	load := q.loadText(q.load())
	model := human.Join(" in ", u.deployments[0].Model, q.get(weightsField.of(u.letter)))
	basis := "Simulated for " + human.Join(" with ", model, q.files[fittedFile].name) + ", not measured."
	switch {
	case u.meets():
	case u.undecided():
		return statement("There is no verdict for "+load, "The notes below say why.")
	case len(setups) > 1:
		return statement("No setup here meets the SLO at "+load, "Add GPUs or replicas, or let Reprise find the cheapest fleet that does.")
	case u.knee != nil && u.knee.Meets != nil:
		return statement(fleet+" misses the SLO at "+load, "It can take "+q.loadText(*u.knee.Meets)+". Add replicas, or let Reprise find the cheapest fleet. "+basis)
	default:
		return statement(fleet+" misses the SLO at "+load, basis)
	}
	title := fleet + " can serve " + load
	if p.USDPerHour != nil {
		title += " for " + page.Dollars(*p.USDPerHour) + " an hour"
	}
	if len(setups) > 1 {
		least := map[bool]string{true: "is the cheapest", false: "has the fewest GPUs"}[byPrice]
		basis += fmt.Sprintf(" Of the setups that meet the SLO, %s %s.", strings.ToUpper(u.letter), least)
	}
	if slower := u.given(true); slower != nil && slower.Meets != nil && !*slower.Meets {
		basis += " It would miss the SLO on servers that are " + slowerLabel + "."
	}
	return statement(title, basis)
}

func nothingRuns(q *question, setups []*setup) g.Node {
	u := setups[0]
	r := u.refusal
	switch {
	case u.refusesLoad():
		return statement(q.loadText(q.load())+" cannot be simulated", "Setup A can take "+q.loadText(*u.knee.Meets)+". Ask about a part of the traffic.")
	case len(setups) > 1:
		return statement("None of these setups can run", "Each card says why.")
	case r != nil && r.Shortage != nil:
		return statement(r.Shortage.Model+" does not fit on this setup", "Each GPU lacks "+gigabytes(r.Shortage.Excess)+". Use more GPUs, larger ones or smaller weights.")
	case len(u.deployments) == 1 && u.deployments[0].ContextThatFits > 0:
		return statement(u.deployments[0].Model+" fits, but its full context does not", "The server would not start. Limit the context, or use more GPUs or an fp8 KV cache.")
	}
	return statement("This setup cannot run", "Its card says why.")
}

// sentences lists those of the program, each once, with the setups that it is about.
type sentences struct {
	texts []string
	chips map[string]g.Group
}

func (s *sentences) add(text string, marks ...g.Node) {
	if !slices.Contains(s.texts, text) {
		s.texts = append(s.texts, text)
	}
	if s.chips == nil {
		s.chips = map[string]g.Group{}
	}
	s.chips[text] = append(s.chips[text], marks...)
}

func (s *sentences) render(class, title string) g.Node {
	return g.If(s.texts != nil, h.Section(h.Class(class), h.H2(g.Text(title)),
		g.Map(s.texts, func(text string) g.Node { return h.P(s.chips[text], h.Span(g.Text(text))) })))
}

// aboutLoad are the findings on how servers bore their load, which say nothing of a setup that would not start.
var aboutLoad = []string{
	"long_prompts", "overload", "saturated", "not_completed", "short_window", "thin_evidence", "fragile", "idle_instances", "unbalanced_ranks",
}

// notes shows the program's cautions, and then what it has assumed.
func notes(q *question, setups []*setup) g.Node {
	var cautions, assumed sentences
	for _, u := range setups {
		for _, f := range u.findings {
			switch {
			case u.failsToStart() && slices.Contains(aboutLoad, f.Code):
			case f.Weight == metrics.Note:
				assumed.add(f.Text, chip(u.letter))
			case u.ran() || !slices.Contains(u.voids, f): // else the card has it
				cautions.add(f.Text, chip(u.letter))
			}
		}
		if u.sweep == nil {
			continue
		}
		if u.sweep.Trace != "" {
			assumed.add("The log: "+u.sweep.Trace+".", chip(u.letter))
		}
		if u.sweep.NotRead != nil {
			assumed.add("These columns of the log were not read: "+strings.Join(u.sweep.NotRead, ", ")+".", chip(u.letter))
		}
		for _, d := range u.sweep.DependsOn {
			switch {
			case !d.Moves:
			case d.Load == nil:
				cautions.add("The capacity may fall to nearly nothing "+d.Text+".", chip(u.letter))
			case d.Harder:
				cautions.add("The capacity may fall to "+q.loadText(*d.Load)+" "+d.Text+".", chip(u.letter))
			default:
				assumed.add("The capacity may rise to "+q.loadText(*d.Load)+" "+d.Text+".", chip(u.letter))
			}
		}
	}
	return g.Group{cautions.render("cautions", "Keep in mind"), assumed.render("panel assumed", "What this assumes")}
}
