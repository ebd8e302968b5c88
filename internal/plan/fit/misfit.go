package fit

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/models/regression"
)

// LatencyMetric is one of the latencies that a card stores for each load.
type LatencyMetric struct {
	Name string
	Of   func(regression.Medians) float64 // 0 if it is unknown

	phrase string // the name with its article
}

// LatencyMetrics lists all latencies that a card stores.
var LatencyMetrics = []LatencyMetric{
	{"TTFT", func(m regression.Medians) float64 { return m.TTFTMs }, "a TTFT"},
	{"TPOT", func(m regression.Medians) float64 { return m.TPOTMs }, "a TPOT"},
	{"E2E", func(m regression.Medians) float64 { return m.E2EMs }, "an E2E latency"},
}

// misfitTolerance is the relative error of a metric beyond which a fit opens with it.
const misfitTolerance = 0.25

// Misfit returns a sentence on the measured metric that a correction leaves furthest off, if that is by more than
// a quarter. Otherwise, and for a refused correction, it returns "".
func (o *Outcome) Misfit() string {
	return o.misfitOf(slices.Concat(o.Card.Requests.Points, o.heldOut()))
}

// maxWorsening is by how much a correction may raise the relative error of a measured figure without saying so.
const maxWorsening = 0.1

// Worsening returns a sentence on each kind of figure that the correction predicts clearly worse than the built-in model
// does, for the load at which it loses most. It returns "" if there is none, and for a refused correction.
func (o *Outcome) Worsening() string {
	if o.Refusal != nil {
		return ""
	}

	changes := o.figureChanges()
	var sentences []string
	for _, name := range FigureNames {
		worst, sentence := maxWorsening, ""
		for _, c := range changes {
			loss := c.after.relativeError() - c.before.relativeError()
			if c.figure == name && c.before.isKnown() && c.after.isKnown() && loss > worst {
				worst = loss
				sentence = fmt.Sprintf("The fit makes the %s of %s worse: its prediction is %s off, and was %s off before.",
					name, filepath.Base(c.load),
					human.Change(c.after.Predicted/c.after.Measured), human.Change(c.before.Predicted/c.before.Measured))
			}
		}
		sentences = append(sentences, sentence)
	}
	return human.Join(" ", sentences...)
}

// figureChange is a measured figure of a load, with its predictions without and with the correction.
type figureChange struct {
	load, figure  string
	before, after Comparison
}

// figureChanges lists the latencies of all loads, and the throughputs of those that were fitted.
func (o *Outcome) figureChanges() (changes []figureChange) {
	for _, point := range slices.Concat(o.Card.Requests.Points, o.heldOut()) {
		for _, metric := range LatencyMetrics {
			measuredMs := metric.Of(point.Measured)
			changes = append(changes, figureChange{
				load:   point.Data,
				figure: metric.Name,
				before: Comparison{measuredMs, metric.Of(point.Before)},
				after:  Comparison{measuredMs, metric.Of(point.Predicted)},
			})
		}
	}

	for i, before := range o.uncorrected {
		changes = append(changes, figureChange{
			load:   o.Loads[i].Name,
			figure: ThroughputName,
			before: before[ThroughputName],
			after:  o.Comparisons[i][ThroughputName],
		})
	}
	return changes
}

func (o *Outcome) heldOut() []regression.PointCard {
	if check := o.Card.Requests.Check; check != nil {
		return []regression.PointCard{*check}
	}
	return nil
}

func (o *Outcome) misfitOf(points []regression.PointCard) (text string) {
	worst, numMisfits := misfitTolerance, 0
	for _, point := range points {
		for _, metric := range LatencyMetrics {
			measuredMs, predictedMs := metric.Of(point.Measured), metric.Of(point.Predicted)
			relativeError := math.Abs(predictedMs/measuredMs - 1)
			if o.Refusal != nil || measuredMs == 0 || predictedMs == 0 || relativeError <= misfitTolerance {
				continue
			}

			numMisfits++
			if relativeError > worst {
				worst = relativeError
				text = fmt.Sprintf("The fit does not match %s: it predicts %s of %s, but you measured %s.",
					filepath.Base(point.Data), metric.phrase,
					human.Duration(predictedMs), human.Duration(measuredMs))
			}
		}
	}

	if numMisfits > 1 {
		text += fmt.Sprintf(" In all, %d figures are over %s off.", numMisfits, human.Percent(misfitTolerance))
	}
	return text
}
