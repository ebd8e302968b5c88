// Package mingpus answers what it takes to run a model at all, when no traffic, load or SLO is given.
//
// For each GPU type it checks the user's layout, or finds the fewest GPUs on which the server starts. Every candidate
// is resolved as the configuration of a simulation, so the package has no rules of its own on memory or speed.
package mingpus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/example"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/footprint"
)

// CommonGPUs are shown if the user names none. They have from 24 to 192 GB.
var CommonGPUs = []string{"rtx-4090", "rtx-5090", "l40s", "h100-sxm", "h200-sxm", "b200-sxm"}

// The lengths of the single request that is simulated to measure a server's speed.
const promptTokens, outputTokens = 1000, 200

// HasWork reports whether a configuration gives traffic, a load or an SLO.
func HasWork(base *config.Base) bool {
	return slices.ContainsFunc([]string{"trace", "arrival", "limits", "sla"}, base.Mentions)
}

// IsAsked reports whether a configuration asks this package's question: it has one pool with the roofline model, and no
// traffic, load or SLO to size a fleet for.
func IsAsked(base *config.Base) bool {
	return !HasWork(base) && space.IsRoofline(base) && !space.HasOwnPools(base)
}

// SizeQuestion returns the query for the memory footprint of a configuration's model.
func SizeQuestion(base *config.Base) footprint.Question {
	c := base.Written()
	return footprint.Question{Loader: base.Loader(), Latency: c.Latency, Context: c.Engine.MaxModelLen}
}

// Find returns a recommendation that has no fleet, but a row for each GPU type with the user's layout or the smallest
// that starts. ownedGPUs is the number of GPUs that the user has, or 0.
func Find(ctx context.Context, base *config.Base, gpus []string, ownedGPUs int) (*study.Recommendation, error) {
	if hasServersLayout(base) {
		base = withServersContext(base)
	}

	answer := &study.Recommendation{
		Schema:   study.RecommendationSchema,
		Version:  study.Version,
		Size:     SizeQuestion(base).Size(),
		Findings: metrics.Findings{},
	}
	answer.Search.MaxGPUs = ownedGPUs
	base = base.Without("cluster", "metrics")

	// The model has no known size. Resolving a minimal configuration gives the error that says why.
	if _, modelErr := base.Loader().Model(base.Written().Latency.ModelName); modelErr != nil || answer.Size == nil {
		_, err := withSetting(withOneRequest(base, promptTokens), tunable.GPU, strconv.Quote(gpus[0])).Resolve()
		if refusal, ok := errors.AsType[*footprint.Refusal](err); ok {
			refusal.GPUs = []string{base.Written().Latency.GPU} // the user may have named none
		}
		return nil, cmp.Or[error](err, usererr.Missing("model").Remedy("Add one, such as --model %s.", example.Model))
	}

	base = withContext(base, answer.Size.Context)
	for _, gpu := range gpus {
		if err := addGPU(ctx, answer, withSetting(base, tunable.GPU, strconv.Quote(gpu)), len(gpus) == 1); err != nil {
			return nil, err
		}
	}
	return answer, nil
}

// Layout returns the smallest layout that starts on a configuration's GPU type, or nil. It ignores the configured TP
// size. The layout must hold max_model_len if that is set, and otherwise a request of requestTokens, up to the model's
// context. If requestTokens is 0, a typical context is used. The result's settings omit a PP size of 1, unless the
// configuration sets that key.
func Layout(base *config.Base, requestTokens int) *study.Instance {
	size := SizeQuestion(base).Size()
	if size == nil || !space.IsRoofline(base) || space.HasOwnPools(base) {
		return nil
	}

	context := size.Context
	if c := base.Written(); requestTokens > 0 && c.Engine.MaxModelLen == nil {
		model, _ := base.Loader().Model(c.Latency.ModelName) // cannot fail, since the model's size is known
		steps := (requestTokens + deploy.ContextStep - 1) / deploy.ContextStep
		context = min(steps*deploy.ContextStep, cmp.Or(c.Latency.Positions, model.Positions, math.MaxInt))
	}

	base = withContext(base.Without("trace", "arrival", "limits", "sla", "cluster", "metrics"), context)
	attempt, _ := startFirstLayout(base, candidateLayouts(base, size.Weights, 0)) // after an error, pool is nil
	if attempt.pool == nil {
		return nil
	}

	maps.DeleteFunc(attempt.Settings, func(key string, n int) bool {
		return key == tunable.PipelineParallel && n == 1 && !base.Mentions(key)
	})
	return &attempt.Instance
}

// withSetting ignores errors, so the value must be valid for the key.
func withSetting(base *config.Base, key string, value any) *config.Base {
	next, _ := base.With(keys.Assign("recommend", key, fmt.Sprint(value)))
	return next
}

// withContext sets max_model_len unless it is set already, and adds one request that fits the context.
func withContext(base *config.Base, context int) *config.Base {
	if base.Written().Engine.MaxModelLen == nil {
		base = withSetting(base, tunable.MaxModelLen, context)
	}
	return withOneRequest(base, context)
}

// withOneRequest adds the traffic of a single short request that fits a context.
func withOneRequest(base *config.Base, context int) *config.Base {
	half := max(1, context/2)
	base = withSetting(base, "trace", fmt.Sprintf("{input: %d, output: %d, spread: 0}",
		min(promptTokens, half), min(outputTokens, half)))
	return withSetting(withSetting(base, "arrival", "{mode: concurrency, concurrency: 1}"), "limits.requests", 1)
}

