//go:build unix

package main

import (
	"cmp"
	"math"
	"slices"
	"strconv"
)

// workload is one timed run of the program.
type workload struct {
	name         string
	trace        traceSource
	settings     []string
	env          []string
	flags        []string // arguments of `reprise simulate`
	want         summaryMetrics
	relativeTo   string // another workload or a peer; CPU time is also given as a ratio to it
	runsOnPeers  bool   // peers run it too; needs the settings poolSettings(8)
	maxInstances int    // if above 0, `reprise fleet` tries 1 to maxInstances instances
	numUsers     int    // if above 0, so many users repeat the trace
	scale        int64  // if above 0, the settings multiply the requests by it
	oneByOne     bool   // the fleet sizes are separate runs of `reprise simulate` instead

	// replayArgs, if set, are the arguments after the trace with which dynamo_replay.py does the same work.
	replayArgs []string
	// command, if set, is the whole command line, which prints its result and writes no folder. {trace}
	// stands for the trace, if the workload has one.
	command []string
	// setup, if set, is a command line that is not timed, and that writes the folder {out} for command to read.
	setup []string
	// tolerance, if set, replaces defaultTolerance.
	tolerance float64
	// maxRatio, if set, is the highest ratio of its CPU time to that of relativeTo.
	maxRatio float64
	// comparesOnce marks a long workload, which gets one round against an earlier build unless it seems slower.
	comparesOnce bool
	// mayFindNone accepts a search in which no fleet meets the SLO.
	mayFindNone bool
	// printsScreen makes the command print its normal text instead of JSON. stopsAtAnswer kills the command as soon as
	// it has printed its answer.
	printsScreen, stopsAtAnswer bool
}

// summaryMetrics are the results that a run must share with the replay of Dynamo 1.8.0, to show that both did the same
// work. An expected value of 0 is not checked.
type summaryMetrics struct{ durationMs, meanTTFTMs, meanTPOTMs, prefixReuse float64 }

// defaultTolerance is the relative error that a workload's want allows. The two simulators differ by up to 0.26 %.
const defaultTolerance = 0.005

// matches reports whether got has the expected values. The tolerance is relative.
func (m summaryMetrics) matches(got summaryMetrics, tolerance float64) bool {
	near := func(want, got float64) bool {
		return want == 0 || math.Abs(got-want) <= cmp.Or(tolerance, defaultTolerance)*want
	}
	return near(m.durationMs, got.durationMs) &&
		near(m.meanTTFTMs, got.meanTTFTMs) &&
		near(m.meanTPOTMs, got.meanTPOTMs) &&
		near(m.prefixReuse, got.prefixReuse)
}

// poolSettings returns the settings under which NVIDIA's replay does the same work: the polynomial latency
// model and round robin.
func poolSettings(instances int, more ...string) []string {
	return append([]string{
		"engine.block_size=64", "engine.num_gpu_blocks=16384", "engine.max_num_seqs=256",
		"engine.max_num_batched_tokens=8192", "cluster.num_instances=" + strconv.Itoa(instances),
	}, more...)
}

// modelSettings returns the settings of eight instances of a model on a GPU.
func modelSettings(model, gpu string, tp int, more ...string) []string {
	return append([]string{
		"latency.gpu=" + gpu,
		"latency.model_name=" + model,
		"engine.tensor_parallel_size=" + strconv.Itoa(tp),
		"cluster.num_instances=8",
	}, more...)
}

func llama(more ...string) []string { return modelSettings("llama-3.1-8b", "h100-sxm", 1, more...) }

const (
	sglang        = "engine.backend=sglang"
	kvRouter      = "cluster.router.mode=kv_router"
	hostCache     = "cluster.cache.l1_ratio=2"
	sharedStore   = "cluster.cache.storage.gib=1TiB"
	petabyteStore = "cluster.cache.storage.gib=1000TB"
	noLog         = "output.routing_log=false"
)

var (
	pdPools = []string{
		"cluster.num_instances=null", "cluster.prefill.num_instances=4", "cluster.decode.num_instances=4",
	}
	offload = []string{"cluster.router.mode=cache_affinity", "cluster.cache.l1_blocks=65536", noLog}
	buckets = []string{
		"cluster.num_instances=null", "cluster.cache.remote_gbps=25",
		"cluster.buckets=[{name: short, input_length_max: 8192, num_instances: 3}, {name: medium, input_length_min: 8193, input_length_max: 32768, num_instances: 3}, {name: long, input_length_min: 32769, num_instances: 2}]",
	}
)

