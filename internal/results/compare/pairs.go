package compare

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/stats"
)

// Pairs describes the change in E2E of the same requests in two runs, as new − base. Lost lists the requests that
// slowed down the most. There is no significance test, because the requests of one run are not independent samples.
type Pairs struct {
	Slower int     `json:"slower"`
	Faster int     `json:"faster"`
	Equal  int     `json:"equal"`
	P5     float64 `json:"p5_ms"`
	P50    float64 `json:"p50_ms"`
	P95    float64 `json:"p95_ms"`
	Lost   []Pair  `json:"lost_most"`
}

// Pair is the E2E of one request on both sides.
type Pair struct {
	Request string  `json:"request_id"`
	Base    float64 `json:"base_ms"`
	New     float64 `json:"new_ms"`
}

const maxListedSlowdowns = 10

func (c *comparison) requestPairs() *Pairs {
	base, new := c.allRuns[0], c.allRuns[1]
	if len(c.allRuns) > 2 || base.Digest() != new.Digest() {
		return nil
	}

	before, after := base.OfMeasured(E2E.Column), new.OfMeasured(E2E.Column)
	pairs, ids := &Pairs{Lost: []Pair{}}, new.Requests.Texts("request_id")
	var differences []float64
	for i, row := range new.referenceRows {
		if row < 0 || math.IsNaN(after[i]-before[row]) {
			continue
		}

		// Round to nanoseconds, so that floating-point noise does not count as a difference.
		diffMs := math.Round((after[i]-before[row])*1e6) / 1e6
		differences = append(differences, diffMs)
		switch {
		case diffMs > 0:
			pairs.Slower++
			pairs.Lost = append(pairs.Lost, Pair{ids.At(i), before[row], after[i]})
		case diffMs < 0:
			pairs.Faster++
		default:
			pairs.Equal++
		}
	}
	if differences == nil {
		return nil
	}

	slices.Sort(differences)
	pairs.P5 = stats.Quantile(differences, 0.05)
	pairs.P50 = stats.Quantile(differences, 0.5)
	pairs.P95 = stats.Quantile(differences, 0.95)

	// Keep only the requests that slowed down the most.
	slices.SortFunc(pairs.Lost, func(a, b Pair) int {
		return cmp.Or(cmp.Compare(b.New-b.Base, a.New-a.Base), cmp.Compare(a.Request, b.Request))
	})
	pairs.Lost = pairs.Lost[:min(len(pairs.Lost), maxListedSlowdowns)]
	return pairs
}
