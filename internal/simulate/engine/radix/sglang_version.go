package radix

import "github.com/reprise-sim/reprise/internal/simulate/kvcache"

// versionRules holds the differences between SGLang releases, as one field for each. The names in parentheses are where
// SGLang has the rule, in 1.0.1 unless a comment names another release.
type versionRules struct {
	// The prompt must stay inputMargin tokens below the context length and the pool size (validate_input_length). The
	// prompt plus output must stay outputMargin tokens below them (Scheduler.init_req_max_new_tokens).
	inputMargin, outputMargin int

	raisesMaxPrefill bool // max_prefill_tokens is at least the chunk size (memory_hook.py)
	idleEndsInterval bool // no prefill waits while nothing decodes (_should_defer_prefill)
	projectsDecodes  bool // ignore_eos admission projects completions (DecodeProjection)
	parksChunk       bool // an unfinished prompt waits for memory (add_chunked_req)
	reservesRest     bool // a prompt that yields budget to shorter ones reserves its rest (PrefillBudget.reserve)
	shortestLeads    bool // of prompts with the same start, the shortest goes first (ShortestPrefillFirstRanker)
	hasLPMWindow     bool // lpm may rank a part of a long queue (BoundedLpmAdmission)
	ignoresFullDelay bool // ignore a delay that waits for all slots to be free (resolve_min_free_slots)
	// decodesAgeQueue: a decode pass ages waiting requests by the size of the prefill batch that became
	// the decode batch (Scheduler.run_batch of 0.5.23).
	decodesAgeQueue bool
	// cachesEachChunk: a request with Mamba layers enters the tree after each chunk of its prompt (checkpoint_kv_cache of
	// 0.5.23).
	cachesEachChunk bool
	// statesPerPath limits the cached Mamba states (mamba_max_states_per_path of 0.5.23, and
	// hybrid_cache_checkpoint_policy of 1.0.2).
	statesPerPath kvcache.StatesPerPath

	// These rules are new in 1.0.2.
	evictsAtAdmission   bool // admission evicts for each chunk, and for the rest of the budget (_obtainable_kv_tokens)
	sharesChunkBudget   bool // see [prefillAdder.resumeChunked] (SchedulePlanner.plan_chunked_req)
	reservesOutputsLeft bool // a retracted request reserves only the outputs that it has left (admitted_decode)
	countsVictimPages   bool // priority preemption counts the victims' own pages (_releasable_private_kv_tokens)
	countsLockedWindow  bool // a hit's window does not count as room for the next chunk (swa_never_fits)
	retiresAfterPrefill bool // without a cache, old windows are freed when the prompt is complete (_retire_swa_after_prefill)
	limitsSlotDelay     bool // a queue that fits the free slots waits only maxSlotDelay passes (MinFreeSlotsDelayer)
	ranksLongQueue      bool // lpm ranks the head of a long queue (SchedulePlanner.calc_priority)
	comparesPastHit     bool // see [queueSorter.inBatchKeyLen] (IN_BATCH_PREFIX_CACHING_DEPRIORITIZE_THRESHOLD)
	alwaysRefreshes     bool // waiting_prefix_refresh cannot be turned off (_touch_waiting_prefixes)
	dropsLastToken      bool // the last output is not cached, even if overlap has computed it (drop_inflight_sampled_tail)
	// cachesPromptEnd: a request with Mamba layers enters the tree when its prompt is complete
	// (hybrid_cache_checkpoint_policy).
	cachesPromptEnd bool

	priorityPolicies []string // policies that work with priorities
	unsupportedKeys  []string // settings that only later rule sets have
}

var versionByName = map[string]versionRules{
	"sglang-1.0": {
		inputMargin:      promptMargin,
		raisesMaxPrefill: true, idleEndsInterval: true, projectsDecodes: true, parksChunk: true,
		reservesRest: true, shortestLeads: true, hasLPMWindow: true, ignoresFullDelay: true,
		evictsAtAdmission: true, sharesChunkBudget: true, reservesOutputsLeft: true, countsVictimPages: true,
		countsLockedWindow: true, limitsSlotDelay: true, ranksLongQueue: true, comparesPastHit: true,
		alwaysRefreshes: true, dropsLastToken: true, cachesPromptEnd: true, retiresAfterPrefill: true,
		statesPerPath:    kvcache.TwoStates,
		priorityPolicies: []string{"fcfs", "lof", "lpm", "dfs-weight", "shortest-prefill-first"},
	},
	"sglang-1.0.1": {
		inputMargin:      promptMargin,
		raisesMaxPrefill: true, idleEndsInterval: true, projectsDecodes: true, parksChunk: true,
		reservesRest: true, shortestLeads: true, hasLPMWindow: true, ignoresFullDelay: true,
		priorityPolicies: []string{"fcfs", "lof", "lpm", "shortest-prefill-first"},
	},
	"sglang-0.5": {
		inputMargin: promptMargin + 1, outputMargin: 2, decodesAgeQueue: true,
		cachesEachChunk: true, statesPerPath: kvcache.AllStates,
		priorityPolicies: []string{"fcfs", "lof"},
		unsupportedKeys: []string{
			"disable_overlap_after_prefill", "shortest_prefill_aging_factor", "max_running_requests_cap",
		},
	},
}
