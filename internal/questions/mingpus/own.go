package mingpus

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// hasServersLayout reports whether the command of the user's server states a parallel size.
func hasServersLayout(b *config.Base) bool {
	ofServer := func(key string) bool { return b.Mentions(key) && !b.Fixes(key) }
	sizes := []string{tunable.TensorParallel, tunable.PipelineParallel, tunable.DataParallel}
	return b.Fleet() != nil && !b.Fixes(tunable.TensorParallel) && (slices.ContainsFunc(sizes, ofServer) || replicas(b) > 1)
}

// replicas returns the number of independent engines that the server's command starts.
func replicas(b *config.Base) int {
	return max(1, b.Fleet().Pools[0].Command().Ranks()/max(1, b.Written().Engine.DPSize))
}

// withServersContext states the context that the user's server must hold. Without a limit, vLLM starts only if it
// holds the model's whole context.
func withServersContext(b *config.Base) *config.Base {
	c := b.Written()
	model, unknown := b.Loader().Model(c.Latency.ModelName)
	needsWhole := c.Engine.Backend == "vllm" && c.Engine.MaxModelLen == nil && !c.Engine.VLLM.AutoFit
	if unknown != nil || !needsWhole || model.Positions == 0 {
		return b
	}
	return with(b, tunable.Context, cmp.Or(c.Latency.Positions, model.Positions))
}

// sizesIn returns the parallel sizes of a configuration in a layout, without those of the experts.
func sizesIn(b *config.Base, l layout) work.Layout {
	c := b.Written()
	return work.Layout{
		TP: cmp.Or(l[tunable.TensorParallel], c.Engine.TensorParallelSize), DP: c.Engine.DPSize,
		PP: cmp.Or(l[tunable.PipelineParallel], c.Latency.Pipeline, 1),
	}
}

// refusedLayout returns the layout of the user's server with a reason, if it does not start as it stands on the
// owned GPUs. Otherwise it returns nil.
func refusedLayout(b *config.Base, owned int) (*study.Instance, error) {
	sizes := sizesIn(b, nil)
	sizes.DP *= replicas(b)
	own := &study.Instance{GPUs: sizes.GPUs(), Layout: sizes.String()}
	switch refusal, err := searchOf(b).Obstacle(nil); {
	case isOfLayout(err):
		own.Reason = usererr.Of(err).Statement()
	case err != nil:
		return nil, err
	case owned > 0 && own.GPUs > owned:
		own.Reason = fmt.Sprintf("it takes %d GPUs, and you have %d", own.GPUs, owned)
	case refusal != nil:
		own.Reason = refusal.Text
	default:
		return nil, nil
	}
	return own, nil
}

// addRemedies says in a row what the user can do if some layouts hold the weights, but none holds the context.
func addRemedies(row *study.Smallest, b *config.Base, layouts []layout) {
	b = withOneRequest(b, deploy.ContextStep)     // it must fit the shortest context
	if s, _ := first(b, layouts); s.pool != nil { // with an error it has no pool
		return
	}
	mostFirst := func(x, y layout) int { return sizesIn(b, y).GPUs() - sizesIn(b, x).GPUs() }
	layouts = slices.SortedStableFunc(slices.Values(layouts), mostFirst)
	short, _ := first(with(b, tunable.Context, deploy.ContextStep), layouts)
	if short.pool == nil {
		return
	}
	row.Shorter = &study.Server{Instance: short.Instance, LongestContext: short.longestContext()}
	if short.pool.Sharded.Cache.Bytes <= precision.FP8.Bytes {
		return
	}
	fp8, _ := first(with(b, tunable.KVCache, precision.FP8.Name), layouts)
	row.FP8Cache = &study.Server{Instance: fp8.Instance}
	if fp8.pool != nil {
		row.FP8Cache.LongestContext = fp8.longestContext()
	}
}
