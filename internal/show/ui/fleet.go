package ui

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/show/studypage"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// banner is a panel above the setups: an answer, what can be done with it, and its command.
func banner(title string, content, actions g.Node, commands ...command) g.Node {
	return h.Section(h.Class("panel banner"), h.Div(h.H2(g.Text(title)), content), h.Div(h.Class("actions"), actions),
		g.If(commands != nil, h.Details(h.Summary(g.Text("Command line")), g.Map(commands, func(c command) g.Node { return c.render(nil) }))))
}

func paragraph(text string) g.Node { return g.If(text != "", h.P(g.Text(text))) }

// fleet searches for the cheapest fleet, and counts the trials as they end.
func (s *Server) fleet(ctx context.Context, q *checkedForm, send func(domUpdates)) {
	send(domUpdates{"fleet": banner("Searching for the cheapest fleet…", h.P(h.ID("trials"), g.Text("Waiting for the results of the setups")),
		g.Group{h.Progress(h.Aria("label", "Searching")), button("Stop", h.ID("stop"))})})
	var cards []*setup
	for _, setupLetter := range q.letters() {
		cards = append(cards, s.simulated(ctx, q, setupLetter))
	}
	if ctx.Err() != nil {
		return
	}
	if f, why := q.neededToSearch(cards); why != "" {
		send(domUpdates{"fleet": banner("The search needs one more value", paragraph(why), goTo(f))})
		return
	}
	o := outcome{checkedForm: q, cards: cards}
	for _, one := range q.searches(cards) {
		best, least := "", math.Inf(1)
		if u := o.best(); u != nil {
			best = u.size()
			least = cmp.Or(u.cost())
		}
		if one.costsMoreThan(least) {
			o.skipped = page.AppendNew(o.skipped, strings.ToUpper(one.letter))
			continue
		}
		o.searches = append(o.searches, one)
		so := soFar{letter: one.letter, known: best, least: least}
		s.search(ctx, one, func(e study.Event) { send(domUpdates{"trials": so.after(e)}) })
		if one.hasWinner() {
			o.winners = append(o.winners, s.confirm(ctx, one))
		}
	}
	send(domUpdates{"fleet": s.cheapest(&o)})
}

// neededToSearch returns an empty field without which no fleet is the cheapest, and the reason.
func (q *checkedForm) neededToSearch(cards []*setup) (f formField, why string) {
	hasSettings := func(setupLetter string) bool { return q.files[settingsSlot.forSetup(setupLetter).name] != nil } // which may bound the whole time
	if !q.isBatch() && q.get(ttftField) == "" && !slices.ContainsFunc(q.letters(), hasSettings) {
		return ttftField, "Without a time for the first token, a fleet meets the SLO while its requests wait for minutes."
	}
	if q.isBatch() && q.get(deadlineField) == "" {
		return deadlineField, "Any fleet ends a batch at some time, so give a deadline."
	}
	for _, other := range q.others() {
		if q.get(other.gpu) == "" {
			return other.gpu, "A price has no GPU type."
		} else if q.get(other.price) == "" {
			return other.price, strings.ToUpper(q.get(other.gpu)) + " has no price to compare."
		}
	}
	prices := q.prices(cards)
	for _, u := range cards {
		if u.gpu(q) == "" {
			return gpuField.forSetup(u.letter), "Setup " + strings.ToUpper(u.letter) + " has no GPU."
		}
		isCompared := len(prices) > 1 || prices[u.gpu(q)] != ""
		if isCompared && q.get(priceField.forSetup(u.letter)) == "" {
			return priceField.forSetup(u.letter), "Setup " + strings.ToUpper(u.letter) + " has no price to compare."
		}
	}
	return f, ""
}

// outcome holds all fleets from which the cheapest is chosen.
type outcome struct {
	*checkedForm
	cards    []*setup
	searches []*search
	winners  []*winner
	skipped  []string // the setups of the searches that cannot win
}

// best returns the cheapest winner or card that meets the SLO, or nil.
func (o *outcome) best() *setup {
	var all []*setup
	for _, w := range o.winners {
		all = append(all, w.setup)
	}
	if u, _ := leader(append(all, o.cards...)); u != nil && u.meets() {
		return u
	}
	return nil
}

