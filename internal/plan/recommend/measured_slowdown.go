package recommend

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/plan/fit"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/workload"
)

// speedComparison compares the user's measurements with the prediction for today's fleet on one GPU type.
type speedComparison struct {
	gpu       string
	tpotRatio float64 // measured, divided by predicted
	fit       func(context.Context) (*fit.Outcome, error)
}

// measureSlowdown returns what the user's log or metrics, and the search that has chosen today's fleet, know of servers
// that are slower than [study.DefaultMargin] allows for, or nil.
func (s *Study) measureSlowdown(ctx context.Context) (*study.MeasuredSlowdown, error) {
	if s.space.Scope().Base.Written().Latency.Path != "" {
		return s.slowdownBeyondCorrection(ctx)
	}
	return s.slowdownBeyond(ctx, 1)
}

// slowdownBeyondCorrection returns by how much the user's other measurements are slower than the question's correction, or
// nil. That is named but does not become the margin, because the correction may be the newer measurement.
func (s *Study) slowdownBeyondCorrection(ctx context.Context) (*study.MeasuredSlowdown, error) {
	correction := s.appliedCorrection()
	if correction == nil {
		return nil, nil
	}

	slowdown, err := s.slowdownBeyond(ctx, correction.Factor)
	if slowdown != nil {
		slowdown.Doubt = cmp.Or(slowdown.Doubt, study.HasCorrection)
		slowdown.Earlier = nil
	}
	return slowdown, err
}

// slowdownBeyond returns the part of the measured slowdown that appliedFactor lacks, or nil. That is the factor of the
// question's correction, or 1.
func (s *Study) slowdownBeyond(ctx context.Context, appliedFactor float64) (*study.MeasuredSlowdown, error) {
	scope := s.space.Scope()
	earlier := earlierSlowdown(scope.Base)
	if earlier != nil {
		earlier.TPOTRatio /= appliedFactor
		earlier = SlowdownOf(*earlier, &FittedSpeed{Factor: (1 + *earlier.Margin) / appliedFactor})
	}
	if !mayHaveMeasuredToday(scope) {
		return earlier, nil
	}

	newer, err := s.slowdownOfToday(ctx, appliedFactor)
	return slowerOf(earlier, newer), err
}

// appliedCorrection returns the first correction that applies to a pool of the search, or nil.
func (s *Study) appliedCorrection() *predict.Correction {
	for _, shape := range s.space.Shapes() {
		for _, pool := range shape.Pools() {
			if pool.Corrected() {
				return pool.Correction()
			}
		}
	}
	return nil
}

// slowdownOfToday compares today's fleet with its log or its metrics. The result is that of [SlowdownOf].
//
// A question may name several GPU types without saying which is today's, and a log of a slower type would pass for slow
// servers. So the type counts that leaves the least slowdown, among those that are fast enough for the measurements.
func (s *Study) slowdownOfToday(ctx context.Context, appliedFactor float64) (*study.MeasuredSlowdown, error) {
	scope := s.space.Scope()
	compare := compareLog
	ofMetrics := scope.Lab.ScrapedSpeed() != nil
	if ofMetrics {
		compare = compareMetrics
	}

	var nearest *speedComparison
	var comparedGPUs []string
	for _, base := range s.withEachNamedGPU() {
		comparison, err := compare(ctx, scope.WithBase(base))
		if err != nil {
			return nil, err
		}
		if comparison == nil {
			continue
		}

		if ofMetrics { // they are compared with the uncorrected speed
			comparison.tpotRatio /= appliedFactor
		}

		comparedGPUs = lists.AppendMissing(comparedGPUs, comparison.gpu)
		switch {
		case comparison.tpotRatio < 1/minTPOTRatio: // this type is too slow to have been measured
		case comparison.tpotRatio <= minTPOTRatio:
			return nil, nil
		case nearest == nil || comparison.tpotRatio < nearest.tpotRatio:
			nearest = comparison
		}
	}
	if nearest == nil {
		return nil, nil
	}

	slowdown := study.MeasuredSlowdown{OfMetrics: ofMetrics, TPOTRatio: nearest.tpotRatio}
	if len(comparedGPUs) > 1 {
		slowdown.AssumedGPU = nearest.gpu
	}

	fitted := s.fitOnce(ctx, nearest)
	if fitted != nil {
		fitted = &FittedSpeed{Factor: fitted.Factor / appliedFactor, Findings: fitted.Findings}
	}
	return SlowdownOf(slowdown, fitted), ctx.Err()
}

