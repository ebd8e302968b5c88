package sweep

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/metrics"
)

// series is the search for the highest load at one combination of a grid's other axes.
type series struct {
	lab   *TrialBuilder
	base  *config.Base
	grid  Grid
	point int
	given []float64 // the loads that the user has named beside the search

	// slower, if set, is the knee with the predicted passes, and this series has the slower ones.
	slower *study.Knee

	rows       []study.Row // by rising load
	slowerRows []study.Row
	longer     map[float64]Repetition // of each load that has passed and needs one
	knee       study.Knee
	dependsOn  []study.Dependence
}

func (s *series) axis() string { return s.grid[len(s.grid)-1].Name }

func (s *series) pointAt(load float64) (*Point, error) {
	return s.lab.pointAt(s.base, s.grid.At(load), s.point)
}

func (s *series) run(ctx context.Context, load float64, purpose study.Purpose, r Repetition) (study.Row, error) {
	a := attempt{purpose: purpose, longer: r, slower: s.slower != nil}
	a.rangeCheck = purpose == study.Given && !a.slower && r.Copies == 0
	return s.lab.row(ctx, s.base, s.grid.At(load), s.grid.Choice(s.point), a)
}

// holds reports whether a row has had its load and meets the target.
func (s *series) holds(row *study.Row) bool {
	return row.Meets(&s.lab.Target) && !row.Unreached && !hasIdleSlots(s.grid.Names(), row)
}

// runAll runs the series, and then the slower one if the lab asks for that.
func (s *series) runAll(ctx context.Context) error {
	if err := s.search(ctx); err != nil || s.lab.SlowerFactor == 0 {
		return err
	}
	// A load far above the knee takes long to simulate, and would miss again.
	given := slices.DeleteFunc(slices.Clone(s.given), func(load float64) bool { return s.knee.Fails != nil && load >= *s.knee.Fails })
	slow := series{lab: s.lab, base: s.base, grid: s.grid, point: s.point, given: given, slower: &s.knee}
	err := slow.search(ctx)
	s.slowerRows = slow.rows
	return err
}

// search runs the given loads, finds the highest load on the given traffic, confirms it, and tries the opposites.
func (s *series) search(ctx context.Context) error {
	s.longer = map[float64]Repetition{}
	missed := math.Inf(1)
	for _, load := range s.given {
		row, err := s.try(ctx, load, study.Given)
		if err != nil {
			return err
		}
		s.rows = append(s.rows, row)
		if isTooHigh(&row, &s.lab.Target) && !lacksSlots(s.grid.Names(), &row, &s.lab.Target) {
			missed = min(missed, load)
		}
	}
	instances := 0
	if p, err := s.pointAt(1); err == nil { // else the first row has the reason
		for i := range p.Plan.Pools {
			instances += p.Plan.Pools[i].Instances
		}
	}
	first := firstLoad(s.axis(), max(1, instances))
	tried, err := climb(s.grid.Names(), first, missed, &s.lab.Target, func(load float64) (study.Row, error) {
		if i := slices.Index(s.given, load); i >= 0 {
			row := s.rows[i]
			row.Purpose = study.Searching
			return row, nil
		}
		return s.try(ctx, load, study.Searching)
	})
	s.rows = append(tried, s.rows...)
	if err == nil {
		err = s.confirmMaxLoad(ctx, tried, missed)
	}
	if err == nil {
		err = s.addLoads(ctx)
	}
	sortByLoad(s.rows)
	for i := range s.rows {
		s.lab.finish(&s.rows[i])
	}
	return err
}

// try runs a load on the given traffic, or on a longer one if that is too short to reach it.
func (s *series) try(ctx context.Context, load float64, purpose study.Purpose) (study.Row, error) {
	row, err := s.run(ctx, load, purpose, Repetition{})
	if err != nil || !row.Meets(&s.lab.Target) {
		return row, err
	}
	p, _ := s.pointAt(load) // it has run
	r, ok := RepetitionOf(p.Plan, row.Trial)
	if !ok || r.Exempts(row.Trial) {
		return row, nil
	}
	s.longer[load] = r
	choseLength := s.axis() == Rate || p.Plan.Assumed != nil // the user has not said how long the traffic lasts
	if choseLength && !row.Reached() {
		return s.run(ctx, load, purpose, r)
	}
	return row, nil
}

