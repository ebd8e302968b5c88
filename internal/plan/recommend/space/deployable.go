package space

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/work"
	"github.com/reprise-sim/reprise/internal/plan/launch"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

const (
	positionsKey     = "latency.max_position_embeddings"
	prefillTokensKey = "engine.sglang.max_prefill_tokens"
)

// isAdvisory reports whether a shape may be shown, but cannot win, because the user could not deploy it. This applies
// to scored buckets, to a router that launch.sh cannot start, and to a router that differs from the one in the
// deployment's files. b is the configuration before the router's assignments.
func (s *Scope) isAdvisory(b *config.Base, router gridPoint, labels Labels) bool {
	if border := s.Border(labels[PoolsAxis]); border != nil && border.Routing == scoredBuckets {
		return true
	}

	mode := router.labels[tunable.Router]
	switch {
	case router.assignments == nil:
		return false
	case s.Base.Deployment() != nil && !s.choosesRouter():
		return true
	case b.Mentions(tunable.Router) && mode == b.Written().Cluster.Router.Mode: // the user runs this router already
		return false
	}
	return !fleetcmd.HasPolicy(mode) || (labels[PoolsAxis] != splitPools && conflictsWithOtherPool(b, mode))
}

// conflictsWithOtherPool applies to a pair in which the user has set the routing policy of exactly one pool. It reports
// whether no real router can combine that policy with mode in the other pool.
func conflictsWithOtherPool(b *config.Base, mode string) bool {
	cluster := &b.Written().Cluster
	hasPrefillRouter := b.Mentions(tunable.PoolKey(PrefillSection, tunable.Router))
	hasDecodeRouter := b.Mentions(tunable.PoolKey(DecodeSection, tunable.Router))
	switch {
	case !isPair(b) || hasPrefillRouter == hasDecodeRouter:
		return false
	case hasPrefillRouter:
		return fleetcmd.ThresholdsConflict(cluster.Prefill.Router.Mode, mode)
	}
	return fleetcmd.ThresholdsConflict(mode, cluster.Decode.Router.Mode)
}

// launchedMode returns the mode by which a script's router would really route to a pool, in place of one that the search
// has chosen. A mode that the user has chosen, or that stays in a deployment's files, is returned as it is.
func (s *Scope) launchedMode(pool *simulate.Pool, section, mode string) string {
	isStated := func(key string) bool { return s.Fixed.Fixes(key) || s.UserAxes().Sets(s.Fixed, key) }
	if pool.Engine.Backend != "sglang" ||
		isStated(tunable.Router) || isStated(tunable.PoolKey(section, tunable.Router)) ||
		(s.Base.Deployment() != nil && !s.choosesRouter()) {
		return mode
	}

	role := launch.Role(pool)
	var userRouter *fleetcmd.Router
	var userCommand *servercmd.Command
	if today := s.Base.Fleet(); today != nil {
		userRouter, userCommand = today.Router, today.PoolFor(role).Command()
	}

	gateway := userRouter.GatewayFor(pool.Engine.Backend, role != "")
	if stated := PoolSettings(s.Fixed, section)["cluster.router.gateway"]; mode == "cache_aware" {
		gateway = cmp.Or(Unquoted(stated), routing.SGLangRouter)
	}

	return fleetcmd.SGLangPool{
		Gateway: gateway,
		Role:    role,
		Ranks:   pool.Engine.DPSize,
		Engine:  launch.Release(pool, userCommand),
	}.RealMode(mode)
}

// labelLaunchedRouter labels a shape with the mode that [Scope.launchAssignments] gives its first pool, so that it becomes
// an alias of the shape with that mode. It returns the router to assign after the shape's own.
func (s *Scope) labelLaunchedRouter(shape *Shape, mode string) []keys.Assignment {
	section := allPools
	if shape.Kind == PairedPools {
		section = PrefillSection
	}

	launched := s.launchedMode(shape.pools[0], section, mode)
	if launched == mode {
		return nil
	}

	shape.aliases = append(shape.aliases, maps.Clone(shape.labels))
	shape.labels[tunable.Router] = launched
	return []keys.Assignment{Assign(tunable.Router, launched)}
}

