package measurement

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// A coarse clock spoils short times: a time that is cut to whole steps is half a step too short on average, and a
// median up to a whole one. So a metric is used only if its median spans this many steps. With whole seconds, that
// takes a TTFT of 4 s, 10 s from the first token to the last, or a total of 20 s. The TTFT needs few steps because
// it decides little besides the time per request, and varying lengths smooth the steps of TPOT.
const (
	ttftSteps   = 4
	decodeSteps = 10
	e2eSteps    = 20
)

// clockStep returns the resolution of the clock: the largest of 1 s, 100 ms and 10 ms of which nine in ten of the
// known times are multiples, or else 0. Times that are all equal count only as evidence of whole seconds.
func (c *timeSet) clockStep(of func(Times) float64) float64 {
	const fewest = 10
	requests := len(c.times) + c.untimed // A time below one step was logged as 0.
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

// coarseness says for which metrics the clock is too coarse.
type coarseness struct {
	ttft, tpot, e2e bool
	stepMs          float64
}

func (c *timeSet) coarseness() coarseness {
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
	mostlyZero := ttft && 2*streamed < len(c.times) // Only the slow requests still have a TPOT.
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

// doubt describes the metrics that the clock spoils, if there are any. The times are impossible to use if neither
// TPOT nor the total latency is left, unless the log has only a TTFT and that is usable.
func (c coarseness) doubt(medians Times) Doubt {
	if !c.ttft && !c.tpot && !c.e2e {
		return Doubt{}
	}
	lost := "the TTFT"
	if c.tpot || c.e2e {
		lost = "requests this short"
	}
	left := c.usable(medians)
	onlyTTFT := left.TTFTMs > 0 && math.IsNaN(medians.E2EMs)
	return Doubt{
		Text:   fmt.Sprintf("the times come in steps of %s, and that clock is too coarse for %s", human.Duration(c.stepMs), lost),
		Remedy: "Export them in milliseconds.",
		Coarse: true, Impossible: !(left.TPOTMs > 0 || left.E2EMs > 0 || onlyTTFT),
	}
}
