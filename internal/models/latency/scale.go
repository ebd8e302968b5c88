package latency

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// Scale wraps m to divide prefill times by speedup and decode times by speedup × decodeSpeedup,
// and to round them to whole nanoseconds (docs/design/latency.md 5). A divisor of 0 is ignored.
//
// m need not round its times. A negative prefill time counts as 0.
// A negative decode time or a non-finite time is an error.
func Scale(m Model, speedup, decodeSpeedup float64) (Model, error) {
	s := &scaledModel{raw: m, prefillSpeedup: speedup, decodeSpeedup: speedup * decodeSpeedup}
	if !isFiniteNonNegative(s.prefillSpeedup) ||
		!isFiniteNonNegative(s.decodeSpeedup) ||
		!isFiniteNonNegative(decodeSpeedup) {
		return nil, usererr.New("the speed-up %v, the decode speed-up %v and their product must be %s",
			speedup, decodeSpeedup, wantFiniteNonNegative)
	}

	s.name = fmt.Sprintf("%s (speedup %v)", m.Name(), speedup)
	if decodeSpeedup != 1 {
		s.name = fmt.Sprintf("%s (speedup %v, decode speedup %v)", m.Name(), speedup, decodeSpeedup)
	}
	return s, nil
}

type scaledModel struct {
	raw                           Model
	name                          string
	prefillSpeedup, decodeSpeedup float64 // divisors; 0 is ignored
}

func (s *scaledModel) Name() string     { return s.name }
func (s *scaledModel) Needs() Detail    { return s.raw.Needs() }
func (s *scaledModel) Predicts() string { return Predicts(s.raw) }
func (s *scaledModel) Window() int64    { return Window(s.raw) }
func (s *scaledModel) FrontMs() float64 { return FrontMs(s.raw) }

func (s *scaledModel) Cost(p *Pass) (Duration, error) {
	d, err := s.raw.Cost(p)
	if err != nil {
		return d, err
	}
	return s.scaleAndRound(d, p)
}

// Step scales each rank of a model that is not [Grouped] before it compares them: the
// two speed-ups can change which rank is the slowest.
func (s *scaledModel) Step(ranks []Pass) (Duration, error) {
	g, ok := s.raw.(Grouped)
	if !ok || len(ranks) == 0 {
		return slowestRankCost(s, ranks)
	}

	d, err := g.Step(ranks)
	if err != nil {
		return d, err
	}
	return s.scaleAndRound(d, &ranks[0])
}

func (s *scaledModel) StepDecodes(first []Pass, dst []float64) error {
	if err := StepDecodes(s.raw, first, dst); err != nil || len(first) == 0 {
		return err
	}
	return s.scaleDecodes(&first[0], dst)
}

// scaleAndRound applies the speed-ups to d and rounds the result. The pass p is used only in error messages.
func (s *scaledModel) scaleAndRound(d Duration, p *Pass) (_ Duration, err error) {
	// A decode-only pass without a speed-up has a fast path.
	if d.PrefillMs == 0 && s.decodeSpeedup == 1 {
		if seconds, ok := roundSubsecond(d.DecodeMs / 1000); ok {
			return Duration{DecodeMs: float64(seconds * 1000)}, nil
		}
	}

	if d.PrefillMs < 0 && !math.IsInf(d.PrefillMs, -1) {
		d.PrefillMs = 0
	}
	d.PrefillMs, err = divideAndRound(d.PrefillMs, s.prefillSpeedup)
	if err != nil {
		return d, s.wrapError("prefill", p, err)
	}
	if d.LaunchMs > 0 { // neither part exceeds PrefillMs, so neither can fail
		d.LaunchMs, _ = divideAndRound(d.LaunchMs, s.prefillSpeedup)
		d.WaitMs, _ = divideAndRound(d.WaitMs, s.prefillSpeedup)
	}

	d.DecodeMs, err = divideAndRound(d.DecodeMs, s.decodeSpeedup)
	if err != nil {
		return d, s.wrapError("decode", p, err)
	}
	return d, nil
}

func (s *scaledModel) Decodes(first *Pass, dst []float64) error {
	if err := s.raw.Decodes(first, dst); err != nil {
		return err
	}
	return s.scaleDecodes(first, dst)
}

func (s *scaledModel) scaleDecodes(first *Pass, dst []float64) error {
	if i, err := divideAndRoundAll(dst, s.decodeSpeedup); err != nil {
		// The error message shows the pass, so advance its DecodeContext to the step that failed.
		p := *first
		p.DecodeContext += int64(i) * p.DecodeNew
		return s.wrapError("decode", &p, err)
	}
	return nil
}

func (s *scaledModel) wrapError(part string, p *Pass, err error) error {
	return usererr.New("the latency model %s cannot time the %s of the forward pass %+v: %w", s.name, part, *p, err)
}