// allWorkloads lists the workloads in the order of the report.
func allWorkloads() []workload {
	chat, chatMetrics := hourOfChat()
	return slices.Concat([]workload{
		{name: "chat", trace: chat, settings: poolSettings(8), want: chatMetrics, runsOnPeers: true},
		{name: "uniform-10k", trace: uniformTrace(10_000, 512, 512, 5), settings: poolSettings(8),
			want: summaryMetrics{70684.8, 6581.69, 25.3202, 0}, runsOnPeers: true},
	},
		nvidiaWorkloads(chat, chatMetrics != summaryMetrics{}),
		deploymentWorkloads(chat),
		largeWorkloads(chat),
		sglangBatches(),
		routedFleets(),
		searchWorkloads(chat),
		defaultSearches(),
		draftSearches(),
		agentSizing(),
		textLogWorkloads(),
		shortTaskSizing(),
		repeatedWork(),
		largeSearches(),
		sparingSearches(),
		pageAnswer(),
		unsharedPrompts(),
		decodeQueues(),
		hybridWorkloads(chat),
		busyHybridWorkloads(),
		growthWorkloads(),
		depthWorkloads(),
		scaleWorkloads(chat),
		populationWorkloads(),
		triggerWorkloads(),
		longOutputWorkloads())
}

// deploymentWorkloads are what users simulate: named GPUs and models behind real routers.
func deploymentWorkloads(chat traceSource) []workload {
	list := []workload{
		{name: "llama", settings: llama()},
		{name: "qwen3.6", settings: modelSettings("qwen3.6-35b-a3b", "h200-sxm", 1)},
		{name: "deepseek-v3", settings: modelSettings("deepseek-v3", "h200-sxm", 8)},
		{name: "llama-sglang", settings: llama(sglang)},
		{name: "llama-trtllm", settings: llama("engine.backend=trtllm")},
		{name: "llama-least-tokens", settings: llama("cluster.router.mode=least_tokens", noLog)},
		{name: "llama-kv-router", settings: llama(kvRouter, noLog)},
		{name: "llama-kv-router-sglang", settings: llama(kvRouter, noLog, sglang)},
		{name: "llama-kv-router-logged", settings: llama(kvRouter), relativeTo: "llama-kv-router"},
		{name: "llama-cache-aware", settings: llama("cluster.router.mode=cache_aware", noLog), relativeTo: "llama"},
		{name: "llama-llm-d", settings: llama("cluster.router.mode=llm_d", noLog), relativeTo: "llama"},
		{
			name:       "llama-llm-d-optimized",
			settings:   llama("cluster.router={mode: llm_d, profile: optimized_baseline}", noLog),
			relativeTo: "llama",
		},
		{name: "llama-least-loaded", settings: llama("cluster.router.mode=least_loaded", noLog), relativeTo: "llama"},
		{
			name: "llama-python", settings: llama(noLog), relativeTo: "llama-least-loaded",
			flags: []string{"--policy=python3 examples/policies/least_loaded.py"}, env: []string{"PYTHONPATH=python"},
		},
		{name: "llama-offload", settings: llama(offload...)},
		{
			name:       "llama-offload-store",
			settings:   llama(slices.Concat(offload, []string{sharedStore})...),
			relativeTo: "llama-offload",
		},
		{
			name:       "llama-offload-store-petabyte",
			settings:   llama(slices.Concat(offload, []string{petabyteStore})...),
			relativeTo: "llama-offload",
		},
		{name: "llama-buckets", settings: llama(slices.Concat(offload, buckets)...)},
		{name: "llama-pools", settings: llama(pdPools...)},
		{name: "llama-pools-kv-router", settings: append(llama(pdPools...), kvRouter, noLog)},
		{
			name:       "llama-70b-stages",
			settings:   modelSettings("llama-3.3-70b", "h200-sxm", 2, "engine.pipeline_parallel_size=2"),
			relativeTo: "llama",
		},
		{
			name:       "deepseek-v3-ranks",
			settings:   modelSettings("deepseek-v3", "h200-sxm", 1, "engine.dp_size=8", sglang),
			relativeTo: "deepseek-v3",
		},
		{name: "llama-drafts", settings: llama(speculativeSetting("eagle", eagleRates)), relativeTo: "llama"},
		{
			name:       "llama-scaling",
			settings:   llama("cluster.scaling={policy: slo, min: 8, max: 8, interval_ms: 10000}", "sla.ttft_ms=1000"),
			relativeTo: "llama",
		},
		{
			name:         "16-runs",
			settings:     poolSettings(8, "sla.ttft_ms=1000"),
			maxInstances: 16,
			oneByOne:     true,
			relativeTo:   "chat",
		},
		{
			name:         "fleet-of-16-sizes",
			settings:     poolSettings(8, "sla.ttft_ms=1000"),
			maxInstances: 16,
			relativeTo:   "16-runs",
		},
	}

	for i := range list {
		w := &list[i]
		w.trace = chat
		if w.relativeTo == "" {
			w.relativeTo = "chat" + baselineSuffix
		}
	}
	return list
}

