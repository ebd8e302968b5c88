package sweep

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/example"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/workload"
)

// Max is the value of an axis that requests a search for the highest load that meets the target.
const Max = "max"

// Searchable lists the loads that take [Max].
var Searchable = []string{Scale, Users, Concurrency, Rate}

// CountsSlots reports whether a load is the size of a closed loop, and so a whole number.
func CountsSlots(key string) bool { return key == Users || key == Concurrency }

// usersPerInstance is where a search for users starts. Fewer would make a small sample.
const usersPerInstance = 8

func isMax(v keys.Value) bool { return strings.EqualFold(v.Label, Max) }

func isSearchAxis(a keys.Axis) bool { return IsLoad(a.Name) && slices.ContainsFunc(a.Values, isMax) }

// Searches reports whether the last axis is a search.
func (g Grid) Searches() bool { return len(g) > 0 && isSearchAxis(g[len(g)-1]) }

// SearchLast returns the grid with its search, if it has one, as the last axis.
func (g Grid) SearchLast() (Grid, error) {
	i := slices.IndexFunc(g, isSearchAxis)
	if i < 0 {
		return g, nil
	}

	search, others := g[i], slices.Delete(slices.Clone(g), i, i+1)
	switch {
	case !slices.Contains(Searchable, search.Name):
		return nil, atAxis(&search,
			usererr.New("max finds only the highest scale, users, concurrency or rate, not %s", search.Name).
				Remedy("List the values to try in place of max."))
	case !hasValidLoads(search):
		loads := "numbers"
		if CountsSlots(search.Name) {
			loads = "whole numbers"
		}
		return nil, atAxis(&search,
			usererr.New("the values beside max must be %s above 0, and no value may be repeated", loads).
				Remedy("Write them like 2,4,max."))
	case slices.ContainsFunc(others, isSearchAxis):
		return nil, atAxis(&search, usererr.New("max can be used for only one setting at a time").
			Remedy("Give the others numbers."))
	}
	return append(others, search), nil
}

// atAxis locates an error at the flag or the line that gave an axis.
func atAxis(axis *keys.Axis, err *usererr.Error) error {
	if flag, _, _ := strings.Cut(axis.At, " "); strings.HasPrefix(flag, "--") {
		err = err.OfFlag(flag)
	}
	return err.At(axis.At)
}

// explicitLoads returns the loads that the axis of a search names beside [Max].
func explicitLoads(a keys.Axis) (loads []float64) {
	for _, v := range a.Values {
		if !isMax(v) {
			loads = append(loads, ParseLoad(v.Label))
		}
	}
	return loads
}

// hasValidLoads reports whether an axis has [Max] once, and otherwise distinct loads that it can take.
func hasValidLoads(a keys.Axis) bool {
	loads := slices.DeleteFunc(explicitLoads(a), func(load float64) bool {
		isPartOfSlot := CountsSlots(a.Name) && load != math.Trunc(load)
		return !(load > 0) || math.IsInf(load, 1) || isPartOfSlot
	})
	slices.Sort(loads)
	return len(slices.Compact(loads)) == len(a.Values)-1
}

// At returns a copy of the grid in which the last axis, the search, has load as its only value.
func (g Grid) At(load float64) Grid {
	g = slices.Clone(g)
	axis, label := &g[len(g)-1], labelOf(load)
	axis.Values = []keys.Value{{
		Label: label,
		Set:   []keys.Assignment{keys.Assign(axis.At, axis.Name, label)},
	}}
	return g
}

func labelOf(load float64) string { return strconv.FormatFloat(load, 'f', -1, 64) }

// ParseLoad parses the label of an axis value as a load. It returns 0 if the label is not a number.
func ParseLoad(label string) float64 {
	load, _ := strconv.ParseFloat(label, 64) // an invalid load is rejected elsewhere
	return load
}

// liveRow returns the row of a load on a real server, without its trial.
func liveRow(axis, label string, purpose study.Purpose) study.Row {
	return study.Row{
		Purpose: purpose, Labels: []string{label}, AtLoad: ParseLoad(label),
		Settings: study.Object{{Key: axis, Value: study.LabelJSON(label)}},
	}
}

