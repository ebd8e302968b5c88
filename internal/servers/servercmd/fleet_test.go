package servercmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/latency/arch"
)

// describeFleet writes each pool as its role, servers, GPUs and router's values.
func describeFleet(f *Fleet) string {
	var pools []string
	for _, p := range f.Pools {
		text := fmt.Sprintf("%s %d×%d", p.Role, p.Servers, p.Command().GPUs())
		if p.Uncounted {
			text += "?"
		}
		if f.Router != nil {
			t, gap := f.Router.Translate(p.Role)
			for _, s := range t.Settings {
				text += " " + s.Value
			}
			if gap != nil {
				text += " ?" + gap.Subject
			}
		}
		pools = append(pools, strings.TrimSpace(text))
	}
	return strings.Join(pools, "; ")
}

func TestTheCommandsOfAScriptAreOneFleet(t *testing.T) {
	const (
		producer = ` --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_producer","kv_port":'$PORT'}'`
		consumer = ` --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_consumer"}'`
	)
	for _, c := range [][2]string{
		{"vllm serve M -tp 2", "0×2"},
		{"vllm serve M -tp 2 --node-rank 1", "0×2"},
		{"vllm serve M --port 1 & vllm serve M --port 2 & wait", "2×1"},
		{"for gpu in 0 1 2; do CUDA_VISIBLE_DEVICES=$gpu vllm serve M & done", "3×1"},
		{"for i in $(seq 4); do vllm serve M & done", "0×1?"},
		{"while true; do vllm serve M; pkill -f vllm.entrypoints.openai.api_server; done", "0×1"},
		{`run() { "$@" & }; run vllm serve M; run vllm serve M; run vllm-router --policy power_of_two`, "2×1 power_of_two"},
		{"if [ $1 = one ]; then exec vllm serve M; fi\nvllm serve M &\nvllm serve M &\nwait", "2×1"},
		{"case ${1:-0} in one) vllm serve M;; 0) vllm serve M & vllm serve M & ;; 1) vllm serve M & ;; esac", "3×1"},
		{"case $1 in 0) vllm serve M -tp 16 --node-rank 0;; 1) vllm serve M -tp 16 --node-rank 1 --headless;; esac", "0×16"},
		{"vllm serve M & vllm-router --worker-urls http://$A:1 http://b:2", "2×1 cache_aware vllm_router"},
		{"vllm serve M & vllm-router --policy cache_aware --cache-threshold 1.0", "1×1 least_loaded"},
		{"command -v vllm-router || exit; vllm serve M & vllm-router --policy random", "1×1 random"},
		{"vllm serve M & vllm-router --policy=consistent_hash", "1×1 session_affinity"},
		{"vllm serve M & vllm-router --policy kv_aware", "1×1 ?--policy of vllm-router"},
		{"vllm serve M & vllm-router --routing-logic roundrobin --static-backends http://a,http://b", "2×1 round_robin"},
		{"sglang serve M & python3 -m sglang_router.launch_router --balance-abs-threshold 8", "1×1 cache_aware sglang_router 8"},
		{"python -m dynamo.vllm --model M & DYN_ROUTER_MODE=kv python -m dynamo.frontend", "1×1 kv_router"},
		{"vllm serve M -tp 4" + consumer + " & vllm serve M" + producer + " & vllm-router --prefill http://a 9 --prefill http://b --decode http://c " +
			"--prefill-policy random --decode-policy round_robin", "prefill 2×1 random; decode 1×4 round_robin"},
	} {
		f, err := ParseFleet(c[0], readFile)
		if err != nil {
			t.Errorf("%s: %v", c[0], err)
		} else if got := describeFleet(f); got != c[1] {
			t.Errorf("%s:\n got %s\nwant %s", c[0], got, c[1])
		}
	}
}

func TestYAMLIsNoCommand(t *testing.T) {
	for _, text := range []string{
		"vllm serve M\n- --tensor-parallel-size=2",
		"vllm serve M\n  - \"-tp\"\n  - 2",
		"services:\n  a:\n    image: vllm/vllm-openai:v0.32.0\n    command: --model M -tp 2",
		"command: vllm serve M\nresources: {limits: {gpu: 2}}",
		"args: [\"vllm\", \"serve\", \"$(M)\"]\nname: it's",
		"{\n \"kind\": \"Pod\"\n}",
	} {
		if _, err := ParseFleet(text, readFile); !errors.Is(err, ErrYAML) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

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
		{"sglang", dense, "--chunked-prefill-size 32768", "engine.sglang.chunked_prefill_size=512", 1, "--max-prefill-tokens=32768 --chunked-prefill-size 512"},
	} {
		command, err := Parse(c.engine+" serve "+c.model+" "+c.flags, readFile)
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
	command, err := Parse("LMCACHE_MAX_LOCAL_CPU_SIZE=20 vllm serve "+name+` -tp 2 --kv-transfer-config '{"kv_connector":"LMCacheConnectorV1","kv_role":"kv_both"}'`, readFile)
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