// hybridWorkloads are models with sliding windows or recurrent states, against a dense one.
func hybridWorkloads(chat traceSource) (list []workload) {
	for _, backend := range []string{"vllm", "sglang"} {
		settingsFor := func(model string) []string {
			return modelSettings(model, "h200-sxm", 2, "engine.backend="+backend)
		}
		dense := "dense-" + backend
		const extendedContext = "latency.max_position_embeddings=131072" // the model's own rejects the longest prompts
		list = append(list, workload{name: dense, trace: chat, settings: append(settingsFor("qwen3-32b"), extendedContext)})

		for _, model := range []string{"gpt-oss-120b", "gemma-4-31b", "qwen3.6-35b-a3b", "nemotron-3-nano-30b-a3b"} {
			list = append(list, workload{
				name:       "hybrid-" + model + "-" + backend,
				trace:      chat,
				settings:   settingsFor(model),
				relativeTo: dense,
			})
		}
	}
	return list
}

// growthWorkloads show how CPU time grows with the numbers of requests, output tokens, instances and faults.
func growthWorkloads() []workload {
	short, large := uniformTrace(10_000, 512, 512, 5), uniformTrace(100_000, 512, 512, 0.625)
	few := uniformTrace(20_000, 2000, 40, 5)
	const leastOf1000 = "cluster={num_instances: 1000, router: {mode: least_tokens}}"
	paired := func(n int) []string {
		return llama(
			"cluster.num_instances=null",
			"cluster.prefill.num_instances="+strconv.Itoa(n),
			"cluster.decode.num_instances="+strconv.Itoa(n),
		)
	}

	// 1,000 faults of 200 ms: hangs and slowdowns, with 0, 10 and 334 crashes among them.
	faults := func(file string) []string {
		return poolSettings(64, "cluster.faults.0.path=test/bench/testdata/"+file)
	}

	return []workload{
		{
			name:       "uniform-10k-ranks",
			trace:      short,
			settings:   poolSettings(1, "engine.dp_size=8"),
			relativeTo: "uniform-10k",
		},
		{
			name:       "uniform-100k",
			trace:      large,
			settings:   poolSettings(64),
			want:       summaryMetrics{87997.2, 8762.92, 25.7079, 0},
			relativeTo: "uniform-10k",
		},
		{
			name:       "uniform-100k-one-thread",
			trace:      large,
			settings:   poolSettings(64),
			env:        []string{"GOMAXPROCS=1"},
			want:       summaryMetrics{87997.2, 8762.92, 25.7079, 0},
			relativeTo: "uniform-100k",
		},
		{name: "uniform-100k-faults", trace: large, settings: faults("faults.csv.gz"), relativeTo: "uniform-100k"},
		{
			name:       "uniform-100k-10-crashes",
			trace:      large,
			settings:   faults("few-crashes.csv.gz"),
			relativeTo: "uniform-100k",
		},
		{
			name:       "uniform-100k-334-crashes",
			trace:      large,
			settings:   faults("crashes.csv.gz"),
			relativeTo: "uniform-100k",
		},
		{
			name:       "uniform-1m",
			trace:      uniformTrace(1_000_000, 512, 512, 1),
			settings:   poolSettings(64),
			relativeTo: "uniform-100k",
		},
		{
			name:     "closed-loop",
			trace:    uniformTrace(1000, 1024, 128, 0),
			settings: poolSettings(1, "arrival.mode=concurrency", "arrival.concurrency=16"),
		},
		{name: "outputs-64", trace: uniformTrace(1000, 512, 64, 40), settings: poolSettings(1)},
		{name: "outputs-4096", trace: uniformTrace(1000, 512, 4096, 40), settings: poolSettings(1), relativeTo: "outputs-64"},
		{name: "instances-10", trace: few, settings: llama("cluster.num_instances=10")},
		{name: "instances-1000", trace: few, settings: llama("cluster.num_instances=1000"), relativeTo: "instances-10"},
		{
			name:     "instances-10-offload",
			trace:    few,
			settings: llama("cluster.num_instances=10", "cluster.cache.l1_gib=64"),
		},
		{
			name:       "instances-1000-offload",
			trace:      few,
			settings:   llama("cluster.num_instances=1000", "cluster.cache.l1_gib=64"),
			relativeTo: "instances-10-offload",
		},
		{
			name:       "instances-1000-offload-store",
			trace:      few,
			settings:   llama("cluster.num_instances=1000", "cluster.cache.l1_gib=64", petabyteStore),
			relativeTo: "instances-1000-offload",
		},
		{name: "instances-10-pools", trace: few, settings: paired(10)},
		{name: "instances-1000-pools", trace: few, settings: paired(1000), relativeTo: "instances-10-pools"},
		{
			name:       "instances-1000-least-tokens",
			trace:      few,
			settings:   llama(leastOf1000, noLog),
			relativeTo: "instances-1000",
		},
		{
			name:       "instances-1000-logged",
			trace:      few,
			settings:   llama(leastOf1000),
			relativeTo: "instances-1000-least-tokens",
		},
	}
}