// scope says what the searches take from the form.
func (o *outcome) scope() string {
	var offers []string
	prices := o.prices(o.cards)
	for _, gpu := range slices.Sorted(maps.Keys(prices)) {
		offers = append(offers, human.Join(" at $", strings.ToUpper(gpu), prices[gpu]))
	}
	text := "The search covers " + page.ListOf(offers) + ". It keeps each setup’s model, engine, version, number formats and limits, and chooses the layout, replicas, router and token budget."
	for _, u := range o.cards {
		if o.isDeployed(u.letter) {
			text += " For " + strings.ToUpper(u.letter) + ", however, it " + o.routerScope(u) + "."
		}
	}
	for _, setupLetter := range o.skipped {
		text += " Setup " + setupLetter + " needed no search, because one of its GPUs costs more than this fleet."
	}
	if slices.ContainsFunc(o.letters(), func(setupLetter string) bool { return o.get(cacheSizeField.forSetup(setupLetter)) != "" }) {
		text += " Your KV cache size applies only to its own layout; that of other layouts is estimated."
	}
	return text
}

func (q *checkedForm) routerScope(u *setup) string {
	if router := q.get(routerField.forSetup(u.letter)); router != "" {
		return "keeps the router " + router
	}
	return "keeps the router of the files, unless they hold a lone compose server; fill “" + routerField.label + "” to search with another"
}

func size(f *study.Fleet) string { return sizeOf(f.GPUs, f.USDPerHour, f.Job) }

func (u *setup) size() string {
	p := u.trialAtUserLoad()
	return sizeOf(*p.GPUs, p.USDPerHour, p.Job)
}

func sizeOf(gpus float64, usdPerHour *float64, job *study.Job) string {
	text := human.Plural(int(gpus), "GPU")
	if job != nil {
		text += ", ending"
	}
	return text + priceText(usdPerHour, job)
}

// slowerSetup says how the fleet of slower servers differs from the cheapest, apart from its number of replicas.
func slowerSetup(r *study.Recommendation) string {
	var list []string
	for _, axis := range slices.Sorted(maps.Keys(r.Sensitivity.SlowerChanges)) {
		list = append(list, axis+" "+r.Sensitivity.SlowerChanges[axis])
	}
	if list == nil {
		return ""
	}
	return ", but with " + page.ListOf(list) + ": " + r.Sensitivity.Slower.System
}

// cheapest shows the cheapest fleet that a card accepts, be it a search's winner or one of the user's setups.
func (s *Server) cheapest(o *outcome) g.Node {
	var commands []command
	if o.rebuilt != nil {
		commands = append(commands, o.rebuilt.command)
	}
	var reports g.Group
	for _, one := range o.searches {
		commands = append(commands, one.command())
		text := "Search report for setup " + strings.ToUpper(one.letter)
		if includes(one.kept, cacheSizeField) {
			text += ", with your KV cache size"
		}
		reports = append(reports, g.If(one.err == nil, reportLink(one.id, text)))
	}
	if o.others() == nil {
		reports = append(reports, button("Add other GPU types", h.Data("lead", otherGPUs[0].gpu.name)))
	}
	best := o.best()
	if best == nil {
		return banner("No fleet was found to "+o.goal(), g.Group{o.setbacks(), s.savings(o, math.Inf(1)), hint(o.scope())}, reports, commands...)
	}
	var content, actions g.Group
	same := slices.IndexFunc(o.cards, func(u *setup) bool { return u.meets() && isSameFleet(u, best) })
	if same >= 0 {
		content = g.Group{paragraph("That is setup " + strings.ToUpper(o.cards[same].letter) + ".")}
	} else if own, _ := leader(o.cards); own != nil && own.meets() && cmp.Or(own.cost()) == cmp.Or(best.cost()) {
		content = g.Group{paragraph("Setup " + strings.ToUpper(own.letter) + " costs the same, with other settings.")}
	}
	if i := slices.IndexFunc(o.winners, func(w *winner) bool { return w.setup == best }); i >= 0 {
		w := o.winners[i]
		content = append(content, paragraph(o.namedFields(w.search.letter).inOwnWords(w.detail(), advice.Advice{})),
			o.renderCautions(w.search.letter, w.search.found.Findings))
		if same < 0 {
			actions = g.Group{o.use("Use this fleet", w.card, h.Class("primary"))}
			commands = append(commands, w.asked.sweep(w.setup))
		}
	}
	content = append(content, s.savings(o, cmp.Or(best.cost())), o.setbacks(), hint(o.scope()))
	return banner("The cheapest fleet found has "+best.size(), content, g.Group{actions, reports}, commands...)
}

