package fitting

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/metrics"
)

// Replays are the runs of a measurement, whose prompts share nothing.
type Replays struct {
	Fitted  []string // the folders of the runs to fit
	HeldOut string   // the folder of the run that only checks the fit
	IDs     bool     // the prompts were token ids, and not text
	Random  bool     // as [measurement.Load].RandomTokens
}

// PrepareReplays is [PrepareCorrection] for the runs of a measurement.
func PrepareReplays(base *config.Base, r Replays) (*Correction, error) {
	c, err := PrepareCorrection(base, append(slices.Clone(r.Fitted), r.HeldOut), measurement.Pace{})
	if err != nil {
		return nil, err
	}
	if len(c.loads) <= len(r.Fitted) {
		return nil, usererr.New("some runs in %s are copies of each other", filepath.Dir(r.HeldOut)).
			Remedy("Measure again with reprise fit --target URL and another --out.")
	}

	for _, l := range c.loads {
		l.RandomTokens = r.Random
		l.Shares = true // the prefix sharing is known (there is none), so the fit need not look for hidden hits
	}

	// New prompts have no hits, whether or not the server counts them.
	c.Findings = slices.DeleteFunc(c.Findings, func(f metrics.Finding) bool { return f.Code == "reuse_differs" })

	c.servers.sentTokenIDs = r.IDs
	c.loads, c.heldOut = c.loads[:len(r.Fitted)], c.loads[len(r.Fitted):]
	return c, nil
}

// predictHeldOut simulates loads that were not fitted, without and with the correction. It stores the errors of the
// corrected simulation in card.
func (f *fitter) predictHeldOut(
	ctx context.Context, loads []*measurement.Load, card *fit.Card,
) (points []fit.PointCard, err error) {
	uncorrected, err := f.simulateLoads(ctx, loads, onlyFactor(1))
	if err != nil {
		return nil, err
	}
	corrected, err := f.simulateLoads(ctx, loads, f.params)
	if err != nil {
		return nil, err
	}

	var relativeErrors []float64
	for i, l := range loads {
		points = append(points, newPointCard(l, &uncorrected[i], &corrected[i]))
		relativeErrors = append(relativeErrors,
			corrected[i].medians.TPOTMs/l.Medians.TPOTMs-1,
			corrected[i].medians.TTFTMs/l.Medians.TTFTMs-1,
		)
	}
	card.Requests.HeldOut = fit.SumUp(relativeErrors)
	return points, nil
}
