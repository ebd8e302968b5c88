package recommend

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/deploy"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/tunable"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/metrics"
)

// lever knows where a [tunable.Lever] applies. It wins only if the question admits it.
type lever struct {
	tunable.Lever
	// pull returns the lever's assignments, or else why it does not apply.
	pull func(*subject) (_ []keys.Assignment, whyNot string)
}

// subject is what a lever applies to.
type subject struct {
	*config.Config
	gpu     hardware.GPU
	model   *work.Deployment
	traffic *traffic
	// setsSequences: the user has limited the sequences of a pass.
	setsSequences bool
}

const (
	// hostRatio is the host cache as a multiple of that on the GPUs: the default of SGLang's --hicache-ratio.
	hostRatio = 2
	// storeGiB is what each GPU adds to a store. Eight of them take a little over half of a usual node's 2 TB.
	storeGiB = 140
	// draftingSequences replaces the 48 requests at which SGLang stops if it has drafts and is told nothing else.
	draftingSequences = 256
)

var levers = []*lever{
	{tunable.FP8, func(s *subject) ([]keys.Assignment, string) { return s.weights("fp8", 2, s.gpu.FP8) }},
	{tunable.FP4, func(s *subject) ([]keys.Assignment, string) {
		if strings.HasPrefix(s.gpu.Generation, "cdna") {
			return s.weights("mxfp4", 1, s.gpu.FP4)
		}
		return s.weights("nvfp4", 1, s.gpu.FP4)
	}},
	{tunable.FP8Cache, (*subject).smallerCache},
	{tunable.MTP, (*subject).ownDrafts},
	{tunable.HostCache, (*subject).hostCache},
	{tunable.SharedStore, (*subject).store},
}

func leversNamed(names []string) []*lever {
	return slices.DeleteFunc(slices.Clone(levers), func(l *lever) bool { return !slices.Contains(names, l.Name) })
}

// weights applies to weights of at least so many bytes, on a GPU with a peak for the format.
func (s *subject) weights(format string, bytes, peak float64) ([]keys.Assignment, string) {
	bulk := s.model.Weights[arch.MLP]
	if s.model.Model.MoE() {
		bulk = s.model.Weights[arch.Experts]
	}
	switch {
	case bulk.Bytes < bytes:
		return nil, "the weights are in " + bulk.Name + " already"
	case peak == 0:
		return nil, s.gpu.Name + " does not compute in " + format
	}
	return []keys.Assignment{set(tunable.Weights, format)}, ""
}

func (s *subject) smallerCache() ([]keys.Assignment, string) {
	switch {
	case s.model.Cache.Bytes < 2:
		return nil, "the KV cache is in " + s.model.Cache.Name + " already"
	case s.gpu.FP8 == 0:
		return nil, s.gpu.Name + " does not compute in fp8"
	}
	return []keys.Assignment{set(tunable.KVCache, "fp8")}, ""
}

func (s *subject) ownDrafts() ([]keys.Assignment, string) {
	m := s.model.Model
	switch {
	case s.Engine.Speculative != nil:
		return nil, "the engine has drafts already"
	case !deploy.HasOwnDrafts(m):
		return nil, m.Name + " is not known to have drafts of its own"
	}
	assignments := []keys.Assignment{set(tunable.Drafts+".method", tunable.MTP.Name), set(tunable.Drafts+".num_speculative_tokens", 2)}
	hasStates := slices.ContainsFunc(m.Layers, func(l arch.Layer) bool { return l.Attention.Linear != nil })
	if s.Engine.Backend == "sglang" && !s.setsSequences && !hasStates { // those of so many sequences may not fit
		assignments = append(assignments, set(tunable.Sequences, draftingSequences))
	}
	return assignments, ""
}

// keepsPrefixes returns why no tier below the GPUs would be used, or "".
func (s *subject) keepsPrefixes() (whyNot string) {
	switch {
	case !s.traffic.content:
		return "the traffic shows no shared prefixes"
	case !s.Engine.EnablePrefixCaching:
		return "prefix caching is off"
	case s.Engine.Backend == "trtllm":
		return "it is searched only for vLLM and SGLang"
	}
	return ""
}

