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
	freedom       = 3    // degrees of freedom of Student's t, which downweights outliers
	orderSoftness = 0.02 // softness of the order constraints, in ln(time)
	maxStep       = 0.7
	minTerm       = 0.02 // smaller terms are dropped, unless their prior is narrow too
)

// unknown is one term: ln(factor) with a normal prior around 0.
type unknown struct {
	group        int
	scope        calibration.Scope
	width, value float64
}

// problem is the joint fit to some of the samples.
type problem struct {
	*data
	used         []*sample
	weights      []float64 // one weight for each element of used
	unknowns     []unknown
	cellUnknowns [][]int           // unknowns of each cell
	factors      [][groups]float64 // calibration factors of each cell, without bounds
	normal       [][]float64       // lower half; after a step its Cholesky factor
	bounds       []bound
	gradient     []float64
}

// solve fits all samples. It then prunes negligible terms and refits.
func solve(d *data, priors []prior) *problem {
	p := &problem{data: d}
	occurs := p.use(func(*results.Row) bool { return false })
	for _, prior := range priors {
		for c := range d.Cells {
			scope, ok := prior.scope(d.Cells[c].Pooled(groupName(prior.group)))
			if u := (unknown{prior.group, scope, prior.width, 0}); ok && occurs[c][u.group] && !slices.Contains(p.unknowns, u) {
				p.unknowns = append(p.unknowns, u)
			}
		}
	}
	p.confine(func(*unknown) bool { return true })
	p.descend(4, 12)
	p.unknowns = slices.DeleteFunc(p.unknowns, func(u unknown) bool { return math.Abs(u.value) < min(minTerm, u.width/8) })
	p.descend(1, 24)
	return p
}

// without fits p's terms again without some samples. Terms that only those support are dropped, and the
// others start where they are.
func (p *problem) without(leftOut func(*results.Row) bool) *problem {
	rest := &problem{data: p.data}
	supported := make([]bool, len(p.unknowns))
	for c, occurs := range rest.use(leftOut) {
		for _, i := range p.cellUnknowns[c] {
			supported[i] = supported[i] || occurs[p.unknowns[i].group]
		}
	}
	for i, u := range p.unknowns {
		if supported[i] {
			rest.unknowns = append(rest.unknowns, u)
		}
	}
	// Two or three publishers have measured each old version. A new one gets its terms, so one left out does too.
	rest.confine(func(u *unknown) bool { return u.scope.Version() == 0 })
	rest.descend(3, 20)
	return rest
}

// use chooses the samples. It returns the groups that they have time in, by cell.
func (p *problem) use(leftOut func(*results.Row) bool) [][groups]bool {
	occurs := make([][groups]bool, len(p.Cells))
	for i := range p.Samples {
		if s := &p.Samples[i]; s.Sigma > 0 && !leftOut(&p.Rows[s.Row]) && !slices.Contains(p.unseen, p.Rows[s.Row].Source) {
			p.used = append(p.used, s)
			for _, t := range append([]timed{s.Front}, s.Pools...) {
				for g, ms := range t.Parts {
					occurs[t.Cell][g] = occurs[t.Cell][g] || ms > 0
				}
			}
		}
	}
	p.weigh()
	return occurs
}

// weigh gives the n load points of a deployment a total weight of √n, since their errors are correlated.
func (p *problem) weigh() {
	points := map[[2]string]float64{}
	for _, s := range p.used {
		points[[2]string{p.Rows[s.Row].Group, p.Rows[s.Row].Figure}]++
	}
	for _, s := range p.used {
		p.weights = append(p.weights, 1/math.Sqrt(points[[2]string{p.Rows[s.Row].Group, p.Rows[s.Row].Figure}]))
	}
}

// descend takes Gauss-Newton steps. It inflates the sigmas by wider and anneals them back, so that
// distant samples are not treated as outliers too early.
func (p *problem) descend(wider float64, steps int) {
	p.cellUnknowns = make([][]int, len(p.Cells))
	for c := range p.Cells {
		for i, u := range p.unknowns {
			if u.scope.Scales(p.Cells[c].Pooled(groupName(u.group))) {
				p.cellUnknowns[c] = append(p.cellUnknowns[c], i)
			}
		}
	}
	p.findBounds()
	p.multiply()
	for n := range steps {
		p.linearise(wider)
		step := linear.Factor(p.normal).Solve(p.gradient)
		scale := min(1, maxStep/max(slices.Max(step), -slices.Min(step)))
		if n >= steps/2 { // full steps would oscillate around the constraints
			scale /= 2
		}
		for i := range step {
			p.unknowns[i].value -= scale * step[i]
		}
		p.multiply()
		wider = max(1, 0.7*wider)
	}
}

// multiply updates the factors of all cells.
func (p *problem) multiply() {
	p.factors = make([][groups]float64, len(p.Cells))
	for c := range p.factors {
		f := &p.factors[c]
		for _, i := range p.cellUnknowns[c] {
			f[p.unknowns[i].group] += p.unknowns[i].value
		}
		for g := range f {
			f[g] = math.Exp(f[g])
		}
	}
}

// predict returns a sample's time within the bounds, as the roofline does. Its publisher's own terms
// apply if known is set.
func (p *problem) predict(s *sample, known bool) float64 {
	weighed := func(t *timed) (ms float64) {
		c, f := &p.Cells[t.Cell], p.factors[t.Cell]
		for _, i := range p.cellUnknowns[t.Cell] {
			if u := &p.unknowns[i]; !known && u.scope.Source != "" {
				f[u.group] /= math.Exp(u.value)
			}
		}
		for g := range f {
			ms += min(max(f[g], c.Floors[g]), cmp.Or(c.Ceilings[g], f[g])) * t.Parts[g]
		}
		return ms
	}
	passMs := s.PassMs
	for i := range s.Pools {
		passMs *= math.Pow(weighed(&s.Pools[i]), s.Powers[i])
	}
	return passMs + weighed(&s.Front) + s.OtherMs
}

func (p *problem) terms() (list []calibration.Term) {
	for _, u := range p.unknowns {
		list = append(list, calibration.Term{Group: groupName(u.group), Scope: u.scope, Factor: math.Exp(u.value)})
	}
	return list
}

// table formats terms.csv.
func (p *problem) table() []byte {
	text := fmt.Appendf(nil, `# Generated by accuracy/internal/calibrate from %d measured times. A group's time is multiplied by every row that applies; an empty cell matches all.
# told: posterior / prior standard deviation (1: the data are uninformative). widths: distance from 1 in prior standard deviations.
group,%s,factor,told,widths
`, len(p.used), calibration.ScopeColumns)
	for i, t := range p.terms() {
		unit, u := make([]float64, len(p.unknowns)), p.unknowns[i]
		unit[i] = 1
		deviation := math.Sqrt(linear.Cholesky(p.normal).Solve(unit)[i])
		text = fmt.Appendf(text, "%s,%s,%.3f,%.2f,%.1f\n", t.Group, t.Cells(), t.Factor, deviation/u.width, math.Abs(u.value)/u.width)
	}
	return text
}
