package servercmd

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAWorkersRoutesFollowItsFlagsAndItsVersion(t *testing.T) {
	const sglangRanks = "sglang serve --model-path M --tp 4 --dp 4"
	for _, c := range []struct {
		command, version string
		want             WorkerRoutes
	}{
		{"vllm serve M", "0.29.0", WorkerRoutes{Renders: true, HasRequestLoad: true}},
		{"vllm serve M", "0.31.0", WorkerRoutes{HasRequestLoad: true}},
		{"vllm serve M", "0.32.0", WorkerRoutes{ForbidsRender: true, HasRequestLoad: true}},
		{"vllm serve M --enable-scale-out", "0.30.0", WorkerRoutes{Renders: true, HasRequestLoad: true}},
		{
			"vllm serve M --enable-scale-out --enable-server-load-tracking", "",
			WorkerRoutes{Renders: true, HasRequestLoad: true, CountsRequests: true},
		},
		{"python3 -m dynamo.vllm --model M", "", WorkerRoutes{}},

		{sglangRanks + " --enable-dp-attention", "0.5.20", WorkerRoutes{HasTokenLoad: true, DPSize: 4}},
		{sglangRanks + " --enable-dp-attention", "0.5.21", WorkerRoutes{DPSize: 4}},
		{sglangRanks + " --enable-dp-attention", "0.5.22", WorkerRoutes{DPSize: 1, AttentionDPSize: 4}},
		{sglangRanks, "1.0.2", WorkerRoutes{DPSize: 4, AttentionDPSize: 1}},
		{"sglang serve --model-path M --tp 4 --attn-dp-size 2", "", WorkerRoutes{DPSize: 1, AttentionDPSize: 2}},
	} {
		command, err := parseOne(c.command, nil)

		expect.NoError(t, err)
		expect.Equal(t, c.command+" in "+c.version, command.WorkerRoutes(releases.Engine{Version: c.version}), c.want)
	}
}
