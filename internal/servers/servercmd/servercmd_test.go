package servercmd

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/latency/arch"
)

var files = map[string]string{
	"v.yaml": "model: M\ntensor_parallel_size: 8\nmax-model-len: 4k\nenable-prefix-caching: false\nenable-lora: true\nuse-replayssm: false\n" +
		"served-model-name: [a, b]\napi-key: SECRET\nspeculative-config:\n\u00a0\u00a0method: mtp\n  num_speculative_tokens: 2\n",
	"alias.yaml": "a: &x [SECRET]\nb: *x\n",
	"list.yaml":  "- SECRET\n",
}

func readFile(name string) ([]byte, error) {
	if text, ok := files[name]; ok {
		return []byte(text), nil
	}
	return nil, fs.ErrNotExist
}

func connectorFlag(name, extra string) string {
	return " --kv-transfer-config '" + connectorJSON(name, "kv_both", extra) + "'"
}

// parseOne reads a pasted text that starts no router, and returns the command of its first pool.
func parseOne(text string, read func(string) ([]byte, error)) (*Command, error) {
	pools, err := ParsePools(text, read, func(script.Call) bool { return false })
	if err != nil {
		return nil, err
	}
	return pools[0].Command(), nil
}

// formatTranslation describes a command in one line: its keys by their last part, then "×" and the
// replicas, and "!" before each unmodelled flag. The engine and the model are left out.
func formatTranslation(text string, read func(string) ([]byte, error)) (string, error) {
	c, err := parseOne(text, read)
	if err != nil {
		return "", err
	}

	m, _ := arch.Find(c.Model())
	t, err := c.Translate(m)
	if err != nil {
		return "", err
	}

	var words []string
	for _, s := range t.Settings[1:] {
		if name := s.Key[strings.LastIndexByte(s.Key, '.')+1:]; name != "model_name" && (s.Value != "0" || s.Key == graphKey || s.Key == prefillGraphKey) {
			words = append(words, name+"="+strings.Trim(s.Value, `"`))
		}
	}
	slices.Sort(words)

	if t.Replicas > 1 {
		words = append(words, fmt.Sprint("×", t.Replicas))
	}
	for _, name := range t.Unmodelled {
		words = append(words, "!"+name)
	}
	return strings.Join(words, " "), nil
}

var pasted = []string{
	"vllm serve M -tp 4 --max-model-len 32000",
	"vllm serve --tensor_parallel_size=4 --max_model_len=32k M",
	"vllm serve --model M --tensor-parallel 4 --max-model 32k --port 8000",
	"vllm serve --port 8000 --trust-remote-code M -tp=2 --tp 4 --max-model-len '32k'",
	"$ CUDA_VISIBLE_DEVICES=0,1,2,3 HF_TOKEN=SECRET /opt/bin/vllm serve M \\\r\n  -tp 4 \\  \r\n  --max-model-len 32k\r\n",
	"export VLLM_API_KEY=SECRET\nnohup vllm serve \"M\" -tp 4 --max-model-len 32k --api-key $(cat key) > log 2>&1 &\nsleep 5",
	"```bash\n# the server\nvllm serve M \\\n  -tp 4 \\\n  # --enforce-eager \\\n  --max-model-len 32k | tee log\n```",
	"vllm serve M\n  -tp 4\n  --max-model-len 32k  # the context",
	`vllm serve M \ -tp 4 \  --max-model-len 32k`,
	"vllm serve “M” -tp\u00a04 —max-model-len 32k",
	"python -m vllm.entrypoints.openai.api_server --model M -tp 4 --max-model-len 32k --served-model-name a b --disable-log-requests",
	"docker run --gpus all -p 8000:8000 -e HF_TOKEN=SECRET vllm/vllm-openai:latest --model M -tp 4 --max-model-len 32k --port ${PORT:-80}",
	`["vllm", "serve", "M", "-tp", "4", "--max-model-len", "32k"]`,
	`["/bin/sh", "-c", "vllm serve M -tp 4 --max-model-len 32k"]`,
	`bash -euo pipefail -c 'exec vllm serve "$@" --max-model-len 32k' -- M -tp 4`,
	"docker run vllm/vllm-openai-rocm:v0.35.0 M -tp 4 --max-model-len 32k",
	"python -m dynamo.vllm --model M -tp 4 --max-model-len 32k",
	`TP=4; ARGS="-tp $TP"; MORE=(--max-model-len); MORE+=(${LENGTH:-32k}); echo vllm serve N; vllm serve M $ARGS "${MORE[@]}" ${EAGER:+--enforce-eager}`,
	`cd /srv && export TP=4 && eval "vllm serve M -tp $TP --max-model-len 32k"`,
	"serve() {\n  vllm serve M -tp 4 --max-model-len 32k\n}",
	"sglang serve M --tp 4 --context-length 32k",
	"uv run python3 -u -m sglang.launch_server --model M --tensor-parallel-size=4 --context-len 32000 --host 0.0.0.0 --api-key SECRET",
}