// Trials returns the number of trials of a shard, or 0 if a search or the check of a knee decides it.
func (tb *TrialBuilder) Trials(base *config.Base, g Grid, s Shard) int {
	switch {
	case g.Searches(), g.hasKneesToCheck(base, s):
		return 0
	case tb.SlowerFactor > 0:
		return 2 * s.Size(g)
	}
	return s.Size(g)
}

func firstLoad(axis string, instances int) float64 {
	if CountsSlots(axis) {
		return float64(usersPerInstance * instances)
	}
	return 1
}

// prepareSearch is [TrialBuilder.Prepare] for a grid that searches.
func (tb *TrialBuilder) prepareSearch(base *config.Base, g Grid) error {
	if err := tb.Prepare(base, g.At(1)); err != nil {
		return err
	}

	tb.beginKneeSearch(base, g)
	arrival := base.Written().Arrival
	arrival.ImplyMode()
	return CheckSearch(g, arrival.Mode, &tb.Target)
}

// beginKneeSearch gives the builder's trials the lengths of a search for the highest load.
func (tb *TrialBuilder) beginKneeSearch(base *config.Base, g Grid) {
	tb.isSweepSearch = true
	if first, err := g.At(1).Apply(base, g.At(1).Choice(0)); err == nil { // an axis may hold the time limit
		tb.BeginSearch(SearchLengths{Kind: LoadSearch, Asked: first})
	}
}

// CheckSearch rejects a search that cannot end: without a bound on latencies, a closed loop passes at any size.
func CheckSearch(g Grid, mode string, target *study.Target) error {
	axis := &g[len(g)-1]
	if closedLoop := CountsSlots(axis.Name) || mode == workload.ModeConcurrency; closedLoop && target.SLA == nil {
		return atAxis(axis,
			usererr.Needs("max", "an SLO").Because("users wait for a slow fleet, so any number of them would fit").
				Remedy(example.AddSLO))
	}
	return nil
}

// searchKnees finds the knee for each combination of the other axes that a shard holds. It returns no sweep if the limit
// must be dropped.
func (tb *TrialBuilder) searchKnees(
	ctx context.Context, base *config.Base, g Grid, shard Shard,
) (*study.Sweep, *study.DroppedLimit, error) {
	searches := make([]kneeSearch, shard.Size(g.At(1)))
	err := tb.Runner.Each(ctx, len(searches), func(ctx context.Context, i int) error {
		searches[i] = kneeSearch{
			builder:       tb,
			base:          base,
			grid:          g.At(1),
			pointIndex:    shard.Index + i*shard.Of,
			explicitLoads: explicitLoads(g[len(g)-1]),
		}
		return searches[i].runAll(ctx)
	})
	if err != nil {
		return nil, nil, err
	}

	var rows, slower []study.Row
	var later laterResults
	for i := range searches {
		rows = append(rows, searches[i].rows...)
		slower = append(slower, searches[i].slowerRows...)
		later = append(later, searches[i].later)
	}
	if dropped := later.firstDropped(); dropped != nil {
		return nil, dropped, nil
	}

	sweep := summarizeSearch(g.Names(), rows, tb.Target)
	sweep.HasStatedLength = HasStatedLength(base)
	sweep.SharedContexts = tb.sharedContexts.Tokens()
	if later.holds() {
		sweep.Findings = AfterLaterTrafficHeld(sweep.Findings)
	}
	if tb.SlowerFactor > 0 {
		tb.addSlower(sweep, slower)
	}
	for i := range searches {
		sweep.DependsOn = append(sweep.DependsOn, searches[i].dependsOn...)
		sweep.Findings.Join(searches[i].fileFindings...)
	}

	if shard != AllPoints {
		sweep.Knees = nil
	} else if len(searches) == 1 {
		sweep.CostlyFlags, err = searches[0].findCostlyFlags(ctx)
	}
	return sweep, nil, err
}

// SearchLive is [RunRising] for a grid of one axis that searches.
func SearchLive(g Grid, target study.Target, try func(label string) (*study.Trial, error)) (*study.Sweep, error) {
	rows, err := searchMaxLoad(g.Names(), firstLoad(g[0].Name, 1), math.Inf(1), false, &target, noEstimate,
		func(load float64) (row study.Row, err error) {
			row = liveRow(g[0].Name, labelOf(load), study.Searching)
			row.Trial, err = try(row.Labels[0])
			if err != nil {
				row.Trial = &study.Trial{Status: study.Skipped, Reason: "the sweep ended early"}
			}
			return row, err
		})

	s := summarizeSearch(g.Names(), rows, target)
	s.Live = true
	s.Unfinished = err != nil
	return s, err
}

