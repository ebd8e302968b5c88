package synth

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// A trace gets a remark if it differs from its spec by more than these shares.
const (
	meanTolerance    = 0.01
	stdTolerance     = 0.05
	sharingTolerance = 0.05
)

// moments sums up numbers.
type moments struct{ n, sum, squares float64 }

func (m *moments) add(v float64) {
	m.n++
	m.sum += v
	m.squares += float64(v * v)
}

func (m *moments) mean() float64 { return m.sum / m.n }

func (m *moments) std() float64 { return math.Sqrt(max(m.squares/m.n-float64(m.mean()*m.mean()), 0)) }

// watched is a distribution that keeps count of what its bounds do to its draws. Comparing the same draws
// with and without bounds leaves chance out of it.
type watched struct {
	arrival.Clipped
	key        string
	stated     *arrival.DistributionSettings
	free, kept moments
	atBound    float64 // draws that were moved
}

// watch wraps a distribution whose draws a trace raises to at least least.
func watch(key string, d arrival.Distribution, stated *arrival.DistributionSettings, least float64) *watched {
	clipped, ok := d.(arrival.Clipped)
	if !ok {
		clipped = arrival.Clipped{Of: d, Max: math.Inf(1)}
	}
	clipped.Min = max(clipped.Min, least)
	clipped.Max = max(clipped.Max, least)
	return &watched{Clipped: clipped, key: key, stated: stated}
}

// Draw implements [arrival.Distribution].
func (w *watched) Draw(r *arrival.Rand) float64 {
	free := w.Of.Draw(r)
	kept := min(max(free, w.Min), w.Max)
	w.free.add(free)
	w.kept.add(kept)
	if kept != free {
		w.atBound++
	}
	return kept
}

// moved reports whether a moment lies on one side of both its stated value and its value without bounds, by
// more than a share of the former.
func moved(kept, free, stated, share float64) bool {
	margin := float64(share * stated)
	return kept > max(free, stated)+margin || kept < min(free, stated)-margin
}

// remark says how the bounds have moved the mean and the standard deviation, or returns "" if they hardly have.
func (w *watched) remark() string {
	meanMoved := moved(w.kept.mean(), w.free.mean(), w.Of.Expected(), meanTolerance)
	stdMoved := w.stated.StdDev != nil && moved(w.kept.std(), w.free.std(), *w.stated.StdDev, stdTolerance)
	if !meanMoved && !stdMoved {
		return ""
	}
	is := "a mean of " + human.Short(w.kept.mean())
	stated := human.Short(w.Of.Expected())
	if w.stated.StdDev != nil {
		is += " and a standard deviation of " + human.Short(w.kept.std())
		stated += " and " + human.Short(*w.stated.StdDev)
	}
	bounds := "at least " + human.Short(w.Min)
	if !math.IsInf(w.Max, 1) {
		bounds += " and at most " + human.Short(w.Max)
	}
	return fmt.Sprintf("%s has %s, not %s, because %s of its draws were moved to be %s", w.key, is, stated, human.Percent(w.atBound/w.kept.n), bounds)
}

// watchAll replaces the distributions by watched ones, and returns those.
func (p *policies) watchAll(s *Spec) []*watched {
	input := watch("input", p.input, s.Input, 1)
	output := watch("output", p.output, s.Output, 1)
	turns := watch("turns", p.turns, s.Turns, 1)
	think := watch("think", p.think, s.Think, 0)
	all := []*watched{input, output, turns, think}
	turnInput := input
	if s.TurnInput != nil {
		turnInput = watch("turn_input", p.turnInput, s.TurnInput, 1)
		all = append(all, turnInput)
	}
	*p = policies{arrival: p.arrival, input: input, turnInput: turnInput, output: output, turns: turns, think: think}
	return all
}

// remarks lists how a trace differs from its spec. shared is the share of the first inputs that groups share.
func remarks(s *Spec, draws []*watched, shared float64) (notes []string) {
	for _, w := range draws {
		if remark := w.remark(); remark != "" {
			notes = append(notes, remark)
		}
	}
	if math.Abs(shared-s.SharedPrefixRatio) > sharingTolerance {
		notes = append(notes, fmt.Sprintf("groups share %s of the first inputs, not %s, because only whole blocks of %d tokens are shared",
			human.Percent(shared), human.Percent(s.SharedPrefixRatio), s.BlockSize))
	}
	return notes
}
