package mingpus

import (
	"cmp"
	"errors"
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
)

// layout holds the parallel sizes by their keys, and max_num_seqs if that was lowered.
type layout = map[string]int

// asGiven is the only layout of a configuration whose parallel sizes stay.
var asGiven = []layout{{}}

// server is an attempt to start a model in one layout.
type server struct {
	study.Instance
	base  *config.Base
	point config.Point
	pool  *run.Pool // nil if it does not start
}

// searchOf returns the search for the layouts that hold a configuration's max_model_len. It lowers the default of
// max_num_seqs if a server then starts, as the search for a fleet does.
func searchOf(b *config.Base) *deploy.LayoutSearch[layout] {
	search := &deploy.LayoutSearch[layout]{Context: *b.Written().Engine.MaxModelLen}
	search.Resolve = func(l layout) (*deploy.Deployment, error) {
		s, err := resolve(b, l)
		if err != nil {
			return nil, err
		}
		return &s.pool.Deployment, nil
	}
	search.Mend = func(l layout) (layout, bool) {
		lowered := maps.Clone(l)
		start := func(sequences, _ int) *run.Pool {
			lowered[tunable.Sequences] = sequences
			if sequences == 0 || !starts(search, lowered) {
				return nil
			}
			s, _ := resolve(b, lowered)
			return s.pool
		}
		sequences, _, ok := sweep.Repair{Start: start, FixedSequences: b.Mentions(tunable.Sequences)}.Limits()
		lowered[tunable.Sequences] = sequences
		return lowered, ok
	}
	return search
}

func starts[L any](search *deploy.LayoutSearch[L], l L) bool {
	refusal, err := search.Obstacle(l)
	return refusal == nil && err == nil
}

// first returns the server in the first of some layouts that starts, or else one with a reason. The error is that of
// a configuration which is invalid in any of them.
func first(b *config.Base, layouts []layout) (server, error) {
	search := searchOf(b)
	for l := range search.Starting(layouts) {
		return resolve(b, l)
	}
	if i := slices.IndexFunc(search.Errors, func(err error) bool { return !isOfLayout(err) }); i >= 0 {
		return server{}, search.Errors[i]
	}
	if search.Refused == nil && search.Errors != nil {
		return server{}, search.Errors[0]
	}
	return server{Instance: study.Instance{Reason: search.Reason}}, nil
}

// given is [first] for the layout that the user has stated. Its settings name the parallel sizes, as those of a
// layout that was searched for do.
func given(b *config.Base) (server, error) {
	s, err := first(b, asGiven)
	if s.pool == nil {
		return s, err
	}
	sizes := sizesIn(b, nil)
	settings := layout{tunable.TensorParallel: sizes.TP, tunable.PipelineParallel: sizes.PP}
	maps.Copy(settings, s.Settings)
	s.Settings = settings
	return s, nil
}

func isOfLayout(err error) bool { return errors.As(err, new(*invalid.Layout)) }

// layouts lists the layouts to try for a configuration. The user's other parallel sizes stay. weights is the size of
// the whole model.
func layouts(b *config.Base, weights float64, owned int) []layout {
	l := &b.Written().Latency
	gpu, unknown := b.Loader().GPU(l.GPU)
	if unknown != nil {
		return asGiven
	}

	model, _ := b.Loader().Model(l.ModelName) // its size is known
	choices := layoutChoices{
		ownedGPUs: owned,
		onlyTP:    b.Written().Engine.DPSize > 1 || b.Fixes(tunable.PipelineParallel),
		triesEP:   model.MoE() && !b.Mentions(tunable.ExpertParallel) && !b.Mentions(tunable.AllExpertParallel),
	}
	if l.Experts == nil { // experts may stay in host memory
		choices.minGPUs = weights / gpu.Memory
	}
	return choices.list()
}

const maxGPUs, gpusInNode = 128, 8

// layoutChoices says which layouts are worth trying.
type layoutChoices struct {
	minGPUs   float64 // that hold the weights
	ownedGPUs int
	onlyTP    bool
	triesEP   bool
}

// list orders the layouts from the fewest GPUs up. Their numbers are the powers of two, and the number that the user
// has. Each is tried with tensor parallelism in a node, then with expert parallelism, and then with more pipeline stages.
func (c layoutChoices) list() (list []layout) {
	for gpus := 1; gpus <= maxGPUs; gpus++ {
		isUsual := gpus&(gpus-1) == 0 || gpus == c.ownedGPUs
		if isUsual && c.onlyTP {
			list = append(list, layout{tunable.TensorParallel: gpus})
		}
		isHopeless := float64(gpus) < c.minGPUs && gpus < maxGPUs
		if !isUsual || c.onlyTP || isHopeless {
			continue
		}

		for tp := min(gpus, gpusInNode); tp > 0; tp-- {
			if gpus%tp != 0 {
				continue
			}
			list = append(list, layout{tunable.TensorParallel: tp, tunable.PipelineParallel: gpus / tp})
			if c.triesEP && tp > 1 {
				list = append(list, layout{tunable.TensorParallel: tp, tunable.PipelineParallel: gpus / tp, tunable.ExpertParallel: tp})
			}
		}
	}
	return list
}

// resolve applies a layout to a configuration.
func resolve(b *config.Base, l layout) (server, error) {
	for _, key := range slices.Sorted(maps.Keys(l)) {
		b = with(b, key, l[key])
	}
	point, err := b.Resolve()
	if err != nil {
		return server{}, err
	}
	pool := &point.Plan().Pools[0]
	if refusals := pool.Refusals(); refusals != nil && refusals[0].Kind == deploy.BeyondContext {
		return server{}, errors.New(refusals[0].Text)
	}
	instance := study.Instance{GPUs: int(pool.GPUs()), Layout: pool.Layout().String(), Settings: l}
	return server{Instance: instance, base: b, point: point, pool: pool}, nil
}

// longestContext returns the model's whole context if the server starts with it, and otherwise the most steps of
// [deploy.ContextStep] tokens with which it does.
func (s *server) longestContext() int {
	fits := func(context int) bool { return starts(searchOf(with(s.base, tunable.Context, context)), nil) }
	whole := cmp.Or(s.pool.Sharded.Model.Positions, s.pool.Longest())
	if fits(whole) {
		return whole
	}
	steps := sort.Search(whole/deploy.ContextStep, func(i int) bool { return !fits((i + 1) * deploy.ContextStep) })
	return max(steps*deploy.ContextStep, s.pool.LongestRequest())
}
