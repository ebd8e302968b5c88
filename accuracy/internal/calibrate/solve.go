package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/accuracy/internal/results"
	"github.com/reprise-sim/reprise/internal/base/linear"
	"github.com/reprise-sim/reprise/internal/models/calibration"
)

const (
	degreesOfFreedom = 3    // of Student's t, which downweights outliers
	orderSoftness    = 0.02 // softness of the order constraints, in ln(time)
	maxStep          = 0.7
	minTerm          = 0.02 // smaller terms are dropped, unless their prior is narrow too
)

// fitTerm is one term: ln(factor) with a normal prior around 0.
type fitTerm struct {
	group                int
	scope                calibration.Scope
	priorWidth, lnFactor float64
}

// jointFit is the joint fit to some of the samples.
type jointFit struct {
	*fitData
	usedSamples  []*timeSample
	weights      []float64 // one for each of usedSamples
	unknowns     []fitTerm
	cellUnknowns [][]int              // unknowns of each cell
	factors      [][numGroups]float64 // calibration factors of each cell, without bounds
	normalMatrix [][]float64          // lower half; after a step its Cholesky factor
	bounds       []factorBound
	gradient     []float64
}

// solve fits all samples. It then prunes negligible terms and refits.
func solve(d *fitData, priors []prior) *jointFit {
	p := &jointFit{fitData: d}
	hasTime := p.selectSamples(func(*results.Row) bool { return false })

	// Each prior gives one unknown for every scope in which some sample has time in the prior's group.
	for _, prior := range priors {
		for c := range d.Cells {
			scope, ok := prior.scope(d.Cells[c].Pooled(groupName(prior.group)))
			if term := (fitTerm{prior.group, scope, prior.width, 0}); ok &&
				hasTime[c][term.group] &&
				!slices.Contains(p.unknowns, term) {
				p.unknowns = append(p.unknowns, term)
			}
		}
	}

	p.confineToPublisher(func(*fitTerm) bool { return true })
	p.descend(4, 12)
	p.unknowns = slices.DeleteFunc(p.unknowns, func(term fitTerm) bool {
		return math.Abs(term.lnFactor) < min(minTerm, term.priorWidth/8)
	})
	p.descend(1, 24)
	return p
}

// refitWithout fits p's terms again without some samples. Terms that only those support are dropped, and the
// others start where they are.
func (p *jointFit) refitWithout(leftOut func(*results.Row) bool) *jointFit {
	refit := &jointFit{fitData: p.fitData}
	supported := make([]bool, len(p.unknowns))
	for c, hasTime := range refit.selectSamples(leftOut) {
		for _, i := range p.cellUnknowns[c] {
			supported[i] = supported[i] || hasTime[p.unknowns[i].group]
		}
	}

	for i, term := range p.unknowns {
		if supported[i] {
			refit.unknowns = append(refit.unknowns, term)
		}
	}

	// Two or three publishers have measured each old version. A new one gets its terms, so one left out does too.
	refit.confineToPublisher(func(term *fitTerm) bool { return term.scope.Version() == 0 })
	refit.descend(3, 20)
	return refit
}

// selectSamples chooses the samples. It returns the groups that they have time in, by cell.
func (p *jointFit) selectSamples(leftOut func(*results.Row) bool) [][numGroups]bool {
	hasTime := make([][numGroups]bool, len(p.Cells))
	for i := range p.Samples {
		if s := &p.Samples[i]; s.Sigma > 0 &&
			!leftOut(&p.Rows[s.Row]) &&
			!slices.Contains(p.heldOutPublishers, p.Rows[s.Row].Source) {
			p.usedSamples = append(p.usedSamples, s)
			for _, t := range append([]groupTimes{s.Front}, s.Pools...) {
				for g, ms := range t.Parts {
					hasTime[t.Cell][g] = hasTime[t.Cell][g] || ms > 0
				}
			}
		}
	}
	p.weighSamples()
	return hasTime
}