func TestEveryWayToPasteACommandMeansTheSame(t *testing.T) {
	for _, text := range pasted {
		got, err := formatTranslation(text, readFile)
		if want := "max_model_len=32000 tensor_parallel_size=4"; got != want || err != nil {
			t.Errorf("%q: %s, %v; want %s", text, got, err, want)
		} else if c, _ := parseOne(text, readFile); c.Model() != "M" {
			t.Errorf("%q: model %q", text, c.Model())
		}
	}
}

func TestFlagsBecomeKeysOrAreNamed(t *testing.T) {
	const dense, moe = "vllm serve llama-3.1-8b ", "vllm serve deepseek-v3 "
	for _, c := range [][2]string{
		{dense + "--max-model-len 32K --max-num-batched-tokens 1.5k", "max_model_len=32768 max_num_batched_tokens=1500"},
		{dense + "--max-model-len -1 --dtype bfloat16 -dcp 1 --no-enable-lora --kv-cache-dtype auto -O2", "auto_fit_max_model_len=true"},
		{dense + "--no-enable-prefix-caching --disable-chunked-prefill --async-scheduling", "async_scheduling=true enable_chunked_prefill=false enable_prefix_caching=false"},
		{dense + "--enable-chunked-prefill False --enable-prefix-caching=true", "enable_chunked_prefill=false enable_prefix_caching=true"},
		{dense + "--kv-cache-dtype fp8_e4m3 -qfp8 --enforce-eager", "kv_cache_dtype=fp8 max_cudagraph_capture_size=0 weights=fp8"},
		{dense + "--prefix-cache-retention-interval None", "prefix_cache_retention_interval=-1"},
		{moe + "-q fp8", ""},
		{moe + "--moe-backend flashinfer_cutlass --max-cudagraph-capture-size 2048", "max_cudagraph_capture_size=2048 moe_backend=cutlass"},
		{"VLLM_USE_FLASHINFER_MOE_FP8=1 VLLM_FLASHINFER_MOE_BACKEND=throughput " + moe, "moe_backend=cutlass"},
		{"sglang serve --model-path qwen2.5-7b-awq --quantization awq --disable-cuda-graph --cuda-graph-max-bs 8", "linear_backend=awq max_cudagraph_capture_size=0"},
		{"sglang serve --model-path qwen3-8b --disable-prefill-cuda-graph --cuda-graph-max-bs-prefill 64", "max_prefill_cudagraph_size=0"},
		{"sglang serve --model-path qwen3-8b --cuda-graph-backend-prefill disabled", "max_prefill_cudagraph_size=0"},
		{"sglang serve --model-path qwen3-8b --cuda-graph-max-bs-prefill 2048", "max_prefill_cudagraph_size=2048"},
		{"sglang serve --model-path qwen3-8b --disable-decode-cuda-graph", "max_cudagraph_capture_size=0 max_prefill_cudagraph_size=16384"},
		{"sglang serve --model-path gpt-oss-20b --moe-runner-backend flashinfer_mxfp4", "moe_backend=trtllm_mxfp8"},
		{"sglang serve --model-path gpt-oss-20b --flashinfer-mxfp4-moe-precision bf16", "moe_backend=trtllm"},
		{"vllm serve gpt-oss-20b --moe-backend flashinfer_trtllm_afp8", "moe_backend=trtllm_mxfp8"},
		{moe + "-q awq_marlin", "weights=int4"},
		{moe + "-q compressed-tensors", ""},
		{dense + "-q compressed-tensors --kv-cache-dtype turboquant_k8v4 --dtype float32", "!--dtype !--kv-cache-dtype !--quantization"},
		{dense + "-dp 4 --kv-offloading-size 64", "l1_gib=64 l1_store_gbps=.inf ×4"},
		{moe + "-tp 2 -dp 4 -ep --kv-offloading-size 64", "dp_size=4 enable_expert_parallel=true l1_gib=256 l1_store_gbps=.inf tensor_parallel_size=2"},
		{dense + "--kv-offloading-size 64 --kv-offloading-backend lmcache", "storage={}"},
		{"VLLM_USE_SIMPLE_KV_OFFLOAD=1 " + dense + "--kv-offloading-size 64", "l1_gib=64 l1_per_gpu=true l1_store_gbps=.inf"},
		{dense + "-tp 2" + connectorFlag(simpleOffloadConnector, `"cpu_bytes_to_use_per_rank": 1073741824, "lazy_offload": true`), "l1_gib=2 l1_per_gpu=true l1_store_gbps=.inf l1_write=back tensor_parallel_size=2"},
		{dense + connectorFlag(mooncakeStoreConnector, `"load_async": true, "lookup_async": true, "enable_offload": false`), "storage={}"},
		{dense + connectorFlag(mooncakeStoreConnector, `"enable_lookup": false`), ""},
		{dense + connectorFlag(simpleOffloadConnector, ""), "l1_gib=8 l1_per_gpu=true l1_store_gbps=.inf"},
		{"LMCACHE_MAX_LOCAL_CPU_SIZE=20 " + dense + "-tp 4" + connectorFlag(lmCacheConnector, ""), "l1_gib=80 l1_per_gpu=true tensor_parallel_size=4"},
		{"LMCACHE_LOCAL_DISK=/d LMCACHE_MAX_LOCAL_DISK_SIZE=99 " + dense + connectorFlag(lmCacheConnector, ""), "gib_per_gpu=99 l1_gib=5 l1_per_gpu=true shared_by=1 storage={}"},
		{"LMCACHE_CONFIG_FILE=l.yaml " + dense + connectorFlag(lmCacheConnector, ""), "!--kv-transfer-config"},
		{dense + connectorFlag(offloadingConnector, `"cpu_bytes_to_use": 1073741824, "secondary_tiers": [{"type": "fs", "root_dir": "/kv"}]`), "l1_gib=1 l1_store_gbps=.inf storage={}"},
		{dense + connectorFlag(offloadingConnector, `"cpu_bytes_to_use": 1073741824, "secondary_tiers": [{"type": "p2p"}]`), "l1_gib=1 l1_store_gbps=.inf !--kv-transfer-config"},
		{dense + connectorFlag(offloadingConnector, `"cpu_bytes_to_use": 1073741824, "eviction_policy": "arc"`), "l1_gib=1 l1_store_gbps=.inf !--kv-transfer-config"},
		{dense + connectorFlag(multiConnector, `"connectors": [{"kv_connector": "MooncakeStoreConnector"}, {"kv_connector": "SimpleCPUOffloadConnector"}]`), "l1_gib=8 l1_per_gpu=true l1_store_gbps=.inf storage={}"},
		{dense + connectorFlag(multiConnector, `"connectors": [{"kv_connector": "MooncakeStoreConnector"}, {"kv_connector": "LMCacheMPConnector"}]`), "storage={} !--kv-transfer-config"},
		{dense + `--kv-transfer-config '{"kv_connector": "OffloadingConnector", "kv_role": "kv_both", "kv_connector_extra_config": {"cpu_bytes_to_use": 2147483648}}'`, "l1_gib=2 l1_store_gbps=.inf"},
		{dense + `--kv-transfer-config '{"kv_connector": "NixlConnector", "key": "SECRET"}'`, "!--kv-transfer-config"},
		{dense + `--speculative-config "{\"model\": \"a/EAGLE3-b\", \"num_speculative_tokens\": 3}"`, "method=eagle num_speculative_tokens=3"},
		{dense + "-sc.method ngram --speculative_config.num-speculative-tokens=5 -sc.prompt_lookup_max 4", "method=ngram num_speculative_tokens=5"},
		{moe + "--spec-method deepseek_mtp --spec-tokens 2", "method=mtp num_speculative_tokens=2"},
		{dense + `-sc '{"model": "small", "num_speculative_tokens": 3}'`, "!--speculative-config"},
		{dense + "-dcp 2 --enable-lora --lora-modules a=SECRET b=SECRET --new-flag=SECRET -O3 -cc.mode=3",
			"decode_context_parallel_size=2 !--enable-lora !--lora-modules !--new-flag"},
		{"VLLM_USE_DEEP_GEMM=SECRET VLLM_LOGGING_LEVEL=DEBUG vllm serve --enable-new M", "!--enable-new"},
		{"vllm serve --config v.yaml -tp 2", "enable_prefix_caching=false max_model_len=4000 method=mtp num_speculative_tokens=2 tensor_parallel_size=2 !--enable-lora"},

		{"sglang serve M --tp 2 --dp 4 --max-running-requests 64", "max_num_seqs=64 tensor_parallel_size=2 ×4"},
		{"sglang serve M --tp 8 --dp 4 --enable-dp-attention --max-running-requests 64", "dp_size=4 max_num_seqs=16 tensor_parallel_size=2"},
		{"sglang serve M --tp 8 --attn-dp-size 8 --ep 8", "dp_size=8 enable_expert_parallel=true tensor_parallel_size=1"},
		{"vllm serve M -dp 8 -tp 2 -ep", "all2all_backend=auto dp_size=8 enable_expert_parallel=true tensor_parallel_size=2"},
		{"sglang serve M --tp 8 --ep 2", "expert_parallel_size=2 tensor_parallel_size=8"},
		{"sglang serve M --moe-a2a-backend deepep --schedule-policy random", "all2all_backend=deepep enable_expert_parallel=true !--schedule-policy"},
		{"sglang serve M --moe-a2a-backend deepep --deepep-mode normal --enable-two-batch-overlap", "all2all_backend=deepep_high_throughput enable_expert_parallel=true two_batch_overlap=true"},
		{"sglang serve M --mamba-radix-cache-strategy extra_buffer", ""},
		{"sglang serve M --mamba-radix-cache-strategy no_buffer", "!--mamba-radix-cache-strategy"},
		{"sglang serve M --moe-a2a-backend mori --enable-two-batch-overlap", "enable_expert_parallel=true !--enable-two-batch-overlap !--moe-a2a-backend"},
		{"vllm serve M -dp 16 -ep --all2all-backend deepep_low_latency --enable-dbo", "all2all_backend=deepep_low_latency dp_size=16 enable_expert_parallel=true two_batch_overlap=true"},
		{"vllm serve M -dp 8 -ep --all2all-backend flashinfer_nvlink_one_sided", "all2all_backend=nvlink_one_sided dp_size=8 enable_expert_parallel=true"},
		{"sglang serve M --disable-radix-cache --mem-frac .8 --context-length 2Ki", "enable_prefix_caching=false gpu_memory_utilization=0.8 max_model_len=2048"},
		{"sglang serve M --max-total-tokens 64k --page-size 16", "block_size=16 max_total_tokens=64000"},
		{"sglang serve M --chunked-prefill-size 32768", "chunked_prefill_size=32768 max_prefill_tokens=32768"},
		{"sglang serve M --chunked-prefill-size -1 --pp-size 2", "chunked_prefill_size=-1 disable_overlap_schedule=true pipeline_parallel_size=2"},
		{"sglang serve M --enable-priority-scheduling", "enable_priority_scheduling=true schedule_low_priority_values_first=false"},
		{"sglang serve M --enable-hierarchical-cache", "l1_ratio=2 l1_store_gbps=.inf"},
		{"sglang serve M --hicache-ratio 3", ""},
		{"sglang serve M --enable-hicache --hicache-write-policy write_back", "l1_ratio=2 l1_store_gbps=.inf l1_write=back"},
		{"sglang serve M --enable-hicache --hicache-write-policy write_through_selective", "l1_ratio=2 l1_store_gbps=.inf !--hicache-write-policy"},
		{"sglang serve M --enable-hicache --hicache-storage-backend file --hicache-storage-prefetch-policy wait_complete", "l1_ratio=2 l1_store_gbps=.inf storage={}"},
		{"sglang serve M --enable-hicache --hicache-storage-backend nixl --hicache-storage-prefetch-policy best_effort --hicache-write-policy write_back",
			"l1_ratio=2 l1_store_gbps=.inf l1_write=back storage={} !--hicache-storage-prefetch-policy !--hicache-write-policy"},
		{"sglang serve M --tp 4 --enable-hicache --hicache-size 100", "l1_gib=372.5290298461914 l1_store_gbps=.inf tensor_parallel_size=4"},
		{"sglang serve M --speculative-algo EAGLE --speculative-num-steps 2 --speculative-eagle-topk 1 --speculative-num-draft-tokens 3",
			"max_num_seqs=48 method=mtp num_speculative_tokens=2"},
		{"sglang serve M --speculative-algorithm EAGLE3 --speculative-draft-model-path D --speculative-eagle-topk 4 --max-running-requests 8",
			"max_num_seqs=8 method=eagle num_speculative_tokens=3 !--speculative-eagle-topk"},
	} {
		if got, err := formatTranslation(c[0], readFile); got != c[1] || err != nil {
			t.Errorf("%s:\n got %s, %v\nwant %s", c[0], got, err, c[1])
		}
	}
}

