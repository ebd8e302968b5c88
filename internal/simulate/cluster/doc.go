// Package cluster simulates instances, and the pools, prefill/decode pairs and buckets that they form.
//
//	Buckets ──global router──▶ Cluster (a pool) ──placement──▶ Instance ──▶ engine.Rank
//	   ▲                        │     └ two pools form a Pair      └ latency.Model times its passes
//	 Fleet scales pools         └ tiers: host memories, shared stores, the meta store
//	 and injects faults
//
// An event loop drives a [Buckets], a [Cluster] or a [Pair] as a [Service]. In each instant (one value of the virtual
// clock) the loop calls Settle, places the arrivals and calls Start.
// It repeats such rounds until nothing more happens at that time.
//
// # Words
//
//   - A rank is one scheduler with its KV cache. A target is its index in the pool: instance × ranks + rank.
//   - A row is a request's index in the [metrics.Ledger], and identifies it everywhere.
//   - A placement is the router of a pool. A notice tells the placement of a request's admission, first token or end.
//   - The meta store is a pool's index of which target holds which KV blocks.
//   - A pass is a forward pass. In exported names, a price is a duration that the latency model predicts.
//
// # An instance
//
// An engine has no clock, so its [Instance] keeps the time. Passes are numbered, and up to [engine.Rank.Depth] of them
// are in flight:
//
//	  results applied │     in flight     │ planned: timed, but not committed
//	──────────────────┼───────────────────┼────────────────────────────────────▶ pass number
//	         timeline.numCompleted  timeline.numScheduled
//
// Instances advance lazily, when they have something to report or somebody reads them (advance.go). Advancing to t
// completes the passes that end by t and runs the scheduler before t. The scheduling at t waits for Start(t), so that
// it sees the arrivals at t. These invariants hold between any two calls:
//   - numCompleted ≤ numScheduled ≤ numCompleted + maxInFlight, and the instance's time never goes back.
//   - An instance is never advanced past a possible arrival, or past an effect that must be reported on time.
//   - No pass is scheduled or completed during a launch, and a launch may postpone the passes in flight (timeline.go).
//   - How often an instance is advanced or read changes no result.
//   - A plan can be dropped at any time. Code that changes the engine or the pass times must drop the plan.
//
// # How a run of decode passes advances at once
//
// When the scheduler is due, the instance first asks the engine for a stretch: passes that only decode the same
// requests. The instance times the stretch in one call and sums the durations into end times, the plan. It then
// commits the planned passes that are scheduled before the target time, with one [engine.Rank.Skip] and one Complete
// (plan.go). Speculation and pipelines cannot be planned; they run as steady rounds (steady_rounds.go). Any other pass
// goes through [engine.Rank.Schedule]. Admission and preemption are decided there, in internal/simulate/engine/paged and internal/simulate/engine/radix;
// this package only records their effects (effects.go).
//
// # How a host hit is loaded
//
// At admission the engine asks [engine.Lower.Find] for blocks beyond its GPU hit, allocates room for them and calls
// Begin (tiers_lookup.go). Begin pins the blocks in the host memory and queues a transfer in package fetch. The request
// waits outside the batch. When the transfer ends, Settle calls cacheTiers.finishLoad, which unpins the blocks, tells
// the engine and wakes its scheduler (tiers_load.go). SGLang differs if all the blocks to load are in the host memory:
// it loads them during the pass that admits the request, and that pass then lasts at least as long as the load.
//
// # Hand-offs and faults
//
// A [Pair] keeps a state machine for each request (package handoff). Its instances report that a prompt is
// computed or that blocks are allocated, and the pair answers with the next action, which waits for the end
// of a pass if it changes a rank (pair_actions.go). A [Fleet] moves instances through their states (lifecycle.go),
// and slows, hangs or crashes them (faults.go). A crash replaces the engine, and its requests are retried or
// fail once the router notices (crash.go).
package cluster