func (s *subject) hostCache() ([]keys.Assignment, string) {
	if s.Cluster.Cache.Host() {
		return nil, "there is a host cache already"
	}
	return []keys.Assignment{set(tunable.HostRatio, hostRatio)}, s.keepsPrefixes()
}

func (s *subject) store() ([]keys.Assignment, string) {
	assignments := []keys.Assignment{set(tunable.Store+".gib_per_gpu", storeGiB)}
	switch cache := &s.Cluster.Cache; {
	case cache.Store != nil:
		return nil, "there is a store already"
	case s.Engine.Backend == "sglang" && !cache.Host(): // HiCache reaches a store only through the host
		assignments = append(assignments, set(tunable.HostRatio, hostRatio))
	}
	return assignments, s.keepsPrefixes()
}

// pull returns the assignments of a lever for a configuration, or else why it does not apply.
func (s *Study) pull(l *lever, b *config.Base) (_ []keys.Assignment, whyNot string) {
	c := b.Written()
	inPool := slices.ContainsFunc(b.Leaves(), func(leaf keys.Leaf) bool { return strings.Contains(leaf.Path, "."+l.Key) })
	if b.Fixes(l.Key) || inPool {
		return nil, l.Key + " is set"
	}
	gpu, noGPU := b.Loader().GPU(c.Latency.GPU)
	model, noModel := b.Loader().Deployment(c.Latency, deploy.Server(c.Engine))
	if noGPU != nil || noModel != nil || !isRoofline(b) {
		return nil, "the times do not follow from a named GPU and model"
	}
	return l.pull(&subject{c, gpu, model, s.traffic, setsAnywhere(b, tunable.Sequences)})
}

// combinations returns every set of some levers that can be pulled together, the empty one first.
func combinations(some []*lever) [][]*lever {
	sets := [][]*lever{nil}
	for _, l := range some {
		for _, others := range sets {
			if !slices.ContainsFunc(others, func(other *lever) bool { return other.Key == l.Key }) {
				sets = append(sets, append(slices.Clone(others), l))
			}
		}
	}
	return sets
}

// idleLevers names the admitted levers that apply to no shape. If nothing can run, they are not the cause.
func (s *search) idleLevers() (found metrics.Findings) {
	for _, l := range s.admitted {
		if len(s.shapes) > 0 && !slices.ContainsFunc(s.shapes, func(h *shape) bool { return slices.Contains(h.levers, l.Name) }) {
			_, whyNot := s.pull(l, s.fixed)
			found.Join(metrics.NoEffect("--also "+l.Name, cmp.Or(whyNot, "no shape can run with it")))
		}
	}
	return found
}

// openLevers returns the sets of levers to price: each that the question does not admit alone, and for
// each GPU type all that apply together.
func (s *search) openLevers() (sets [][]*lever) {
	var together [][]*lever
	for _, gpu := range choices(slices.DeleteFunc(s.userAxes(), func(a keys.Axis) bool { return a.Name != tunable.GPU })) {
		b, _ := s.fixed.With(gpu.set...) // the axes have been checked
		var all []*lever
		for _, l := range levers {
			if _, whyNot := s.pull(l, b); whyNot == "" && !slices.Contains(s.admitted, l) {
				sets = append(sets, []*lever{l})
				all = append(slices.DeleteFunc(all, func(other *lever) bool { return other.Key == l.Key }), l)
			}
		}
		if len(all) > 1 {
			together = append(together, all)
		}
	}
	var distinct [][]*lever
	for _, same := range groupBy(append(sets, together...), func(set []*lever) string { return fmt.Sprint(set) }) {
		distinct = append(distinct, same[0])
	}
	return distinct
}

// usualPins returns the router that usually needs the fewest GPUs, and the engine's defaults.
func (s *Study) usualPins() labels {
	pins := labels{tunable.Router: s.likeliestRouter()}
	for _, key := range engineKeys(s.fixed) {
		pins[key] = defaultValue
	}
	return pins
}

