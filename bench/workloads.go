//go:build unix

package main

import (
	"math"
	"slices"
	"strconv"
)

// workload is one timed run of the program.
type workload struct {
	name     string
	trace    source
	settings []string
	env      []string
	flags    []string // arguments of `reprise simulate`
	want     figures
	against  string // another workload or a peer; CPU time is also given as a ratio to it
	peers    bool   // other programs run it too; it must be of pool(reference, 8)
	sizes    int    // if above 0, `reprise fleet` tries 1 to sizes instances
	users    int    // if above 0, so many users repeat the trace
	scale    int64  // if above 0, the settings multiply the requests by it
	oneByOne bool   // the sizes are separate runs of `reprise simulate` instead

	// replay, if set, are the arguments after the trace with which dynamo_replay.py does the same work.
	replay []string
	// command, if set, is the whole command line, which prints its result and writes no folder. {trace}
	// stands for the trace, if the workload has one.
	command []string
	// mayFindNone accepts a search in which no fleet meets the SLO.
	mayFindNone bool
	// screen has the command print its first screen instead of JSON. untilAnswer also ends it once it names its answer.
	screen, untilAnswer bool
}

// figures are AISimulate's results, which show that the work is the same. 0 is not checked.
type figures struct{ durationMs, meanTTFTMs, reuse float64 }

// agree allows for another order of summation.
func (f figures) agree(got figures) bool {
	near := func(want, got float64) bool { return want == 0 || math.Abs(got-want) <= 1e-12*want }
	sameDuration := f.durationMs == 0 || got.durationMs == f.durationMs
	return sameDuration && near(f.meanTTFTMs, got.meanTTFTMs) && near(f.reuse, got.reuse)
}

const (
	reference = "aisimulate"
	real      = "vllm"
)

// pool returns the settings under which NVIDIA's replay does the same work: the polynomial latency
// model and round robin.
func pool(rules string, instances int, more ...string) []string {
	return append([]string{
		"engine.rules=" + rules, "engine.block_size=64", "engine.num_gpu_blocks=16384", "engine.max_num_seqs=256",
		"engine.max_num_batched_tokens=8192", "cluster.num_instances=" + strconv.Itoa(instances),
	}, more...)
}

// named returns the settings of eight instances of a model on a GPU.
func named(model, gpu string, tp int, more ...string) []string {
	return append([]string{
		"latency.gpu=" + gpu, "latency.model_name=" + model, "engine.tensor_parallel_size=" + strconv.Itoa(tp), "cluster.num_instances=8",
	}, more...)
}

func llama(more ...string) []string { return named("llama-3.1-8b", "h100-sxm", 1, more...) }

const (
	sglang   = "engine.backend=sglang"
	kvRouter = "cluster.router.mode=kv_router"
	host     = "cluster.cache.l1_ratio=2"
	store    = "cluster.cache.storage.gib=1TiB"
	petabyte = "cluster.cache.storage.gib=1000TB"
	noLog    = "output.routing_log=false"
)

var (
	pools   = []string{"cluster.num_instances=null", "cluster.prefill.num_instances=4", "cluster.decode.num_instances=4"}
	offload = []string{"cluster.router.mode=cache_affinity", "cluster.cache.l1_blocks=65536", noLog}
	buckets = []string{
		"cluster.num_instances=null", "cluster.cache.remote_gbps=25",
		"cluster.buckets=[{name: short, input_length_max: 8192, num_instances: 3}, {name: medium, input_length_min: 8193, input_length_max: 32768, num_instances: 3}, {name: long, input_length_min: 32769, num_instances: 2}]",
	}
)

// allWorkloads lists the workloads in the order of the report.
func allWorkloads() []workload {
	chat, chatFigures := hourOfChat()
	return slices.Concat([]workload{
		{name: "chat", trace: chat, settings: pool(reference, 8), want: chatFigures, peers: true},
		{name: "uniform-10k", trace: uniform(10_000, 512, 512, 5), settings: pool(reference, 8),
			want: figures{70660.53450800032, 6561.707295156094, 0}, peers: true},
	}, likeNVIDIA(chat, chatFigures != figures{}), deployments(chat), large(chat), searches(chat), defaultSearches(),
		agentSizing(), hybrids(chat), growth(), depth(), scales(chat), populations(), longOutputs())
}

