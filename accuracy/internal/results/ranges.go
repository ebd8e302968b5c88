package results

import (
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/latency/fit"
)

// Held returns the rows that stand for their run and have errors out of sample. Machines of trust C may
// be slow as a whole, so only runs of features count among those.
func Held(rows []Row) []Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r Row) bool {
		mayBeSlow := r.Trust == "C" && r.Feature == ""
		return r.Figure == "" || r.Ratios[WithoutPublisher] == 0 || mayBeSlow
	})
}

// Ranged returns the [Held] rows inside the region that the other publishers have measured, and those
// outside it.
func Ranged(rows []Row) (inside, outside []Row) {
	lacks := map[calibration.Deployment]bool{} // its scope names the publisher
	for i := range rows {
		if rows[i].Figure != "" {
			lacks[rows[i].Deployment] = true
		}
	}
	all := slices.Collect(maps.Keys(lacks))
	for _, d := range all {
		others := slices.DeleteFunc(slices.Clone(all), func(o calibration.Deployment) bool { return o.Source == d.Source })
		lacks[d] = calibration.Region(others).Lacks(d) != ""
	}
	for _, r := range Held(rows) {
		if lacks[r.Deployment] {
			outside = append(outside, r)
		} else {
			inside = append(inside, r)
		}
	}
	return inside, outside
}

// fewestPublishers is the number of publishers that a class needs for a range of its own.
const fewestPublishers = 4

// tail returns the share of the ratios that lies outside each end of a range. It is below a tenth because
// a few publishers spread less than all do. TPOT differs by publisher, so a further one counts as lying
// outside all known ones (hierarchical conformal prediction: Lee, Barber and Willett, arXiv:2306.06342).
// TTFT scatters from run to run, and that rule would make its range hold well over 9 of 10.
func tail(figure string, publishers int) float64 {
	if figure != calibration.TPOT || publishers < fewestPublishers {
		return 0.08
	}
	return max(0, 0.1-0.4/float64(publishers))
}

// RangeOf returns the range of a class from [Ranged] rows. A class with too few publishers is widened step
// by step, and its range spans those of all steps.
func RangeOf(rows []Row, figure string, class calibration.Class) calibration.Range {
	r := calibration.Range{Figure: figure, Class: class, Low: 1, High: 1}
	layout, kind := class, class
	layout.Layout = ""
	kind.Layout, kind.Vendor = "", ""
	for _, c := range []calibration.Class{class, layout, kind, {Long: class.Long}, {}} {
		ratios, values := map[string][]float64{}, 0
		for i := range rows {
			if row := &rows[i]; row.tells(figure) && within(row.Class(), c) {
				ratios[row.Source] = append(ratios[row.Source], 1/row.Slower(WithoutPublisher))
				values++
			}
		}
		if values < 10 {
			continue
		}
		low, high := spread(ratios, tail(figure, len(ratios)))
		r.Low = min(r.Low, low)
		r.High = max(r.High, high)
		r.Publishers = len(ratios)
		r.Like = c.String()
		if r.Publishers >= fewestPublishers {
			break
		}
	}
	return r
}

// OutsideRange returns the 10th to 90th percentile of the rows outside the measured region.
func OutsideRange(rows []Row, figure string) calibration.Range {
	ratios := map[string][]float64{}
	for i := range rows {
		if row := &rows[i]; row.tells(figure) {
			ratios[row.Source] = append(ratios[row.Source], 1/row.Slower(WithoutPublisher))
		}
	}
	low, high := spread(ratios, 0.1)
	return calibration.Range{Figure: figure, Class: calibration.Outside, Low: low, High: high, Publishers: len(ratios), Like: "setups of one benchmark source"}
}

// tells reports whether a row's error counts for a figure. TPOT decides the time of a whole run, unless
// that is at saturation or tests a feature such as a router.
func (r *Row) tells(figure string) bool {
	followsTPOT := r.Figure == calibration.Run && r.Feature == ""
	return r.Figure == figure || figure == calibration.TPOT && followsTPOT
}

func within(c, wider calibration.Class) bool {
	is := func(want, have string) bool { return want == "" || want == have }
	return is(wider.Vendor, c.Vendor) && is(wider.Kind, c.Kind) && is(wider.Layout, c.Layout) && wider.Long == c.Long
}

// spread returns the ends of the ratios. Each publisher has the same weight, unless it has fewer than
// ten values.
func spread(byPublisher map[string][]float64, tail float64) (low, high float64) {
	var all []float64
	for _, ratios := range byPublisher {
		slices.Sort(ratios)
		n := 10 * min(10, len(ratios))
		for i := range n {
			all = append(all, ratios[(2*i+1)*len(ratios)/(2*n)])
		}
	}
	return fit.Quantile(all, tail), fit.Quantile(all, 1-tail)
}

// Coverage counts, by publisher, the values of a figure and those of them that lie in their range. Both
// the fit and the range are made without that publisher. Thinly measured models get a wider range, and do not count.
func Coverage(rows []Row, figure string) map[string][2]int {
	counts := map[string][2]int{}
	for i := range rows {
		if rows[i].Figure == figure && !rows[i].IsThinlyMeasured() {
			counts[rows[i].Source] = [2]int{}
		}
	}
	for _, publisher := range slices.Collect(maps.Keys(counts)) {
		others := slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.Source == publisher })
		ranges, n := map[calibration.Class]calibration.Range{}, [2]int{}
		for i := range rows {
			row, class := &rows[i], rows[i].Class()
			if row.Source != publisher || row.Figure != figure || row.IsThinlyMeasured() {
				continue
			}
			if _, known := ranges[class]; !known {
				ranges[class] = RangeOf(others, figure, class)
			}
			n[0]++
			if ratio := 1 / row.Slower(WithoutPublisher); ranges[class].Low <= ratio && ratio <= ranges[class].High {
				n[1]++
			}
		}
		counts[publisher] = n
	}
	return counts
}
