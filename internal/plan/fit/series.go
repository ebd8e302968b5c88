package fit

import (
	"fmt"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
)

// The names of the figures that are compared at each of several loads.
const (
	TPOTName       = "TPOT"
	E2EName        = "E2E"
	TTFTName       = "TTFT"
	ThroughputName = "throughput"
)

// FigureNames lists those names in the order in which they are shown.
var FigureNames = []string{TPOTName, E2EName, TTFTName, ThroughputName}

// Comparison is a measured figure and its prediction. A figure that is not above 0 is unknown.
type Comparison struct{ Measured, Predicted float64 }

func (c Comparison) isKnown() bool { return c.Measured > 0 && c.Predicted > 0 }

func (c Comparison) relativeError() float64 { return math.Abs(c.Predicted/c.Measured - 1) }

// IsMisfit reports whether a prediction is too far off to be called a match.
func (c Comparison) IsMisfit() bool { return c.isKnown() && c.relativeError() > misfitTolerance }

// Comparisons holds the figures of a load by their names.
type Comparisons map[string]Comparison

// comparisons returns [Outcome.Comparisons] for some simulations of the loads.
func (f *fitter) comparisons(simulatedLoads []simulatedLoad) (list []Comparisons) {
	for i, load := range f.loads {
		simulated := &simulatedLoads[i]
		figures := Comparisons{
			TTFTName:       {load.Medians.TTFTMs, simulated.medians.TTFTMs},
			ThroughputName: {load.Figures.OutputRate, simulated.outputRate},
		}
		if primaryMetric(load).name == tpot.name {
			figures[TPOTName] = Comparison{load.Medians.TPOTMs, simulated.medians.TPOTMs}
		} else {
			figures[E2EName] = Comparison{load.Medians.E2EMs, simulated.medians.E2EMs}
		}
		list = append(list, figures)
	}
	return list
}

// Opening returns the sentences with which the text of a fit begins.
func (o *Outcome) Opening() string { return human.Join(" ", o.describeMatch(), o.Worsening()) }

// describeMatch says how well each figure matches over three or more loads. For fewer, it is the [Outcome.Misfit].
func (o *Outcome) describeMatch() string {
	series := measurement.SeriesOf(o.Loads)
	if series == nil || o.Refusal != nil {
		return o.Misfit()
	}

	var matches, misses, missedNames []string
	for _, name := range FigureNames {
		compared := series.Where(func(i int) bool { return o.Comparisons[i][name].isKnown() })
		misfits := series.Where(func(i int) bool { return o.Comparisons[i][name].IsMisfit() })
		switch {
		case compared == nil:
		case misfits != nil:
			misses = append(misses, "the "+name+" "+series.At(misfits))
			missedNames = append(missedNames, name+"s")
		case matches == nil && len(compared) == len(o.Loads):
			matches = append(matches, fmt.Sprintf("the %s of all %d loads within %s", name, len(compared), o.errorBound(name)))
		case len(compared) == len(o.Loads):
			matches = append(matches, fmt.Sprintf("the %s within %s", name, o.errorBound(name)))
		default:
			matches = append(matches, fmt.Sprintf("the %s of %d of the loads within %s", name, len(compared), o.errorBound(name)))
		}
	}

	var sentences []string
	subject := "The fit"
	if matches != nil {
		sentences = append(sentences, "The fit matches "+usererr.And(matches)+".")
		subject = "It"
	}
	if misses != nil {
		sentences = append(sentences, fmt.Sprintf("%s does not match %s, so do not rely on simulated %s.",
			subject, strings.Join(misses, ", nor "), usererr.And(missedNames)))
	}
	return human.Join(" ", append(sentences, o.misfitOf(o.heldOut()))...)
}

// errorBound returns the largest error of a figure, rounded up to a whole percent.
func (o *Outcome) errorBound(name string) string {
	percent := 1.0
	for _, figures := range o.Comparisons {
		if figures[name].isKnown() {
			percent = max(percent, math.Ceil(100*figures[name].relativeError()))
		}
	}
	return human.Percent(percent / 100)
}
