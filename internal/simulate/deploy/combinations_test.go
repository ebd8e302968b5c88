package deploy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// resolveForUse resolves "BACKEND GPU MODEL TP" and further words, such as pp=2, in a use.
func resolveForUse(t *testing.T, what string, use deploy.Use) deploy.Deployment {
	t.Helper()
	return mustResolve(t, what, func(s *serverSpec) {
		s.MaxModelLen = new(4096)
		for _, word := range strings.Fields(what)[4:] {
			key, value, _ := strings.Cut(word, "=")
			var n int
			fmt.Sscan(value, &n)

			switch key {
			case "pp":
				s.latency.Pipeline = n
			case "dp":
				s.DPSize = n
				s.latency.AllExpertGPUs = true
			case "dcp":
				s.DecodeContextParallelSize = &n
			case "seqs":
				s.MaxNumSeqs = n
				s.set = append(s.set, "engine.max_num_seqs")
			case "budget":
				s.MaxNumBatchedTokens = n
				s.set = append(s.set, "engine.max_num_batched_tokens")
			case "drafts":
				s.Speculative = &engine.Speculative{Method: value, NumTokens: 2}
			case "a2a":
				s.latency.AllToAll = value
				s.latency.AllExpertGPUs = true
			case "cache":
				s.latency.KVCache = value
			case "unchunked":
				s.EnableChunkedPrefill = false
				s.VLLM.MaxNumScheduledTokens = &n
			case "rules":
				s.Rules = value
			case "text":
				s.latency.TextOnly = true
			case "truncate":
				s.SGLang.AutoTruncate = true
			case "uncached":
				s.EnablePrefixCaching = false
			default:
				t.Fatal(word)
			}
		}
	}).For(use)
}

var (
	standaloneUse = deploy.Use{}
	prefillUse    = deploy.Use{HandOff: true}
	decode        = deploy.Use{HandOff: true, Decode: true}
)

// checkRefusal wants a refusal that names a function of the engine, or none for "".
func checkRefusal(t *testing.T, name string, refusals []deploy.Refusal, function string) {
	t.Helper()
	if got := fmt.Sprint(refusals); !strings.Contains(got, function) || (function == "" && refusals != nil) {
		t.Errorf("%s: %s, want %q", name, got, function)
	}
}

