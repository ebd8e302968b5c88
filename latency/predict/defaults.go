package predict

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// server holds the defaults of one version of a real server.
type server struct {
	backend, rules string
	block          int
	utilization    float64 // 0: see staticFraction
	rule           capacity.Rule
	scheme         capacity.Scheme
	tiers          []tier
	oneSided       bool // it picks the one-sided all-to-all on Blackwell
	breakable      bool // it runs prompts in SGLang's breakable CUDA graphs
}

// tier holds the defaults for a class of GPUs. The first match wins.
type tier struct {
	name         string  // substring of the GPU name
	gib          float64 // minimum memory
	tokens, seqs int
	graphs       [2]int // SGLang's largest decode graph, for < 4 and ≥ 4 GPUs
}

// servers lists the newest version of each backend first. Sources: vLLM CacheConfig and
// EngineArgs.get_batch_defaults; SGLang handle_gpu_memory_settings. SGLang runs 2,048 to 4,096
// requests depending on its pool; this table uses 2,048. The aisimulate rules have no row, because
// their defaults do not depend on the GPU.
var servers = []server{
	{"vllm", "vllm-0.36", 64, 1, capacity.Measured, capacity.Grouped, vllmTiersWithGB10, true, false},
	{"vllm", "vllm-0.35", 64, 1, capacity.Measured, capacity.Grouped, vllmTiersWithGB10, true, false},
	{"vllm", "vllm-0.32", 16, vllmUtilization, capacity.OfAll, capacity.Reserved, vllmTiers, false, false},
	{"sglang", "sglang-1.0", 1, 0, capacity.Static, capacity.Separate, sglangTiers(128, 128), false, true},
	{"sglang", "sglang-0.5", 1, 0, capacity.Static, capacity.Separate, sglangTiers(48, 32), false, false},
}

// vllmUtilization is vLLM's default memory share without the extensible KV cache.
const vllmUtilization = 0.92

// earlierUtilization is that share in the versions for which the presets of old vLLM stand.
const earlierUtilization = 0.9

var vllmTiers = []tier{
	{name: "tpu-v6e", tokens: 1024, seqs: 256},
	{name: "tpu-v5e", tokens: 512, seqs: 256},
	{name: "tpu-v5p", tokens: 256, seqs: 1024},
	{gib: 160, tokens: 16384, seqs: 1024},
	{name: "a100", tokens: 2048, seqs: 256},
	{gib: 70, tokens: 8192, seqs: 1024},
	{tokens: 2048, seqs: 256},
}

var vllmTiersWithGB10 = append([]tier{{name: "gb10", tokens: 2048, seqs: 256}}, vllmTiers...)

func sglangTiers(graphsFrom20, graphsFrom35 int) []tier {
	return []tier{
		{"", 160, 16384, 2048, [2]int{512, 512}},
		{"", 60, 8192, 2048, [2]int{256, 512}},
		{"", 35, 4096, 2048, [2]int{graphsFrom35, 160}},
		{"", 20, 4096, 2048, [2]int{graphsFrom20, 160}},
		{"", 0, 2048, 2048, [2]int{8, 8}},
	}
}

// findServer returns the version that a deployment names, or else the backend's newest.
func findServer(d latency.Deployment) *server {
	for i := range servers {
		if v := &servers[i]; v.backend == d.Backend && (d.Rules == "" || d.Rules == v.rules) {
			return v
		}
	}
	return nil
}

func (v *server) tier(g *hardware.GPU) (t tier) {
	for _, t = range v.tiers {
		if strings.Contains(g.Name, t.name) && g.Memory >= t.gib*(1<<30) {
			break
		}
	}
	return t
}

// Choice holds the settings that a real server picks for a model on a GPU.
type Choice struct {
	capacity.Settings
	// ServerSeqs is the server's default MaxSeqs if Reprise had to lower it, otherwise 0. Only
	// the scheme [capacity.Reserved] needs that.
	ServerSeqs int
	// Speculative is set if the server lowers its default MaxSeqs for speculative decoding.
	Speculative bool
	// RankGraphs is the size of the decode graphs for which SGLang's default Utilization leaves room on
	// all data-parallel ranks, or 0. With many ranks, they take most of the memory.
	RankGraphs int
}

// speculativeSeqs is SGLang's max_running_requests under speculative decoding, over all ranks
// (arg_groups/speculative_hook.py).
const speculativeSeqs = 48

// batchedExpertTokens is vLLM's default token budget with DeepEP's low-latency kernels
// (DEFAULT_MAX_NUM_BATCHED_TOKENS_FOR_BATCHED_DP).
const batchedExpertTokens = 256

