package roofline

import (
	"math"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/work"
)

// wideEPSetup returns DeepSeek-V3 with one expert-parallel rank on each of n H100.
func wideEPSetup(t testing.TB, engine string, n int, x work.Exchange, twoBatches bool) Setup {
	s := catalogueSetup(t, "deepseek-v3", "h100-sxm", "", engine, work.Layout{TP: 1, DP: n, PP: 1, ExpertTP: 1, ExpertEP: n})
	s.Deployment.Exchange, s.Deployment.Domain, s.TwoBatches = x, s.GPU.Domain, twoBatches
	return s
}

// layerUs returns the time of an operator in one of DeepSeek-V3's expert layers.
func layerUs(m *Model, p *latency.Pass, name string) float64 {
	lines := m.Explain(p)
	return lines[slices.IndexFunc(lines, func(l Line) bool { return l.Name == name })].Ms * 1000 / 58
}

// The figures are those of DeepEP's README for 128 tokens on each GPU and 50 GB/s between nodes.
func TestLowLatencyKernelsAgreeWithDeepEP(t *testing.T) {
	for gpus, want := range map[int][2]float64{
		16:  {118, 195},
		32:  {155, 273},
		64:  {173, 314},
		128: {192, 369},
		256: {194, 360},
	} {
		m := mustNewModel(t, wideEPSetup(t, "sglang", gpus, work.DeepEP, false))
		for i, name := range []string{"dispatch", "combine"} {
			if got := layerUs(m, decodePass(128, 100), name); math.Abs(got/want[i]-1) > 0.1 {
				t.Errorf("%s over %d GPUs: %.0f µs, want %v", name, gpus, got, want[i])
			}
		}
	}
}

func TestPromptsCrossTheNetworkOnceForEachNode(t *testing.T) {
	us := func(x work.Exchange) float64 {
		return layerUs(mustNewModel(t, wideEPSetup(t, "sglang", 16, x, false)), prefillPass(4096, 0), "combine")
	}

	// Nearly every token goes to the other node: 4,096 × 7,168 × 2 bytes at 45 GB/s. Half of its 8 experts are there.
	if got := us(work.DeepEP); got != us(work.HighThroughput) || got < 1300 || got > 1500 || us(work.LowLatency) < 4*1300 {
		t.Errorf("%v µs, with one copy for each expert %v", got, us(work.LowLatency))
	}
}

func TestTwoBatchesPayOnlyForLargeSteps(t *testing.T) {
	gain := func(engine string, p *latency.Pass) float64 {
		return mustPredictMs(t, mustNewModel(t, wideEPSetup(t, engine, 64, work.DeepEP, false)), p) / mustPredictMs(t, mustNewModel(t, wideEPSetup(t, engine, 64, work.DeepEP, true)), p)
	}

	for _, p := range []*latency.Pass{prefillPass(16384, 0), decodePass(256, 2000)} {
		if g := gain("sglang", p); g < 1.1 || g > 1.42 {
			t.Errorf("%d prompt tokens, %d decodes: gain %v", p.PrefillNew, p.DecodeNew, g)
		}
	}

	if few := decodePass(16, 2000); gain("sglang", few) > 0.9 || gain("vllm", few) != 1 {
		t.Errorf("16 decodes: gain %v, below vLLM's threshold %v", gain("sglang", few), gain("vllm", few))
	}
}

func TestRanksArePaddedWhereTheEngineDoes(t *testing.T) {
	for _, c := range []struct {
		engine      string
		twoBatches  bool
		large, next *latency.Pass
		want        int64
	}{
		{"vllm", false, decodePass(64, 9), decodePass(3, 9), 64},
		{"vllm", false, prefillPass(500, 0), decodePass(3, 9), 500}, // a piecewise graph
		{"vllm", false, prefillPass(4000, 0), decodePass(3, 9), 3},
		{"vllm", true, prefillPass(4000, 0), decodePass(3, 9), 3},
		{"vllm", true, prefillPass(4000, 0), prefillPass(600, 0), 4000},
		{"vllm-eager", false, decodePass(64, 9), decodePass(3, 9), 3},
		{"sglang", false, prefillPass(500, 0), decodePass(3, 9), 3},
		{"sglang", false, decodePass(600, 9), decodePass(400, 9), 600},
		{"sglang", false, decodePass(600, 9), decodePass(3, 9), 3},
		{"trtllm", false, prefillPass(500, 0), &latency.Pass{}, 0},
		{"trtllm", false, decodePass(64, 9), &latency.Pass{}, 64},
	} {
		ranks := append(slices.Repeat([]latency.Pass{*c.next}, 7), *c.large)
		for i := range ranks {
			ranks[i].Padded = c.large.PrefillNew + c.large.DecodeNew
		}
		if got := mustNewModel(t, wideEPSetup(t, c.engine, 8, work.DeepEP, c.twoBatches)).PaddedTokens(ranks)[0]; got != c.want {
			t.Errorf("%s, two batches %v, beside %d tokens: %d, want %d", c.engine, c.twoBatches, ranks[0].Padded, got, c.want)
		}
	}
}