// deployments are what users simulate: named GPUs and models behind real routers.
func deployments(chat source) []workload {
	list := []workload{
		{name: "llama", settings: llama()},
		{name: "qwen3.6", settings: named("qwen3.6-35b-a3b", "h200-sxm", 1)},
		{name: "deepseek-v3", settings: named("deepseek-v3", "h200-sxm", 8)},
		{name: "llama-sglang", settings: llama(sglang)},
		{name: "llama-trtllm", settings: llama("engine.backend=trtllm")},
		{name: "llama-least-tokens", settings: llama("cluster.router.mode=least_tokens", noLog)},
		{name: "llama-kv-router", settings: llama(kvRouter, noLog)},
		{name: "llama-kv-router-sglang", settings: llama(kvRouter, noLog, sglang)},
		{name: "llama-kv-router-logged", settings: llama(kvRouter), against: "llama-kv-router"},
		{name: "llama-cache-aware", settings: llama("cluster.router.mode=cache_aware", noLog), against: "llama"},
		{name: "llama-llm-d", settings: llama("cluster.router.mode=llm_d", noLog), against: "llama"},
		{name: "llama-llm-d-optimized", settings: llama("cluster.router={mode: llm_d, profile: optimized_baseline}", noLog), against: "llama"},
		{name: "llama-least-loaded", settings: llama("cluster.router.mode=least_loaded", noLog), against: "llama"},
		{
			name: "llama-python", settings: llama(noLog), against: "llama-least-loaded",
			flags: []string{"--policy=python3 examples/policies/least_loaded.py"}, env: []string{"PYTHONPATH=python"},
		},
		{name: "llama-offload", settings: llama(offload...)},
		{name: "llama-offload-store", settings: llama(slices.Concat(offload, []string{store})...), against: "llama-offload"},
		{name: "llama-offload-store-petabyte", settings: llama(slices.Concat(offload, []string{petabyte})...), against: "llama-offload"},
		{name: "llama-buckets", settings: llama(slices.Concat(offload, buckets)...)},
		{name: "llama-pools", settings: llama(pools...)},
		{name: "llama-pools-kv-router", settings: append(llama(pools...), kvRouter, noLog)},
		{name: "llama-70b-stages", settings: named("llama-3.3-70b", "h200-sxm", 2, "engine.pipeline_parallel_size=2"), against: "llama"},
		{name: "deepseek-v3-ranks", settings: named("deepseek-v3", "h200-sxm", 1, "engine.dp_size=8", sglang), against: "deepseek-v3"},
		{name: "llama-drafts", settings: llama(drafts("eagle", eagleRates)), against: "llama"},
		{name: "llama-scaling", settings: llama("cluster.scaling={policy: slo, min: 8, max: 8, interval_ms: 10000}", "sla.ttft_ms=1000"), against: "llama"},
		{name: "16-runs", settings: pool(reference, 8, "sla.ttft_ms=1000"), sizes: 16, oneByOne: true, against: "chat"},
		{name: "fleet-of-16-sizes", settings: pool(reference, 8, "sla.ttft_ms=1000"), sizes: 16, against: "16-runs"},
	}
	for i := range list {
		w := &list[i]
		w.trace = chat
		if w.against == "" {
			w.against = "chat" + baselineSuffix
		}
	}
	return list
}

// hybrids are models with sliding windows or recurrent states, against a dense one.
func hybrids(chat source) (list []workload) {
	for _, backend := range []string{"vllm", "sglang"} {
		on := func(model string) []string { return named(model, "h200-sxm", 2, "engine.backend="+backend) }
		dense := "dense-" + backend
		list = append(list, workload{name: dense, trace: chat, settings: on("qwen3-32b")})
		for _, model := range []string{"gpt-oss-120b", "gemma-4-31b", "qwen3.6-35b-a3b", "nemotron-3-nano-30b-a3b"} {
			list = append(list, workload{name: "hybrid-" + model + "-" + backend, trace: chat, settings: on(model), against: dense})
		}
	}
	return list
}

