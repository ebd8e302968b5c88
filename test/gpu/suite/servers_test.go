//go:build linux

package suite

import (
	"slices"
	"strconv"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func runOn(t *testing.T, gpuName, modelName string) *modelRun {
	t.Helper()
	gpu, err := hardware.Find(gpuName)
	expect.NoError(t, err)

	models, err := ModelsFor(gpu, []string{modelName})
	expect.NoError(t, err)
	return &modelRun{Options: Options{GPU: gpu, Loads: GPULoads}, model: models[0]}
}

// flagValue returns the value of a server's flag, or "" if the server lacks it.
func flagValue(run *modelRun, role Role, flag string) string {
	flags := run.serverFlags(&server{role: role, model: run.model}, 0)
	if i := slices.Index(flags, flag); i >= 0 {
		return flags[i+1]
	}
	return ""
}

func TestTheForcingCacheHoldsAWholeContext(t *testing.T) {
	for _, gpu := range hardware.All() {
		run := runOn(t, gpu.Name, "qwen3-8b")
		cacheBytes, err := strconv.Atoi(flagValue(run, Forcing, "--kv-cache-memory-bytes"))
		expect.NoError(t, err)

		// A token has 4,096 bytes in each layer, and vLLM reserves a block of 16 tokens.
		neededBytes := (32768 + 16) * 4096 * run.model.Depth()
		expect.Equal(t, gpu.Name+" has enough", cacheBytes >= neededBytes, true)
	}
}

func TestTwoServersStartTogetherOnlyIfBothFit(t *testing.T) {
	// Four layers of the hybrid model have 8.7 GB. Twice that exceeds an RTX 4080, and with a cache it nearly fills an L4.
	for gpuName, want := range map[string]bool{"h200-sxm": true, "h100-sxm": true, "l4": false, "rtx-4080": false} {
		expect.Equal(t, gpuName, runOn(t, gpuName, "qwen3.6-35b-a3b").hasRoomForTwoServers(), want)
	}
}

func TestOnlyDataCentreBlackwellGPUsGetAnotherMoEKernel(t *testing.T) {
	for gpuName, want := range map[string]string{"b200-sxm": "triton", "gb300": "triton", "rtx-5090": "", "h200-sxm": ""} {
		run := runOn(t, gpuName, "qwen3-30b-a3b")

		for _, role := range []Role{Checking, Forcing, Plain} {
			expect.Equal(t, gpuName+", "+string(role), flagValue(run, role, "--moe-backend"), want)
		}
	}
}

func TestOnlyTheTimedServersLogTheirPasses(t *testing.T) {
	run := runOn(t, "h200-sxm", "qwen3-8b")

	for role, want := range map[Role]bool{Checking: false, Forcing: true, Plain: true} {
		flags := run.serverFlags(&server{role: role, model: run.model}, 0)
		expect.Equal(t, string(role), slices.Contains(flags, "--enable-logging-iteration-details"), want)
	}
}
