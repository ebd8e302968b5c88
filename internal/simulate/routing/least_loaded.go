package routing

import "github.com/reprise-sim/reprise/internal/workload/arrival"

func init() {
	Register(LocalPolicy{
		Mode: "least_loaded",
		Doc:  "the instance with the fewest requests",
		Keys: []string{"load_alpha"},
		New: func(s Settings, rng *arrival.Rand) Placement {
			if s.DrawsLeastLoaded {
				return Immediate(&drawnLeastLoaded{pickRandom: randomPicker(rng)}, Views)
			}
			return Immediate(LeastLoaded{s.LoadAlpha}, Views)
		},
	})
}

// LeastLoaded picks the instance with the smallest queue_len + running; ties go to the smaller
// [Load], then the smaller id.
//
//	queue_len  running
//	    1         2      3
//	    0         2      2   <- here
//
// A long prompt counts as much as a short one; [LeastTokens] tells them apart.
type LeastLoaded struct {
	LoadAlpha float64 // weight of a request in load(i)
}

// RouteInstance implements [LocalRouter].
func (p LeastLoaded) RouteInstance(r *Request, v View, _ float64) (Choice, error) {
	return chooseLowest(r, v, Order{LoadAlpha: p.LoadAlpha}, "fewest_requests")
}

// drawnLeastLoaded draws among the instances with the fewest requests, as vllm-router does from 0.1.18
// (pick_least_loaded in policies/cache_aware.rs). So the turns of a session do not meet on the first of an idle fleet.
type drawnLeastLoaded struct {
	pickRandom func(targets []int32) int32

	// Scratch space for one decision.
	openRequests openRequestCounter
	tied         minTargets
}

// RouteInstance implements [LocalRouter].
func (p *drawnLeastLoaded) RouteInstance(r *Request, v View, _ float64) (Choice, error) {
	openRequests := p.openRequests.count(v)

	p.tied.reset()
	for i := range Candidates(v) {
		p.tied.offer(i, float64(openRequests[i]))
	}
	if len(p.tied.targets) == 0 {
		return Choice{}, noTargetError(r)
	}

	return Choice{Row: r.Row, Target: p.pickRandom(p.tied.targets), Reason: "fewest_requests"}, nil
}
