package smallest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/latency/capacity"
)

// server is an attempt to start a model in one layout.
type server struct {
	study.Instance
	base  *config.Base
	point config.Point
	pool  *run.Pool   // nil if it does not start
	kind  deploy.Kind // of the reason for that
}

// fewest returns the first layout that starts, or else a server with a reason. weights is the size of the whole
// model. The error is that of a configuration which is invalid in any layout.
func fewest(b *config.Base, weights float64, owned int) (failed server, err error) {
	for _, layout := range layouts(b, weights, owned) {
		s, refused := start(b, layout)
		switch {
		case errors.As(refused, new(*invalid.Layout)):
			err = cmp.Or(err, refused)
			continue
		case refused != nil:
			return s, refused
		case s.kind == deploy.NoMemory:
			s = s.withFewerSequences(layout)
		}
		if s.pool != nil || s.kind == deploy.NoKernel {
			return s, nil
		}
		failed = s
	}
	if failed.Reason != "" {
		return failed, nil
	}
	return failed, err
}

// layouts lists the keys of the layouts to try, from the fewest GPUs up. Their numbers are the powers of two, and
// the number that the user has. Each is tried with tensor parallelism in a node, then with expert parallelism, and
// then with more pipeline stages. The parallel sizes that the user has given stay.
func layouts(b *config.Base, weights float64, owned int) (list []map[string]int) {
	const most, node = 128, 8
	l := &b.Written().Latency
	gpu, unknown := b.Loader().GPU(l.GPU)
	if unknown != nil || b.Fixes(tunable.TensorParallel) {
		return []map[string]int{{}}
	}
	model, _ := b.Loader().Model(l.ModelName) // its size is known
	onlyTP := b.Written().Engine.DPSize > 1 || b.Fixes(tunable.PipelineParallel)
	triesEP := model.MoE() && !b.Mentions(tunable.ExpertParallel) && !b.Mentions(tunable.AllExpertParallel)
	for gpus := 1; gpus <= most; gpus++ {
		isUsual := gpus&(gpus-1) == 0 || gpus == owned
		if isUsual && onlyTP {
			list = append(list, map[string]int{tunable.TensorParallel: gpus})
		}
		isHopeless := weights > float64(gpus)*gpu.Memory && l.Experts == nil && gpus < most // experts may stay in host memory
		if !isUsual || onlyTP || isHopeless {
			continue
		}
		for tp := min(gpus, node); tp > 0; tp-- {
			if gpus%tp != 0 {
				continue
			}
			list = append(list, map[string]int{tunable.TensorParallel: tp, tunable.PipelineParallel: gpus / tp})
			if triesEP && tp > 1 {
				list = append(list, map[string]int{tunable.TensorParallel: tp, tunable.PipelineParallel: gpus / tp, tunable.ExpertParallel: tp})
			}
		}
	}
	return list
}

// start resolves a configuration with some more keys. It is no error if the server would not start.
func start(b *config.Base, settings map[string]int) (server, error) {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		b = with(b, key, settings[key])
	}
	refuse := func(kind deploy.Kind, reason string) (server, error) {
		return server{Instance: study.Instance{Reason: reason}, base: b, kind: kind}, nil
	}
	point, err := b.Resolve()
	if short, ok := errors.AsType[*capacity.Shortage](err); ok {
		return refuse(deploy.NoMemory, short.Text)
	}
	if err != nil {
		return server{}, err
	}
	pool := &point.Plan().Pools[0]
	switch refusals := pool.Refusals(); {
	case refusals != nil && refusals[0].Kind == deploy.BeyondContext:
		return server{}, errors.New(refusals[0].Text)
	case refusals != nil:
		return refuse(refusals[0].Kind, refusals[0].Text)
	case !pool.UnderVLLM() && pool.Longest() < pool.LongestRequest(): // only vLLM checks that as it starts
		return refuse(deploy.NoMemory, fmt.Sprintf("the KV cache holds only %d tokens", pool.Longest()))
	}
	instance := study.Instance{GPUs: int(pool.GPUs()), Layout: pool.Layout().String(), Settings: settings}
	return server{Instance: instance, base: b, point: point, pool: pool}, nil
}

// withFewerSequences lowers the default of max_num_seqs if the server then starts, as the search for a fleet does.
func (s server) withFewerSequences(layout map[string]int) server {
	lowered := func(sequences int) server {
		if sequences == 0 {
			return s
		}
		settings := maps.Clone(layout)
		settings[tunable.Sequences] = sequences
		next, _ := start(s.base, settings) // with an error it has no pool
		return next
	}
	repair := sweep.Repair{
		Start:          func(sequences, _ int) *run.Pool { return lowered(sequences).pool },
		FixedSequences: s.base.Mentions(tunable.Sequences),
	}
	sequences, _, _ := repair.Limits()
	return lowered(sequences)
}

// longestContext returns the model's whole context if the server starts with it, and otherwise the most steps of
// [deploy.ContextStep] tokens with which it does.
func (s *server) longestContext() int {
	fails := func(context int) bool {
		longer, _ := start(s.base, map[string]int{tunable.Context: context})
		return longer.pool == nil
	}
	whole := cmp.Or(s.pool.Sharded.Model.Positions, s.pool.Longest())
	if !fails(whole) {
		return whole
	}
	steps := sort.Search(whole/deploy.ContextStep, func(i int) bool { return fails((i + 1) * deploy.ContextStep) })
	return max(steps*deploy.ContextStep, s.pool.LongestRequest())
}