// growth shows how cost follows the size of the work.
func growth() []workload {
	short, large := uniform(10_000, 512, 512, 5), uniform(100_000, 512, 512, 0.625)
	few := uniform(20_000, 2000, 40, 5)
	const leastOf1000 = "cluster={num_instances: 1000, router: {mode: least_tokens}}"
	paired := func(n int) []string {
		return llama("cluster.num_instances=null", "cluster.prefill.num_instances="+strconv.Itoa(n), "cluster.decode.num_instances="+strconv.Itoa(n))
	}
	// 1,000 faults of 200 ms: hangs and slowdowns, with 0, 10 and 334 crashes among them.
	faults := func(file string) []string { return pool(reference, 64, "cluster.faults.0.path=bench/testdata/"+file) }
	return []workload{
		{name: "uniform-10k-vllm", trace: short, settings: pool(real, 8), against: "uniform-10k"},
		{name: "uniform-10k-ranks", trace: short, settings: pool(reference, 1, "engine.dp_size=8"), against: "uniform-10k"},
		{name: "uniform-100k", trace: large, settings: pool(reference, 64), want: figures{87990.30067900053, 8743.233021406422, 0}, against: "uniform-10k"},
		{name: "uniform-100k-one-thread", trace: large, settings: pool(reference, 64), env: []string{"GOMAXPROCS=1"},
			want: figures{87990.30067900053, 8743.233021406422, 0}, against: "uniform-100k"},
		{name: "uniform-100k-faults", trace: large, settings: faults("faults.csv.gz"), against: "uniform-100k"},
		{name: "uniform-100k-10-crashes", trace: large, settings: faults("few-crashes.csv.gz"), against: "uniform-100k"},
		{name: "uniform-100k-334-crashes", trace: large, settings: faults("crashes.csv.gz"), against: "uniform-100k"},
		{name: "uniform-1m", trace: uniform(1_000_000, 512, 512, 1), settings: pool(reference, 64), against: "uniform-100k"},
		{name: "closed-loop", trace: uniform(1000, 1024, 128, 0), settings: pool(reference, 1, "arrival.mode=concurrency", "arrival.concurrency=16"),
			want: figures{74834.50896799992, 143.60551515299932, 0}},
		{name: "outputs-64", trace: uniform(1000, 512, 64, 40), settings: pool(reference, 1), want: figures{durationMs: 40380.64532499993}},
		{name: "outputs-4096", trace: uniform(1000, 512, 4096, 40), settings: pool(reference, 1),
			want: figures{durationMs: 479208.2456779982}, against: "outputs-64"},
		{name: "instances-10", trace: few, settings: llama("cluster.num_instances=10")},
		{name: "instances-1000", trace: few, settings: llama("cluster.num_instances=1000"), against: "instances-10"},
		{name: "instances-10-offload", trace: few, settings: llama("cluster.num_instances=10", "cluster.cache.l1_gib=64")},
		{name: "instances-1000-offload", trace: few, settings: llama("cluster.num_instances=1000", "cluster.cache.l1_gib=64"), against: "instances-10-offload"},
		{name: "instances-1000-offload-store", trace: few, settings: llama("cluster.num_instances=1000", "cluster.cache.l1_gib=64", petabyte), against: "instances-1000-offload"},
		{name: "instances-10-pools", trace: few, settings: paired(10)},
		{name: "instances-1000-pools", trace: few, settings: paired(1000), against: "instances-10-pools"},
		{name: "instances-1000-least-tokens", trace: few, settings: llama(leastOf1000, noLog), against: "instances-1000"},
		{name: "instances-1000-logged", trace: few, settings: llama(leastOf1000), against: "instances-1000-least-tokens"},
	}
}

// scales shows how cost follows the number of users, on a fleet that grows with them.
func scales(chat source) []workload {
	times := func(factor int) []string {
		return llama("arrival.scale="+strconv.Itoa(factor), "cluster.num_instances="+strconv.Itoa(8*factor))
	}
	return []workload{
		{name: "scale-2", trace: chat, settings: times(2), scale: 2, against: "llama"},
		{name: "scale-20", trace: chat, settings: times(20), scale: 20, against: "scale-2"},
	}
}

// populations show how cost follows the users and the time. Each instance has 25 users.
func populations() []workload {
	of := func(name string, users, windowS int, against string, more ...string) workload {
		settings := llama("arrival.users="+strconv.Itoa(users), "cluster.num_instances="+strconv.Itoa(users/25), "metrics.window_s="+strconv.Itoa(windowS),
			"cluster.router.mode=session_affinity", noLog)
		return workload{name: name, trace: agents(), users: users, against: against, settings: slices.Concat(settings, more)}
	}
	return []workload{
		of("users-200", 200, 1800, ""),
		of("users-2000", 2000, 1800, "users-200"),
		of("users-200-offload", 200, 1800, "users-200", host),
		of("users-200-offload-store", 200, 1800, "users-200-offload", host, store),
		of("users-200-for-5-hours", 200, 18_000, "users-200"),
	}
}

// longOutputs show that a generated block costs the same, however long the session before it is.
func longOutputs() []workload {
	of := func(name, against string, more ...string) workload {
		return workload{name: name, trace: reasoning(), against: against, settings: llama(append(more, noLog)...)}
	}
	return []workload{
		of("reasoning", ""),
		of("reasoning-kv-router", "reasoning", kvRouter),
		of("reasoning-offload", "reasoning", "cluster.num_instances=2", host),
		of("reasoning-offload-pools", "reasoning-offload", "cluster.num_instances=null", "cluster.prefill.num_instances=1", "cluster.decode.num_instances=2", host),
	}
}

// depth shows how cost follows the length of a queue and the turns of a session.
func depth() (list []workload) {
	for _, v := range [][]string{
		{"vllm"}, {"sglang", sglang}, {"kv-router", kvRouter}, {"estimated-ttft", "cluster.router.mode=estimated_ttft"},
		{"cache-aware", "cluster.router.mode=cache_aware"}, {"llm-d", "cluster.router.mode=llm_d"}, append([]string{"offload"}, offload...),
	} {
		name, settings := v[0], llama(append(v[1:], "cluster.num_instances=4", noLog)...)
		list = append(list,
			workload{name: "queue-2k-" + name, trace: uniform(2000, 2000, 40, 0.5), settings: settings},
			workload{name: "queue-20k-" + name, trace: uniform(20_000, 2000, 40, 0.5), settings: settings, against: "queue-2k-" + name},
			workload{name: "turns-20-" + name, trace: sessions(20), settings: settings},
			workload{name: "turns-2000-" + name, trace: sessions(2000), settings: settings, against: "turns-20-" + name},
		)
	}
	return list
}