// weighSamples gives the n load points of a deployment a total weight of √n, since their errors are correlated.
func (p *jointFit) weighSamples() {
	points := map[[2]string]float64{}
	for _, s := range p.usedSamples {
		points[[2]string{p.Rows[s.Row].Group, p.Rows[s.Row].Figure}]++
	}
	for _, s := range p.usedSamples {
		p.weights = append(p.weights, 1/
			math.Sqrt(points[[2]string{p.Rows[s.Row].Group, p.Rows[s.Row].Figure}]))
	}
}

// descend takes Gauss-Newton steps. It inflates the sigmas by sigmaScale and anneals them back, so that
// distant samples are not treated as outliers too early.
func (p *jointFit) descend(sigmaScale float64, steps int) {
	p.cellUnknowns = make([][]int, len(p.Cells))
	for c := range p.Cells {
		for i, term := range p.unknowns {
			if term.scope.Scales(p.Cells[c].Pooled(groupName(term.group))) {
				p.cellUnknowns[c] = append(p.cellUnknowns[c], i)
			}
		}
	}
	p.findBounds()
	p.updateFactors()

	for n := range steps {
		p.linearise(sigmaScale)
		step := linear.Factor(p.normalMatrix).Solve(p.gradient)

		// Shorten the step so that no term moves by more than maxStep.
		scale := min(1, maxStep/max(slices.Max(step), -slices.Min(step)))
		if n >= steps/2 { // full steps would oscillate around the constraints
			scale /= 2
		}
		for i := range step {
			p.unknowns[i].lnFactor -= scale * step[i]
		}
		p.updateFactors()
		sigmaScale = max(1, 0.7*sigmaScale)
	}
}

// updateFactors updates the factors of all cells.
func (p *jointFit) updateFactors() {
	p.factors = make([][numGroups]float64, len(p.Cells))
	for c := range p.factors {
		f := &p.factors[c]
		for _, i := range p.cellUnknowns[c] {
			f[p.unknowns[i].group] += p.unknowns[i].lnFactor
		}
		for g := range f {
			f[g] = math.Exp(f[g])
		}
	}
}

// predictMs returns a sample's time within the bounds, as the roofline does. Its publisher's own terms
// apply if knownPublisher is set.
func (p *jointFit) predictMs(s *timeSample, knownPublisher bool) float64 {
	calibratedMs := func(t *groupTimes) (ms float64) {
		c, f := &p.Cells[t.Cell], p.factors[t.Cell]
		for _, i := range p.cellUnknowns[t.Cell] {
			if term := &p.unknowns[i]; !knownPublisher && term.scope.Source != "" {
				f[term.group] /= math.Exp(term.lnFactor)
			}
		}
		for g := range f {
			ms += min(max(f[g], c.Floors[g]), cmp.Or(c.Ceilings[g], f[g])) * t.Parts[g]
		}
		return ms
	}

	passMs := s.PassMs
	for i := range s.Pools {
		passMs *= math.Pow(calibratedMs(&s.Pools[i]), s.Powers[i])
	}
	return passMs + calibratedMs(&s.Front) + s.OtherMs
}

func (p *jointFit) terms() (list []calibration.Term) {
	for _, term := range p.unknowns {
		list = append(list, calibration.Term{
			Group:  groupName(term.group),
			Scope:  term.scope,
			Factor: math.Exp(term.lnFactor),
		})
	}
	return list
}

// termsTable formats terms.csv.
func (p *jointFit) termsTable() []byte {
	text := fmt.Appendf(nil, `# Generated by accuracy/internal/calibrate from %d measured times. A group's time is multiplied by every row that applies; an empty cell matches all.
# told: posterior / prior standard deviation (1: the data are uninformative). widths: distance from 1 in prior standard deviations.
group,%s,factor,told,widths
`, len(p.usedSamples), calibration.ScopeColumns)
	for i, t := range p.terms() {
		// A term's posterior variance is its diagonal element in the inverse of the normal matrix.
		unit, term := make([]float64, len(p.unknowns)), p.unknowns[i]
		unit[i] = 1
		deviation := math.Sqrt(linear.Cholesky(p.normalMatrix).Solve(unit)[i])
		text = fmt.Appendf(text, "%s,%s,%.3f,%.2f,%.1f\n",
			t.Group, t.Cells(), t.Factor, deviation/term.priorWidth,
			math.Abs(term.lnFactor)/term.priorWidth)
	}
	return text
}
