package latency

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Scale wraps m to divide prefill prices by speedup and decode prices by speedup × decodeSpeedup,
// and to round them to whole nanoseconds (docs/design/latency.md 5). A divisor of 0 is ignored.
//
// m need not round its prices. A negative prefill price counts as 0. A negative decode price or a
// non-finite price is an error.
func Scale(m Model, speedup, decodeSpeedup float64) (Model, error) {
	s := &scaled{raw: m, prefill: speedup, decode: speedup * decodeSpeedup}
	if !notNegative(s.prefill) || !notNegative(s.decode) || !notNegative(decodeSpeedup) {
		return nil, usererr.New("the speed-up %v, the decode speed-up %v and their product must be %s", speedup, decodeSpeedup, wantNotNegative)
	}
	s.name = fmt.Sprintf("%s (speedup %v)", m.Name(), speedup)
	if decodeSpeedup != 1 {
		s.name = fmt.Sprintf("%s (speedup %v, decode speedup %v)", m.Name(), speedup, decodeSpeedup)
	}
	return s, nil
}

// scaled is a model with speed-ups.
type scaled struct {
	raw             Model
	name            string
	prefill, decode float64 // divisors; 0 is ignored
}

func (s *scaled) Name() string     { return s.name }
func (s *scaled) Needs() Detail    { return s.raw.Needs() }
func (s *scaled) Predicts() string { return Predicts(s.raw) }
func (s *scaled) Window() int64    { return Window(s.raw) }
func (s *scaled) FrontMs() float64 { return FrontMs(s.raw) }

func (s *scaled) Cost(p *Pass) (Duration, error) {
	d, err := s.raw.Cost(p)
	if err != nil {
		return d, err
	}
	return s.scale(d, p)
}

// Step scales each rank of a model that is not [Grouped] before it compares them: the
// two speed-ups can change which rank is the slowest.
func (s *scaled) Step(ranks []Pass) (Duration, error) {
	g, ok := s.raw.(Grouped)
	if !ok || len(ranks) == 0 {
		return slowest(s, ranks)
	}
	d, err := g.Step(ranks)
	if err != nil {
		return d, err
	}
	return s.scale(d, &ranks[0])
}

func (s *scaled) StepDecodes(first []Pass, dst []float64) error {
	if err := StepDecodes(s.raw, first, dst); err != nil || len(first) == 0 {
		return err
	}
	return s.scaleDecodes(&first[0], dst)
}

// scale applies the speed-ups to the raw price of p and rounds it.
func (s *scaled) scale(d Duration, p *Pass) (_ Duration, err error) {
	if d.PrefillMs == 0 && s.decode == 1 {
		if seconds, ok := roundSubsecond(d.DecodeMs / 1000); ok {
			return Duration{DecodeMs: float64(seconds * 1000)}, nil
		}
	}
	if d.PrefillMs < 0 && !math.IsInf(d.PrefillMs, -1) {
		d.PrefillMs = 0
	}
	d.PrefillMs, err = wholeNanos(d.PrefillMs, s.prefill)
	if err != nil {
		return d, s.wrapError("prefill", p, err)
	}
	d.DecodeMs, err = wholeNanos(d.DecodeMs, s.decode)
	if err != nil {
		return d, s.wrapError("decode", p, err)
	}
	return d, nil
}

func (s *scaled) Decodes(first *Pass, dst []float64) error {
	if err := s.raw.Decodes(first, dst); err != nil {
		return err
	}
	return s.scaleDecodes(first, dst)
}

func (s *scaled) scaleDecodes(first *Pass, dst []float64) error {
	if i, err := allWholeNanos(dst, s.decode); err != nil {
		p := *first
		p.DecodeContext += int64(i) * p.DecodeNew
		return s.wrapError("decode", &p, err)
	}
	return nil
}

// wrapError adds the model and the pass to err.
func (s *scaled) wrapError(part string, p *Pass, err error) error {
	return usererr.New("the latency model %s cannot time the %s of the forward pass %+v: %w", s.name, part, *p, err)
}
