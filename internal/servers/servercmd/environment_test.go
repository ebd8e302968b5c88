package servercmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestANewServerGetsTheEnvironmentOfTheOld(t *testing.T) {
	for text, want := range map[string]string{
		"PYTHONHASHSEED=0 vllm serve M --seed 0":              "PYTHONHASHSEED=0",
		"MAX_JOBS=4 vllm serve M -tp 4":                       "MAX_JOBS=4",
		"A=1; B=2; export A C=3; env D=4 vllm serve M":        "A=1 C=3 D=4",
		"docker run -e FI_PROVIDER=efa vllm/vllm-openai M":    "FI_PROVIDER=efa",
		"export TP=2 X='--seed 1'; vllm serve M -tp $TP $X":   "",
		"PORT=1 MASTER_ADDR=10.0.0.1 HF_TOKEN=a vllm serve M": "",
		"LOGIN=PLANTED vllm serve M":                          `LOGIN="$LOGIN"`,
		"https_proxy=http://u:PLANTED@h:1 vllm serve M":       `https_proxy="$https_proxy"`,
		"TRITON_CACHE_DIR=$HOME/t vllm serve M":               `TRITON_CACHE_DIR="$HOME"/t`,
		"export PYTHONPATH=/a:$PYTHONPATH; vllm serve M":      `PYTHONPATH=/a:"${PYTHONPATH:-}"`,
	} {
		given, err := parseOne(text, readFile)
		expect.NoError(t, err)
		restored, err := new(Variables).Store(given).Restore()
		expect.NoError(t, err)

		for _, c := range []*Command{given, restored} {
			line := new(Variables).Line(Server{Engine: c.Engine(), Own: c})
			environment, _ := line.At(Place{})
			expect.Same(t, text, strings.Join(environment, " "), want)
		}
	}
}

func TestLMCacheGetsTheSimulatedSize(t *testing.T) {
	c, err := parseOne(`LMCACHE_MAX_LOCAL_CPU_SIZE=64 vllm serve M -tp 2 --kv-transfer-config '{"kv_connector":"LMCacheConnectorV1","kv_role":"kv_both"}'`, readFile)
	expect.NoError(t, err)

	// LMCache's size is for each GPU, so the 512 GiB are divided by the tensor parallel size.
	for tp, want := range map[string]string{"2": "256", "4": "128", "8": "64"} {
		settings := map[string]json.RawMessage{hostSizeKey: []byte("512"), "engine.tensor_parallel_size": []byte(tp)}
		line := new(Variables).Line(Server{Engine: c.Engine(), Own: c, Settings: settings})
		environment, _ := line.At(Place{})

		expect.Same(t, tp, strings.Join(append(environment, line.Missing...), " "), "LMCACHE_MAX_LOCAL_CPU_SIZE="+want)
	}
}
