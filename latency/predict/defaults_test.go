package predict

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/roofline"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/setting"
)

func TestAModelIsServedWithTheStatedContextAndWithoutItsEncoder(t *testing.T) {
	m := &arch.Model{Positions: 100, Others: 1000, Vision: arch.Vision{Layers: 2, Hidden: 5}} // 12 × 2 × 5² parameters
	for want, s := range map[string]latency.Settings{"100 1000 2": {}, "7 1000 2": {Positions: 7}, "100 400 0": {TextOnly: true}} {
		got := withServerFlags(m, s)
		expect.Same(t, want, fmt.Sprint(got.Positions, got.Others, got.Vision.Layers), want)
	}
}

func TestSGLangReservesMemoryForChunksGraphsAndBuffers(t *testing.T) {
	for _, c := range []struct {
		gib              float64
		dp, graph, chunk int
		exchange         work.Exchange
		reserveMiB       float64
	}{
		{20, 1, 100, 1000, work.Gather, 512 + 3072 + 128 + 200},
		{60, 1, 100, 4096, work.OneSided, 512 + 6144 + 128 + 200},
		{61, 1, 100, 4096, work.Gather, 10240},
		{20, 2, 300, 2048, work.Gather, 512 + 3072 + 256 + 600 + 1800},
		{20, 2, 400, 2048, work.DeepEP, 512 + 3072 + 256 + 800 + 3600 + 2048},
		{4, 1, 100, 2048, work.Gather, 0.9 * 4096},
	} {
		d := &work.Deployment{
			Layout:   work.Layout{TP: 1, DP: c.dp, PP: 1},
			Exchange: c.exchange,
		}
		expect.Same(t, c, fmt.Sprintf("%.3f", staticFraction(&hardware.GPU{Memory: c.gib * (1 << 30)}, d, c.graph, c.chunk)), fmt.Sprintf("%.3f", 1-c.reserveMiB/1024/c.gib))
	}

	for _, c := range []struct {
		rules               string
		tp, dp, seqs, graph int
	}{
		{"sglang-1.0", 3, 1, 9, 100},
		{"sglang-1.0", 4, 1, 9, 500},
		{"sglang-1.0", 1, 4, 9, 9},
		{"sglang-1.0", 1, 4, 0, 500},
		{"sglang-1.0", 1, 2, 999, 100},
		{"sglang-0.5", 1, 4, 9, 500},
	} {
		expect.Same(t, c, (&serverDefaults{ruleSet: c.rules}).maxDecodeGraph(gpuTier{maxGraphSeqs: [2]int{100, 500}}, work.Layout{TP: c.tp, DP: c.dp, PP: 1}, c.seqs), c.graph)
	}
}

func TestSomeEnginesKeepASparseCacheInFP8ByDefault(t *testing.T) {
	sparse := arch.Attention{Index: &arch.Index{}, Latent: &arch.Latent{}}
	for _, c := range []struct {
		backend, model, generation string
		attention                  arch.Attention
		want                       bool
	}{
		{"vllm", "glm_moe_dsa", "blackwell", sparse, true},
		{"vllm", "glm5_next", "blackwell", sparse, true},
		{"vllm", "glm5_next", "hopper", sparse, false},
		{"vllm", "other", "blackwell", sparse, false},
		{"vllm", "glm5_next", "blackwell", arch.Attention{Latent: sparse.Latent}, false},
		{"sglang", "other", "blackwell-consumer", sparse, true},
		{"sglang", "other", "cdna4", sparse, true},
		{"sglang", "muse_spark", "hopper", arch.Attention{}, true},
		{"sglang", "other", "hopper", sparse, false},
		{"sglang", "hy_v4", "blackwell", sparse, false},
		{"sglang", "other", "blackwell", arch.Attention{Index: sparse.Index}, false},
	} {
		m := &arch.Model{Type: c.model, Layers: []arch.Layer{{Attention: c.attention}}}
		expect.Same(t, []string{c.backend, c.model, c.generation}, prefersFP8(c.backend, m, &hardware.GPU{Generation: c.generation}), c.want)
	}
}

func TestOnlyTheServersOwnMethodOrANamedOneLeavesGatheringWithinANode(t *testing.T) {
	for _, c := range []struct {
		backend, gpu, key string
		tp, dp            int
		twoBatches        bool
		want              work.Exchange
	}{
		{"trtllm", "h200", "auto", 1, 8, false, work.OneSided},
		{"sglang", "h200", "auto", 8, 1, false, work.Gather},
		{"sglang", "h200", "", 16, 1, false, work.Gather},
		{"sglang", "h200", "deepep", 8, 1, false, work.DeepEP},
		{"sglang", "h200", "", 8, 1, true, work.DeepEP},
		{"vllm", "h200", "deepep", 8, 1, false, work.Gather},
		{"vllm", "b200", "nvlink_one_sided", 1, 8, false, work.OneSided},
		{"vllm", "a100", "", 1, 16, false, work.Gather},
	} {
		s := onHardware(c.gpu, "deepseek-v3")
		s.AllExpertGPUs, s.AllToAll, s.TwoBatches = true, c.key, c.twoBatches

		w, err := Deployment(s, latency.Deployment{
			Backend:        c.backend,
			TensorParallel: c.tp,
			DataParallel:   c.dp,
		})
		expect.NoError(t, err)
		expect.Same(t, c, w.Exchange, c.want)
	}

	for key, want := range map[string]string{"": "", "deepep_low_latency": "", "auto": "two_batch_overlap", "x": "all2all_backend"} {
		var p setting.Problems
		validateExchange(latency.Settings{AllToAll: key, TwoBatches: true}, &p)
		expect.Says(t, key, p.Err(), want)
	}
}

