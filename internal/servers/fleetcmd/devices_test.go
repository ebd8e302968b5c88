package fleetcmd

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheServersOfAScriptMayShareADevice(t *testing.T) {
	shorthand := strings.NewReplacer(
		"ON=", "CUDA_VISIBLE_DEVICES=",
		"SERVE", "vllm serve M --gpu-memory-utilization 0.45",
		"IMAGE", "vllm/vllm-openai --model M --gpu-memory-utilization 0.45",
	)
	for script, want := range map[string]bool{
		"ON=0 SERVE --port 1 & ON=0 SERVE --port 2":                 true,
		"export ON=0; SERVE --port 1 & SERVE --port 2":              true,
		"for p in 1 2; do ON=0 SERVE --port $p & done":              true,
		"ON=0,1 SERVE -tp 2 --port 1 & ON=1,2 SERVE -tp 2 --port 2": true,

		"docker run --gpus device=0 -p 1:8000 IMAGE & docker run --gpus '\"device=0\"' -p 2:8000 IMAGE":           true,
		"docker run --gpus device=0 -e ON=0 -p 1:8000 IMAGE & docker run --gpus device=1 -e ON=0 -p 2:8000 IMAGE": false,

		"ON=0 SERVE --port 1 & ON=1 SERVE --port 2":                              false,
		"for i in 0 1; do ON=$i SERVE --port 800$i & done":                       false,
		"SERVE --port 1 & SERVE --port 2":                                        false,
		`if [ -n "$A" ]; then ON=0 SERVE --port 1; else ON=0 SERVE --port 2; fi`: false,

		// These run on several machines.
		"ON=0 SERVE & ON=0 SERVE":                                                                     false,
		"ON=0 SERVE --host a --port 1 & ON=0 SERVE --host b --port 2":                                 false,
		"VLLM_HOST_IP=a ON=0 SERVE --port 1; VLLM_HOST_IP=b ON=0 SERVE --port 2":                      false,
		"ssh a ON=0 SERVE --port 1 & ssh b ON=0 SERVE --port 2":                                       false,
		"ON=0 SERVE --port 1 & ON=0 SERVE --port 2 & vllm-router --worker-urls http://a:1 http://b:2": false,
	} {
		fleet, err := ParseFleet(shorthand.Replace(script), nil)
		if err != nil {
			t.Fatal(script, err)
		}

		expect.Equal(t, script, fleet.SharesDevices, want)
	}
}

func TestServersThatEachFillAGPUShareNone(t *testing.T) {
	const sglang = "python -m sglang.launch_server --model-path M"
	for server, isShared := range map[string]bool{
		"vllm serve M":   false,
		sglang:           false,
		"trtllm-serve M": false,

		"vllm serve M --gpu-memory-utilization 0.51":      false,
		"vllm serve M --gpu-memory-utilization 0.5":       true,
		"vllm serve M --gpu-memory-utilization 0.45":      true,
		sglang + " --mem-fraction-static 0.8":             false,
		sglang + " --mem-fraction-static 0.4":             true,
		"trtllm-serve M --free_gpu_memory_fraction 0.3":   true,
		"vllm serve M --kv-cache-memory-bytes 8G":         true,
		"vllm serve M --kv-cache-memory-bytes None":       false,
		"vllm serve M --num-gpu-blocks-override 100":      true,
		sglang + " --max-total-tokens 9000":               true,
		"vllm serve M --gpu-memory-utilization $SHARE":    true,
		"vllm serve $ARGS":                                true,
		"trtllm-serve M --extra_llm_api_options own.yaml": true,
	} {
		pinned := "CUDA_VISIBLE_DEVICES=0 " + server

		fleet, err := ParseFleet(pinned+" --port 1 & "+pinned+" --port 2", nil)

		expect.NoError(t, err)
		expect.Equal(t, server, fleet.SharesDevices, isShared)
	}
}

func TestMachinesNeedNoAddressIfTheirServersFillTheirGPUs(t *testing.T) {
	shorthand := strings.NewReplacer(
		"SERVE", "CUDA_VISIBLE_DEVICES=0,1 python -m sglang.launch_server --model-path M --tp 2",
		"ROUTE", "python -m sglang_router.launch_router",
		"PREFILL", "--disaggregation-mode prefill --port 1",
		"DECODE", "--disaggregation-mode decode --port 2",
		"RUN", "run --gpus device=0",
		"HALF", "--mem-fraction-static 0.5",
	)
	for script, isShared := range map[string]bool{
		"SERVE PREFILL & SERVE DECODE & ROUTE --pd-disaggregation --prefill http://$P:1 --decode http://$D:2":         false,
		"SERVE --port 1 & SERVE --port 2 & ROUTE --worker-urls http://127.0.0.1:1 http://b:2":                         false,
		"docker -H a RUN -p 1:8000 vllm/vllm-openai --model M & docker -H b RUN -p 2:8000 vllm/vllm-openai --model M": false,

		"SERVE HALF --host a --port 1 & SERVE HALF --host b --port 2": false,
		"SERVE PREFILL & SERVE DECODE HALF":                           true,
		"SERVE PREFILL HALF & SERVE DECODE":                           true,

		// A router that reaches all its servers on its own machine shows that there is no other.
		"SERVE --port 1 & SERVE --port 2 & ROUTE --worker-urls http://127.0.0.1:1 http://localhost:2":                            true,
		"SERVE --port 1 & SERVE --port 2 & ROUTE --worker-urls http://127.0.0.1:1 http://$OTHER:2":                               false,
		"SERVE PREFILL & SERVE DECODE & ROUTE --pd-disaggregation --prefill http://localhost:1 9000 --decode http://localhost:2": true,
	} {
		fleet, err := ParseFleet(shorthand.Replace(script), nil)

		expect.NoError(t, err)
		expect.Equal(t, script, fleet.SharesDevices, isShared)
	}
}