// fitOnce returns the fit of a comparison, or nil if it is refused. A fit takes all measurements, whatever the limits and
// the other GPU types of a search are, so it also serves the searches that follow a [rejection].
func (s *Study) fitOnce(ctx context.Context, comparison *speedComparison) *FittedSpeed {
	fitted, isKnown := s.fitsByGPU[comparison.gpu]
	if isKnown {
		return fitted
	}

	if outcome, err := comparison.fit(ctx); err == nil && outcome.Refusal == nil {
		fitted = &FittedSpeed{Factor: outcome.Card.Weights[0], Findings: outcome.Findings}
	}
	s.fitsByGPU[comparison.gpu] = fitted
	return fitted
}

// earlierSlowdown returns the slowdown that was the margin of the search that has chosen a configuration's fleet, or nil.
// The configuration lacks the fleet that was measured, so only the folder of that search still knows it.
func earlierSlowdown(b *config.Base) *study.MeasuredSlowdown {
	dir := b.FolderOfChosenFleet()
	if dir == "" {
		return nil
	}

	var earlier study.Recommendation
	err := study.Read(filepath.Join(dir, study.RecommendationFile), study.RecommendationSchema, &earlier)
	slowdown := earlier.MeasuredSlowdown.Covered()
	if err != nil || slowdown == nil { // a sweep has no such file
		return nil
	}

	slowdown.OfEarlierSearch = true
	slowdown.Earlier = nil
	return slowdown
}

// withEachNamedGPU returns the user's configuration, and then the same with each other GPU type that the search tries, that
// a file names beside the log, or on which the correction was measured.
func (s *Study) withEachNamedGPU() []*config.Base {
	sp := s.space
	given := sp.Scope().Base
	bases := []*config.Base{given}
	if space.HasOwnPools(given) { // each may have its own GPU
		return bases
	}

	var gpus []string
	if gpu := given.ReplacedGPUOfLog(); gpu != "" {
		gpus = append(gpus, gpu)
	}
	if correction := s.appliedCorrection(); correction != nil {
		gpus = lists.AppendMissing(gpus, correction.Card.Settings.GPU)
	}
	for _, shape := range sp.Shapes() {
		gpus = lists.AppendMissing(gpus, shape.Pools()[0].Latency.GPU)
	}

	for _, gpu := range gpus {
		base, _ := given.With(space.Assign(tunable.GPU, gpu)) // a valid assignment
		hasSameGPU := func(other *config.Base) bool { return gpuNameOf(other) == gpuNameOf(base) }
		if !slices.ContainsFunc(bases, hasSameGPU) {
			bases = append(bases, base)
		}
	}
	return bases
}

// gpuNameOf returns the name that the catalogue or a GPU's file gives the GPU of a configuration, or "".
func gpuNameOf(b *config.Base) string {
	gpu, _ := b.Loader().GPU(b.Written().Latency.GPU) // an unknown one has no name
	return gpu.Name
}

// compareLog runs today's fleet at the recorded load, whatever the load of the question is. It returns nil if there is no
// TPOT to compare.
func compareLog(ctx context.Context, scope *space.Scope) (*speedComparison, error) {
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

	fit := func(ctx context.Context) (*fit.Outcome, error) {
		logged, err := today.Base.WithLoggedHits(log)
		if err != nil {
			return nil, err
		}

		correction, err := fit.PrepareCorrectionOfLog(withoutLoad(today.Base), "the log", logged)
		if err != nil {
			return nil, err
		}
		return correction.Solve(ctx)
	}
	tpot := today.Logged.TPOT
	return &speedComparison{gpu: gpuNameOf(today.Base), tpotRatio: tpot.MeasuredMs / tpot.SimulatedMs, fit: fit}, nil
}

func withoutLoad(b *config.Base) *config.Base { return b.Without("arrival", "limits", "metrics") }

// compareMetrics compares the servers' own figures with the prediction, and not the traffic that was rebuilt from them.
// It returns nil for metrics that "reprise fit" could not compare.
func compareMetrics(ctx context.Context, scope *space.Scope) (*speedComparison, error) {
	today, err := scope.AsDeployed()
	if err != nil {
		return nil, nil // the comparison with today's fleet reports it
	}

	servers, err := fit.CompareMetrics(ctx, withoutLoad(today), "the metrics", scope.Lab.ScrapedSpeed())
	if err != nil {
		return nil, ctx.Err()
	}
	return &speedComparison{gpu: gpuNameOf(today), tpotRatio: servers.Factor, fit: servers.Fit}, nil
}