func summarizeSearch(axes []string, rows []study.Row, target study.Target) *study.Sweep {
	s := Summarize(axes, rows, target)
	for i := range s.Knees {
		s.Knees[i].Searched = true
	}
	if i := slices.IndexFunc(rows, func(r study.Row) bool { return r.Purpose == study.Given && r.Status == study.OK }); i >= 0 {
		s.Deployments = rows[i].Deployments() // a lower load has only a part of a log, and so another mean request
	}
	s.Findings = searchFindings(s)
	return s
}

// searchFindings returns the findings of a search. A finding keeps its weight if it occurs at a load that the user gave
// or that bounds a knee. The others become notes, except the finding that the servers would not start,
// which holds at any load.
func searchFindings(s *study.Sweep) metrics.Findings {
	shown := s.Rows
	shown.Rows = slices.DeleteFunc(slices.Clone(shown.Rows), func(r study.Row) bool {
		isLoad := func(v *float64) bool { return v != nil && *v == r.AtLoad }
		return r.Purpose != study.Given && !slices.ContainsFunc(s.Knees, func(k study.Knee) bool {
			boundsKnee := isLoad(k.Meets) || isLoad(k.Fails) || isLoad(k.Unreached) || isLoad(k.Unproven)
			return slices.Equal(k.Labels, r.Labels[:len(k.Labels)]) && boundsKnee
		})
	})

	findings := groupFindings(&shown)
	if lacksWindows(shown.Rows) {
		findings.Join(UnusedWindowFinding(&s.Target)...)
	}

	codes := findings.Codes()
	for _, f := range s.Findings {
		switch {
		case slices.Contains(codes, f.Code):
		case slo.FactsOfFindings(f).NoStart:
			findings.Join(f)
		default:
			findings.Join(f.AtMost(metrics.Note))
		}
	}
	return findings
}

// searchMaxLoad searches for the highest load that meets the target. It returns the rows by rising load, even on an
// error. A load that cannot run, or that passes without being reached, ends the search. A pass at minMissedLoad or
// above is put down to chance, and counts as a miss. estimate is as for [Bracket.NarrowByEstimates], and adds no rows.
// looksAhead allows a [lookAhead], which tries a load above one that has missed, and so does not suit real servers.
func searchMaxLoad(
	axes []string,
	first, minMissedLoad float64,
	looksAhead bool,
	target *study.Target,
	estimate func(load float64) (Verdict, error),
	try func(load float64) (study.Row, error),
) (rows []study.Row, err error) {
	search := lookAhead{axis: axes[len(axes)-1], verdictByLoad: map[float64]Verdict{}}
	search.judge = func(load float64) (_ Verdict, mayBeChance bool, _ error) {
		row, err := try(load)
		rows = append(rows, row)
		if err != nil || row.Status != study.OK || row.Undecided() || row.Reason == study.WouldNotStart {
			return Unknown, false, err
		}
		if row.IsUnproven(target) || (row.Meets(target) && (isLoadUnreached(axes, row.Trial) || hasIdleSlots(axes, &row))) {
			return Unknown, false, nil
		}

		// A row that misses only for lack of slots sends the search upwards too.
		holds := (row.Meets(target) && load < minMissedLoad) || lacksSlots(axes, &row, target)
		return VerdictOf(holds), looksAhead && 2*load < minMissedLoad && row.MayMissByChance(target), nil
	}

	err = NewBracket(search.axis).NarrowByEstimates(first, estimate, search.try)
	sortByLoad(rows)
	return rows, err
}

func noEstimate(float64) (Verdict, error) { return Unknown, nil }

func sortByLoad(rows []study.Row) {
	slices.SortStableFunc(rows, func(a, b study.Row) int { return cmp.Compare(a.AtLoad, b.AtLoad) })
}

// HasStatedLength reports whether the user has set a duration, a window or a time limit.
func HasStatedLength(base *config.Base) bool { return statedLengths(base.Written()).HasEnd() }