func TestServersRefuseWhatTheirEnginesDoNotCombine(t *testing.T) {
	for _, c := range []struct {
		what string
		use  deploy.Use
		want string
	}{
		{"vllm h100 llama-3.1-405b 8 pp=2", standaloneUse, ""},
		{"vllm h100 llama-3.1-405b 8 pp=2", prefillUse, ""},
		{"vllm h100 llama-3.1-405b 8 pp=2", decode, "NixlBaseConnector.__init__"},
		{"vllm h200 qwen3.5-397b-a17b 8 pp=2", standaloneUse, ""},
		{"vllm h200 qwen3.5-397b-a17b 8 pp=2", prefillUse, ""},
		{"vllm h200 qwen3.5-397b-a17b 8 pp=2 rules=vllm-0.35", prefillUse, "NixlBaseConnectorWorker"},
		{"vllm b300 kimi-k3 8 pp=2", prefillUse, "NixlBaseConnectorWorker"},
		{"vllm h100 qwen3-8b 1 unchunked=4095", standaloneUse, ""},
		{"vllm h100 qwen3-8b 1 unchunked=4094", standaloneUse, "max_num_scheduled_tokens"},
		{"vllm h100 qwen3-8b 1 unchunked=4094 rules=vllm-0.35", standaloneUse, ""},
		{"vllm h200 gpt-oss-120b 2 pp=2", prefillUse, ""},
		{"vllm h200 deepseek-v4-flash 4 pp=2", prefillUse, "NixlBaseConnectorWorker"},
		{"vllm b200 deepseek-v4.1-flash 4 drafts=mtp", standaloneUse, "SpeculativeConfig"},
		{"vllm b200 deepseek-v4.1-flash 4 drafts=dspark", standaloneUse, ""},
		{"vllm a100 qwen3-235b-a22b 1 dp=16", standaloneUse, ""},
		{"vllm a100 qwen3-235b-a22b 1 dp=16 a2a=deepep_low_latency", standaloneUse, "deep_ep.Buffer"},
		{"vllm h200 deepseek-v3 1 dp=16 a2a=deepep_low_latency budget=1024", standaloneUse, ""},
		{"vllm h200 deepseek-v3 1 dp=16 a2a=deepep_low_latency budget=4096", standaloneUse, "deep_ep.Buffer"},

		{"sglang h100 deepseek-v3 8 pp=2 drafts=mtp", standaloneUse, "check_pipeline_parallel_compat"},
		{"sglang h100 deepseek-v3 8 pp=2 drafts=mtp", prefillUse, ""},
		{"sglang b200 deepseek-v3 8 a2a=nvlink_one_sided", standaloneUse, "handle_a2a_moe"},
		{"sglang b200 deepseek-v3 1 dp=8 a2a=nvlink_one_sided", standaloneUse, ""},
		{"sglang h100 deepseek-v3 8 pp=2 drafts=ngram", prefillUse, "check_pipeline_parallel_compat"},
		{"sglang h100 deepseek-v3 8 pp=2 drafts=eagle3", prefillUse, "check_pipeline_parallel_compat"},
		{"sglang b200 deepseek-v4.1-flash 4 drafts=mtp", standaloneUse, "validate_deepseek_v41_features"},
		{"sglang b200 deepseek-v4.1-flash 4 drafts=eagle3", standaloneUse, "validate_deepseek_v41_features"},
		{"sglang b200 deepseek-v4.1-flash 4 pp=2", standaloneUse, "validate_deepseek_v41_features"},
		{"sglang b200 deepseek-v4-flash 4 drafts=mtp", standaloneUse, ""},
		{"sglang b200 deepseek-v4-flash 4 drafts=eagle", standaloneUse, ""},
		{"sglang b200 deepseek-v4-flash 4 drafts=eagle3", standaloneUse, "apply_deepseek_v4_defaults"},
		{"sglang h100 qwen3-8b 1 uncached", deploy.Use{Host: true}, "handle_cache_compatibility"},
		{"sglang h200 deepseek-v3 1 dp=16 drafts=mtp seqs=256", standaloneUse, ""},
		{"sglang h200 deepseek-v3 1 dp=16 drafts=mtp seqs=512", standaloneUse, "_DeepEPDispatcherImplBase"},
		{"sglang h200 deepseek-v3 1 dp=16 drafts=mtp seqs=512", prefillUse, ""},
		{"sglang h200 deepseek-v3 1 dp=16 drafts=dspark", standaloneUse, "_handle_dspark"},

		{"sglang h200 step-5-preview 8", standaloneUse, ""},
		{"sglang b300 step-5-preview 4 drafts=mtp", standaloneUse, ""},
		{"sglang b300 step-5-preview 4 drafts=mtp rules=sglang-1.0.1", standaloneUse, "the model's overrides"},
		{"sglang b300 step-5-preview 4 drafts=ngram", standaloneUse, "the model's overrides"},
		{"sglang b300 step-5-preview 4 cache=fp8", standaloneUse, ""},
		{"sglang b300 step-5-preview 4 cache=fp8 rules=sglang-1.0.1", standaloneUse, "_validate_features"},
		{"sglang b200 hy4-fp8 8 cache=fp8", standaloneUse, ""},
		{"sglang h200 hy4-fp8 8 cache=fp8", standaloneUse, "_reject_unsupported_sink_fp8_kv"},
		{"sglang b200 hy4-fp8 8 cache=fp8 rules=sglang-1.0.1", standaloneUse, "_dsa_kv_cache_dtype_default"},
		{"sglang b200 qwen3.8-flash-next 4 text", standaloneUse, ""},
		{"sglang b200 qwen3.8-flash-next 4 text rules=sglang-1.0.1", standaloneUse, "handle_language_model_only"},
		{"sglang h100 qwen3-8b 1 truncate", standaloneUse, ""},
		{"sglang h100 qwen3-8b 1 truncate", prefillUse, "handle_pd_disaggregation"},
		{"sglang h100 qwen3-8b 1 truncate", decode, "handle_pd_disaggregation"},
		{"sglang h100 qwen3-8b 1 truncate rules=sglang-1.0.1", prefillUse, ""},
	} {
		d := resolveForUse(t, c.what, c.use)
		checkRefusal(t, fmt.Sprint(c.what, c.use), d.Refusals(), c.want)
	}
}

