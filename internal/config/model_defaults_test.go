package config

import (
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const chainOfDrafts = " --speculative-algorithm EAGLE --speculative-num-steps 3 --speculative-eagle-topk 1"

// The flags are those that the model's hook in SGLang 1.0.2 sets.
func TestAModelsDefaultEqualsItsFlagAndYieldsToAnother(t *testing.T) {
	for name, c := range map[string]struct{ gpu, server, sameFlags, otherFlags string }{
		"a model's limit on requests": {
			gpu: "b200", server: "deepseek-v4-flash --tp 4",
			sameFlags: "--max-running-requests 256", otherFlags: "--max-running-requests 48",
		},
		"that limit also holds with drafts": {
			gpu: "b200", server: "deepseek-v4-flash --tp 4" + chainOfDrafts,
			sameFlags: "--max-running-requests 256",
		},
		"the usual limit with drafts": {
			gpu: "b200", server: "deepseek-v3 --tp 8" + chainOfDrafts,
			sameFlags: "--max-running-requests 128",
		},
		"decodes between prefills on Hopper": {
			gpu: "h200", server: "qwen3-vl-8b",
			sameFlags: "--prefill-decode-interval 22", otherFlags: "--prefill-decode-interval 0",
		},
		"the eviction policy on Hopper": {
			gpu: "h200", server: "qwen3-vl-8b",
			sameFlags: "--radix-eviction-policy priority", otherFlags: "--radix-eviction-policy lru",
		},
		"no such tuning on Blackwell": {
			gpu: "b200", server: "qwen3-vl-8b",
			sameFlags: "--prefill-decode-interval 0",
		},
		"the pool of sliding windows": {
			gpu: "h200", server: "inkling-small --tp 8",
			sameFlags: "--swa-full-tokens-ratio 0.1", otherFlags: "--swa-full-tokens-ratio 0.8",
		},
		"expert parallelism": {
			gpu: "b200", server: "inkling-2-small --tp 8",
			sameFlags: "--ep 8", otherFlags: "--ep 2",
		},
		"the memory fraction": {
			gpu: "b300", server: "muse-spark-open --tp 8",
			sameFlags: "--mem-fraction-static 0.8", otherFlags: "--mem-fraction-static 0.9",
		},
		"the format of the cache": {
			gpu: "b200", server: "minimax-m3.1 --tp 4",
			sameFlags: "--kv-cache-dtype fp8_e4m3",
		},
		"the pages of an attention backend": {
			gpu: "b200", server: "mimo-v2-flash --tp 4",
			sameFlags: "--page-size 128", otherFlags: "--attention-backend trtllm_mha",
		},
		"no overlap scheduling": {
			gpu: "h200", server: "lfm2.5-1.2b",
			sameFlags: "--disable-overlap-schedule",
		},
		"no prefix cache": {
			gpu: "h200", server: "unlimited-ocr-2",
			sameFlags: "--disable-radix-cache",
		},
		"one pool under the default attention backend": {
			gpu: "h200", server: "gemma-3-27b",
			sameFlags: "--disable-hybrid-swa-memory", otherFlags: "--attention-backend triton",
		},
		"one pool with a host cache": {
			gpu: "h200", server: "step-3.5-flash --tp 8 --enable-hierarchical-cache",
			sameFlags: "--disable-hybrid-swa-memory",
		},
		"the steps of a drafter": {
			gpu: "h200", server: "llama-3.1-8b --speculative-algorithm EAGLE3 --speculative-draft-model-path d",
			sameFlags: "--speculative-num-steps 5",
		},
	} {
		serverWith := func(flags string) []any {
			reading := readRecipe(c.gpu, "sglang serve --model-path "+c.server+" "+flags)
			if reading.pool == nil {
				t.Fatal(reading.refusal)
			}
			reading.pool.Engine.SGLang.NoWindowPool = false // the layout of the cache shows its effect
			return []any{reading.pool.Engine, reading.pool.Layout()}
		}

		byDefault := serverWith("")
		expect.Equal(t, name+": equals its flag", reflect.DeepEqual(byDefault, serverWith(c.sameFlags)), true)
		expect.Equal(t, name+": equals another", reflect.DeepEqual(byDefault, serverWith(c.otherFlags)), c.otherFlags == "")
	}
}

func TestOnlyDraftsThatAreCertainToFailWouldNotStart(t *testing.T) {
	const (
		vllm   = "vllm serve --spec-method mtp -tp 8 --model "
		sglang = "sglang serve --tp 8 --model-path "
	)

	for command, want := range map[string]string{
		vllm + "deepseek-v4-flash":                          "",
		vllm + "deepseek-v4-flash-0731":                     "--draft-method dspark",
		vllm + "deepseek-v4-flash-0731 --spec-model my/mtp": "",
		vllm + "qwen3-coder-next":                           "has no MTP layers",
		vllm + "qwen3-coder-next-fp8":                       "",
		vllm + "ornith-1.0-9b":                              "",
		vllm + "step-3.5-flash --spec-tokens 5":             "use --drafts 3",
		vllm + "step-3.5-flash --spec-tokens 6":             "",

		sglang + "minimax-m3" + chainOfDrafts:                      "has no MTP layers",
		sglang + "qwen3-coder-next" + chainOfDrafts:                "",
		sglang + "deepseek-v4-flash" + chainOfDrafts:               "",
		sglang + "deepseek-v4-flash --speculative-algorithm NEXTN": "only as --speculative-algorithm EAGLE",
		sglang + "deepseek-v4-flash --speculative-algorithm EAGLE": "--speculative-eagle-topk 1",
		sglang + "deepseek-v3 --speculative-algorithm NEXTN":       "",
	} {
		reading := readRecipe("b200", command)

		if reading.starts() != (want == "") || !strings.Contains(reading.warnings, want) {
			t.Errorf("%s: got %s%s, want %q", command, reading.refusal, reading.warnings, want)
		}
	}
}