// pins returns the values that a short search keeps of the best fleet, which may be nil: its router, its
// border, and the engine's settings of the best single pool.
func (s *search) pins(best *outcome) labels {
	pins := s.usualPins()
	pins[poolsAxis] = study.OnePool
	if s.Base.Deployment() != nil {
		pins[tunable.Router] = s.ownRouter()
	}
	if one := s.tried.best(func(o *outcome) bool { return o.kind == onePool && !o.advisory }); one != nil {
		for _, key := range engineKeys(s.fixed) {
			pins[key] = cmp.Or(one.perRank[key], one.labels[key])
		}
	}
	if best != nil {
		pins[tunable.Router] = best.labels[tunable.Router]
		if best.kind == severalBuckets {
			pins[poolsAxis] = best.labels[poolsAxis]
		}
	}
	return pins
}

// cheaperIf prices the levers that the question does not admit, each by a short search below the cost of
// the best fleet if there is one that holds. They add to the levers of that fleet.
func (c *confirmation) cheaperIf(ctx context.Context, best *outcome, pins labels) ([]study.Saving, error) {
	l := upTo(c.MaxGPUs)
	if !c.nothingHolds {
		l = l.below(best)
	}
	var kept []*lever
	if best != nil {
		kept = leversNamed(best.levers)
	}
	sets, anyEngine := c.openLevers(), maps.Clone(pins)
	maps.DeleteFunc(anyEngine, func(axis, _ string) bool { return slices.Contains(engineKeys(c.fixed), axis) })
	found, err := each(ctx, c.Study, sets, func(ctx context.Context, open []*lever) (*outcome, error) {
		replaced := func(l *lever) bool { return slices.ContainsFunc(open, func(o *lever) bool { return o.Key == l.Key }) }
		if l.reach(c.shapes) == 0 {
			return nil, nil
		}
		sp, err := c.newSpace(ctx, [][]*lever{append(slices.DeleteFunc(slices.Clone(kept), replaced), open...)}, anyEngine)
		if err != nil {
			return nil, err
		}
		sp.shapes = where(sp.shapes, func(h *shape) bool { return c.hasPinnedEngine(h, pins, "") || c.mayLead(h.cell, best) })
		return c.priceLevers(ctx, sp, l, best)
	})
	savings := []study.Saving{}
	for i, o := range found {
		if o != nil {
			saving := study.Saving{Fleet: c.fleet(o)}
			for _, l := range sets[i] {
				saving.Levers = append(saving.Levers, l.Name)
			}
			savings = append(savings, saving)
		}
	}
	cost := func(s study.Saving) float64 { return *cmp.Or(s.Fleet.USDPerHour, &s.Fleet.GPUs) }
	slices.SortStableFunc(savings, func(a, b study.Saving) int { return cmp.Compare(cost(a), cost(b)) })
	return savings, err
}

// mayLead reports whether a lever may well make the fleets of a cell cheaper than the best, which may be
// nil. That is so unless they are known to cost three times as much.
func (c *confirmation) mayLead(at cell, best *outcome) bool {
	const farBehind = 3
	own := c.cheapestWith(inCell(at))
	return best == nil || own == nil || own.cost() < farBehind*best.cost()
}

// priceLevers returns the cheapest fleet of a space that passes the stages of rivals. like may be nil.
func (c *confirmation) priceLevers(ctx context.Context, sp *space, l limit, like *outcome) (*outcome, error) {
	if checkPrices(append(slices.Clone(c.shapes), sp.shapes...), len(c.lab.Prices) > 0) != nil { // the lever lets a GPU without a price run
		sp.shapes = where(sp.shapes, func(h *shape) bool {
			return slices.ContainsFunc(c.shapes, func(own *shape) bool { return own.gpu == h.gpu })
		})
	}
	given := c.newSearch(sp).screened()
	first, err := given.find(ctx, sp.shapes, l, like)
	if err != nil || first == nil || c.rivalStages() == 0 {
		return first, err
	}
	judge := given.repeated(c.after(c.rivalStages()).repetition)
	o, err := judge.resize(ctx, first.shape, first.candidate, l)
	if err == nil && costsMore(o, first) { // other shapes may do better at the size that the copies need
		var other *outcome
		other, err = judge.find(ctx, sp.shapes, l.below(o), cmp.Or(o, like, first))
		o = better(o, other)
	}
	if err != nil || o == nil {
		return nil, err
	}
	return given.try(ctx, o.candidate)
}