func TestPairsRefuseWhatTheirConnectorsCannotMove(t *testing.T) {
	for _, c := range []struct{ server, prefill, decode, want string }{
		{"vllm h200 kimi-k2.5", "8 pp=4", "8 dcp=8", "check_remote_pp_supported"},
		{"vllm h200 kimi-k2.5", "8 pp=4", "8", ""},
		{"vllm h200 kimi-k2.5", "8", "8 dcp=8", ""},
		{"vllm h200 qwen3-30b-a3b", "8", "4", ""},
		{"vllm h200 qwen3-30b-a3b", "8 rules=vllm-0.35", "4 rules=vllm-0.35", "_validate_remote_agent_handshake"},
		{"vllm h200 qwen3-30b-a3b", "4 rules=vllm-0.35", "2 rules=vllm-0.35", ""},
		{"vllm h200 qwen3-30b-a3b", "2", "8", ""},
		{"vllm h200 qwen3.5-27b", "1", "2", ""},
		{"vllm h200 qwen3.5-27b", "1", "8", "validate_remote_agent_handshake"},
		{"vllm h200 qwen3-8b", "1", "1 cache=fp8", "compute_nixl_compatibility_hash"},
		{"vllm h200 deepseek-v3", "8", "8 drafts=mtp", "compute_nixl_compatibility_hash"},
		{"vllm h200 qwen3-8b", "1", "1 drafts=ngram", ""},

		{"sglang h200 qwen3-8b", "1 pp=4", "1 pp=2", "_resolve_rank_mapping"},
		{"sglang h200 qwen3-8b", "1 pp=2", "1 pp=2", ""},
		{"sglang h200 qwen3-8b", "1 pp=2", "2", ""},
		{"sglang h200 gpt-oss-120b", "1 pp=2", "2", "_get_mha_head_slice_blocks"},
		{"sglang h200 qwen3-8b", "1", "1 cache=fp8", "try_ensure_parallel_info"},
	} {
		decoder := resolveForUse(t, c.server+" "+c.decode, decode)
		prefiller := resolveForUse(t, c.server+" "+c.prefill, prefillUse)

		d := decoder.After(prefiller)

		checkRefusal(t, fmt.Sprint(c), d.PairRefusals(), c.want)
		if found := d.StartUp("decode"); found.Has("would_not_start") != (c.want != "") {
			t.Errorf("%v: %v", c, found)
		}
	}
}

func TestFeaturesComeWithWhatTheyNeed(t *testing.T) {
	for _, c := range []struct {
		what string
		use  deploy.Use
		want string
	}{
		{"vllm h100 qwen3.5-27b 1", standaloneUse, "[]"},
		{"vllm h100 qwen3.5-27b 1", decode, "[{VLLM_SSM_CONV_STATE_LAYOUT DS }]"},
		{"vllm h200 deepseek-v3 1 dp=16 a2a=deepep_low_latency", standaloneUse, "[]"},
		{"vllm h200 deepseek-v3 1 dp=16 a2a=deepep_low_latency budget=1024", standaloneUse, "[{NVSHMEM_QP_DEPTH 2050 }]"},
		{"sglang h200 deepseek-v3 1 dp=16 drafts=mtp seqs=200", standaloneUse, "[{SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK 600 }]"},
		{"sglang h200 deepseek-v3 1 dp=16 seqs=128", standaloneUse, "[]"},
		{"sglang h200 deepseek-v3 1 dp=16", prefillUse, "[]"},
		{"sglang b200 deepseek-v4.1-flash 1 dp=8 drafts=dspark", standaloneUse, "[{  enable-dp-lm-head}]"},
	} {
		d := resolveForUse(t, c.what, c.use)
		if got := fmt.Sprint(d.Needs()); got != c.want {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
}
