//go:build unix

package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/trial"
)

// leastSaving is the share of some question's calls that a shortcut must save, unless it improves an answer.
const leastSaving = 0.2

// result is the cost of the fleet that a search names, and the calls that it has simulated until then.
type result struct {
	cost      float64 // infinite if it found none
	calls     int
	isRefuted bool    // its first winner failed on the repeated traffic
	firstCost float64 // of the first fleet that it confirmed, or 0
}

// merit sums what a shortcut does for the questions.
type merit struct {
	improves, worsens []string // questions, each with the costs without and with the shortcut
	saves             float64  // the largest share of a question's calls
	savesOn           string
	with, without     int // the calls of all questions
}

func (m *merit) add(name string, with, without result) {
	costs := fmt.Sprintf("%s (%v, %v)", name, without.cost, with.cost)
	switch share := 1 - float64(with.calls)/float64(without.calls); {
	case with.cost < without.cost:
		m.improves = append(m.improves, costs)
	case with.cost > without.cost:
		m.worsens = append(m.worsens, costs)
	case share > m.saves:
		m.saves = share
		m.savesOn = name
	}
	m.with += with.calls
	m.without += without.calls
}

// checkCorpus answers each question with all shortcuts and without each, and prints what they earn. It reports
// whether every answer is as cheap as the corpus says, and every shortcut has earned its place.
func checkCorpus() (ok bool) {
	dir := must(os.MkdirTemp("", "recommend"))
	defer os.RemoveAll(dir)
	kept := cmp.Or(*trials, dir)
	must(kept, os.MkdirAll(kept, 0o777))
	ok = true
	merits := make([]merit, len(search.Shortcuts))
	var undercut []string
	for _, q := range readCorpus() {
		if !isChosen(q.name) {
			continue
		}
		log := q.write(dir)
		b := &bench{space: q.list(log), dir: kept}
		with := b.search("")
		cheapest := q.cheapest
		if *exhaustive {
			cheapest = b.cheapest(with.cost)
		}
		fmt.Printf("%-18s costs %v, cheapest %v; %d calls, %d configurations, first winner refuted: %t\n", q.name, with.cost, cheapest, with.calls, len(b.space.Shapes()), with.isRefuted)
		if with.cost < with.firstCost {
			undercut = append(undercut, fmt.Sprintf("%s (%v, %v)", q.name, with.firstCost, with.cost))
		}
		ok = ok && with.cost <= q.found && cheapest == q.cheapest
		if *against != "" && with.cost > cheapest {
			before := q.costBy(*against, log)
			fmt.Printf("%-18s cost %v before\n", q.name, before)
			ok = ok && with.cost <= before
		}
		for i, shortcut := range search.Shortcuts {
			merits[i].add(q.name, with, b.search(shortcut))
		}
	}
	fmt.Printf("\na later step undercuts the first confirmed fleet of %d questions: %s\n", len(undercut), strings.Join(undercut, ", "))
	return printMerits(merits) && ok
}

// printMerits prints a row for each shortcut, and reports whether all earn their place. A part of the corpus
// cannot deny that.
func printMerits(merits []merit) (earned bool) {
	earned = true
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nshortcut\tearns its place\tsaves of all calls\tsaves at most\timproves (cost without, with)\tworsens")
	for i, m := range merits {
		earns := m.improves != nil || m.saves >= leastSaving
		earned = earned && (earns || *only != "")
		fmt.Fprintf(w, "%s\t%t\t%.1f %%\t%.0f %% %s\t%s\t%s\n", search.Shortcuts[i], earns, 100-100*float64(m.with)/float64(m.without),
			100*m.saves, m.savesOn, strings.Join(m.improves, ", "), strings.Join(m.worsens, ", "))
	}
	w.Flush()
	return earned
}

// bench searches the space of one question. A folder keeps the trials, so that each is simulated only once.
type bench struct {
	space *space.Space
	dir   string
}

// begin gives the lab a runner that has counted no calls.
func (b *bench) begin() *sweep.TrialBuilder {
	lab := b.space.Scope().Lab
	lab.Runner = trial.NewRunner(0, &trial.Store{Dir: b.dir})
	return lab
}

// search answers the question as if it were large, because the proof of a small one would hide every error.
func (b *bench) search(without search.Shortcut) result {
	lab := b.begin()
	var a study.Recommendation
	var firstCost float64
	sel := search.NewSelection(b.space, search.Effort{Large: true, Without: without})
	sel.OnConfirmed = func(o *search.Outcome, _ *study.Confirmation) { firstCost = cmp.Or(firstCost, o.Cost()) }
	best := must(sel.Run(context.Background(), 0, &a))
	r := result{cost: math.Inf(1), calls: lab.Runner.Calls(), isRefuted: a.Confirmation != nil && a.Confirmation.Replaced != nil}
	r.firstCost = firstCost
	if best != nil && !a.Refuted() {
		r.cost = best.Cost()
	}
	return r
}

// cheapest tries every candidate up to a cost, the cheapest first, and returns the cost of the first that holds.
func (b *bench) cheapest(most float64) float64 {
	lab := b.begin()
	shapes := slices.Clone(b.space.Shapes())
	for _, g := range b.space.Gaps() {
		shapes = append(shapes, g.Between)
	}
	var all []space.Candidate
	for _, h := range shapes {
		for c := range search.UpTo(b.space.Scope().MaxGPUs).All(h) {
			if c.Cost() < most && !c.IsAdvisory() && !c.IsRedundant() {
				all = append(all, c)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b space.Candidate) int { return cmp.Compare(a.Cost(), b.Cost()) })
	for _, c := range all {
		if holds(lab, c) {
			return c.Cost()
		}
	}
	return most
}

// holds reports whether a candidate meets the target on the given traffic, and on the longer run if it needs one.
func holds(lab *sweep.TrialBuilder, c space.Candidate) bool {
	base, _, err := c.Configure()
	if err != nil {
		return false
	}
	run := func(on sweep.Traffic) (*study.Trial, *sweep.Point) {
		t, p, err := on.Run(context.Background(), lab, base, true)
		return must(t, err), p
	}
	given, p := run(sweep.Traffic{})
	if !given.Meets(&lab.Target) {
		return false
	}
	copies, repeats := sweep.RepetitionOf(p.Plan, given)
	if !repeats || copies.Exempts(given) {
		return true
	}
	longer, _ := run(sweep.Traffic{Copies: copies})
	return longer.Meets(&lab.Target)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
