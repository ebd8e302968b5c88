package ui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/show/studypage"
)

// marginField applies only to the search for a fleet. If it is empty, the search has its default margin. The setups run at
// the predicted speed.
var marginField = formField{
	name:        "margin",
	label:       "Margin for slower servers",
	unit:        "%",
	keylessFlag: "margin",
	flagSuffix:  "%",
	help:        "The fleet meets the SLO even if its servers are this much slower than predicted. The default is 15 %, unless you have measured their speed",
}

func formatPercent(fraction float64) string { return fmt.Sprintf("%.6g", 100*fraction) }

// statedMargin returns the value of the search's --margin in percent, or "" to leave the search its default.
func (s *fleetSearch) statedMargin() string {
	if entered := s.form.get(marginField); entered != "" || s.slowdown == nil {
		return entered
	}
	if s.slowdown.IsCovered() && *s.slowdown.Margin <= study.MaxMargin {
		return formatPercent(*s.slowdown.Margin)
	}
	return ""
}

// ignoresSlowdown reports whether the form's measurements show slower servers than the search has allowed for.
func (s *fleetSearch) ignoresSlowdown() bool {
	return s.slowdown != nil && (s.slowdown.Margin == nil || *s.slowdown.Margin > s.recommendation.Margin)
}

// mayBeTooSmall is [fleetSearch.ignoresSlowdown] for the search's own log too.
func (s *fleetSearch) mayBeTooSmall() bool {
	ofLog := s.recommendation.MeasuredSlowdown
	return s.ignoresSlowdown() || (ofLog != nil && !ofLog.IsCovered())
}

// isUnsized reports whether the answer's search has ignored a slowdown at which its fleet is not known to be enough.
func (o *searchOutcome) isUnsized(search *fleetSearch) bool {
	rec := &search.recommendation
	ofLog := rec.MeasuredSlowdown
	isShortForLog := ofLog != nil && !ofLog.IsCovered() && !studypage.HoldsIfThatSlow(rec, ofLog)
	return isShortForLog || (search.ignoresSlowdown() && !o.slowerSearchFinds(rec.Best))
}

// slowerSearchFinds reports whether the search for the measured speed has ended with a fleet, which may be nil.
func (o *searchOutcome) slowerSearchFinds(fleet *study.Fleet) bool {
	slower := o.slowerSearch
	return fleet != nil && slower != nil && slower.hasWinner() && slower.recommendation.Best.System == fleet.System
}

// needsNoMargin reports whether a search that has run takes the speed of its setup as it is.
func (s *fleetSearch) needsNoMargin() bool {
	rec := &s.recommendation
	return s.hasWinner() && rec.Margin == 0 && rec.DroppedMargin == nil && !s.mayBeTooSmall()
}

// gaveUpMargin reports whether the search has found its fleet only after none held with the default margin.
func (s *fleetSearch) gaveUpMargin() bool {
	dropped := s.recommendation.DroppedMargin
	return dropped != nil && dropped.Reason == study.NoFleetHolds
}

// searchWithMargin runs a search. As in the terminal, a measured margin gives way to the default if no fleet holds with it.
func (s *Server) searchWithMargin(ctx context.Context, search *fleetSearch, onEvent func(study.Event)) {
	s.runSearch(ctx, search, onEvent)

	hasMeasuredMargin := search.statedMargin() != search.form.get(marginField)
	if hasMeasuredMargin && search.err == nil && search.recommendation.Best == nil {
		search.slowdown.Objection = study.NoFleetHolds
		search.recommendation = study.Recommendation{}
		s.runSearch(ctx, search, onEvent)
	}
}

// searchForSlowServers repeats a search with the margin of a slowdown that it has ignored. It returns nil if there is none
// that a command could state.
func (s *Server) searchForSlowServers(ctx context.Context, search *fleetSearch, onEvent func(study.Event)) *fleetSearch {
	if !search.ignoresSlowdown() || search.slowdown.Margin == nil || *search.slowdown.Margin > study.MaxMargin {
		return nil
	}

	slower := *search
	slower.recommendation = study.Recommendation{}
	slower.form = search.form.withoutSearchPools(search.setupLetter) // a copy
	slower.form.set(marginField, formatPercent(*search.slowdown.Margin))
	s.runSearch(ctx, &slower, onEvent)
	return &slower
}

// measurementText says what the user's measurements have done to the margin of a search that has run, or returns "".
func (o *searchOutcome) measurementText(search *fleetSearch) string {
	text := studypage.MarginRemarks(&search.recommendation)
	slowdown, source := search.slowdown, o.speed.source
	switch {
	case search.ignoresSlowdown():
		return human.Join(" ", text, o.ignoredSlowdownText(search))
	case slowdown != nil && o.get(marginField) == "":
		origin := fmt.Sprintf("The margin comes from %s: your servers are %s\u00a0%% slower than predicted if setup A describes them.",
			source, formatPercent(*slowdown.Margin))
		return human.Join(" ", search.recommendation.MissedLog.Sentence(), origin)
	}
	return text
}

// ignoredSlowdownText names a slowdown that a search has not allowed for, and the fleet that such servers need.
func (o *searchOutcome) ignoredSlowdownText(search *fleetSearch) string {
	slowdown := search.slowdown
	fact := fmt.Sprintf("The TPOT in %s is %.2f times that predicted for setup A.", o.speed.source, slowdown.TPOTRatio)
	if slowdown.Margin != nil {
		fact = fmt.Sprintf("A fit to %s finds servers that are %s\u00a0%% slower than predicted for setup A.",
			o.speed.source, formatPercent(*slowdown.Margin))
	}

	reason := "no margin can be so large"
	if !slowdown.IsCovered() {
		reason = studypage.WhyNotCovered(slowdown)
	} else if o.get(marginField) != "" {
		reason = "you have entered a smaller margin"
	}

	consequence := "the answer may be too small"
	switch slower := o.slowerSearch; {
	case slower == nil || slower.err != nil:
	case !slower.hasWinner():
		consequence = "the answer is too small, and no fleet was found for them"
	case o.slowerSearchFinds(search.recommendation.Best):
		consequence = "this fleet is still enough"
	default:
		consequence = "you need " + fleetSizeText(slower.recommendation.Best) + ": " + slower.recommendation.Best.System
	}
	return fact + " That was not used, because " + reason + ". If your servers really are that slow, " + consequence + "."
}

// marginText says for which servers a search has sized its fleet, and what that costs.
func marginText(rec *study.Recommendation) string {
	text := "It holds even if the servers are " + formatPercent(rec.Margin) + "\u00a0% slower than predicted."
	if plain := rec.Sensitivity.AsPredicted; plain != nil && plain.Digest != rec.Best.Digest {
		text += " With no margin, it takes about " + fleetSizeText(plain) + "."
	}
	return human.Join(" ", text, human.Sentence(studypage.ChanceOfMargin(rec)))
}

// marginRemark mentions a setup that meets the SLO for less than the fleet with a margin, which may be nil.
func (o *searchOutcome) marginRemark(best *setupResult) (text string) {
	if !slices.ContainsFunc(o.searches, func(search *fleetSearch) bool { return search.recommendation.Margin > 0 }) {
		return ""
	}

	card := o.chooseAmong(o.cards).best
	if card != nil && (best == nil || cmp.Or(card.cost()) < cmp.Or(best.cost())) {
		text = "Setup " + strings.ToUpper(card.letter) + " can " + o.goalText() +
			" at the predicted speed, but the search found no fleet of its cost with this margin."
	}
	if best == nil {
		text = human.Join(" ", text, "Try a smaller “"+marginField.label+"”.")
	}
	return text
}
