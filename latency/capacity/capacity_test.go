package capacity

import (
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

func mustDeploy(t testing.TB, model, weights string, l work.Layout) *work.Deployment {
	t.Helper()
	m, err := arch.Find(model)
	if err != nil {
		t.Fatal(err)
	}

	w := m.Weights
	if weights != "" {
		if w, err = arch.ParseWeights(weights); err != nil {
			t.Fatal(err)
		}
	}

	d, err := work.New(work.Deployment{Model: m, Layout: l, Weights: w, Cache: precision.BF16})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func mustFindGPU(t testing.TB, name string) *hardware.GPU {
	t.Helper()
	g, err := hardware.Find(name)
	if err != nil {
		t.Fatal(err)
	}
	return &g
}

// The examples use 16-token blocks, utilisation 0.9 and explicit reserves.
func TestBlocksMatchWorkedExamples(t *testing.T) {
	gpus := []string{"a100-sxm-80", "h100-sxm", "h200-sxm", "b200-sxm", "mi300x"}
	for _, c := range []struct {
		model, weights string
		tp             int
		reserveGB      float64
		blockMB        float64
		want           []int // 0: does not fit
	}{
		{"llama-3.1-8b", "", 1, 1.4, 2.10, []int{28195, 28152, 56090, 73857, 80080}},
		{"llama-3.1-70b", "", 4, 1.6, 1.31, []int{30299, 30230, 74931, 103358, 113314}},
		{"llama-3.1-70b", "fp8", 1, 1.4, 5.24, []int{483, 466, 11641, 18748, 21237}},
		{"llama-3.1-70b", "fp8", 2, 1.5, 2.62, []int{14786, 14752, 37102, 51316, 56294}},
		{"qwen3-14b", "", 1, 1.4, 2.62, []int{17415, 17381, 39731, 53945, 58923}},
		{"qwen3-30b-a3b", "", 1, 2.8, 1.57, []int{8091, 8033, 45284, 68973, 77270}},
		{"qwen3-30b-a3b", "fp8", 1, 2.8, 1.57, []int{27107, 27049, 64300, 87989, 96286}},
		{"deepseek-v3", "", 8, 3.6, 1.12, []int{0, 0, 42139, 75279, 86885}},
	} {
		d := mustDeploy(t, c.model, c.weights, work.Tensor(c.tp))
		for i, want := range c.want {
			s := Settings{Utilization: 0.9, BlockSize: 16, MaxTokens: 8192, MaxSeqs: 256, ReserveBytes: c.reserveGB * 1e9}
			b, err := Plan(d, mustFindGPU(t, gpus[i]), s)
			if want == 0 {
				if err == nil {
					t.Errorf("%s TP%d on %s: %d blocks, want none", c.model, c.tp, gpus[i], b.Blocks)
				}
				continue
			}

			// The reserves of the table are rounded to 0.1 GB.
			slack := 0.06e9/b.BlockBytes + 2
			if c.model == "deepseek-v3" { // the table shards projections that are really replicated
				slack = 1.1e9 / b.BlockBytes
			}
			if err != nil || math.Abs(float64(b.Blocks-want)) > slack || math.Abs(b.BlockBytes/1e6-c.blockMB) > 0.006 {
				t.Errorf("%s %s TP%d on %s: %d blocks of %.3f MB, want %d of %v, %v", c.model, c.weights, c.tp, gpus[i], b.Blocks, b.BlockBytes/1e6, want, c.blockMB, err)
			}
		}
	}
}

// Counts that real vLLM servers reported.
func TestBlocksMatchRealServers(t *testing.T) {
	for _, c := range []struct {
		model, gpu       string
		tp, tokens, seqs int
		want             int
	}{
		{"llama-2-7b", "h100-sxm", 1, 2048, 128, 7463},
		{"llama-2-70b", "h100-sxm", 4, 2048, 128, 30251},
		{"mistral-nemo-12b", "h100-sxm", 1, 2048, 128, 19251},
		{"mistral-nemo-12b", "h100-sxm", 2, 1024, 128, 48009},
		{"qwen2.5-7b", "h100-sxm", 1, 2048, 128, 65352},
		{"yi-34b", "h100-sxm", 2, 2048, 128, 20793},
		{"llama-3.1-8b", "rtx-4090", 1, 2048, 256, 2588},
	} {
		d := mustDeploy(t, c.model, "", work.Tensor(c.tp))
		b, err := Plan(d, mustFindGPU(t, c.gpu), Settings{Utilization: 0.9, BlockSize: 16, MaxTokens: c.tokens, MaxSeqs: c.seqs})

		if e := float64(b.Blocks)/float64(c.want) - 1; err != nil || math.Abs(e) > 0.02 {
			t.Errorf("%s on %s TP%d: %d blocks, want %d (%+.1f %%): %+v, %v", c.model, c.gpu, c.tp, b.Blocks, c.want, 100*e, b, err)
		}
	}
}

func TestOutOfMemorySuggestsMoreGPUs(t *testing.T) {
	s := Settings{Utilization: 0.9, BlockSize: 16, MaxTokens: 8192, MaxSeqs: 256}

	_, err := Plan(mustDeploy(t, "llama-3.1-70b", "", work.Sole()), mustFindGPU(t, "h100-sxm"), s)

	if short, ok := errors.AsType[*Shortage](err); !ok || (short.TP != 2 && short.TP != 4) {
		t.Error(err)
	}
}

func TestAShortageStatesTheGPUsMemoryAndAllGPUsOfItsAdvice(t *testing.T) {
	s, g := Settings{Rule: OfFree, Utilization: 0.9, BlockSize: 16, MaxTokens: 8192, MaxSeqs: 256}, mustFindGPU(t, "gb200")

	b, err := Plan(mustDeploy(t, "kimi-k2.5", "", work.Layout{TP: 1, DP: 2, PP: 1, ExpertTP: 1, ExpertEP: 2}), g, s)

	if short, ok := errors.AsType[*Shortage](err); b.Usable != g.Memory || !ok || short.GPUs != 4 || short.TP != 2 {
		t.Errorf("may use %g of %g: %v", b.Usable, g.Memory, err)
	}
}

// The parts sum to the usable memory.
func TestBreakdownAddsUp(t *testing.T) {
	for _, m := range arch.All() {
		layout := work.Layout{TP: 4, DP: 2, PP: 4, ExpertTP: 2, ExpertEP: 4}
		if m.Total() < 4e9 { // some have an odd number of heads
			layout = work.Sole()
		}
		d := mustDeploy(t, m.Name, "", layout)

		b, err := Plan(d, mustFindGPU(t, "b300-sxm"), Settings{Utilization: 0.9, BlockSize: 16, MaxTokens: 8192, MaxSeqs: 256})
		if err != nil {
			t.Errorf("%s: %v", m.Name, err)
			continue
		}

		if sum := b.Weights + b.Activations + b.Runtime + b.Positions + b.States + b.Cache; math.Abs(sum/b.Usable-1) > 1e-12 {
			t.Errorf("%s: %v of %v: %+v", m.Name, sum, b.Usable, b)
		}
		if used := float64(b.Blocks) * b.BlockBytes; used > b.Cache || used+b.BlockBytes < b.Cache {
			t.Errorf("%s: %d blocks: %+v", m.Name, b.Blocks, b)
		}
	}
}

// Sliding windows never yield fewer blocks than full attention, even if every layer has one.
func TestWindowsDoNotTakeMoreThanWholeContexts(t *testing.T) {
	s := Settings{Utilization: 0.9, BlockSize: 16, MaxTokens: 8192, MaxSeqs: 256}
	for _, gpus := range []int{1, 8} {
		d := mustDeploy(t, "gemma-4-26b-a4b", "", work.Tensor(gpus))
		b, err := Plan(d, mustFindGPU(t, "h100-sxm"), s)

		whole := *d.Model
		whole.Layers = slices.Clone(whole.Layers)
		for i := range whole.Layers {
			whole.Layers[i].Attention.Window = 0
		}
		all := *d
		all.Model = &whole
		w, wholeErr := Plan(&all, mustFindGPU(t, "h100-sxm"), s)

		if err != nil || wholeErr != nil || b.Blocks < w.Blocks || gpus == 8 && b.Blocks < 2*w.Blocks {
			t.Errorf("%d GPUs: %d blocks, %d without windows: %v, %v", gpus, b.Blocks, w.Blocks, err, wholeErr)
		}
	}

	d := mustDeploy(t, "llama-3.1-8b", "", work.Sole())
	m := *d.Model
	m.Layers = []arch.Layer{m.Layers[0]}
	m.Layers[0].Attention.Window = 4096 // as Mistral-7B-v0.1
	d.Model = &m
	if b, err := Plan(d, mustFindGPU(t, "h100-sxm"), s); err != nil || b.Blocks < 28000 {
		t.Errorf("%d blocks, %v", b.Blocks, err)
	}
}

// Linear-attention states are per request, so the error suggests lowering max_num_seqs.
func TestTooManyStatesSuggestFewerSequences(t *testing.T) {
	s := Settings{Utilization: 0.9, BlockSize: 16, MaxTokens: 8192, MaxSeqs: 1024}
	_, err := Plan(mustDeploy(t, "qwen3.6-35b-a3b", "", work.Sole()), mustFindGPU(t, "rtx-pro-6000"), s)

	if short, ok := errors.AsType[*Shortage](err); !ok || short.MaxSeqs != 256 {
		t.Error(err)
	}
}
