package servercmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/latency/arch"
)

func TestChangesKeepTheUsersOtherWords(t *testing.T) {
	const (
		tp, dp, ep = "engine.tensor_parallel_size=", " engine.dp_size=", " latency.expert_parallel_size="
		dense, moe = "llama-3.1-8b", "deepseek-v3"
	)

	for _, c := range []struct {
		engine, model, flags, set string
		engines                   int
		want                      string
	}{
		{"vllm", dense, "--api-key K -tp 2 --max-model-len 8k", tp + "2 engine.max_model_len=8000", 1, "--api-key K -tp 2 --max-model-len 8k"},
		{"vllm", dense, "--port 1", tp + "1", 1, "--port 1"},
		{"vllm", dense, "--port 1 --tensor_parallel=2", tp + "4 engine.max_num_batched_tokens=512", 1, "--max-num-batched-tokens=512 --port 1 --tensor_parallel=4"},
		{"vllm", dense, "-tp $TP", tp + "1", 1, "-tp 1"},
		{"vllm", dense, "--enable-prefix-caching", "engine.enable_prefix_caching=false", 1, "--no-enable-prefix-caching"},
		{"vllm", dense, "-dp 4 -dpl 4", tp + "1", 1, "-dpl 1"},
		{"vllm", dense, "-dp 4", tp + "2", 4, "--tensor-parallel-size=2 -dp 4"},
		{"vllm", moe, "-dp 8 -ep -sc.method=mtp", tp + "8" + dp + "1" + ep + "1", 1, "--tensor-parallel-size=8 -sc.method=mtp"},
		{"sglang", moe, "--tp 8 --dp 8 --enable-dp-attention --max-running-requests 64", tp + "1" + dp + "4", 1, "--tp 4 --dp 4 --enable-dp-attention --max-running-requests 32"},
		{"sglang", moe, "--tp 8 --moe-a2a-backend deepep", tp + "8" + ep + "1", 1, "--tp 8"},
		{"vllm", moe, "-tp 8 -ep --moe-backend deep_gemm_mega_moe", tp + "4" + ep + "1", 1, "-tp 4"},
		{"vllm", moe, "-tp 8 -ep --moe-backend deep_gemm_mega_moe", tp + "4" + ep + "4", 1, "-tp 4 -ep --moe-backend deep_gemm_mega_moe"},
		{"vllm", moe, "-tp 8 -ep --enable-eplb --eplb-config.num_redundant_experts 8 --moe-backend deep_gemm", tp + "8" + ep + "1", 1, "-tp 8 --moe-backend deep_gemm"},
		{"vllm", moe, `-tp 8 -sc '{"method":"mtp","draft_tensor_parallel_size":8}'`, tp + "4", 1, `-tp 4 -sc {"method":"mtp","draft_tensor_parallel_size":4}`},
		{"sglang", moe, "--tp 8 --attn-dp-size 8 --ep 8 --enable-dp-lm-head --enable-eplb --enable-two-batch-overlap --moe-dense-tp-size 1", tp + "8" + dp + "1" + ep + "1", 1, "--tp 8 --moe-dense-tp-size 1"},
		{"sglang", moe, "--tp 8 --moe-dense-tp-size 8 --attn-cp-size 8 --enable-prefill-cp", tp + "4", 1, "--tp 4"},
		{
			engine: "sglang", model: dense, flags: "--disaggregation-mode decode", engines: 1,
			set: "engine.enable_prefix_caching=true", want: "--" + decodeCacheFlag + " --disaggregation-mode decode",
		},
		{"sglang", dense, "--chunked-prefill-size 32768", "engine.sglang.chunked_prefill_size=512", 1, "--max-prefill-tokens=32768 --chunked-prefill-size 512"},
	} {
		command, err := parseOne(c.engine+" serve "+c.model+" "+c.flags, readFile)
		if err != nil {
			t.Fatal(err)
		}

		settings := map[string]json.RawMessage{}
		for assignment := range strings.FieldsSeq(c.set) {
			key, value, _ := strings.Cut(assignment, "=")
			settings[key] = json.RawMessage(value)
		}
		model, _ := arch.Find(c.model)

		r, err := command.Changes(model, settings, c.engines)
		if err == nil {
			command, err = command.With(r.Changes...)
		}
		if err != nil {
			t.Errorf("%s: %v", c.flags, err)
			continue
		}

		var words []string
		for _, a := range command.Arguments()[1:] {
			for _, w := range a.Words {
				words = append(words, w.String())
			}
		}
		if got := strings.Join(words, " "); got != c.want {
			t.Errorf("%s with %s:\n got %s\nwant %s", c.flags, c.set, got, c.want)
		}
	}
}

func TestAChangeOfTheLayoutKeepsLMCache(t *testing.T) {
	const name = "llama-3.1-70b"
	command, err := parseOne("LMCACHE_MAX_LOCAL_CPU_SIZE=20 vllm serve "+name+` -tp 2 --kv-transfer-config '{"kv_connector":"LMCacheConnectorV1","kv_role":"kv_both"}'`, readFile)
	if err != nil {
		t.Fatal(err)
	}
	model, _ := arch.Find(name)

	for _, c := range []struct {
		gib    string
		byHand bool
	}{{"40", true}, {"80", false}} {
		settings := map[string]json.RawMessage{"engine.tensor_parallel_size": json.RawMessage("4"), hostSizeKey: json.RawMessage(c.gib)}

		r, err := command.Changes(model, settings, 1)

		if byHand := err != nil; byHand != c.byHand {
			t.Errorf("%s GiB on four GPUs: got the error %v, want one: %t", c.gib, err, c.byHand)
		}
		if len(r.Changes) != 1 || r.Changes[0].Name != "tensor-parallel-size" {
			t.Errorf("%s GiB on four GPUs: got %v, want only a change of the layout", c.gib, r.Changes)
		}
	}
}
