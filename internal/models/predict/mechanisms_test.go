package predict

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func onHardware(gpu, model string) latency.Settings {
	s := latency.Defaults()
	s.Model = "roofline"
	s.GPU = gpu
	s.ModelName = model
	return s
}

func TestEachEngineHasItsAllToAll(t *testing.T) {
	const gather = "allgather_reducescatter"
	for _, c := range []struct {
		rules, gpu    string
		ranks, groups int
		key, want     string
		assumed       bool
	}{
		{rules: "vllm-0.35", gpu: "h200", ranks: 8, groups: 8, want: gather},
		{rules: "vllm-0.35", gpu: "b200", ranks: 8, groups: 8, want: "nvlink_one_sided"},
		{rules: "vllm-0.35", gpu: "gb200", ranks: 32, groups: 32, want: "nvlink_one_sided"},
		{rules: "vllm-0.32", gpu: "b200", ranks: 8, groups: 8, want: gather},
		{rules: "vllm-0.35", gpu: "h200", ranks: 16, groups: 16, want: "deepep", assumed: true},
		{rules: "vllm-0.35", gpu: "h200", ranks: 16, groups: 16, key: gather, want: gather},
		{rules: "vllm-0.35", gpu: "h200", ranks: 16, groups: 16, key: "auto", want: gather},
		{rules: "vllm-0.35", gpu: "h200", ranks: 16, groups: 1, key: "deepep", want: gather},
		{rules: "sglang-1.0", gpu: "b200", ranks: 8, groups: 8, want: gather},
		{rules: "sglang-1.0", gpu: "gb200", ranks: 32, groups: 32, want: "deepep", assumed: true},
		{rules: "trtllm", gpu: "h200", ranks: 8, groups: 8, want: "nvlink_one_sided"},
		{rules: "trtllm", gpu: "h200", ranks: 16, groups: 16, want: "deepep"},
		{rules: "trtllm", gpu: "b200", ranks: 8, groups: 4, want: gather},
		{rules: "trtllm", gpu: "rtx-pro-6000", ranks: 8, groups: 8, want: gather},
		{
			rules:  "vllm-0.35",
			gpu:    "b200",
			ranks:  16,
			groups: 16,
			key:    "nvlink_one_sided",
			want:   "over 16 GPUs, because the link of b200-sxm joins only 8",
		},
	} {
		s := onHardware(c.gpu, "deepseek-v3")
		s.ExpertGPUs = c.groups
		s.AllToAll = c.key
		backend, _, _ := strings.Cut(c.rules, "-")
		d := latency.Deployment{Backend: backend, Rules: c.rules, TensorParallel: 1, DataParallel: c.ranks}

		var got string
		if m, err := latency.NewFor(s, d); err != nil {
			got = err.Error()
		} else {
			got = latency.Predicts(m)
		}

		if !strings.Contains(got, " "+c.want) || uncachedLoader.AssumesDeepEP(s, d) != c.assumed {
			t.Errorf("%+v: %s, assumed %v", c, got, uncachedLoader.AssumesDeepEP(s, d))
		}
	}
}

func TestTheSchedulerTakesTimeOnlyWithoutOverlap(t *testing.T) {
	ms := func(serial bool, hostUs float64) float64 {
		s := onHardware("h100", "llama-3.1-8b")
		s.HostUs = hostUs
		m, err := latency.NewFor(s, latency.Deployment{
			Backend:        "vllm",
			TensorParallel: 1,
			DataParallel:   1,
			Serial:         serial,
		})
		if err != nil {
			t.Fatal(err)
		}
		d, _ := m.Cost(&latency.Pass{DecodeSeqs: 100, DecodeNew: 100, DecodeContext: 50000, Sampled: 100})
		return d.Ms()
	}

	serialMs := ms(true, 0)
	overlappedMs := ms(false, 0)
	statedHostMs := ms(true, 500)

	if loss := serialMs / overlappedMs; loss < 1.03 || loss > 1.2 || statedHostMs != overlappedMs {
		t.Errorf("%v ms with overlap, %v without, %v before the user's own time", overlappedMs, serialMs, statedHostMs)
	}
}