// addGPU adds the row for a configuration's GPU type.
// With isOnlyType, it assumes that the user owns at least one such GPU.
func addGPU(ctx context.Context, answer *study.Recommendation, base *config.Base, isOnlyType bool) (err error) {
	ownedGPUs := answer.Search.MaxGPUs
	gpu, _ := base.Loader().GPU(base.Written().Latency.GPU) // an unknown GPU fails when a layout is resolved
	hasUserLayout := base.Fixes(tunable.TensorParallel) || hasServersLayout(base)
	row := study.Smallest{GPU: gpu.Name, Memory: gpu.Memory, Quantized: map[string]study.Instance{}}

	if hasServersLayout(base) {
		row.Refused, err = failingUserLayout(base, ownedGPUs)
		if err != nil {
			return err
		}
	}
	if row.Refused != nil {
		answer.Findings.Add("would_not_start", "Your server would not start on %s: %s.", gpu.Name, row.Refused.Reason)
	}

	// The row keeps the user's layout unless the user's server has just been found not to start in it.
	row.Given = hasUserLayout && row.Refused == nil
	startSmallest := func(base *config.Base, weights float64) (startAttempt, error) {
		if row.Given {
			return startUserLayout(base)
		}
		return startFirstLayout(base, candidateLayouts(base, weights, ownedGPUs))
	}
	smallest, err := startSmallest(base, answer.Size.Weights)
	if err != nil {
		return err
	}
	if row.Given && ownedGPUs > 0 && smallest.GPUs > ownedGPUs {
		return usererr.New("the layout %s takes %d GPUs, but you have only %d",
			smallest.Layout, smallest.GPUs, ownedGPUs).
			OfFlag("--tp").
			Remedy("Remove --tp to find the smallest layout that starts.")
	}

	for format, weights := range answer.Size.Quantized {
		quantized, err := startSmallest(withSetting(base, tunable.Weights, format), weights)
		if err != nil {
			quantized.Reason = usererr.Of(err).Statement()
		}
		row.Quantized[format] = quantized.Instance
	}

	row.Instance = smallest.Instance
	if smallest.pool == nil {
		answer.Findings.Add("would_not_start", "No layout starts on %s: %s.", gpu.Name, smallest.Reason)
	} else {
		row.WeightsNote = smallest.pool.DescribeExpandedWeights()
		answer.Findings.Join(smallest.point.WeighAssumedVersion(smallest.point.Plan().Findings, "")...)
		if err := smallest.fillMetrics(ctx, &row.Server, &answer.Findings, gpu.Name); err != nil {
			return err
		}
	}

	withGPUsBetween := func(list []layout, low, high int) []layout {
		return lists.Filter(list, func(l layout) bool {
			return parallelSizes(base, l).GPUs() >= low && parallelSizes(base, l).GPUs() <= high
		})
	}
	candidates := candidateLayouts(base, answer.Size.Weights, ownedGPUs)
	switch {
	case hasUserLayout:
		addRemedies(&row, base, withGPUsBetween(unchangedLayouts, 1, cmp.Or(ownedGPUs, math.MaxInt)))
	case ownedGPUs > 0 || isOnlyType:
		addRemedies(&row, base, withGPUsBetween(candidates, 1, max(ownedGPUs, 1)))
	}

	if isOnlyType {
		addFlagRemedy(answer, &row, base)
	}

	// If the user has more GPUs than the smallest layout needs, the row also shows a layout that uses them all. After
	// an error, onAllGPUs.GPUs is 0.
	if onAllGPUs, _ := startFirstLayout(base, withGPUsBetween(candidates, ownedGPUs, ownedGPUs)); onAllGPUs.GPUs > smallest.GPUs {
		row.AllGPUs = &study.Server{}
		err = onAllGPUs.fillMetrics(ctx, row.AllGPUs, &answer.Findings, fmt.Sprint(ownedGPUs, " × ", gpu.Name))
	}

	answer.Smallest = append(answer.Smallest, row)
	return err
}

// fillMetrics simulates a server that starts, fills in its context length and speed,
// and adds the run's findings under a label.
func (a *startAttempt) fillMetrics(
	ctx context.Context, server *study.Server, findings *metrics.Findings, label string,
) error {
	summary, err := a.simulate(ctx)
	if err != nil {
		return err
	}

	*server = study.Server{
		Instance:       a.Instance,
		LongestContext: a.longestContext(),
		Tight:          summary.Findings.Has("tight_memory"),
	}
	if summary.Latencies.TPOT.Mean > 0 {
		server.TokensPerS = 1000 / summary.Latencies.TPOT.Mean
	}
	findings.Join(rowFindings(summary, label)...)
	return nil
}

// rowFindings returns the findings of a run that affect a row's metrics. Findings that are specific to the GPU type
// become notes that begin with the label.
func rowFindings(s *metrics.Summary, label string) (findings metrics.Findings) {
	for _, f := range s.Findings {
		switch f.Code {
		case "assumed_weights":
			findings.Join(f)
		case "tight_memory", "unmeasured":
			f.Text = label + ": " + f.Text
			findings.Join(f.AtMost(metrics.Note))
		}
	}
	return findings
}

func (a *startAttempt) simulate(ctx context.Context) (*metrics.Summary, error) {
	simulation, err := config.Prepare(ctx, a.point.Config, config.Options{})
	if err != nil {
		return nil, err
	}
	result, err := simulation.Run(ctx)
	if err != nil {
		return nil, err
	}
	return result.Summary, nil
}