func TestBadCommandsAreRefusedWithoutTheirSecrets(t *testing.T) {
	for _, c := range [][2]string{
		{"", "starts no known server"},
		{"other-serve M --key SECRET", "starts no known server"},
		{"trtllm-serve disaggregated -c SECRET", "disaggregated is not supported"},
		{"vllm serve M & sglang serve M", "starts two servers"},
		{"vllm serve M --api-key 'SECRET", "not valid shell syntax"},
		{"vllm serve M --port 80 SECRET", "a stray word after --port"},
		{"vllm serve M $MORE", "a stray word after the model"},
		{"vllm serve M --api-key -SECRET", "the short flag after --api-key is not a known"},
		{"vllm serve M -tp", "-tp has no value.\n  Follow it with a whole number"},
		{"if a; then vllm serve M; else vllm serve M -tp 2; fi", "the script's branches start the server with different settings"},
		{"f() { f; f; }; f", "expand beyond the limit"},
		{"vllm serve M --max-num-seqs 1k", `--max-num-seqs must be a whole number, but is "1k"`},
		{"vllm serve M --max-model-len 9999999t", "must be a whole number, such as"},
		{"vllm serve M --gpu-memory-utilization nan", "must be a number"},
		{"vllm serve M --max-num 4", "it may mean --max-num-active-seqs or --max-num-batched-tokens"},
		{"vllm serve M -sc {key:SECRET}", "-sc is not a valid JSON object"},
		{"vllm serve M -dp 0", "--data-parallel-size must be from 1 to 1,048,576, but is 0"},
		{"sglang serve M --tp 4 --attn-dp-size 3", "must be a multiple of the 3 attention DP ranks"},
		{"vllm serve --config none.yaml", "--config: file does not exist"},
		{"vllm serve --config alias.yaml", "alias.yaml:2: YAML aliases"},
		{"vllm serve --config list.yaml", "list.yaml must be a YAML mapping"},
		{"vllm serve " + strings.Repeat("M", script.MaxText), "more than the limit of 131,072"},
	} {
		_, err := formatTranslation(c[0], readFile)

		if err == nil || !strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%.80s: %v; want %s", c[0], err, c[1])
		}
	}
}

