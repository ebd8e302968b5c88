package ui

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// refused answers a form that gives no command. The old results stay dimmed, unless an input is missing.
func (s *Server) refused(v formValues, r *commandError) domUpdates {
	p := domUpdates{"headline": statement(cmp.Or(r.title, "Check your entry"), r.Message, faulty(r.field)), "about": nil}
	if r.title != "" {
		for _, id := range []string{"result-a", "result-b", "result-c", "explained", "charts", "commands"} {
			p[id] = nil
		}
	}
	if r.field == modelField.name {
		like := g.Map(s.catalogue.modelsLike(v.get(modelField)), func(name string) g.Node {
			return setter(name, url.Values{modelField.name: {name}})
		})
		p["about"] = g.Group{h.Div(h.Class("actions"), like), hint("Choose a name from the list. For a fine-tune or any other model, drop its config.json.")}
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
	byPrice = !slices.ContainsFunc(meeting, func(u *setup) bool { return u.trialAtUserLoad().USDPerHour == nil })
	cost := func(u *setup) float64 {
		usd, size := u.cost()
		if byPrice {
			return usd
		}
		return size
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
func headline(q *checkedForm, setups []*setup) g.Node {
	u, byPrice := leader(setups)
	if u == nil {
		return nothingRuns(q, setups)
	}
	if q.isContradicted(setups[0].letter) {
		if q.usesFit(setups[0].letter) {
			return statement("The fit does not reproduce your benchmark", "Speed alone does not explain its TTFT. Setup A says which settings to check.")
		}
		return statement("Your benchmark contradicts the prediction for setup A", "The panel below says how. Give setup A the settings of the server that you measured, or remove the benchmark.")
	}
	p := u.trialAtUserLoad()
	fleet := fmt.Sprintf("Setup %s (%s × %s)", strings.ToUpper(u.letter), figure(*p.GPUs), strings.ToUpper(u.gpu(q)))
	load := q.loadText(q.load())
	model := human.Join(" in ", q.modelOf(u.letter, u.deployments[0].Model), q.get(weightsField.forSetup(u.letter)))
	basis := "Simulated for " + model + ", not measured."
	if fitted := q.files[fittedFile]; q.usesFit(u.letter) && !u.findings.Has("fit_not_applied") {
		basis = "Simulated for " + model + " with " + fitted[0].name + ", the speed that you measured."
	}
	switch {
	case u.meets():
	case u.undecided():
		return statement(fleet+" has no verdict at "+load, "Its cautions say why.")
	case q.isBatch():
		return statement("No setup here can "+q.goal(), "Each setup says how long it takes. "+basis)
	case len(setups) > 1:
		return statement("No setup here meets the SLO at "+load, "Add GPUs or replicas, or let Reprise find the cheapest fleet that does.")
	case u.knee != nil && u.knee.Meets != nil:
		return statement(fleet+" misses the SLO at "+load, "It can take "+q.loadText(*u.knee.Meets)+". Add replicas, or let Reprise find the cheapest fleet. "+basis)
	case u.knee != nil && u.knee.Fails != nil:
		return statement(fleet+" misses the SLO at "+load, "It does so at every load that was tried. Allow more time, or give a replica more or faster GPUs. "+basis)
	default:
		return statement(fleet+" misses the SLO at "+load, basis)
	}
	title := fleet + " can serve " + load + priceText(p.USDPerHour, p.Job)
	if len(setups) > 1 {
		least := map[bool]string{true: "is the cheapest", false: "needs the least GPU time"}[byPrice]
		basis += fmt.Sprintf(" Of the setups that %s, %s %s.", q.goal(), strings.ToUpper(u.letter), least)
	}
	return statement(title, basis)
}

// priceText continues a sentence with the price of an hour, or with the duration and the price of a job.
func priceText(usdPerHour *float64, job *study.Job) string {
	switch {
	case job != nil && job.USD != nil:
		return " in " + human.Duration(job.EndMs) + " for " + page.Dollars(*job.USD)
	case job != nil:
		return " in " + human.Duration(job.EndMs)
	case usdPerHour != nil:
		return " for " + page.Dollars(*usdPerHour) + " an hour"
	}
	return ""
}

// modelOf returns the user's name for the model of a setup. The program gives all models of one shape the same.
func (q *checkedForm) modelOf(setupLetter, simulated string) string {
	if q.takesModel(setupLetter) {
		return cmp.Or(q.model, simulated)
	}
	return simulated
}

func nothingRuns(q *checkedForm, setups []*setup) g.Node {
	u := setups[0]
	r := u.refusal
	switch {
	case q.lacksGPU(u.letter, r):
		return statement("Which GPU does this server have?", "Its files do not say. Enter it at the top of setup A.")
	case u.refusesLoad():
		return statement(q.loadText(q.load())+" cannot be simulated", "Setup A can take "+q.loadText(*u.knee.Meets)+". Ask about a part of the traffic.")
	case len(setups) > 1:
		return statement("None of these setups can run", "Each setup says why.")
	case r != nil && r.Shortage != nil:
		return statement(q.modelOf(u.letter, r.Shortage.Model)+" does not fit on setup A", "Each GPU lacks "+gigabytes(r.Shortage.Excess)+". Use more GPUs, larger ones or smaller weights.")
	case len(u.deployments) == 1 && u.deployments[0].ContextThatFits > 0 && u.shorterContext() == 0:
		return statement(q.modelOf(u.letter, u.deployments[0].Model)+" fits on setup A, but your longest requests do not", "The server would not start. Use more GPUs or an fp8 KV cache.")
	case u.shorterContext() > 0:
		return statement(q.modelOf(u.letter, u.deployments[0].Model)+" fits on setup A, but its context does not", "The server would not start. Limit the context, or use more GPUs or an fp8 KV cache.")
	}
	return statement("Setup A cannot run", "The reason is shown below.")
}
