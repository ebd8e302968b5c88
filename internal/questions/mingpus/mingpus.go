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

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/run/footprint"
	"github.com/reprise-sim/reprise/internal/text/example"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

// CommonGPUs are shown if the user names none. They have from 24 to 192 GB.
var CommonGPUs = []string{"rtx-4090", "rtx-5090", "l40s", "h100-sxm", "h200-sxm", "b200-sxm"}

// The tokens of the request whose speed is stated.
const promptTokens, outputTokens = 1000, 200

// HasWork reports whether a configuration gives traffic, a load or an SLO.
func HasWork(b *config.Base) bool {
	return slices.ContainsFunc([]string{"trace", "arrival", "limits", "sla"}, b.Mentions)
}

// IsAsked reports whether a configuration has a model in one pool, and nothing to size a fleet for.
func IsAsked(b *config.Base) bool {
	return !HasWork(b) && space.IsRoofline(b) && !space.HasOwnPools(b)
}

// SizeQuestion asks for the size of a configuration's model.
func SizeQuestion(b *config.Base) footprint.Question {
	c := b.Written()
	return footprint.Question{Loader: b.Loader(), Latency: c.Latency, Context: c.Engine.MaxModelLen}
}

// Find returns a recommendation without a fleet. ownedGPUs is the number of GPUs that the user has, or 0.
func Find(ctx context.Context, b *config.Base, gpus []string, ownedGPUs int) (*study.Recommendation, error) {
	if hasServersLayout(b) {
		b = withServersContext(b)
	}

	r := &study.Recommendation{
		Schema:   study.RecommendationSchema,
		Version:  study.Version,
		Size:     SizeQuestion(b).Size(),
		Findings: metrics.Findings{},
	}
	r.Search.MaxGPUs = ownedGPUs
	b = b.Without("cluster", "metrics")

	// The model has no known size. Resolving a minimal configuration gives the error that says why.
	if _, modelErr := b.Loader().Model(b.Written().Latency.ModelName); modelErr != nil || r.Size == nil {
		_, err := withSetting(
			withOneRequest(b, promptTokens),
			tunable.GPU,
			strconv.Quote(gpus[0]),
		).Resolve()
		if refusal, ok := errors.AsType[*footprint.Refusal](err); ok {
			refusal.GPUs = []string{b.Written().Latency.GPU} // the user may have named none
		}
		return nil, cmp.Or[error](err, usererr.Missing("model").Remedy("Add one, such as --model %s.", example.Model))
	}

	b = withContext(b, r.Size.Context)
	for _, gpu := range gpus {
		if err := addGPU(ctx, r, withSetting(b, tunable.GPU, strconv.Quote(gpu)), len(gpus) == 1); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// Layout returns the smallest layout that starts on the GPU of a configuration, whatever its tensor parallelism, or nil.
// It holds the stated context, or else a request of requestTokens as far as the model allows; 0 stands for a usual one.
// Sizes that stay at their default of 1 are not among its settings.
func Layout(b *config.Base, requestTokens int) *study.Instance {
	size := SizeQuestion(b).Size()
	if size == nil || !space.IsRoofline(b) || space.HasOwnPools(b) {
		return nil
	}

	context := size.Context
	if c := b.Written(); requestTokens > 0 && c.Engine.MaxModelLen == nil {
		model, _ := b.Loader().Model(c.Latency.ModelName) // its size is known
		steps := (requestTokens + deploy.ContextStep - 1) / deploy.ContextStep
		context = min(steps*deploy.ContextStep, cmp.Or(c.Latency.Positions, model.Positions, math.MaxInt))
	}

	b = withContext(b.Without("trace", "arrival", "limits", "sla", "cluster", "metrics"), context)
	attempt, _ := startFirstLayout(b, candidateLayouts(b, size.Weights, 0)) // with an error it has no pool
	if attempt.pool == nil {
		return nil
	}

	maps.DeleteFunc(attempt.Settings, func(key string, n int) bool {
		return key == tunable.PipelineParallel && n == 1 && !b.Mentions(key)
	})
	return &attempt.Instance
}

// withSetting returns a configuration with a valid value for a key.
func withSetting(b *config.Base, key string, value any) *config.Base {
	next, _ := b.With(keys.Assign("recommend", key, fmt.Sprint(value)))
	return next
}

// withContext adds a context unless one is stated, and a request that fits it.
func withContext(b *config.Base, context int) *config.Base {
	if b.Written().Engine.MaxModelLen == nil {
		b = withSetting(b, tunable.MaxModelLen, context)
	}
	return withOneRequest(b, context)
}

// withOneRequest adds the traffic of a single short request that fits a context.
func withOneRequest(b *config.Base, context int) *config.Base {
	half := max(1, context/2)
	b = withSetting(b, "trace", fmt.Sprintf("{input: %d, output: %d, spread: 0}",
		min(promptTokens, half), min(outputTokens, half)))
	return withSetting(withSetting(b, "arrival", "{mode: concurrency, concurrency: 1}"), "limits.requests", 1)
}

// addGPU adds the row of a configuration's GPU type. If that is the only type, the user has at least one such GPU.
func addGPU(ctx context.Context, r *study.Recommendation, b *config.Base, isOnlyType bool) (err error) {
	ownedGPUs := r.Search.MaxGPUs
	gpu, _ := b.Loader().GPU(b.Written().Latency.GPU) // the first layout reports an unknown one
	hasUserLayout := b.Fixes(tunable.TensorParallel) || hasServersLayout(b)
	row := study.Smallest{GPU: gpu.Name, Memory: gpu.Memory, Quantized: map[string]study.Instance{}}

	if hasServersLayout(b) {
		row.Refused, err = failingUserLayout(b, ownedGPUs)
		if err != nil {
			return err
		}
	}
	if row.Refused != nil {
		r.Findings.Add("would_not_start", "Your server would not start on %s: %s.", gpu.Name, row.Refused.Reason)
	}

	// The row keeps the user's layout unless the user's server has just been found not to start in it.
	row.Given = hasUserLayout && row.Refused == nil
	startSmallest := func(b *config.Base, weights float64) (startAttempt, error) {
		if row.Given {
			return startUserLayout(b)
		}
		return startFirstLayout(b, candidateLayouts(b, weights, ownedGPUs))
	}
	smallest, err := startSmallest(b, r.Size.Weights)
	if err != nil {
		return err
	}
	if row.Given && ownedGPUs > 0 && smallest.GPUs > ownedGPUs {
		return usererr.New("the layout %s takes %d GPUs, but you have only %d",
			smallest.Layout, smallest.GPUs, ownedGPUs).
			OfFlag("--tp").
			Remedy("Remove --tp to find the smallest layout that starts.")
	}

	for format, weights := range r.Size.Quantized {
		quantized, err := startSmallest(withSetting(b, tunable.Weights, format), weights)
		if err != nil {
			quantized.Reason = usererr.Of(err).Statement()
		}
		row.Quantized[format] = quantized.Instance
	}

	row.Instance = smallest.Instance
	if smallest.pool == nil {
		r.Findings.Add("would_not_start", "No layout starts on %s: %s.", gpu.Name, smallest.Reason)
	} else {
		r.Findings.Join(smallest.point.Plan().Findings...)
		if err := smallest.fillMetrics(ctx, &row.Server, &r.Findings, gpu.Name); err != nil {
			return err
		}
	}

	withGPUsBetween := func(list []layout, low, high int) []layout {
		return lists.Filter(list, func(l layout) bool {
			return parallelSizes(b, l).GPUs() >= low && parallelSizes(b, l).GPUs() <= high
		})
	}
	candidates := candidateLayouts(b, r.Size.Weights, ownedGPUs)
	switch {
	case hasUserLayout:
		addRemedies(&row, b, withGPUsBetween(unchangedLayouts, 1, cmp.Or(ownedGPUs, math.MaxInt)))
	case ownedGPUs > 0 || isOnlyType:
		addRemedies(&row, b, withGPUsBetween(candidates, 1, max(ownedGPUs, 1)))
	}

	// If the user has more GPUs than the smallest layout needs, the row also shows a layout that uses them all.
	if onAllGPUs, _ := startFirstLayout(b, withGPUsBetween(candidates, ownedGPUs, ownedGPUs)); onAllGPUs.GPUs > smallest.GPUs { // with an error it has no GPUs
		row.AllGPUs = &study.Server{}
		err = onAllGPUs.fillMetrics(ctx, row.AllGPUs, &r.Findings, fmt.Sprint(ownedGPUs, " × ", gpu.Name))
	}

	r.Smallest = append(r.Smallest, row)
	return err
}

// fillMetrics simulates a server that starts, fills in its context length and speed, and adds the run's findings under
// a label.
func (s *startAttempt) fillMetrics(
	ctx context.Context, server *study.Server, findings *metrics.Findings, label string,
) error {
	summary, err := s.simulate(ctx)
	if err != nil {
		return err
	}

	*server = study.Server{
		Instance:       s.Instance,
		LongestContext: s.longestContext(),
		Tight:          summary.Findings.Has("tight_memory"),
	}
	if summary.Latencies.TPOT.Mean > 0 {
		server.TokensPerS = 1000 / summary.Latencies.TPOT.Mean
	}
	findings.Join(rowFindings(summary, label)...)
	return nil
}

// rowFindings returns the findings of a run that bear on a row's metrics. Those on one GPU type become notes.
func rowFindings(s *metrics.Summary, gpu string) (findings metrics.Findings) {
	for _, f := range s.Findings {
		switch f.Code {
		case "assumed_weights":
			findings.Join(f)
		case "tight_memory", "unmeasured":
			f.Text = gpu + ": " + f.Text
			findings.Join(f.AtMost(metrics.Note))
		}
	}
	return findings
}

func (s *startAttempt) simulate(ctx context.Context) (*metrics.Summary, error) {
	simulation, err := config.Prepare(ctx, s.point.Config, config.Options{})
	if err != nil {
		return nil, err
	}
	result, err := simulation.Run(ctx)
	if err != nil {
		return nil, err
	}
	return result.Summary, nil
}
