package fleetcmd

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheServersOfAScriptMayShareADevice(t *testing.T) {
	shorthand := strings.NewReplacer("ON=", "CUDA_VISIBLE_DEVICES=", "SERVE", "vllm serve M", "IMAGE", "vllm/vllm-openai --model M")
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