// Choose is [Choose] on the loaded GPU and model.
func (l *Loader) Choose(s latency.Settings, d latency.Deployment, set capacity.Settings) (Choice, error) {
	c, v := Choice{Settings: set}, findServer(d)
	gpu, spread, err := l.place(s, d)
	if err != nil || v == nil {
		return c, err
	}
	v = v.on(&gpu, set.Connector)
	v.reserve(&c.Settings, s, d, spread, &gpu)
	t, block := v.tier(&gpu), v.block
	c.Drafter = spread.Drafter(d.Draft)
	c.Speculative = v.backend == "sglang" && d.Draft.Tokens > 0 && set.MaxSeqs == 0
	if c.Speculative {
		t.seqs = max(1, speculativeSeqs/spread.Layout.DP)
	}
	if v.backend == "vllm" && spread.Exchange == work.LowLatency {
		t.tokens = batchedExpertTokens
	}
	if v.backend == "sglang" {
		block = sglangPage(spread.Model, &gpu)
	}
	if v.backend == "vllm" {
		t.tokens = max(t.tokens, set.MaxSeqs) // a pass must have a token for every sequence
		ofAttention := max(attentionBlock(block, spread, &gpu), sparseBlock(spread.Model, gpu.Generation == "hopper"))
		block = capacity.HybridBlock(spread, ofAttention)
		t.seqs = min(t.seqs, cmp.Or(set.MaxTokens, t.tokens))
	}
	c.BlockSize = cmp.Or(set.BlockSize, block)
	c.MaxTokens = cmp.Or(set.MaxTokens, t.tokens)
	c.MaxSeqs = cmp.Or(set.MaxSeqs, t.seqs)
	c.Utilization = cmp.Or(set.Utilization, v.utilization)
	if v.old(s) {
		c.Utilization = cmp.Or(set.Utilization, earlierUtilization)
	}
	if c.Utilization == 0 {
		graph := v.decodeGraph(t, spread.Layout, set.MaxSeqs)
		c.Utilization = math.Round(1000*staticFraction(&gpu, spread, graph, c.MaxTokens)*visionShare(spread.Model)) / 1000
		if spread.Layout.DP > 1 {
			c.RankGraphs = graph
		}
	}
	if set.MaxSeqs == 0 {
		c.MaxSeqs = capacity.Sequences(spread, &gpu, c.Settings)
		if c.MaxSeqs < t.seqs {
			c.ServerSeqs = t.seqs
		}
	}
	return c, nil
}

// decodeGraph returns the requests in SGLang's largest decode graph. Version 1.0 sizes it by a stated
// max_running_requests, which is seqs for each rank. Reprise follows that where it frees much memory:
// for smaller graphs under attention data parallelism.
func (v *server) decodeGraph(t tier, l work.Layout, seqs int) int {
	graph := t.graphs[0]
	if l.StageGPUs() >= 4 {
		graph = t.graphs[1]
	}
	if v.rules == "sglang-1.0" && l.DP > 1 && seqs > 0 {
		return min(graph, seqs)
	}
	return graph
}

// staticFraction is SGLang's default mem_fraction_static: the memory less a reserve for
// activations, collectives and decode graphs, in MiB (handle_mem_fraction_static). SGLang's own has no
// floor, and is negative with 32 ranks of 80 GiB.
func staticFraction(g *hardware.GPU, d *work.Deployment, graph, chunk int) float64 {
	l := d.Layout
	reserve := 512 + max(chunk, 2048)*3/2 + 128*l.GPUs() + 2*graph
	if l.DP > 1 {
		reserve += 3 * graph * l.DP
		if graph > 300 {
			reserve += 3 * graph * l.DP / 2
		}
	}
	if g.Memory > 60<<30 {
		reserve = max(reserve, 10<<10)
	}
	if d.Exchange != work.Gather && d.Exchange != work.OneSided { // DeepEP's buffers
		reserve += 2 << 10
	}
	return max(0.1, math.Round(1000*(1-float64(reserve)*(1<<20)/g.Memory))/1000)
}

// cacheFormat returns the KV cache format: the explicit setting, or else the default of the engine
// or checkpoint.
func cacheFormat(name, backend string, d *work.Deployment, g *hardware.GPU) (precision.Format, error) {
	f, blackwell := cmp.Or(d.Model.Cache, precision.BF16), g.Generation == "blackwell"
	var err error
	switch {
	case name != "" && name != "auto":
		f, err = precision.Find(name)
	case prefersFP8(backend, d.Model, g):
		f = precision.FP8
	}
	if f == precision.FP8 {
		f.Bytes = fp8Bytes(d.Model, blackwell)
	}
	return f, err
}

// widen keeps in fp32 what would have 16 bits.
func widen(d *work.Deployment) {
	for c, f := range d.Weights {
		if f == precision.BF16 {
			d.Weights[c] = precision.FP32
		}
	}
	if d.Cache == precision.BF16 {
		d.Cache = precision.FP32
	}
}

// prefersFP8 reports whether an engine keeps a model's KV cache in fp8 unless it is told otherwise: vLLM's
// GlmMoeDsaForCausalLM and Glm5NextModelConfig, and SGLang's _dsa_kv_cache_dtype_default and
// _muse_spark_overrides. The attention sinks of Hy4 need bf16.
func prefersFP8(backend string, m *arch.Model, g *hardware.GPU) bool {
	sparse := slices.ContainsFunc(m.Layers, func(l arch.Layer) bool { return l.Attention.Index != nil && l.Attention.Latent != nil })
	switch backend {
	case "vllm":
		return sparse && g.Generation == "blackwell" && (m.Type == "glm_moe_dsa" || m.Type == "glm5_next")
	case "sglang":
		recent := strings.HasPrefix(g.Generation, "blackwell") || g.Generation == "cdna4"
		return sparse && recent && !strings.HasPrefix(m.Type, "hy_v4") || m.Type == "muse_spark"
	}
	return false
}