func TestAConnectorKeepsTheExtensibleCacheOnlyInARack(t *testing.T) {
	for _, c := range []struct {
		generation string
		domain     int
		connector  bool
		want       capacity.Rule
	}{
		{"blackwell", 9, true, capacity.Measured},
		{"blackwell", 8, true, capacity.OfAll},
		{"hopper", 72, true, capacity.OfAll},
		{"hopper", 8, false, capacity.Measured},
	} {
		expect.Same(t, c, serverDefaults{memoryRule: capacity.Measured}.forGPU(&hardware.GPU{Generation: c.generation, Domain: c.domain}, c.connector).memoryRule, c.want)
	}

	expect.Same(t, "SGLang", serverDefaults{memoryRule: capacity.Static}.forGPU(&hardware.GPU{}, true).memoryRule, capacity.Static)
}

func TestSGLangsPageFollowsTheAttention(t *testing.T) {
	index := &arch.Index{Pool: 4}
	for i, c := range []struct {
		model     string
		attention arch.Attention
		want      int
	}{
		{"", arch.Attention{Compression: arch.Compression{Ratio: 4}}, 256},
		{"minimax_m3", arch.Attention{Index: index}, 128},
		{"minimax_m3", arch.Attention{}, 64},
		{"", arch.Attention{Index: index, Latent: &arch.Latent{}}, 4 * 64},
		{"", arch.Attention{Index: index}, 64},
		{"", arch.Attention{HeadDim: 256}, 64},
		{"", arch.Attention{HeadDim: 257}, 1},
	} {
		m := &arch.Model{Type: c.model, Layers: []arch.Layer{{Attention: c.attention}}}
		expect.Same(t, i, sglangPageSize(m, &hardware.GPU{Generation: "blackwell"}), c.want)
	}
}

func TestCurrentSGLangPaysTheHostOnceForAllDraftsInAGraph(t *testing.T) {
	for _, c := range []struct {
		rules, method string
		graphs        *int
		serial        bool
		want          float64
	}{
		{"sglang-1.0", "mtp", nil, false, 2},
		{"sglang-1.0", "eagle", new(8), false, 2},
		{"sglang-1.0", "ngram", nil, false, 8},
		{"sglang-1.0", "mtp", new(0), false, 8},
		{"sglang-1.0", "mtp", nil, true, 8},
		{"sglang-0.5", "mtp", nil, false, 8},
	} {
		made := roofline.Setup{Engine: roofline.Engine{Name: "sglang"}}
		made.Factors[roofline.Drafting] = 8
		d := latency.Deployment{
			Backend: "sglang",
			Rules:   c.rules,
			Serial:  c.serial,
			Draft:   latency.Draft{Method: c.method, Tokens: 3},
		}

		applyCurrentSGLang(latency.Settings{GraphTokens: c.graphs}, d, &made)

		expect.Near(t, c, made.Factors[roofline.Drafting], c.want)
	}
}

func TestExpertsInTheHostAndTheirCopiesMustExist(t *testing.T) {
	// Mixtral has 8 experts in a layer, and each can have a copy on the other rank.
	for i, c := range []struct {
		experts latency.Experts
		want    string
	}{
		{latency.Experts{InHost: 8, HostGBps: 3}, ""},
		{latency.Experts{InHost: 9}, "at most the 8 experts"},
		{latency.Experts{Redundant: 8, Placement: "balanced"}, ""},
		{latency.Experts{Redundant: 9, Placement: "balanced"}, "at most 8 with expert_parallel_size 2"},
		{latency.Experts{InHost: 1}, "host_gbps"},
	} {
		s := onHardware("h200", "mixtral-8x7b")
		s.AllExpertGPUs = true
		d, err := Deployment(s, latency.Deployment{Backend: "vllm", TensorParallel: 2, DataParallel: 1})
		expect.NoError(t, err)

		expect.Says(t, i, placeExperts(d, &c.experts, 0), c.want)
		if c.experts.HostGBps > 0 {
			expect.Same(t, "the link", d.Placement.Host, 3e9)
			expect.Says(t, "about", d.Placement.About, "placement linear, 8 of each layer in host memory")
		}
	}
}