// addLoads confirms each given load that has passed above the knee. If there is a slower curve to draw, it also runs
// a quarter and a half of the knee, where a search may have no loads.
func (s *series) addLoads(ctx context.Context) error {
	held := *cmp.Or(s.knee.Meets, new(0.0))
	for _, row := range s.rows {
		isInDoubt := row.Purpose == study.Given && row.AtLoad > held && s.holds(&row) && !row.Longer
		if r := s.longer[row.AtLoad]; isInDoubt && r.Copies > 0 {
			again, err := s.run(ctx, row.AtLoad, study.Given, r)
			if err != nil {
				return err
			}
			s.rows = append(s.rows, again)
		}
	}
	knee := cmp.Or(s.slower, &s.knee).Meets
	if s.lab.SlowerFactor == 0 || knee == nil {
		return nil
	}
	for _, share := range []float64{0.25, 0.5} {
		load := NewBracket(s.axis()).Times(*knee, share)
		if load < lowestScale || slices.ContainsFunc(s.rows, func(r study.Row) bool { return r.AtLoad == load }) {
			continue
		}
		row, err := s.try(ctx, load, study.OnCurve)
		if err != nil {
			return err
		}
		s.rows = append(s.rows, row)
	}
	return nil
}

// tellKnee finds the knee of the rows so far.
func (s *series) tellKnee() {
	s.knee = knees(&study.Results{Axes: s.grid.Names(), Rows: s.rows, Target: &s.lab.Target})[0]
	s.knee.Searched = true
	told := s.knee
	if s.slower != nil {
		told = withSlower(*s.slower, s.knee)
	}
	s.lab.tell(study.Event{Event: study.EventKnee, Knee: &told})
}

// confirmMaxLoad confirms the highest load that the search has passed below missed, and tries the opposites on the load
// that holds.
func (s *series) confirmMaxLoad(ctx context.Context, tried []study.Row, missed float64) (err error) {
	var passed study.Row
	for _, row := range tried {
		if s.holds(&row) && row.AtLoad < missed {
			passed = row
		}
	}
	held := passed.AtLoad
	r := s.longer[held]
	if r.Copies > 0 && !passed.Longer {
		held, err = s.confirm(ctx, held, r)
	}
	if err != nil {
		return err
	}
	s.tellKnee()
	lowest := &s.rows[0]
	nothingMeets := lowest.Status == study.OK && lowest.Reason == "" && !lowest.Meets(&s.lab.Target) && !lowest.Undecided()
	if s.slower != nil || held == 0 && !nothingMeets {
		return nil
	}
	p, _ := s.pointAt(cmp.Or(held, lowest.AtLoad)) // it has run
	givenSuffices := !passed.Longer && held*closeEnough >= passed.AtLoad && !p.HasFewRows()
	if givenSuffices {
		r = Repetition{}
	}
	return s.tryOpposites(ctx, p, held, r)
}

// tryOpposites tests the highest load of a point. If that is 0, only the opposites run that could give it one.
func (s *series) tryOpposites(ctx context.Context, p *Point, held float64, longer Repetition) error {
	opposites := slices.DeleteFunc(p.Opposites(), func(o *SensitivityCase) bool { return o.Harder && held == 0 })
	for _, o := range opposites {
		d, err := s.lab.LoadUnder(o, s.axis(), held, func(load float64) (*study.Trial, error) {
			b, _ := s.grid.At(load).Apply(s.base, s.grid.Choice(s.point)) // valid assignments
			p, err := s.lab.PointUnder(o, longer, b)
			if err != nil {
				return Refusal(err), nil
			}
			p.asInner()
			t, err := s.lab.runBy(ctx, s.lab.Runner.Outcome, p, true)
			if err == nil {
				s.lab.tellCandidate(ctx, p, t)
			}
			return t, err
		})
		if err != nil {
			return err
		}
		if d != nil {
			d.Labels = s.rows[0].Labels[:len(s.grid)-1]
			s.dependsOn = append(s.dependsOn, *d)
		}
	}
	for i := range s.rows {
		if row := &s.rows[i]; row.Status == study.OK {
			row.Trial = row.WithFindings(DowngradeTested(row.Findings(), opposites, s.dependsOn))
		}
	}
	return nil
}

// confirm adds the longer runs of a load that has passed, and returns the load that holds, or 0.
func (s *series) confirm(ctx context.Context, passed float64, longer Repetition) (float64, error) {
	const wellBelow = 0.85
	last := -1 // the row that has held
	held, err := lowerUntilHolds(s.axis(), passed, func(load float64) (Verdict, error) {
		row, err := s.run(ctx, load, study.Confirming, longer)
		if err != nil {
			return Unknown, err
		}
		s.rows = append(s.rows, row)
		if s.holds(&row) {
			last = len(s.rows) - 1
		}
		return VerdictOf(s.holds(&row) || row.Status == study.Refused), nil // the screen gives the reason of a refusal
	})
	if last >= 0 && held <= wellBelow*passed {
		found := s.rows[last].Findings()
		found.AddAtMost(metrics.Note, "fragile", "A load of %v seemed sustainable on the given traffic, but only %v is in a longer run with another seed.", passed, held)
		s.rows[last].Trial = s.rows[last].WithFindings(found)
	}
	return held, err
}