// setbacks says why searches gave no fleet.
func (o *outcome) setbacks() (nodes g.Group) {
	for _, one := range o.searches {
		r := &one.found
		subject := "A search for setup " + strings.ToUpper(one.letter)
		if one.err != nil {
			nodes = append(nodes, paragraph(subject+" gave no answer."), o.renderCommandError(one.letter, asRefusal(one.err)))
		} else if !one.hasWinner() {
			var why g.Node = g.Map(r.Search.Excluded, func(e study.Exclusion) g.Node {
				return paragraph(o.namedFields(one.letter).inOwnWords(e.Reason, e.Advice))
			})
			if closest := cmp.Or(r.Closest, r.Best); closest != nil {
				why = paragraph("The closest is " + closest.System + ".")
			}
			nodes = append(nodes, paragraph(fmt.Sprintf("%s found no fleet of up to %d GPUs.", subject, r.Search.MaxGPUs)), why, o.renderCautions(one.letter, r.Findings))
		}
	}
	for _, w := range o.winners {
		if !w.meets() {
			nodes = append(nodes, paragraph("A search found "+w.search.found.Best.System+", but a simulation of that setup does not confirm that it can "+o.goal()+"."), o.renderCautions(w.search.letter, w.voids))
		}
		if w.refusal != nil {
			nodes = append(nodes, problem(o.errorText(w.search.letter, w.refusal)))
		}
	}
	return nodes
}

// detail describes a winner. Its capacity is that of its card.
func (w *winner) detail() string {
	r := &w.search.found
	detail := r.Best.System + "."
	if w.knee != nil && w.knee.Meets != nil {
		detail += " It can take " + w.asked.loadText(*w.knee.Meets) + "."
	}
	if slower := r.Sensitivity.Slower; slower != nil {
		detail += " Servers that are " + slowerLabel + " need " + size(slower) + slowerSetup(r) + "."
	}
	for _, d := range r.DependsOn {
		if d.Moves && d.Harder && d.GPUs != nil {
			detail += " It may take " + human.Plural(int(*d.GPUs), "GPU") + " " + d.Condition + "."
		} else if d.Moves && d.Harder {
			detail += " No fleet that was tried meets the SLO " + d.Condition + "."
		}
	}
	return detail
}

// savings offers the fleets that cost less than the answer, on a condition.
func (s *Server) savings(o *outcome, answer float64) (nodes g.Group) {
	for _, one := range o.searches {
		nodes = append(nodes, s.otherRouter(o, one, answer))
		for _, saving := range studypage.UsefulSavings(one.found.CheaperIf) {
			f := saving.Fleet
			if cmp.Or(costOf(f.GPUs, f.USDPerHour, f.Job)) >= answer {
				continue
			}
			var titles, conditions []string
			for _, name := range saving.Levers {
				titles = append(titles, tunable.LeverNamed(name).Title)
				conditions = page.AppendNew(conditions, tunable.LeverNamed(name).Condition)
			}
			text := "With " + page.ListOf(titles) + ": " + size(f) + ", if " + page.ListOf(conditions) + ". "
			nodes = append(nodes, h.P(h.Class("saving"), g.Text(text), o.use("Try it", s.cardOf(one, f))))
		}
	}
	return nodes
}

// otherRouter offers the cheapest fleet that a search has passed over for its router, if that beats the answer.
func (s *Server) otherRouter(o *outcome, one *search, answer float64) (offer g.Node) {
	if !one.hasWinner() {
		return nil
	}
	cost := func(f *study.Fleet) float64 { return cmp.Or(costOf(f.GPUs, f.USDPerHour, f.Job)) }
	least := min(answer, cost(one.found.Best))
	for _, other := range one.found.Alternatives {
		if f := other.Fleet; other.Axis == routerField.key && f != nil && f.Meets && cost(f) < least {
			least = cost(f)
			offer = h.P(h.Class("saving"), g.Textf("With the router %s: %s. ", other.Value, size(f)), o.use("Try it", s.cardOf(one, f)))
		}
	}
	return offer
}

// use returns the button that puts a fleet into a free card, or else into the last.
func (q *checkedForm) use(text string, card formValues, attributes ...g.Node) g.Node {
	setupLetter := q.nextLetter()
	if slices.Contains(q.letters(), setupLetter) {
		text += " in place of " + strings.ToUpper(setupLetter)
	}
	return setter(text, url.Values(card), h.Data("card", setupLetter), g.Group(attributes))
}