// scaleWorkloads show how CPU time grows when the traffic and the fleet are multiplied by the same factor.
func scaleWorkloads(chat traceSource) []workload {
	scaledBy := func(factor int) []string {
		return llama("arrival.scale="+strconv.Itoa(factor), "cluster.num_instances="+strconv.Itoa(8*factor))
	}
	return []workload{
		{name: "scale-2", trace: chat, settings: scaledBy(2), scale: 2, relativeTo: "llama"},
		{name: "scale-20", trace: chat, settings: scaledBy(20), scale: 20, relativeTo: "scale-2"},
	}
}

// populationWorkloads show how CPU time grows with the number of users and the simulated time.
// Each instance has 25 users.
func populationWorkloads() []workload {
	newWorkload := func(name string, users, windowS int, relativeTo string, more ...string) workload {
		settings := llama(
			"arrival.users="+strconv.Itoa(users),
			"cluster.num_instances="+strconv.Itoa(users/25),
			"metrics.window_s="+strconv.Itoa(windowS),
			"cluster.router.mode=session_affinity",
			noLog)
		return workload{
			name:       name,
			trace:      agentTrace(),
			numUsers:   users,
			relativeTo: relativeTo,
			settings:   slices.Concat(settings, more),
		}
	}
	return []workload{
		newWorkload("users-200", 200, 1800, ""),
		newWorkload("users-2000", 2000, 1800, "users-200"),
		newWorkload("users-200-offload", 200, 1800, "users-200", hostCache),
		newWorkload("users-200-offload-store", 200, 1800, "users-200-offload", hostCache, sharedStore),
		newWorkload("users-200-for-5-hours", 200, 18_000, "users-200"),
	}
}

// longOutputWorkloads show that a generated block costs the same, however long the session before it is.
func longOutputWorkloads() []workload {
	newWorkload := func(name, relativeTo string, more ...string) workload {
		return workload{
			name:       name,
			trace:      reasoningTrace(),
			relativeTo: relativeTo,
			settings:   llama(append(more, noLog)...),
		}
	}
	return []workload{
		newWorkload("reasoning", ""),
		newWorkload("reasoning-kv-router", "reasoning", kvRouter),
		newWorkload("reasoning-offload", "reasoning", "cluster.num_instances=2", hostCache),
		newWorkload("reasoning-offload-pools", "reasoning-offload", "cluster.num_instances=null",
			"cluster.prefill.num_instances=1", "cluster.decode.num_instances=2", hostCache),
	}
}

// depthWorkloads show how CPU time grows with the length of a queue and the turns of a session.
func depthWorkloads() (list []workload) {
	// A variant is a name, followed by its settings.
	for _, variant := range [][]string{
		{"vllm"},
		{"sglang", sglang},
		{"kv-router", kvRouter},
		{"estimated-ttft", "cluster.router.mode=estimated_ttft"},
		{"cache-aware", "cluster.router.mode=cache_aware"},
		{"llm-d", "cluster.router.mode=llm_d"},
		append([]string{"offload"}, offload...),
	} {
		name, settings := variant[0], llama(append(variant[1:], "cluster.num_instances=4", noLog)...)
		list = append(list,
			workload{name: "queue-2k-" + name, trace: uniformTrace(2000, 2000, 40, 0.5), settings: settings},
			workload{
				name:       "queue-20k-" + name,
				trace:      uniformTrace(20_000, 2000, 40, 0.5),
				settings:   settings,
				relativeTo: "queue-2k-" + name,
			},
			workload{name: "turns-20-" + name, trace: sessionTrace(20), settings: settings},
			workload{
				name:       "turns-2000-" + name,
				trace:      sessionTrace(2000),
				settings:   settings,
				relativeTo: "turns-20-" + name,
			},
		)
	}
	return list
}
