package config

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAServerHasTheRoutesOfItsCommandAndItsImage(t *testing.T) {
	set := []string{"latency.model=fixed", "latency.prefill_ms=10", "latency.decode_ms=2", "engine.num_gpu_blocks=4096"}
	for command, want := range map[string]servercmd.WorkerRoutes{
		"":                                {},
		"vllm serve M":                    {ForbidsRender: true, HasRequestLoad: true},
		"vllm serve M --enable-scale-out": {Renders: true, HasRequestLoad: true},
		"docker run vllm/vllm-openai:v0.26.0 --model M": {Renders: true, HasRequestLoad: true}, // under the rules of 0.32
		"sglang serve --model-path M":                   {DPSize: 1, AttentionDPSize: 1},
	} {
		c, err := Load(Sources{ServerCommand: command, Set: set, Served: true})

		expect.NoError(t, err)
		expect.Equal(t, command, c.WorkerRoutes(), want)
	}
}