func TestNoSpellingBelongsToTwoFlags(t *testing.T) {
	for _, s := range writableEngines {
		spellings := s.spellings()
		for i := range s.flags {
			for name := range strings.FieldsSeq(s.flags[i].names) {
				if own := (flagSpelling{&s.flags[i], name == "no-"+s.flags[i].name()}); spellings[name] != own && spellings["--"+name] != own {
					t.Errorf("%s: %s has another meaning", s.name, name)
				}
			}
		}
	}
}

// Whatever the text and the file, only names are reported.
func FuzzCommand(f *testing.F) {
	for _, text := range pasted {
		f.Add(text, "")
	}
	f.Add("vllm serve --config v.yaml -sc.method=ngram", files["v.yaml"])
	f.Add("sglang serve M --tp 8 --dp 4 --enable-dp-attention --enable-hicache --config s.yaml", "hicache-size: 3\nspeculative-algorithm: NGRAM")

	name := regexp.MustCompile(`^[\w-]+$`)
	f.Fuzz(func(t *testing.T, text, file string) {
		c, err := parseOne(text, func(string) ([]byte, error) {
			return []byte(file), nil
		})
		if err != nil {
			return
		}

		made, err := c.Translate(nil)
		if err != nil {
			return
		}

		for _, flag := range made.Unmodelled {
			if !name.MatchString(flag) {
				t.Errorf("unmodelled: %q", flag)
			}
		}
	})
}