func TestEveryPromptTokenIsTokenized(t *testing.T) {
	for _, c := range []struct {
		gpu            string
		request, token *float64
		ids            bool
		wantUs         float64
	}{
		{gpu: "b300", request: nil, token: nil, wantUs: 1.7},
		{gpu: "h200", request: nil, token: nil, wantUs: 2.21},
		{gpu: "b300", request: nil, token: nil, ids: true, wantUs: 0.3},
		{gpu: "b300", request: new(5000.0), token: nil, wantUs: 0},
		{gpu: "b300", request: new(5000.0), token: new(4.0), wantUs: 4},
		{gpu: "b300", request: nil, token: new(0.0), ids: true, wantUs: 0},
	} {
		s := onHardware(c.gpu, "llama-3.1-8b")
		s.RequestUs, s.PromptTokenUs = c.request, c.token
		m, err := latency.NewFor(s, singleRankVLLM)
		if err != nil {
			t.Fatal(err)
		}

		got := s.Front(m)
		if f := s.VaryingFront(m); f != nil {
			got = f.For(c.ids).At(0, 1000)
		}

		if math.Abs(got-s.Front(m)-c.wantUs) > 1e-9 {
			t.Errorf("%+v: 1,000 tokens take %v ms, none %v", c, got, s.Front(m))
		}
	}
}

func TestSpeculationTakesMemoryAndSlots(t *testing.T) {
	plan := func(method string, tp, dp int) (capacity.Breakdown, int) {
		s := onHardware("b200", "deepseek-v3")
		d := latency.Deployment{
			Backend:        "sglang",
			TensorParallel: tp,
			DataParallel:   dp,
			Draft:          latency.Draft{Method: method, Tokens: 2},
		}
		c, err := uncachedLoader.Choose(s, d, capacity.Settings{})
		if err != nil {
			t.Fatal(err)
		}
		b, _ := uncachedLoader.Memory(s, d, c.Settings)
		return b, c.MaxSeqs
	}

	plain, seqs := plan("ngram", 8, 1)
	drafting, _ := plan("mtp", 8, 1)
	// DeepSeek-V3's MTP layer has 11.5 billion parameters in fp8, and is a 62nd layer with a cache.
	addedBytes := drafting.Weights - plain.Weights
	cacheRatio := drafting.TokenBytes / plain.TokenBytes
	if addedBytes < 1.4e9 || addedBytes > 1.8e9 || math.Abs(cacheRatio-62.0/61) > 1e-9 {
		t.Errorf("without a draft model %+v, with one %+v", plain, drafting)
	}

	if _, each := plan("mtp", 1, 8); seqs != 128 || each != 16 {
		t.Errorf("%d requests at once, %d on each of 8 ranks", seqs, each)
	}
}

func TestTablesOfAnotherDeploymentAreRefused(t *testing.T) {
	const example = "../../../examples/recorded/profile"
	bare := filepath.Join(t.TempDir(), "tp1")
	expect.NoError(t, os.CopyFS(bare, os.DirFS(example)))
	expect.NoError(t, os.Remove(filepath.Join(bare, DescriptionFile)))

	for _, c := range []struct {
		folder, gpu, model, weights string
		tp                          int
		want                        string
	}{
		{example, "GeForce RTX 4090", "meta-llama/Llama-3.1-8B", "", 1, "<nil>"},
		{example, "rtx-4090", "llama-3.1-8b", "", 2, "measured with tensor_parallel_size 1"},
		{example, "rtx-4090", "llama-3.1-8b", "fp8", 1, "measured with weights bf16"},
		{example, "rtx-4090", "qwen3-8b", "", 1, "measured with model_name llama-3.1-8b"},
		{example, "h100", "llama-3.1-8b", "", 1, "measured with gpu rtx-4090"},
		{bare, "rtx-4090", "llama-3.1-8b", "fp8", 1, "<nil>"},
		{bare, "rtx-4090", "llama-3.1-8b", "", 2, "according to the folder's name"},
	} {
		s := onHardware(c.gpu, c.model)
		s.Model = "table"
		s.Path = c.folder
		s.Weights = c.weights

		_, err := latency.NewFor(s, latency.Deployment{Backend: "vllm", TensorParallel: c.tp, DataParallel: 1})

		expect.Says(t, c, fmt.Sprint(err), c.want)
		expect.Equal(t, fmt.Sprint(c, ": undescribed"), Undescribed(s), c.folder == bare)
	}
}
