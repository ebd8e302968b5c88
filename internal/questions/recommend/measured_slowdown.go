package recommend

import (
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
	"github.com/reprise-sim/reprise/workload"
)

// minTPOTRatio is the ratio of the measured to the simulated TPOT above which the default margin may be too small.
const minTPOTRatio = 1 + study.DefaultMargin

// fitDoubtCodes are the findings of a fit whose factor does not become a margin.
var fitDoubtCodes = []string{"description_in_doubt", "times_in_doubt", "thin_evidence"}

// measureSlowdown compares today's fleet with its log or its metrics. It returns nil unless they show servers that are
// slower than [study.DefaultMargin] allows for. On top of a correction, the slowdown would count twice.
func measureSlowdown(ctx context.Context, scope *space.Scope) (*study.MeasuredSlowdown, error) {
	if !mayHaveMeasuredToday(scope.Base) || scope.Base.Written().Latency.Path != "" {
		return nil, nil
	}
	if decoding := scope.Lab.ScrapedSpeed(); decoding != nil {
		return slowdownOfMetrics(ctx, scope, decoding)
	}
	return slowdownOfLog(ctx, scope)
}

// slowdownOfLog runs today's fleet at the recorded load, whatever the load of the question is.
func slowdownOfLog(ctx context.Context, scope *space.Scope) (*study.MeasuredSlowdown, error) {
	log := scope.Lab.Trace(scope.Base)
	if log.Report().Measured == 0 {
		return nil, nil
	}

	// At the load of the question, this is the run that the answer is compared with anyway.
	if !measurement.Comparable(log, scope.Base.Written().Arrival) {
		recorded, err := withoutLoad(scope.Base).With(space.Assign("arrival.turns", workload.TurnsRecorded))
		if err != nil {
			return nil, err
		}
		scope = scope.WithBase(recorded)
	}

	today, err := runToday(ctx, scope)
	if err != nil || today.Status != study.OK || today.Logged == nil || today.Logged.TPOT == nil {
		return nil, err
	}
	slowdown := study.MeasuredSlowdown{TPOTRatio: today.Logged.TPOT.MeasuredMs / today.Logged.TPOT.SimulatedMs}
	if slowdown.TPOTRatio <= minTPOTRatio {
		return nil, nil
	}

	var outcome *fitting.Outcome
	correction, err := fitting.PrepareCorrectionOfLog(withoutLoad(today.Base), "the log", log)
	if err == nil {
		outcome, err = correction.Solve(ctx)
	}
	return withFit(slowdown, outcome, err), ctx.Err()
}

func withoutLoad(b *config.Base) *config.Base { return b.Without("arrival", "limits", "metrics") }

// slowdownOfMetrics compares the servers' own figures with the prediction, and not the traffic that was rebuilt from them.
// Metrics that "reprise fit" could not compare show no slowdown.
func slowdownOfMetrics(
	ctx context.Context, scope *space.Scope, decoding *frommetrics.Decoding,
) (*study.MeasuredSlowdown, error) {
	today, err := scope.AsDeployed()
	if err != nil {
		return nil, nil // the comparison with today's fleet reports it
	}

	servers, err := fitting.CompareMetrics(ctx, withoutLoad(today), "the metrics", decoding)
	if err != nil || servers.Factor <= minTPOTRatio {
		return nil, ctx.Err()
	}

	outcome, err := servers.Fit(ctx)
	return withFit(study.MeasuredSlowdown{OfMetrics: true, TPOTRatio: servers.Factor}, outcome, err), ctx.Err()
}

// withFit adds the result of a fit to a slowdown. It returns nil if the default margin covers the fitted factor, which is
// smaller than the ratio of the TPOTs, because slower passes also form larger batches.
func withFit(slowdown study.MeasuredSlowdown, outcome *fitting.Outcome, fitErr error) *study.MeasuredSlowdown {
	if fitErr != nil || outcome.Refusal != nil {
		slowdown.Doubt = study.FitRefused
		return &slowdown
	}

	percent := math.Round(100 * (outcome.Card.Weights[0] - 1))
	margin := percent / 100
	if margin <= study.DefaultMargin {
		return nil
	}

	slowdown.Margin = &margin
	if i := slices.IndexFunc(fitDoubtCodes, outcome.Findings.Has); i >= 0 {
		slowdown.Doubt = fitDoubtCodes[i]
	}
	return &slowdown
}
