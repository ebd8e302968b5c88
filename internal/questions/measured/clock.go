package measured

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// A time is used only if its median spans so many steps of its clock. A cut time is half a step too short,
// and a median up to a whole one. The TTFT decides little besides the time per request, and the varying
// lengths of the answers smooth the steps of TPOT.
const (
	ttftSteps   = 4
	decodeSteps = 10
	e2eSteps    = 20
)

// clockStep returns the power of ten from 10 ms to 1 s of which nine in ten of the known times are
// multiples, or 0. Below a second, times that are all equal show no step.
func (c *census) clockStep(of func(Times) float64) float64 {
	const fewest = 10
	requests := len(c.times) + c.untimed // a time below the step reads as none
	var known []float64
	for _, t := range c.times {
		if of(t) > 0 {
			known = append(known, of(t))
		}
	}
	if requests < fewest || known == nil {
		return 0
	}
	allEqual := len(known) == requests && slices.Min(known) == slices.Max(known)
	for _, stepMs := range []float64{1000, 100, 10} {
		multiples := 0
		for _, ms := range known {
			if math.Abs(math.Remainder(ms, stepMs)) < 0.01 {
				multiples++
			}
		}
		if 10*multiples >= 9*len(known) && (stepMs == 1000 || !allEqual) {
			return stepMs
		}
	}
	return 0
}

// coarseness says which times of some requests their clock is too coarse for.
type coarseness struct {
	ttft, tpot, e2e bool
	stepMs          float64
}

func (c *census) coarseness() coarseness {
	firstMs := c.clockStep(func(t Times) float64 { return t.TTFTMs })
	lastMs := c.clockStep(func(t Times) float64 { return t.E2EMs })
	stepMs := max(firstMs, lastMs)
	if stepMs == 0 {
		return coarseness{}
	}
	medians := Quantiles(c.times, 0.5)
	decodeMs := quantile(c.times, 0.5, func(t Times) float64 { return t.E2EMs - t.TTFTMs })
	streamed := 0
	for _, t := range c.times {
		if t.TPOTMs > 0 {
			streamed++
		}
	}
	ttft := medians.TTFTMs < ttftSteps*firstMs
	mostlyZero := ttft && 2*streamed < len(c.times) // those that are left are the slow ones
	return coarseness{ttft, decodeMs < decodeSteps*stepMs || mostlyZero, medians.E2EMs < e2eSteps*lastMs, stepMs}
}

// usable returns t without the times that are too coarse.
func (c coarseness) usable(t Times) Times {
	if c.ttft {
		t.TTFTMs = math.NaN()
	}
	if c.tpot {
		t.TPOTMs = math.NaN()
	}
	if c.e2e {
		t.E2EMs = math.NaN()
	}
	return t
}

// doubt returns what the clock leaves of times with these medians, if it takes any.
func (c coarseness) doubt(medians Times) Doubt {
	if !c.ttft && !c.tpot && !c.e2e {
		return Doubt{}
	}
	lost := "the TTFT"
	if c.tpot || c.e2e {
		lost = "requests this short"
	}
	left := c.usable(medians)
	return Doubt{
		Text:   fmt.Sprintf("the times come in steps of %s, and that clock is too coarse for %s: export them in milliseconds", human.Duration(c.stepMs), lost),
		Coarse: true, Impossible: !(left.TPOTMs > 0 || left.E2EMs > 0 || left.TTFTMs > 0 && math.IsNaN(medians.E2EMs)),
	}
}