// launchAssignments returns assignments for what the user has left open and launch.sh must decide, so that the
// simulated fleet is the one that the script starts.
func (s *Scope) launchAssignments(shape *Shape, point *sweep.Point) (assignments []keys.Assignment) {
	pools := point.Plan.Pools
	hasConflict := s.Axes == nil &&
		shape.labels[PoolsAxis] == splitPools &&
		fleetcmd.ThresholdsConflict(pools[0].Router.Mode, pools[1].Router.Mode)

	for i, section := range point.Sections {
		pool := &pools[i]
		mode := pool.Router.Mode
		if hasConflict && section == DecodeSection {
			mode = fleetcmd.LoadPolicy
		}
		mode = s.launchedMode(pool, section, mode)
		if mode != pool.Router.Mode {
			assignments = append(assignments, Assign(tunable.PoolKey(section, tunable.Router), mode))
		}

		gateway := fleetcmd.Gateway(pool.Engine.Backend)
		_, hasGateway := PoolSettings(point.Base, section)["cluster.router.gateway"]
		if mode == "cache_aware" && !hasGateway && gateway != routing.VLLMRouter {
			assignments = append(assignments, Assign(section+".router.gateway", gateway))
		}

		// SGLang's max_prefill_tokens is raised to the token budget of one rank, unless the user has set it.
		chunk := pool.TokenBudget() / pool.Engine.DPSize
		raisesLimit := pool.Engine.Backend == "sglang" && chunk > pool.Engine.SGLang.MaxPrefillTokens
		if raisesLimit && !point.Base.Fixes(prefillTokensKey) {
			assignments = append(assignments, Assign(tunable.PoolKey(section, prefillTokensKey), chunk))
		}

		// A max_model_len beyond the model's context is taken to mean that the user extends the context.
		if slices.ContainsFunc(pool.Refusals(), func(r deploy.Refusal) bool { return r.Kind == deploy.BeyondContext }) {
			assignments = append(assignments, Assign(tunable.PoolKey(section, positionsKey), *pool.Engine.MaxModelLen))
		}
	}

	// vLLM takes the host cache as a size, and not as a ratio.
	if first := &pools[0]; slices.Contains(shape.levers, tunable.HostCache.Name) && first.Engine.Backend != "sglang" {
		gib := hostRatio * first.Memory.Bytes(first.Engine.NumGPUBlocks) * float64(first.GPUs()) / (1 << 30)
		assignments = append(assignments, Assign(tunable.HostRatio, 0), Assign(tunable.HostGiB, math.Ceil(gib)))
	}
	return assignments
}

// withDeepEP returns a point with the kernels and the sequence limit that launch.sh sets for DeepEP in place of the
// engine's defaults. If the user's server has DeepEP already, it keeps its own limit.
func (s *Scope) withDeepEP(point *sweep.Point) (*sweep.Point, error) {
	var assignments []keys.Assignment
	for i, section := range point.Sections {
		pool := &point.Plan.Pools[i]
		assumesDeepEP := pool.Sharded != nil &&
			pool.Sharded.Exchange == work.DeepEP &&
			pool.Latency.AllToAll == "" &&
			pool.Engine.Backend != "trtllm"
		if assumesDeepEP {
			assignments = append(assignments, Assign(tunable.PoolKey(section, launch.ExchangeKey), launch.DeepEP(pool)))
		}

		userHasDeepEP := !assumesDeepEP &&
			s.Base.Fleet() != nil &&
			PoolSettings(s.Base, section)[launch.ExchangeKey] != nil
		if n := pool.SequenceLimit(); n > 0 && !userHasDeepEP {
			assignments = append(assignments, Assign(tunable.PoolKey(section, tunable.MaxNumSeqs), n))
		}
	}

	if assignments == nil {
		return point, nil
	}
	return s.Vary(point.Base, assignments...)
}

// checkHandOff returns an error if the prefill pool of a pair could not transfer KV to its decode pool.
func checkHandOff(shape *Shape) error {
	if shape.Kind != PairedPools {
		return nil
	}
	if shape.pools[0].CheckHandOff(&shape.pools[1].Deployment) != nil && shape.parts[Prefill].assignments != nil {
		return &tooSmallError{
			kind: "contexts",
			text: "no KV would move between the pools: their sizes of decode context parallelism do not go together",
		}
	}

	decode := shape.pools[1].After(shape.pools[0].Deployment)
	refusals := decode.PairRefusals()
	if refusals == nil {
		return nil
	}
	return &tooSmallError{
		kind:   refusals[0].Rule,
		text:   "no KV would move between the pools: " + refusals[0].Text,
		remedy: refusals[0].Remedy,
	}
}

// ExtendedContext warns if the best fleet serves calls beyond the model's context only because the search assumed, from
// a larger max_model_len, that the user extends the context.
func (s *Scope) ExtendedContext(best *sweep.Point) (findings metrics.Findings) {
	for i := range best.Plan.Pools {
		p := &best.Plan.Pools[i]
		model, modelErr := best.Base.Loader().Model(p.Latency.ModelName)
		isAssumed := modelErr == nil && p.Latency.Positions > 0 && !setsAnywhere(s.Fixed, positionsKey)
		if isAssumed && s.Traffic.longestCall > model.Positions {
			findings.Add("beyond_context",
				"The longest request has %s, and the context of %s is %s. launch.sh only lifts the server's check. Add the RoPE scaling that the model's card gives, or such requests get poor outputs.",
				human.Counted(s.Traffic.longestCall, "token"), p.ModelName(), human.Count(float64(model.Positions)))
		}
	}
	return findings
}
